"""Commands of several keys in a pool with consistency = "quorum", as a client sees them. The same
commands go to a plain redis-server and, through three proxies, to three replicas. The replies must
be equal, and so must the values and expiry times that they leave.

Starting a cluster takes longer than most checks, so each test runs several checks on one cluster.
QUORATE_SEED (1) selects the random commands.
"""

import os
import random

import harness
from harness import MiB, effort, newer_redis, slow, valkey, wait_until
from harness.quorum import QuorumTest
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest
from redis_commands.caches import Cache

SEED = int(os.environ.get("QUORATE_SEED", "1"))
LATER = 4_000_000_000_000  # an expiry time, in milliseconds
USERS = """
user default on nopass ~* &* +@all
user narrow on >secret ~mine:* %R~shown:* +@all
"""

FILL = f"""SET s text | SET n 5 PXAT {LATER} | RPUSH l a b c | RPUSH one x | PEXPIREAT one {LATER + 1} |
    SADD set a b | SADD single a | PEXPIREAT single {LATER + 2} | HSET h f 1 | ZADD z 1.5 a |
    XADD x 1-1 f v | XGROUP CREATE x g 0"""
KEYS = "s n l one set single h z x new other".split()
# Each line begins with the values of FILL. "new" and "other" do not exist.
CASES = f"""
MSET new 1 other 2 | MSET s 1 n 2 l 3 x 4 | MSET new 1 new 2 | MSET new 3 other 4 new 5 | MSET h 1
MSET new 1 other | MSETNX new 1 other | MSETNX new | MSETNX new 1 l 2 | MSETNX new 1 other 2 new 3
MSETNX new 1 | MSETNX new 2 | MSETNX other 1 other 2 | DEL s n | MSETNX s 1 n 2
RENAME new other | RENAME new s | RENAME new new | RENAME n n | RENAME n new | RENAME s one | RENAME x l
RENAME z h | RENAME single set | RENAME one n | RENAME n other | RENAME other n
RENAMENX new other | RENAMENX new s | RENAMENX s s | RENAMENX s l | RENAMENX one new | RENAMENX other other
COPY new other | COPY s s | COPY new new | COPY s l | COPY n new | COPY x other | COPY s one REPLACE
COPY one h replace | COPY new s REPLACE | COPY z new DB 0 | COPY z set DB 0 REPLACE | COPY s s REPLACE
COPY s new OTHER | COPY s new DB | COPY s new DB x | COPY s new DB 99 | COPY s new DB -1
SMOVE set new a | SMOVE set single b | SMOVE single single a | SMOVE single single none | SMOVE new single a
SMOVE new s a | SMOVE s set a | SMOVE set s a | SMOVE set s none | SMOVE set new none | SMOVE s s a
SMOVE single set a | SMOVE new new a | SMOVE set other b | SMOVE set other a
LMOVE l new LEFT RIGHT | LMOVE l one right left | LMOVE l one LEFT LEFT | LMOVE l one LEFT LEFT
LMOVE one one LEFT RIGHT | LMOVE one l RIGHT RIGHT | LMOVE l l LEFT RIGHT | LMOVE new s LEFT LEFT
LMOVE l s LEFT LEFT | LMOVE s l LEFT LEFT | LMOVE l new UP LEFT | LMOVE new other LEFT DOWN
RPOPLPUSH l new | RPOPLPUSH one l | RPOPLPUSH other l | RPOPLPUSH l h | RPOPLPUSH h l
BLMOVE l new LEFT RIGHT 0 | BRPOPLPUSH one new 0 | BRPOPLPUSH other l 0.01 | BLMOVE other s LEFT LEFT 0.01
BLMOVE l s LEFT LEFT 0 | BRPOPLPUSH s l 0 | BLMOVE l new UP LEFT 0 | BRPOPLPUSH l new x | BRPOPLPUSH l new -1
PEXPIREAT n 1 | PEXPIREAT l 1 | RENAME n new | RENAMENX s l | MSETNX n 1 other 2
MULTI | INCR n | INCR s | LPUSH h x | SET new 1 | GET new | HGETALL h | ZSCORE z a | LPOP other 2 | EXEC
MULTI | MGET s l new n s | EXISTS s s new l | TOUCH s new | PEXPIRETIME n | TYPE x | EXEC
MULTI | MSET new 1 n 2 new 3 | MGET new n | DEL s s other l | UNLINK h z | EXISTS s l new | EXEC
MULTI | MSET new 1 other | SET s 1 | EXEC | MULTI | MSET new 1 | DEL s | MGET s | EXEC
MULTI | SET new 1 PXAT {LATER} | PERSIST n | PEXPIREAT l {LATER} | PEXPIREAT h 1 | EXISTS h | DEL one | RPUSH one y | EXEC
MULTI | BLPOP l 0 | BRPOP new 0 | ZPOPMIN z | XADD x 2-1 f w | HINCRBYFLOAT h f 0.5 | SPOP single | EXEC
MULTI | BLPOP l -1 | SET new 1 | BZPOPMIN z x | BLMOVE l new LEFT LEFT -1 | BLMPOP x 1 l LEFT | LLEN l | EXEC | MULTI | XREAD BLOCK -1 STREAMS x 0 | EXEC
MULTI | SET new 1 | GET | SET other 1 | EXEC | MULTI | SET new 1 | SET other 1 | DISCARD | EXEC
MULTI | PING | SET new 1 | ECHO x | UNWATCH | GET s | PING y | PING y z | CLIENT GETNAME | EXEC | EXEC
MULTI | PING | EXEC | MULTI | ECHO x | INCR n | EXEC | MULTI | EXEC | MULTI | PING | NOSUCH | EXEC
MULTI | SET new 1 | PUBLISH channel x | SET other 1 | EXEC
WATCH s new s | WATCH l s | GET s | MULTI | SET other 1 | INCR n | EXEC | WATCH s l | MULTI | EXEC
WATCH s l | RPUSH l d | MULTI | SET new 1 | PING | EXEC | MULTI | SET other 1 | GET s | EXEC
WATCH new other | MSET other 1 s 2 | WATCH other | MULTI | EXEC | WATCH h | RENAME h new | MULTI | GET s | EXEC
WATCH s n | DEL s | UNWATCH | MULTI | SET new 1 | INCR n | EXEC | WATCH l | MULTI | WATCH h | GET n | EXEC
WATCH s l | MSETNX s 1 new 2 | RENAMENX l h | COPY l other | MULTI | SET new 1 | EXEC
""".strip().splitlines()
# These stay refused. A pool with consistency = "all" serves them.
NEEDS_ALL = [
    line.replace("KEY", "{t}")
    for line in """
SINTERSTORE KEYa KEYb KEYc
SUNION KEYa KEYb
ZUNIONSTORE KEYa 2 KEYb KEYc
BITOP AND KEYa KEYb KEYc
PFMERGE KEYp KEYq
PFCOUNT KEYp KEYq
LMPOP 2 KEYa KEYb LEFT
SORT KEYa
DUMP KEYa
EVAL return(1) 2 KEYa KEYb
MULTI | SET KEYd 1 | RENAME KEYd KEYe
MULTI | LMOVE KEYa KEYb LEFT LEFT
MULTI | BLPOP KEYa KEYb 0
MULTI | MSETNX KEYf 1 KEYg 2
MULTI | EVAL return(1) 1 KEYa
""".strip().splitlines()
]


