"""Large keys migrate in parts, and small keys keep what the eviction policy knows about them."""

import collections
import contextlib
import threading

import harness
from backup.backups import LATER, BackupTest, calls_at, fill_large, must, picture, repeat
from harness import newer_redis, older_redis, slow, wait_until
from harness.resp import Resp
from harness.tcp import TcpRelay
from harness.threads import Threads
from migration.migrations import ALL_EVENTS, Listener, MigrationTest, keys_on

# With these limits, a key of 512 KiB is large.
STRICT = ("--proto-max-bulk-len", "1mb", "--client-query-buffer-limit", "1mb")


def own_picture(client):
    return {key: one for key, one in picture(client).items() if not key.startswith(b"~q:")}


@contextlib.contextmanager
def repeating(address, *commands):
    ends = threading.Event()

    def run(_):
        with Resp(address) as client:
            while not ends.wait(0.002):
                must(client, commands)

    with Threads(run, [None], ends):
        yield


class Expiring(TcpRelay):
    """Lets a key of database 3 expire before the second request that has its command in `reads`."""

    def __init__(self, test, target, reads):
        self.reads, self.seen = reads, collections.Counter()
        super().__init__(test, target)

    def requests(self, pieces, number):
        for piece in pieces:
            for key, command in self.reads.items():
                if b"\n%s\r" % key in piece and b"\n%s\r" % command in piece:
                    self.seen[key] += 1
                    if self.seen[key] == 2:
                        with Resp(self.target) as server:
                            must(server, [("SELECT", 3), ("PEXPIRE", key, 1)])
                            wait_until(lambda: server.ask("OBJECT", "REFCOUNT", key) is None, "the expiry")
            yield piece


class Stalling(TcpRelay):
    """Drops the requests of each connection that writes a list, from its third part on."""

    def __init__(self, test, target):
        self.has_stalled = threading.Event()
        super().__init__(test, target)

    def requests(self, pieces, number):
        parts = 0
        for piece in pieces:
            parts += b"\nRPUSH\r" in piece
            if parts < 3:
                yield piece
            else:
                self.has_stalled.set()


