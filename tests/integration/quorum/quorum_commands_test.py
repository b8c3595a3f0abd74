"""Commands in a pool with consistency = "quorum". Thousands of generated commands go to a plain
redis-server and, through two proxies, to three replicas, as pipelines in RESP2 and RESP3. The
replies must be equal, or the pool must refuse with an error that names the mode. Other tests cover
locks and optimistic transactions.

QUORATE_SEED (1) selects the commands.
"""

import json
import os
import re
import time

import harness
from harness import effort, slow
from harness.quorum import QuorumTest
from harness.redis_workload import SCRIPTS, TYPES, Workload, same
from harness.resp import Error, Resp, encode
from harness.threads import Threads

SEED = int(os.environ.get("QUORATE_SEED", "1"))
ONLY = os.environ.get("QUORATE_TYPES", "")
BATCH = 40
MODE = b'consistency is "quorum"'


class DualRun(QuorumTest):
    @slow
    def test_what_it_does_not_refuse_it_answers_as_a_server_does(self):
        members, _ = self.quorum(proxies="ab")
        plain = self.redis()
        with Resp(plain.address) as server:
            self.shas = [server.ask("SCRIPT", "LOAD", script).decode() for script in SCRIPTS[:4]]
            server.ask("SCRIPT", "FLUSH")
        with Resp(members[0].proxy.address()) as client:  # removes the keys that serves() wrote
            client.ask("DEL", *client.ask("KEYS", "*"))
        asked = refused = 0
        for kind in TYPES:
            if ONLY and kind not in ONLY.split(","):
                continue
            if kind == "transactions":  # see quorum_transactions_test.py
                continue
            for protocol in (2, 3):
                for keys in (7, 1):  # the commands on one key run in commit groups
                    with self.subTest(kind, protocol=protocol, keys=keys):
                        done = self.run_type(kind, protocol, keys, plain, members)
                        print(f"{kind} in RESP{protocol}: {done[0]} the same, {done[1]} refused")
                        asked, refused = asked + done[0], refused + done[1]
        self.assertGreater(asked, refused)
        self.assertGreater(members[0].proxy.metric("quorate_replication_commit_groups_total"), 0)

    def run_type(self, kind, protocol, keys, plain, members):
        works = Workload(
            kind,
            f"{SEED} {protocol} quorum",
            self.shas,
            [b"none"] * 3,
            tagged_only=kind == "transactions" or keys == 1,
            may_spoil=kind != "transactions",
            keys=keys,
        )
        self.history, self.named = [], set()
        asked = refused = 0
        with Resp(plain.address) as server:
            proxied = [Resp(one.proxy.address()) for one in members]
            for client in (server, *proxied):
                if protocol == 3:
                    client.ask("HELLO", "3")
                if client is not server:
                    client.ask("SCRIPT", "FLUSH")
            server.ask("FUNCTION", "FLUSH")
            server.ask("SCRIPT", "FLUSH")
            try:
                for number in range(effort(1200) // BATCH):
                    turn = proxied[number % 2 if kind not in ("transactions", "scripting") else 0]
                    commands = [works.command() for _ in range(BATCH)]
                    self.named.update(word for words in commands for word in words[1:])
                    got = self.replies(turn, commands)
                    both = [i for i, one in enumerate(got) if not self.is_refused(commands[i], one)]
                    wanted = self.replies(server, [commands[i] for i in both])
                    asked, refused = asked + len(both), refused + BATCH - len(both)
                    for i, want in zip(both, wanted):
                        self.history.append((commands[i], want))
                        if not self.same(commands[i], want, got[i]):
                            self.fail(self.report(commands[i], want, got[i]))
            finally:
                proxied[0].ask("DISCARD")
                proxied[0].ask("DEL", *self.named)
                server.ask("DISCARD")
                server.ask("FLUSHALL")
                for client in proxied:
                    client.close()
        return asked, refused

    @staticmethod
    def same(words, want, got):
        """Returns True if the replies match. Only a server reports the position of an error in a
        script. The proxy loads a script unchecked, and reports errors when the script runs."""
        if want.startswith(b"-ERR Error compiling script") and words[0].upper() == b"SCRIPT":
            return got.startswith(b"$40\r\n")
        if want.startswith(b"-ERR Error compiling script"):
            want, got = (re.sub(rb"user_script:\d+:", b"", one) for one in (want, got))
        if want.startswith(b"-") and b" script: " in want:
            return want.split(b" script: ")[0] == got.split(b" script: ")[0].rstrip()
        return same(words, want, got)

    @staticmethod
    def is_refused(words, reply):
        return reply.startswith(b"-") and MODE in reply

    @staticmethod
    def replies(client, commands):
        client.send_raw(b"".join(encode(*words) for words in commands))
        return [client.read_raw() for _ in commands]

    def report(self, words, want, got):
        keys = {word for word in words[1:] if word[:1] in b"k{"}
        before = [one for one in self.history[:-1] if keys & set(one[0])][-6:]
        lines = [f"{words}\n  server:  {want[:600]!r}\n  quorate: {got[:600]!r}\nbefore:"]
        lines += [f"  {one} -> {reply[:200]!r}" for one, reply in before]
        return "\n".join(lines)


class OnOneKey(QuorumTest):
    @slow
    def test_a_transaction_is_one_change_and_is_not_made_if_its_key_has_changed(self):
        members, _ = self.quorum(proxies="ab")
        with Resp(members[0].proxy.address()) as one, Resp(members[1].proxy.address()) as other:
            self.assertEqual(
                one.ask_all(
                    [("MULTI",), ("SET", "k", "1"), ("INCR", "k"), ("LPUSH", "k", "x"), ("GET", "k"), ("EXEC",)]
                )[-1][:2],
                [b"OK", 2],
            )
            for between, done in (
                (None, [3]),
                (("INCR", "k"), None),
                (("DEL", "k"), None),
                (("SET", "other", "x"), [1]),
            ):
                self.assertEqual(one.ask("WATCH", "k"), b"OK")
                if between:
                    other.ask(*between)
                self.assertEqual(one.ask_all([("MULTI",), ("INCR", "k"), ("EXEC",)]), [b"OK", b"QUEUED", done], between)
            # WATCH works in a pipeline, and can be cancelled.
            self.assertEqual(one.ask_all([("WATCH", "k"), ("MULTI",), ("INCR", "k"), ("EXEC",)])[-1], [2])
            self.assertEqual(
                one.ask_all([("WATCH", "k"), ("INCR", "k"), ("MULTI",), ("INCR", "k"), ("EXEC",)])[-1], None
            )
            self.assertEqual(
                one.ask_all([("WATCH", "k"), ("UNWATCH",), ("INCR", "k"), ("MULTI",), ("INCR", "k"), ("EXEC",)])[-1],
                [5],
            )
            self.assertEqual(one.ask("WATCH", "none"), b"OK")
            self.assertEqual(one.ask_all([("MULTI",), ("SET", "none", "x"), ("EXEC",)])[-1], [b"OK"])

    def test_replies_in_a_transaction_are_those_of_a_server(self):
        members, _ = self.quorum(proxies="a")
        plain = self.redis()
        transactions = [
            [
                ("ZADD", "k", "1.5", "a", "2", "b"),
                ("ZRANGE", "k", "0", "-1", "WITHSCORES"),
                ("ZMSCORE", "k", "a", "none"),
                ("ZSCORE", "k", "a"),
                ("ZRANK", "k", "none"),
                ("ZADD", "k", "INCR", "1", "a"),
                ("ZPOPMIN", "k"),
                ("ZPOPMAX", "k", "5"),
                ("ZPOPMIN", "k"),
            ],
            [
                ("HSET", "k", "f", "1"),
                ("HMGET", "k", "f", "none"),
                ("HGETALL", "k"),
                ("HINCRBY", "k", "f", "2"),
                ("HINCRBYFLOAT", "k", "f", "0.5"),
                ("HSCAN", "k", "0"),
            ],
            [
                ("RPUSH", "k", "1", "2"),
                ("LPOP", "k", "5"),
                ("LPOP", "k", "5"),
                ("LPOP", "k"),
                ("LMPOP", "1", "k", "LEFT"),
                ("GET", "k"),
                ("LINDEX", "k", "0"),
            ],
            [
                ("XADD", "k", "1-1", "f", "v"),
                ("XADD", "k", "1-2", "g", "w"),
                ("XGROUP", "CREATE", "k", "g", "0"),
                ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"),
                ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", ">"),
                ("XDEL", "k", "1-1"),
                ("XREADGROUP", "GROUP", "g", "c", "STREAMS", "k", "0"),
                ("XREAD", "STREAMS", "k", "0"),
                ("XREAD", "STREAMS", "k", "9"),
                ("XRANGE", "k", "-", "+", "COUNT", "0"),
                ("XACK", "k", "g", "1-1", "1-2"),
                ("XPENDING", "k", "g"),
            ],
            [
                ("GEOADD", "k", "13.361389", "38.115556", "a"),
                ("GEOPOS", "k", "a", "none"),
                ("GEODIST", "k", "a", "none"),
                ("GEOHASH", "k", "a", "none"),
            ],
            [
                ("SET", "k", "5"),
                ("INCR", "k"),
                ("LPUSH", "k", "x"),
                ("GETSET", "k", "6"),
                ("GETDEL", "k"),
                ("SET", "k", "7", "XX"),
                ("BITFIELD", "k", "OVERFLOW", "FAIL", "SET", "u8", "0", "300"),
            ],
        ]
        for protocol in (2, 3):
            for commands in transactions:
                with (
                    self.subTest(commands[0][0], protocol=protocol),
                    Resp(plain.address) as server,
                    Resp(members[0].proxy.address()) as client,
                ):
                    replies = []
                    for one in (server, client):
                        one.ask("HELLO", protocol)
                        one.ask("DEL", "k")
                        one.ask("MULTI")
                        for words in commands:
                            self.assertEqual(one.ask(*words), b"QUEUED", words)
                        replies.append(one.ask_raw("EXEC"))
                    self.assertEqual(*replies)

    @slow
    def test_a_scan_of_a_key_brings_all_of_it_at_once(self):
        members, _ = self.quorum(proxies="ab")
        fields = {f"f{i}".encode(): f"{i}".encode() for i in range(3000)}
        with Resp(members[0].proxy.address()) as client, Resp(members[1].proxy.address()) as other:
            client.ask("HSET", "h", *[word for pair in fields.items() for word in pair])
            client.ask("SADD", "s", *fields)
            client.ask("ZADD", "z", *[word for field, i in fields.items() for word in (i, field)])
            for words in (
                ("HSCAN", "h", "0"),
                ("HSCAN", "h", "0", "COUNT", "7"),
                ("HSCAN", "h", "17"),
                ("ZSCAN", "z", "0", "MATCH", "*"),
            ):
                cursor, listed = other.ask(*words)
                self.assertEqual(cursor, b"0")
                self.assertEqual(dict(zip(listed[::2], listed[1::2])), fields)
            cursor, listed = other.ask("SSCAN", "s", "0", "MATCH", "f1*", "COUNT", "1")
            self.assertEqual((cursor, set(listed)), (b"0", {field for field in fields if field.startswith(b"f1")}))
            self.assertEqual(other.ask("HSCAN", "none", "0"), [b"0", []])
            for words in (
                ("HSCAN", "h", "x"),
                ("HSCAN", "h", "0", "COUNT", "0"),
                ("HSCAN", "h", "0", "COUNT"),
                ("SSCAN", "h", "0"),
            ):
                self.assertIsInstance(other.ask(*words), Error)

    @slow
    def test_georadius_reads_and_stores_nowhere_not_from_a_script_either(self):
        members, servers = self.quorum(proxies="ab")
        with Resp(members[0].proxy.address()) as client:
            client.ask("GEOADD", "geo", "13.36", "38.11", "a", "15.08", "37.5", "b")
            near = ("15", "37", "200", "km")
            self.assertEqual(client.ask("GEORADIUS", "geo", *near), [b"a", b"b"])
            self.assertEqual(client.ask("GEORADIUSBYMEMBER", "geo", "a", "1", "km"), [b"a"])
            self.assertEqual(client.ask_all([("MULTI",), ("GEORADIUS", "geo", *near), ("EXEC",)])[-1], [[b"a", b"b"]])
            script = "return redis.call('GeoRadius', KEYS[1], 15, 37, 200, 'km', unpack(ARGV))"
            self.assertEqual(client.ask("EVAL", script, "1", "geo"), [b"a", b"b"])
            for target in ("geo", "other", "~q:f:1"):  # the last key holds the servers' fences
                for option in ("STORE", "STOREDIST"):
                    reply = client.ask("GEORADIUS", "geo", *near, option, target)
                    self.assertIn(MODE if target != "~q:f:1" else b"the proxy's own", reply)
                    self.assertIsInstance(client.ask("EVAL", script, "1", "geo", option, target), Error)
            self.assertEqual(client.ask("SET", "geo", "x"), b"OK")
        for server in servers:
            with Resp(server.address) as direct:
                self.assertEqual(direct.ask("EXISTS", "other"), 0)
                harness.wait_until(lambda: direct.ask("TYPE", "~q:f:1") == b"hash", "the last server's admission")

    @slow
    def test_whatever_a_script_returns_is_told_as_a_server_tells_it(self):
        members, _ = self.quorum(proxies="ab")
        plain = self.redis()
        scripts = [
            "return redis.status_reply('a\\r\\n+b')",
            "return redis.status_reply(string.rep('x', 200))",
            "return redis.error_reply('MINE no\\r\\n+b')",
            "return {ok = 'x', err = 'MINE y'}",
            "return 0 * -1",
            "return 3.7",
            "return -3.7",
            "return 2 ^ 53",
            "return 1 / 0",
            "redis.call('set', KEYS[1], 'x') return {ok = true}",
            "return {double = 'x'}",
            "return {}",
            "return setmetatable({}, {__index = function() return 'x' end})",
            "return false",
            "return {1, {ok = 'a\\nb'}, 'c'}",
            "redis.setresp(3) return {double = 1 / 0}",
            "redis.setresp(3) return {map = {a = 1}}",
        ]
        for protocol in (2, 3):
            with Resp(plain.address) as server, Resp(members[0].proxy.address()) as client:
                for one in (server, client):
                    one.ask("HELLO", protocol)
                for script in scripts:
                    with self.subTest(script, protocol=protocol):
                        self.assertEqual(
                            server.ask_raw("EVAL", script, "1", "k"), client.ask_raw("EVAL", script, "1", "k")
                        )
                        self.assertEqual(client.ask("PING"), b"PONG")
                self.assertEqual(client.ask("GET", "k"), b"x")
                # This expiry time is the largest possible.
                self.assertEqual(client.ask("PEXPIREAT", "k", 2**63 - 1), 1)
                self.assertEqual(client.ask("EVAL", "return redis.call('GET', KEYS[1])", "1", "k"), b"x")
                self.assertEqual(client.ask("PEXPIRETIME", "k"), 2**63 - 1)

    @slow
    def test_servers_that_are_full_say_so(self):
        members, servers = self.quorum(proxies="ab", request_timeout="1h")
        with Resp(members[0].proxy.address()) as client, Resp(members[1].proxy.address()) as other:
            client.ask("SET", "k", "x")
            for limit, wanted in ((1, b"OOM command not allowed"), (0, b"OK")):
                for server in servers:
                    with Resp(server.address) as direct:
                        direct.ask("CONFIG", "SET", "maxmemory", limit)
                for one in (client, other):
                    for words in (("SET", "k", "y"), ("SET", "new", "y"), ("APPEND", "k", "y")):
                        reply = one.ask(*words)
                        self.assertIn(
                            wanted if words[0] == "SET" or limit else b"yy",
                            reply if isinstance(reply, bytes) else one.ask("GET", "k"),
                        )
                    self.assertIsNotNone(one.ask("GET", "k"))

    @slow
    def test_where_the_replicas_of_a_key_are(self):
        members, servers = self.quorum(backends=4, proxies="ab")
        keys = [f"k{i}" for i in range(30)]
        with Resp(members[0].proxy.address()) as client:
            for key in keys:
                client.ask("SET", key, "x")
            found = {key: set() for key in keys}

            def are_all_there():
                for server in servers:
                    with Resp(server.address) as direct:
                        for key in keys:
                            if direct.ask("EXISTS", key):
                                found[key].add(server.address)
                return all(len(addresses) == 3 for addresses in found.values())

            harness.wait_until(are_all_there, "the last of the three")
            for source in (["--admin", members[1].admin], ["--config", members[1].config]):
                done = harness.run(harness.QUORATE, "ring", "where", *keys, *source, "-o", "json")
                self.assertEqual(done.returncode, 0, done.stderr)
                for one in json.loads(done.stdout):
                    self.assertEqual({there["address"] for there in one["replicas"]}, found[one["key"]])
            route = client.ask("QUORATE", "ROUTE", "k1")
            told = dict(zip(route[::2], route[1::2]))
            self.assertIn(told[b"owner"], (b"a", b"b"))
            self.assertEqual({one[3].decode() for one in told[b"backends"]}, found["k1"])

    def test_info_counts_the_keys_of_clients(self):
        members, servers = self.quorum(proxies="a")
        with Resp(members[0].proxy.address()) as client:
            for i in range(50):
                client.ask("SET", f"k{i}", "x")
            whole = 2 * client.ask("DBSIZE")  # each key has its meta
            for server in servers:  # the last server may have been admitted only now
                with Resp(server.address) as direct:
                    harness.wait_until(lambda direct=direct: direct.ask("DBSIZE") >= whole, "copies")
            told = client.ask("INFO", "keyspace").split(b"db0:keys=")[1].split(b",")[0]
            self.assertAlmostEqual(int(told), client.ask("DBSIZE"), delta=5)  # writes are in flight

    def test_a_script_without_exactly_one_key_is_refused_with_the_name_of_the_mode(self):
        members, _ = self.quorum(proxies="a")
        with Resp(members[0].proxy.address()) as client:
            for keys in (["a", "b"], []):
                self.assertIn(MODE, client.ask("EVAL", "return 1", len(keys), *keys))

    @slow
    def test_one_command_takes_more_keys_than_are_worked_on_at_once(self):
        members, _ = self.quorum(proxies="ab")
        keys = [f"many:{i}" for i in range(50_000)]
        there = range(0, len(keys), 1000)
        with Resp(members[0].proxy.address()) as client, Resp(members[1].proxy.address()) as other:
            for i in there:
                self.assertEqual(client.ask("SET", keys[i], i), b"OK")
            values = client.ask("MGET", *keys)
            self.assertEqual(values, [b"%d" % i if i in there else None for i in range(len(keys))])
            other.send_raw(encode("EXISTS", *keys) + encode("DEL", *keys) + encode("GET", keys[-1000]))
            self.assertEqual([other.read() for _ in range(3)], [len(there), len(there), None])
            self.assertEqual(client.ask("EXISTS", *keys), 0)

    @slow
    def test_streams_that_are_the_value_of_an_option_are_none(self):
        members, _ = self.quorum(proxies="ab")
        for member in members:
            with Resp(member.proxy.address()) as client:
                for words in (
                    ("XREAD", "BLOCK", "0", "X", "COUNT", "STREAMS", "k", "0"),
                    ("XREAD", "COUNT", "STREAMS", "k", "0"),
                    ("XREAD", "BLOCK", "0", "X", "COUNT", "STREAMS", "STREAMS", "k", "0"),
                    ("XREAD", "X", "BLOCK", "STREAMS", "k", "STREAMS"),
                    ("XREADGROUP", "GROUP", "g", "c", "BLOCK", "0", "COUNT", "STREAMS", *["k"] * 7000, "0"),
                ):
                    self.assertTrue(client.ask(*words).startswith(b"ERR"), words[:6])
                    client.ask("MULTI")
                    client.ask(*words)
                    done = client.ask("EXEC")
                    self.assertIsInstance(done[0] if isinstance(done, list) else done, Error)
                self.assertEqual(client.ask("SET", "k", "v"), b"OK")

    def test_monitor_is_refused(self):
        members, _ = self.quorum(proxies="a")
        with Resp(members[0].proxy.address()) as client:
            self.assertIn(MODE, client.ask("MONITOR"))

    @slow
    def test_counters_that_clients_raise_by_watch_lose_nothing(self):
        members, _ = self.quorum(proxies="ab")
        done = []

        def raise_it(address):
            with Resp(address) as client:
                for _ in range(effort(40)):
                    while True:
                        client.ask("WATCH", "n")
                        value = int(client.ask("GET", "n") or 0)
                        reply = client.ask_all([("MULTI",), ("SET", "n", value + 1), ("EXEC",)])[-1]
                        if reply == [b"OK"]:
                            done.append(1)
                            break
                        self.assertIsNone(reply)

        Threads(raise_it, [members[i % 2].proxy.address() for i in range(4)]).join()
        with Resp(members[0].proxy.address()) as client:
            self.assertEqual(int(client.ask("GET", "n")), len(done))
        self.assertEqual(len(done), 4 * effort(40))

    @slow
    def test_locks_of_redis_py_hold(self):
        try:
            import redis
        except ImportError:
            self.skipTest(harness.NEEDS_REDIS_PY)
        members, _ = self.quorum(proxies="ab")
        inside, most, rounds, failures = [], [], [], []

        def work(number):
            host, port = members[number % 2].proxy.address().rsplit(":", 1)
            client = redis.Redis(host=host, port=int(port))
            try:
                for _ in range(effort(15)):
                    with client.lock("the lock", timeout=20, sleep=0.005, blocking_timeout=60) as lock:
                        inside.append(number)
                        most.append(len(inside))
                        time.sleep(0.002)
                        if len(rounds) % 5 == 0:
                            lock.extend(10)
                            lock.reacquire()
                        inside.remove(number)
                        rounds.append(number)
            except Exception as error:  # a failure in a thread fails the test
                failures.append(error)

        Threads(work, range(6)).join()
        self.assertEqual(failures, [])
        self.assertEqual(max(most), 1)
        self.assertEqual(len(rounds), 6 * effort(15))
        # Another client can take an expired lock, and the first holder cannot release it.
        host, port = members[0].proxy.address().rsplit(":", 1)
        client = redis.Redis(host=host, port=int(port))
        first = client.lock("short", timeout=0.2)
        self.assertTrue(first.acquire())
        time.sleep(0.4)
        second = client.lock("short", timeout=20)
        self.assertTrue(second.acquire(blocking_timeout=5))
        self.assertRaises(redis.exceptions.LockError, first.release)
        second.release()


class ExpiredKeys(QuorumTest):
    @slow
    def test_the_first_read_of_an_expired_key_gets_the_reply_of_a_server(self):
        (member,), _ = self.quorum(proxies="a")
        client = self.enterContext(Resp(member.proxy.address()))
        plain = self.enterContext(Resp(self.redis().address))
        forms = [
            "HSCAN {} 0",
            "SSCAN {} 0",
            "ZSCAN {} 0",
            "XPENDING {} g",
            "XINFO STREAM {}",
            "XINFO GROUPS {}",
            "XINFO CONSUMERS {} g",
            "LRANGE {} x y",
            "ZCOUNT {} x y",
            "GETBIT {} x",
            "XRANGE {} x y",
            "ZRANGE {} 0 1 OTHER",
            "HGETALL {}",
            "GET {}",
        ]
        reads = {f"k{i}": form.format(f"k{i}").split() for i, form in enumerate(forms * 20)}
        for key in [*reads, "last"]:
            self.assertEqual(client.ask("SET", key, "v", "PX", 30), b"OK")
        harness.wait_until(lambda: client.ask("EXISTS", "last") == 0, "the keys to expire")
        for words in reads.values():
            self.assertEqual(client.ask(*words), plain.ask(*words), words)


class SilentClients(QuorumTest):
    def test_a_listing_obeys_client_reply_while_the_pool_has_no_slots(self):
        pool = {"backends": [self.redis().address for _ in range(3)], "consistency": "quorum", "replicas": 3}
        member = self.member("a", pool, join=[f"{harness.HOST}:{harness.free_port()}"])
        member.start()
        client = self.enterContext(Resp(member.proxy.address()))
        for call in (["KEYS", "*"], ["SCAN", 0], ["DBSIZE"], ["RANDOMKEY"], ["GET", "k"]):
            self.assertRegex(client.ask(*call), b"^CLUSTERDOWN")
            for words in (["CLIENT", "REPLY", "SKIP"], call, ["CLIENT", "REPLY", "OFF"], call):
                client.send(*words)
            self.assertEqual(client.ask("CLIENT", "REPLY", "ON"), b"OK", call)


if __name__ == "__main__":
    harness.main()