def parse(line):
    return [command.split() for command in line.split("|")]


def raw_replies(client, commands):
    client.send_raw(b"".join(encode(*words) for words in commands))
    return [client.read_raw() for _ in commands]


def values(client, keys):
    """Returns {key: (type, expiry time, value)}."""
    readers = {
        b"none": "EXISTS {}",
        b"string": "GET {}",
        b"list": "LRANGE {} 0 -1",
        b"set": "SMEMBERS {}",
        b"hash": "HGETALL {}",
        b"zset": "ZRANGE {} 0 -1 WITHSCORES",
        b"stream": "XRANGE {} - +",
    }
    types = client.ask_all([("TYPE", key) for key in keys])
    times = client.ask_all([("PEXPIRETIME", key) for key in keys])
    found = client.ask_all([readers[kind].format(key).split() for key, kind in zip(keys, types)])
    return {
        key: (kind, time, sorted(value) if kind == b"set" else value)
        for key, kind, time, value in zip(keys, types, times, found)
    }


class RandomCommands:
    """Makes commands on a few keys. The first letter of a key is the type that it usually has."""

    KEYS = [kind + number for kind in "slt" for number in "012"] + ["h0"]

    def __init__(self, seed):
        self.random = random.Random(seed)

    def fill_in(self, forms):
        choice = self.random.choice
        words = {
            "V": lambda: choice("123x"),
            "SIDE": lambda: choice(("LEFT", "RIGHT")),
            "TIME": lambda: choice((1, LATER, LATER + 1, LATER + 2)),
            "K": lambda: choice(self.KEYS),
            **{
                kind.upper(): lambda kind=kind: choice(self.KEYS)
                if self.random.random() < 0.1
                else kind + choice("012")
                for kind in "slt"
            },
        }
        return [words[word]() if word in words else word for word in choice(parse(forms))]

    def queued(self):
        return self.fill_in(
            """SET S V | SET S V KEEPTTL | INCR S | GET S | GETDEL S | APPEND S V |
            RPUSH L V V | LPUSH L V | LPOP L | LRANGE L 0 -1 | SADD T V V | SREM T V | SCARD T |
            HINCRBY h0 f V | PEXPIREAT K TIME | PERSIST K | PEXPIRETIME K | TYPE K | MGET S K S |
            EXISTS K K K | MSET S V S V | DEL K K | UNLINK K | TOUCH K K | PING"""
        )

    def some(self):
        """Returns one command, or a whole transaction."""
        chance = self.random.random()
        if chance < 0.3:
            return [self.queued()]
        if chance < 0.75:
            return [
                self.fill_in(
                    """MSET S V S V S V | MSETNX S V S V | RENAME S S | RENAME L L |
                RENAME T T | RENAMENX K K | COPY L L | COPY T T REPLACE | COPY S S REPLACE | SMOVE T T V |
                SMOVE T T V | LMOVE L L SIDE SIDE | RPOPLPUSH L L | BLMOVE L L SIDE SIDE 0.001"""
                )
            ]
        watch = [self.fill_in("WATCH K | WATCH K K K")] if chance < 0.85 else []
        if watch and chance < 0.8:  # a write that is certain to count as a change
            watch.append(self.fill_in("SET S V | MSET S V S V"))
        return [*watch, ["MULTI"], *[self.queued() for _ in range(self.random.randrange(6))], ["EXEC"]]