class LargeKeys(MigrationTest, BackupTest):
    def pair(self, *options, names="a", **how):
        """Returns the members, and clients of their only server and of a further one."""
        self.source, self.target = (self.shard_server(*options, **how) for _ in range(2))
        members = self.found_with_nodes([[self.source]], names=names, **self.PATIENT)
        return *members, self.client(self.source.address), self.client(self.target.address)

    def replacement(self):
        return "replace", self.source.address, self.target.address

    def moves_in_parts(self, program, *commands):
        a, source, target = self.pair(*STRICT, program=program)
        fill_large(source, 3000, 300)
        must(source, [("RPUSH", "list", *[bytes(100_000)] * 5)] * 4 + list(commands))
        before = own_picture(source)
        for server in source, target:
            must(server, [("CONFIG", "SET", "slowlog-log-slower-than", 0, "slowlog-max-len", 100_000)])
            must(server, [("SLOWLOG", "RESET")])  # on a busy host, the log has the test's own reads
        self.ok(a.cli("backend", *self.replacement(), "--yes"))
        for server in source, target:
            logged = [entry[3] for entry in server.ask("SLOWLOG", "GET", -1)]
            whole = [words for words in logged if before.keys() & words and self.takes_whole_key(words)]
            self.assertEqual(whole, [])
        self.same(own_picture(target), before)
        self.assertEqual((target.ask("ZSCORE", "zset", "zero"), keys_on(self.source)), (b"-0", set()))
        return target

    @staticmethod
    def takes_whole_key(words):
        if words[0] in (b"LRANGE", b"ZRANGE"):
            return not 0 <= int(words[3]) - int(words[2]) < 1000
        if words[0] in (b"HSCAN", b"SSCAN", b"XRANGE", b"XPENDING") or words[-2] in (b"COUNT", b"SAMPLES"):
            return not 0 < int(words[-1]) <= 1000
        return words[0] in (b"DUMP", b"RESTORE", b"DEL", b"GET", b"HGETALL", b"SMEMBERS")

    def test_keys_of_every_type_move_in_parts_also_above_the_limits_of_the_servers(self):
        self.moves_in_parts("redis-server")

    @slow
    def test_fields_keep_their_expiries_and_released_entries_stay_released(self):
        fields = [f"f{n}" for n in range(1, 3000, 7)]
        target = self.moves_in_parts(
            newer_redis("8.8"),
            ("HPEXPIREAT", "hash", LATER - 5, "FIELDS", len(fields), *fields),
            ("XNACK", "stream", "g", "FAIL", "IDS", 3, "1-1", "30-1", "1000-1"),
        )
        expiries = target.ask("HPEXPIRETIME", "hash", "FIELDS", len(fields) + 1, "f2", *fields)
        self.assertEqual(expiries, [-1] + [LATER - 5] * len(fields))

    @slow
    def test_keys_move_that_are_larger_than_the_memory_of_the_proxy(self):
        self.top = {"max_memory": "96MiB"}
        a, source, target = self.pair()
        must(source, [("SETRANGE", "string", 100 << 20, "end")])
        repeat(source, 3000, "RPUSH", "list", "#")  # a page of the next elements exceeds the limit on a reply
        must(source, [("RPUSH", "list", bytes(1 << 20))] * 100)
        self.assertIn('key "string" is a long string', self.ok(a.cli("backend", *self.replacement(), "--dry-run")))
        before = a.proxy.peak()
        self.ok(a.cli("backend", *self.replacement(), "--yes"))
        self.assertEqual(target.ask_all([("GETRANGE", "string", 100 << 20, -1), ("LLEN", "list")]), [b"end", 3100])
        if not harness.SANITIZED:
            self.assertLess(a.proxy.peak() - before, 60 << 20)

    @slow
    def test_status_names_a_key_that_keeps_changing_and_no_torn_copy_stays(self):
        a, b, c, source, target = self.pair(*STRICT, names="abc")
        repeat(source, 30_000, "RPUSH", "busy list", "#" + "." * 50)
        rotation = "LMOVE", "busy list", "busy list", "LEFT", "RIGHT"  # any copy meanwhile is torn
        with repeating(self.source.address, rotation):
            self.begin(a, *self.replacement(), "--max-pause", "1ms")
            for member in a, b, c:
                wait_until(lambda: 'key "busy list"' in member.cli("status").stdout, "the name of the key", 60)
                self.assertNotIn("busy list", member.get("/api/v1/status")[1] + member.get("/api/v1/timeline")[1])
            self.ok(a.cli("pool", "migration", "--cancel"))
            self.assertEqual((self.wait_for_end(a)["state"], keys_on(self.target)), ("cancelled", set()))

            self.begin(a, *self.replacement(), "--max-pause", "1ms")
            name = self.wait_for_state(a, "copying")["runner"]
            wait_until(lambda: target.ask("LLEN", "busy list"), "the first parts")
            next(one for one in (a, b, c) if one.name == name).kill()
            other = next(one for one in (a, b, c) if one.name != name)
        before = source.ask("LRANGE", "busy list", 0, -1)
        wait_until(
            lambda: other.cli("pool", "migration", "--max-pause", "5s").returncode == 0 or not self.migration(other),
            "a leader",
        )
        self.assertEqual(self.wait_for_end(other)["state"], "done")
        self.assertTrue(target.ask("LRANGE", "busy list", 0, -1) == before)

    @slow
    def test_a_longer_pause_takes_a_key_that_keeps_changing(self):
        a, source, target = self.pair(*STRICT)
        repeat(source, 20_000, "RPUSH", "list", "#" + "." * 50)
        before = source.ask("LRANGE", "list", 0, -1)
        with repeating(a.proxy.address(), ("LMOVE", "list", "list", "LEFT", "RIGHT")):
            self.ok(a.cli("backend", *self.replacement(), *self.LONG_PAUSE, "--yes"))
        turns = (calls_at(source) + calls_at(target))["lmove"] % len(before)
        self.assertTrue(target.ask("LRANGE", "list", 0, -1) == before[turns:] + before[:turns])

    @slow
    def test_a_large_stream_is_copied_again_only_if_its_own_groups_change(self):
        self.source, self.target = self.shard_server(*STRICT), self.shard_server(*STRICT, "--save", "1000 1")
        (a,) = self.found_with_nodes([[self.source]], **self.PATIENT)
        source, target = self.client(self.source.address), self.client(self.target.address)
        fill_large(source, 3000, 300)
        must(target, [("ACL", "SETUSER", "default", "-bgsave")])  # so the rounds go on
        with repeating(self.source.address, ("XREADGROUP", "GROUP", "g", "nobody", "STREAMS", "stream", 0)):
            self.begin(a, *self.replacement(), "--skip-check", *self.LONG_PAUSE)
            wait_until(lambda: calls_at(source)["xpending"] > 30, "some rounds", 40)
            self.assertEqual(calls_at(target)["xsetid"], 1)
        must(source, [("XCLAIM", "stream", "g", "ann", 0, "600-1", "JUSTID")])  # only its time changes
        before = own_picture(source)
        self.ok(a.cli("pool", "migration", "--no-save"))
        self.wait_for_end(a)
        self.same(own_picture(target), before)

    @slow
    def test_large_orphaned_keys_are_served_again_unless_the_pool_has_them(self):
        a, source, target = self.pair(*STRICT)
        fill_large(target, 3000, 300)
        must(source, [("SET", "hash", "newer")])
        expected = own_picture(target) | own_picture(source)
        self.ok(a.cli("backend", *self.replacement(), "--keep-orphans", "--yes"))
        self.same(own_picture(target), expected)
        self.assertEqual(keys_on(self.source), set())

    def test_a_cancel_within_a_key_leaves_no_part_of_it(self):
        self.source, self.target = (self.shard_server(*STRICT) for _ in range(2))
        relays = [Stalling(self, one.address) for one in (self.source, self.target)]
        (a,) = self.found("a", {"backends": [relays[0].address], **self.PATIENT})
        # The parts of an orphaned key go to the source.
        for holder, receiver, relay in (self.source, self.target, relays[1]), (self.target, self.source, relays[0]):
            with Resp(holder.address) as client:
                repeat(client, 3000, "RPUSH", "list", "#" + "." * 300)
                self.begin(a, "replace", relays[0].address, relays[1].address, "--keep-orphans")
                wait_until(relay.has_stalled.is_set, "the first parts")
                (partial,) = keys_on(receiver)
                self.ok(a.cli("pool", "migration", "--cancel"))
                self.assertEqual(self.wait_for_end(a)["state"], "cancelled")
                self.assertEqual(client.ask_all([("LLEN", "list"), ("DEL", "list")]), [3000, 1])
            with Resp(receiver.address) as client:
                wait_until(lambda: not client.ask("EXISTS", partial), "the parts to go")
                self.assertIn(b"expired_keys:0", client.ask("INFO", "stats"))

    def test_a_value_above_the_limit_of_its_target_stops_the_plan_or_cancels_the_migration(self):
        a, source, target = self.pair()
        must(target, [("CONFIG", "SET", "proto-max-bulk-len", "1mb")])
        must(source, [("SET", "too long", bytes((1 << 20) + 1))])
        done = a.cli("backend", *self.replacement(), "--yes")
        self.assertRegex(
            done.stderr, f'key "too long" has 1,048,577 bytes, .*proto-max-bulk-len of {self.target.address}'
        )
        self.assertEqual((done.returncode, self.pool_status(a).get("last_migration")), (1, None))
        must(source, [("SET", "too long", bytes(1 << 20)), ("RPUSH", "list", "a", bytes(2 << 20))])
        self.assertIn("an element has 2,097,152 bytes", a.cli("backend", *self.replacement(), "--yes").stderr)
        self.assertEqual((self.wait_for_end(a)["state"], keys_on(self.target)), ("cancelled", set()))
        must(source, [("RPOP", "list")])
        self.ok(a.cli("backend", *self.replacement(), "--yes"))
        self.assertEqual(target.ask("STRLEN", "too long"), 1 << 20)

    def expires_in_the_copy(self, program, hash_read):
        reads = {b"string": b"GETRANGE", b"hash": hash_read, b"list": b"LRANGE", b"set": b"SSCAN", b"stream": b"XRANGE"}
        servers = [self.shard_server(*STRICT, *ALL_EVENTS, program=program) for _ in range(2)]
        source, target = (self.client(one.address) for one in servers)
        for server in source, target:
            must(server, [("SELECT", 1), ("SET", "foreign", 1), ("SELECT", 3)])
        fill_large(source, 3000, 300)
        relay = Expiring(self, servers[0].address, reads)
        (a,) = self.found("a", {"backends": [{"address": relay.address, "db": 3}], **self.PATIENT})
        listener = Listener(self, a.proxy.address())
        self.ok(a.cli("backend", "replace", relay.address, servers[1].address, "--yes"))
        self.assertEqual((target.ask("KEYS", "*"), target.ask("ZCARD", "zset")), ([b"zset"], 3002))
        self.assertEqual([keys_on(one, 1) for one in servers], [{b"foreign"}] * 2)
        heard = [(channel, key) for channel, key in listener.heard() if channel.startswith(b"__keyevent")]
        expected = [(b"__keyevent@3__:" + name, key) for key in reads for name in (b"expire", b"expired")]
        self.assertEqual(sorted(heard), sorted(expected))

    def test_a_key_that_expires_in_its_copy_makes_only_its_own_events(self):
        self.expires_in_the_copy("redis-server", b"HSCAN")

    @slow
    def test_a_hash_that_expires_before_the_expiries_of_its_fields_are_read_makes_no_miss(self):
        self.expires_in_the_copy(newer_redis("8.8"), b"HPEXPIRETIME")

    def keeps_the_latest_expiry(self, *options, **how):
        a, source, target = self.pair(*STRICT, *options, **how)
        repeat(source, 3000, "HSET", "large", "#", "." * 300)
        must(source, [("SET", "small", 1), *(("PEXPIREAT", key, 2**63 - 1) for key in ("small", "large"))])
        self.ok(a.cli("backend", *self.replacement(), "--yes"))
        self.assertEqual(target.ask_all([("GET", "small"), ("HLEN", "large")]), [b"1", 3000])
        self.assertGreater(min(target.ask("PTTL", key) for key in ("small", "large")), 2**49)

    def test_a_key_with_the_latest_expiry_moves_although_scripts_read_it(self):
        self.keeps_the_latest_expiry(*ALL_EVENTS)

    @slow
    def test_a_key_with_the_latest_expiry_moves_without_pexpiretime(self):
        self.keeps_the_latest_expiry("--notify-keyspace-events", "KEAm", program=older_redis())

    @slow
    def test_a_new_password_neither_ends_nor_repeats_the_copy(self):
        self.source, self.target = self.shard_server(*STRICT), self.shard_server(*STRICT, "--save", "1000 1")
        source, target = self.client(self.source.address), self.client(self.target.address)
        for server in source, target:
            must(server, [("ACL", "SETUSER", "proxy", "on", ">old", ">new", "~*", "&*", "+@all", "-bgsave")])
        login = {"user": "proxy", "password": "${file:%s}" % self.write("password", "old")}
        pool = {"backends": [{"address": self.source.address, **login}], "password_hosts": [harness.HOST]}
        (a,) = self.found("a", pool | self.PATIENT)
        must(source, [("SET", "small", 1)])
        self.begin(a, *self.replacement(), "--skip-check")  # without BGSAVE, the rounds go on
        wait_until(lambda: target.ask("EXISTS", "small"), "the first copy")
        self.write("password", "new")
        self.ok(a.proxy.reload())
        for server in source, target:
            must(server, [("ACL", "SETUSER", "proxy", "<old")])
        for value in b"2", b"3":  # the second round has begun after the reload
            must(source, [("SET", "small", value)])
            wait_until(lambda: target.ask("GET", "small") == value, "a round")
        must(source, [("SETRANGE", "large", 900_000, "end")])  # its copy needs a further connection
        self.ok(a.cli("pool", "migration", "--no-save"))
        self.assertEqual((self.wait_for_end(a)["state"], target.ask("STRLEN", "large")), ("done", 900_003))
        self.assertEqual(a.proxy.events("migration attempt failed"), [])

    def with_usage(self, policy, *usage, **how):
        a, source, target = self.pair(
            "--maxmemory-policy", policy, "--lfu-decay-time", "0", "--lfu-log-factor", "0", **how
        )
        dump = must(source, [("RPUSH", "k", 1), ("DUMP", "k")])[1]
        must(source, [("RESTORE", "k", LATER, dump, "ABSTTL", "REPLACE", *usage)])
        return a, source, target

    def test_a_key_keeps_its_frequency(self):
        a, _, target = self.with_usage("allkeys-lfu", "FREQ", 40)
        self.ok(a.cli("backend", *self.replacement(), "--yes"))
        self.assertEqual(target.ask_all([("OBJECT", "FREQ", "k"), ("PEXPIRETIME", "k")]), [40, LATER])

    @slow
    def test_a_key_keeps_its_idle_time_also_if_it_is_copied_again(self):
        a, source, target = self.with_usage("allkeys-lru", "IDLETIME", 5000, program=newer_redis("7.4"))
        source.close()  # the plan would take it for another program
        with repeating(a.proxy.address(), ("SELECT", 1), ("INCR", "k")):  # the feed names no database
            self.ok(a.cli("backend", *self.replacement(), *self.LONG_PAUSE, "--yes"))
        self.assertGreaterEqual(target.ask("OBJECT", "IDLETIME", "k"), 4999)


if __name__ == "__main__":
    harness.main()