class SeveralKeys(QuorumTest, ShardsTest):
    workers = 2

    def connect(self, address, protocol=2):
        client = self.enterContext(Resp(address))
        if protocol == 3:
            client.ask("HELLO", 3)
        return client

    def begin(self, members):
        self.addresses = [one.proxy.address() for one in members]
        self.clients = [self.connect(address) for address in self.addresses]
        # These commands fail until the cluster has recorded that all members know them.
        wait_until(lambda: all(one.ask("MSET", "a", 1, "b", 2) == b"OK" for one in self.clients), "MSET")

    def run_checks(self, *checks):
        for check in checks:
            with self.subTest(check.__name__):
                self.clients[0].ask("DEL", "none", *self.clients[0].ask("KEYS", "*"))
                check()

    def assert_same(self, server, client, reader, commands, keys):
        """Sends `commands` as one pipeline. `reader` is connected to another proxy."""
        wanted, got = raw_replies(server, commands), raw_replies(client, commands)
        for i, (one, other) in enumerate(zip(wanted, got)):
            self.assertEqual(one, other, commands[max(0, i - 12) : i + 1])
        self.assertEqual(values(server, keys), values(reader, keys), commands)

    def wait_for_blocked(self, count):
        def blocked(client):
            return int(client.ask("INFO", "clients").split(b"blocked_clients:")[1].split()[0])

        wait_until(lambda: sum(map(blocked, self.clients)) == count, f"{count} blocked clients")

    @slow
    def test_replies_and_values_are_those_of_a_server(self):
        self.begin(self.quorum()[0])
        self.plain = self.redis().address
        self.run_checks(self.edge_cases, self.random_commands)

    @slow
    def test_what_goes_with_these_commands(self):
        members, self.servers = self.quorum(users=USERS)
        self.begin(members)
        self.run_checks(
            self.order_of_a_connection,
            self.listings,
            self.expiry,
            self.watch_across_proxies,
            self.limits,
            self.blocking_moves,
            self.waking,
            self.tracking,
            self.rights,
            self.pause,
            self.reserved_keys,
            self.command_that_servers_deny,
            self.full_servers,
        )
        counts = [one.get("/metrics")[1] for one in members]
        self.assertRegex("".join(counts), r"quorate_replication_transactions_total\{.*\} [1-9]")

    @slow
    def test_values_move_between_servers_of_different_releases(self):
        servers = [self.redis(program=one) for one in ("redis-server", newer_redis("8.8"), valkey())]
        self.begin(self.found("a", {"backends": [one.address for one in servers], "consistency": "quorum"}))
        client, server = self.clients[0], self.connect(self.redis().address)
        keys = KEYS[:-2]
        commands = parse(FILL) + [["RENAME", key, f"{key}:1"] for key in keys]
        commands += [["COPY", f"{key}:1", f"{key}:2"] for key in keys]
        names = [f"{key}{end}" for key in keys for end in ("", ":1", ":2")]
        self.assert_same(server, client, client, commands, names)
        wanted = {
            key: (kind, -1 if time > 0 else time, value)  # the expiry is in the key's meta
            for key, (kind, time, value) in values(server, names).items()
        }
        for replica in [self.connect(one.address) for one in servers]:
            wait_until(lambda replica=replica: values(replica, names) == wanted, "every replica's values")

    def test_what_stays_refused_names_the_mode_that_serves_it(self):
        self.other_pools = {"q": {"backends": [self.redis().address for _ in range(3)], "consistency": "quorum"}}
        (member,) = self.found_with_shards(self.shard_servers(2))
        served, refused = self.connect(member.proxy.address()), self.connect(member.proxy.address("q"))
        for line in NEEDS_ALL:
            with self.subTest(line):
                commands, end = parse(line), [["EXEC"]] if line.startswith("MULTI") else []
                reply, *aborted = refused.ask_all(commands + end)[len(commands) - 1 :]
                self.assertIsInstance(reply, Error)
                self.assertRegex(reply, b'consistency is "quorum".*consistency = "all"')
                self.assertEqual([one[:9] for one in aborted], [b"EXECABORT"] * len(end))
                self.assertNotIn("Error", repr(served.ask_all(commands + end)))

    def edge_cases(self):
        for protocol in (2, 3):
            server = self.connect(self.plain, protocol)
            clients = [self.connect(address, protocol) for address in self.addresses]
            for i, line in enumerate(CASES):
                with self.subTest(line, protocol=protocol):
                    for one in (server, clients[0]):
                        one.ask_all([["DEL", *KEYS], *parse(FILL)])
                    self.assert_same(server, clients[i % 3], clients[(i + 1) % 3], parse(line), KEYS)

    def random_commands(self):
        for protocol in (2, 3):
            server = self.connect(self.plain, protocol)
            clients = [self.connect(address, protocol) for address in self.addresses]
            source = RandomCommands(f"{SEED} {protocol}")
            for i in range(effort(30)):
                commands = [words for _ in range(20) for words in source.some()]
                self.assert_same(server, clients[i % 3], clients[(i + 1) % 3], commands, source.KEYS)

    def order_of_a_connection(self):
        commands, wanted = [], []
        for i in range(30):
            commands += parse(
                f"SET a{i} 1 | RENAME a{i} b{i} | INCR b{i} | MSET a{i} 7 c{i} 8 | SET c{i} 9 |MGET a{i} b{i} c{i}"
            )
            wanted += [b"OK", b"OK", 2, b"OK", b"OK", [b"7", b"2", b"9"]]
        self.assertEqual(self.clients[0].ask_all(commands), wanted)

    def listings(self):
        for i, client in enumerate(self.clients * 3):
            keys = [b"k%d" % number for number in range(40)]
            replies = client.ask_all(
                [
                    ("MSET", *[word for key in keys for word in (key, i)]),
                    ("DBSIZE",),
                    ("RENAME", "k0", "moved"),
                    ("KEYS", "*"),
                    ("DEL", *keys),
                    ("RENAME", "moved", "last"),
                    ("RANDOMKEY",),
                    ("DEL", "last"),
                ]
            )
            self.assertEqual((replies[1], set(replies[3]), replies[6]), (40, {b"moved", *keys[1:]}, b"last"))

    def expiry(self):
        one, other, _ = self.clients
        one.ask_all(parse("SET a x EX 1000 | RENAME a b | COPY b c | MULTI | SET d x EX 1000 | EXPIRE c 2000 | EXEC"))
        for key, seconds in (("b", 1000), ("c", 2000), ("d", 1000)):
            self.assertAlmostEqual(other.ask("TTL", key), seconds, delta=100)
        one.ask_all(parse("RPUSH l x | SADD s x | MULTI | PEXPIRE l 20 | PEXPIRE s 20 | SET last x PX 40 | EXEC"))
        wait_until(lambda: other.ask("EXISTS", "last") == 0, "the keys to expire")
        self.assertEqual(other.ask_all(parse("LMOVE l m LEFT LEFT | RENAMENX b s | GET s")), [None, 1, b"x"])

    def watch_across_proxies(self):
        one, other, _ = self.clients
        keys = [f"w{i}" for i in range(200)]
        for change, reply in (
            ("GET w7", [1]),
            ("SET w7 x", None),
            ("RENAME w7 away", None),
            ("MSET w199 1 away 2", None),
            ("COPY w199 copy", [2]),
        ):
            self.assertEqual(one.ask_all([("WATCH", *keys[:150]), ("WATCH", *keys[100:])]), [b"OK"] * 2)
            other.ask(*change.split())
            self.assertEqual(one.ask_all(parse("MULTI | INCR count | EXEC"))[-1], reply, change)

    def limits(self):
        one, other, _ = self.clients
        keys = [f"k{i}" for i in range(1025)]
        pairs = [word for key in keys for word in (key, "v")]
        self.assertIn(b"1024", one.ask("MSET", *pairs))
        self.assertIn(b"1024", one.ask("WATCH", *keys))
        self.assertIsNone(one.ask_all(parse("MULTI | SET k0 v | EXEC"))[-1])
        self.assertRegex(
            one.ask_all([["MULTI"], ["MSET", *pairs[:1000]], ["MSET", *pairs[1000:]], ["EXEC"]])[-1], b"^EXECABORT"
        )
        self.assertRegex(one.ask_all([["MULTI"], ["SET", "b", 1], ["DEL", *["a"] * 2700], ["EXEC"]])[-1], b"^EXECABORT")
        self.assertIn(b"8 MiB", one.ask("MSET", "k0", b"x" * 5 * MiB, "k1", b"x" * 5 * MiB))
        self.assertEqual(other.ask("DBSIZE"), 0)
        self.assertEqual(one.ask("MSET", *pairs[:-2]), b"OK")
        self.assertEqual(other.ask("EXISTS", *keys), 1024)
        value = os.urandom(2 * MiB)
        self.assertEqual(one.ask_all([("MSET", "a", value, "b", value), ("RENAME", "a", "c")]), [b"OK"] * 2)
        self.assertTrue(other.ask("MGET", "a", "b", "c") == [None, value, value])
        # A value that is too large to travel stays where it is, but its elements can move.
        for _ in range(5):
            one.ask("RPUSH", "large", value)
        self.assertIn(b"8 MiB", one.ask("RENAME", "large", "new"))
        one.ask_all([("RPUSH", "uneven", value[:MiB]), ("RPUSH", "uneven", *[b"x" * 100] * 5000)])
        self.assertEqual(one.ask_all(parse("RENAME uneven moved | LLEN moved")), [b"OK", 5001])
        self.assertTrue(one.ask("RPOPLPUSH", "large", "new") == value)
        self.assertEqual(other.ask_all(parse("LLEN large | LLEN new")), [4, 1])

    def blocking_moves(self):
        one, other, _ = self.clients
        waiters = [self.connect(address) for address in self.addresses * 2]
        for waiter in waiters:
            waiter.send("BLMOVE", "from", "to", "LEFT", "RIGHT", 0)
        self.wait_for_blocked(6)
        waiters.pop().close()
        self.wait_for_blocked(5)
        other.ask("RPUSH", "from", *range(6))
        self.assertEqual(sorted(int(waiter.read()) for waiter in waiters), list(range(5)))
        self.assertEqual(one.ask_all(parse("LLEN to | LRANGE from 0 -1")), [5, [b"5"]])

        waiter = waiters[0]
        number = waiter.ask("CLIENT", "ID")
        for how, reply in (("TIMEOUT", b"*-1"), ("ERROR", b"-UNBLOCKED")):
            waiter.send("BRPOPLPUSH", "none", "to", 0)
            self.wait_for_blocked(1)
            self.assertEqual(one.ask("CLIENT", "UNBLOCK", number, how), 1)
            self.assertEqual(waiter.read_raw().split()[0], reply)
        # A source of another type does not end the wait. A destination of another type does.
        waiter.send("BRPOPLPUSH", "source", "text", 0)
        self.wait_for_blocked(1)
        one.ask_all(parse("MSET source x text x | MULTI | DEL source | RPUSH source y | EXEC"))
        self.assertRegex(waiter.read(), b"^WRONGTYPE")
        self.assertEqual(one.ask("LRANGE", "source", 0, -1), [b"y"])

    def waking(self):
        first, second = self.connect(self.addresses[0]), self.connect(self.addresses[0])
        for writer in self.clients[:2]:
            for line in (
                "MULTI | RPUSH a x | RPUSH b x | EXEC",
                "RPUSH l x | COPY l a | RENAME l b",
                "RPUSH l x x | LMOVE l a LEFT LEFT | BRPOPLPUSH l b 0",
            ):
                first.send("BLPOP", "a", 0)
                second.send("BRPOPLPUSH", "b", "done", 0)
                self.wait_for_blocked(2)
                writer.ask_all(parse(line))
                self.assertEqual((first.read(), second.read()), ([b"a", b"x"], b"x"), line)

    def tracking(self):
        cache = Cache(self, self.addresses[0])
        for writer in (self.clients[1], cache):
            for line in ("MSET a 1 b 2", "RENAME a b", "MULTI | INCR a | INCR b | PING | EXEC"):
                cache.fill([b"a", b"b"])
                cache.told.clear()
                for words in parse(line):
                    writer.ask(*words)
                wait_until(lambda: cache.listen() or {b"a", b"b"} <= set(cache.told), line)
        cache.told.clear()
        replies = [cache.ask(*words) for words in parse("MULTI | PTTL c | MGET c d | EXEC")]
        self.assertEqual(replies[-1], [-2, [None, None]])
        self.clients[1].ask("MSET", "c", 1, "d", 2)
        wait_until(lambda: cache.listen() or {b"c", b"d"} <= set(cache.told), "the keys of a snapshot")

    def rights(self):
        client = self.connect(self.addresses[0])
        client.ask("AUTH", "narrow", "secret")
        self.clients[0].ask("SET", "shown:a", "x")
        for line in (
            "MSET mine:a 1 other 2",
            "RENAME shown:a mine:a",
            "COPY shown:a other",
            "BLMOVE mine:a other LEFT LEFT 0",
            "WATCH mine:a other",
        ):
            self.assertRegex(client.ask(*line.split()), b"^NOPERM", line)
        self.assertRegex(client.ask_all(parse("MULTI | SET mine:a 1 | SET other 1 | EXEC"))[-1], b"^EXECABORT")
        self.assertEqual(client.ask_all(parse("EXISTS mine:a | COPY shown:a mine:a")), [0, 1])

    def pause(self):
        operator, writer = self.clients[0], self.connect(self.addresses[0])
        for line, reply in (("MSET a 1 b 1", b"OK"), ("MULTI | INCR a | INCR b | EXEC", [2, 2])):
            snapshot = parse("MULTI | GET a | GET b | EXEC")
            before = operator.ask_all(snapshot)
            self.assertEqual(operator.ask("CLIENT", "PAUSE", 600_000, "WRITE"), b"OK")
            writer.send_raw(b"".join(encode(*words) for words in parse(line)))
            self.wait_for_blocked(1)
            self.assertEqual(operator.ask_all(snapshot), before)
            operator.ask("CLIENT", "UNPAUSE")
            self.assertEqual([writer.read() for _ in parse(line)][-1], reply)

    def reserved_keys(self):
        for line in (
            "MSET a 1 ~q:t:0 x",
            "RENAME a ~q:m:a",
            "COPY ~q:t:0 a",
            "WATCH a ~q:t:0",
            "BRPOPLPUSH a ~q:l:0 0",
            "MULTI | SET a 1 | DEL b ~q:t:0",
        ):
            self.assertIn(b"the proxy's own", self.clients[0].ask_all(parse(line))[-1], line)
        self.assertRegex(self.clients[0].ask("EXEC"), b"^EXECABORT")

    def command_that_servers_deny(self):
        one, other, _ = self.clients
        servers = [self.connect(server.address) for server in self.servers]
        for server in servers:
            server.ask("ACL", "SETUSER", "default", "-lpush")
        replies = one.ask_all(parse("MULTI | SET a 1 | LPUSH h x | SADD h x | EXEC"))[-1]
        self.assertEqual([isinstance(reply, Error) or reply for reply in replies], [b"OK", True, 1], replies)
        self.assertEqual(other.ask_all(parse("INCR a | SADD h x")), [2, 0])
        for server in servers:
            server.ask("ACL", "SETUSER", "default", "+lpush")

    def full_servers(self):
        one, other, _ = self.clients
        one.ask_all(parse("SET a 1 | RPUSH l x"))
        keys = ["a", "b", "l", "m"]
        before = values(one, keys)
        servers = [self.connect(server.address) for server in self.servers]
        wait_until(lambda: not any(server.ask("KEYS", "*~q:t:*") for server in servers), "the records to be purged", 30)
        # Two servers have room for the locks, but not for the record.
        for server in servers[:2]:
            used = int(server.ask("INFO", "memory").split(b"used_memory:")[1].split()[0])
            server.ask("CONFIG", "SET", "maxmemory", used + 2 * MiB)
        self.assertIn(b"OOM", one.ask("MSET", "a", b"x" * 3 * MiB, "b", b"x" * 3 * MiB))
        self.assertEqual(values(other, keys), before)
        for full in (servers[:2], servers):
            for server in full:
                server.ask("CONFIG", "SET", "maxmemory", 1)
            for line in (
                "SET a 2",
                "MSET a 2 b 2",
                "COPY a b",
                "LMOVE l m LEFT LEFT",
                "MULTI | INCR a | INCR b | EXEC",
            ):
                self.assertIn(b"OOM", one.ask_all(parse(line))[-1], line)
                self.assertEqual(values(other, keys), before, line)
        for server in servers:
            server.ask("CONFIG", "SET", "maxmemory", 0)
        self.assertEqual(one.ask("MSET", "a", 2, "b", 2), b"OK")


if __name__ == "__main__":
    harness.main()
