"""Under consistency "all", no reply leaves before the replicas have what it tells."""

import threading
from concurrent.futures import ThreadPoolExecutor

import harness
from harness import slow, wait_until
from harness.histories import Record
from harness.resp import Error, Resp, encode
from harness.shards import ShardsTest

WAITING = "quorate_backend_waiting_replies"
LARGE = b"x" * 3_000_000


class AllTest(ShardsTest):
    def client(self, member):
        client = Resp(member.proxy.address())
        self.addCleanup(client.close)
        return client

    def in_background(self, function, *arguments):
        """Returns the future of a call that runs in a thread of its own."""
        pool = ThreadPoolExecutor(1)
        self.addCleanup(pool.shutdown, wait=False)
        return pool.submit(function, *arguments)


class WithoutTheGroup(AllTest):
    """The clients use an observer, and the only voter is frozen. So nobody drops a replica."""

    def start(self, count=1, database=None, **pool):
        self.groups = self.shard_servers(count)
        db = {} if database is None else {"db": database}
        backends = [[{"address": server.address, **db} for server in servers] for servers in self.groups]
        pool = {"consistency": "all", "backends": backends, "busy_timeout": "120s", **pool}
        (self.voter,) = self.found("a", pool)
        self.observer = self.join("o", [self.voter], pool, role="observer")
        self.observer.proxy.wait_until_ready()
        self.addCleanup(self.voter.proxy.thaw)
        self.wait_for_copies(self.observer, self.groups)

    def freeze_replicas(self):
        wanted = {server.address for servers in self.groups for server in servers}

        def all_stay_in_sync():
            self.voter.proxy.thaw()
            self.wait_for_copies(self.observer, self.groups)
            self.voter.proxy.freeze()
            return self.counting(self.observer) >= wanted

        wait_until(all_stay_in_sync, "a frozen group whose replicas are in sync")
        self.replicas = [
            server
            for servers in self.groups
            for server in servers
            if server is not self.primary_of(self.observer, servers)
        ]
        for replica in self.replicas:
            replica.freeze()

    def thaw_replicas(self):
        for replica in self.replicas:
            replica.thaw()

    def held(self, client, *commands):
        """Returns the future of the last reply to `commands`, once one more reply waits."""
        before = self.observer.proxy.metric(WAITING)
        future = self.in_background(lambda: client.ask_all(commands)[-1])
        wait_until(
            lambda: future.done() or self.observer.proxy.metric(WAITING) > before,
            f"the reply to {commands[-1][0]} to wait",
        )
        return future

    def test_every_kind_of_reply_waits_for_the_replicas(self):
        self.start(2)
        keys = [f"k{number}" for number in range(40)]  # some are on each shard
        setup = self.client(self.observer)
        self.assertEqual(setup.ask("MSET", "large", LARGE, "text", "t", "{w}a", "1"), b"OK")
        self.assertEqual(setup.ask("RPUSH", "q39", "job"), 1)
        script = setup.ask("SCRIPT", "LOAD", "return redis.call('incr', KEYS[1])")
        resp3, in_database, tracking, blocked = (self.client(self.observer) for _ in range(4))
        resp3.ask("HELLO", 3)
        self.assertEqual(in_database.ask("SELECT", 3), b"OK")
        tracking.ask("HELLO", 3)
        self.assertEqual(tracking.ask("CLIENT", "TRACKING", "ON"), b"OK")
        self.freeze_replicas()

        kinds = [
            (b"OK", ("SET", "a", "1")),
            (b"1", ("GET", "a")),
            (None, ("GET", "missing")),
            (Error(b"ERR value is not an integer or out of range"), ("INCR", "text")),
            (b"OK", ("MSET", *[word for key in keys for word in (key, "v")])),
            ([b"v"] * 40, ("MGET", *keys)),
            ([b"text"], ("KEYS", "tex*")),
            (1, ("EVAL", "return redis.call('incr', KEYS[1])", 1, "n")),
            (1, ("EVALSHA", script, 1, "m")),
            ([1, 2], ("MULTI",), ("INCR", "t"), ("INCR", "t"), ("EXEC",)),
            ([1, b"PONG"], ("MULTI",), ("INCR", "u"), ("PING",), ("EXEC",)),
            (b"1", ("WATCH", "{w}a"), ("GET", "{w}a")),
            ([b"q39", b"job"], ("BLPOP", *[f"q{number}" for number in range(40)], 0)),
            (b"OK", ("SET", "upload", LARGE)),
            (LARGE, ("GET", "large")),
            (b"OK", ("SET", "option", "v", "KEEPTTL")),
            (b"PONG", ("SET", "b", "1"), ("PING",)),
            (b"lib", ("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('f', function() return 1 end)")),
        ]
        waiting = [
            (expected, commands[-1][0], self.held(self.client(self.observer), *commands))
            for expected, *commands in kinds
        ]
        waiting.append((b"t", "RESP3", self.held(resp3, ("GET", "text"))))
        waiting.append((b"OK", "SELECT", self.held(in_database, ("SET", "c", "1"))))
        waiting.append((b"1", "TRACKING", self.held(tracking, ("GET", "{w}a"))))
        pop = self.in_background(blocked.ask, "BLPOP", "jobs", 0)
        waiting.append((1, "RPUSH", self.held(setup, ("RPUSH", "jobs", "j"))))
        waiting.append(([b"jobs", b"j"], "BLPOP", pop))
        scan = self.held(self.client(self.observer), ("SCAN", 0))
        self.assertEqual([name for _, name, future in waiting if future.done()], [])
        self.assertFalse(scan.done())

        self.thaw_replicas()
        for expected, name, future in waiting:
            self.assertTrue(future.result() == expected, f"{name}: {future.result()!r:.200}")
        self.assertIsInstance(scan.result(), list)
        self.assertEqual(self.observer.proxy.metric(WAITING), 0)
        self.assertGreater(self.observer.proxy.metric("quorate_backend_ack_rounds_total"), 0)

        for replica in self.replicas:
            replica.freeze()
        flush = self.held(setup, ("FLUSHALL",))
        self.assertFalse(flush.done())
        self.thaw_replicas()
        self.assertEqual(flush.result(), b"OK")

    def test_early_reads_do_not_wait_and_a_pool_may_have_its_own_database(self):
        self.start(reads="early", database=2, connections=3)
        self.freeze_replicas()
        writes = [self.held(self.client(self.observer), ("SET", f"k{number}", number)) for number in range(4)]
        self.assertEqual(self.client(self.observer).ask("GET", "k3"), b"3")
        self.assertFalse(any(write.done() for write in writes))
        self.thaw_replicas()
        self.assertEqual([write.result() for write in writes], [b"OK"] * 4)
        with Resp(self.replicas[0].address) as replica:
            self.assertEqual(replica.ask_all([("SELECT", 2), ("DBSIZE",)]), [b"OK", 4])

    def test_nobody_sees_a_write_that_the_failover_takes_back(self):
        self.start()
        primary, _ = self.groups[0]
        self.assertEqual(self.client(self.observer).ask("SET", "a", "old"), b"OK")
        self.freeze_replicas()
        with Resp(primary.address) as direct:
            self.assertEqual(direct.ask("CLIENT", "KILL", "TYPE", "replica"), 1)
        # The write follows WATCH, so the failover does not send it again.
        write = self.held(self.client(self.observer), ("WATCH", "a"), ("MULTI",), ("SET", "a", "new"), ("EXEC",))
        transaction = self.held(self.client(self.observer), ("MULTI",), ("GET", "a"), ("EXEC",))
        reads = [
            self.held(self.client(self.observer), *commands)
            for commands in ([("GET", "a")], [("GET", "a"), ("GET", "a")])
        ]
        primary.kill()
        self.thaw_replicas()
        self.voter.proxy.thaw()
        self.assertIsNone(write.result())
        self.assertEqual(transaction.result(), [b"old"])
        self.assertEqual([read.result() for read in reads], [b"old", b"old"])

    @slow
    def test_a_wait_has_a_deadline(self):
        self.start(request_timeout=f"{int(500 * harness.TIME_FACTOR)}ms")
        self.freeze_replicas()
        write, read = self.client(self.observer).ask_all([("SET", "a", "1"), ("GET", "a")])
        self.assertRegex(write, b"^INDETERMINATE")
        self.assertRegex(read, b"^ERR backend")

    @slow
    def test_a_shard_takes_no_commands_while_too_many_replies_wait(self):
        self.top = {"max_memory": "4GiB" if harness.SANITIZED else "128MiB"}
        self.start()
        value = b"v" * 30_000
        self.assertEqual(self.client(self.observer).ask("SET", "a", value), b"OK")
        # Each client has 16 commands in flight, and the bound is an eighth of max_memory or 64 MiB.
        count = (64 if harness.SANITIZED else 16) * 2**20 // (16 * len(value)) + 1
        readers = [self.client(self.observer) for _ in range(count)]
        for reader in readers:
            reader.ask_all([("GET", "none")] * 50)  # a pipeline with small replies opens the window
        self.freeze_replicas()
        reads = [self.held(reader, *[("GET", "a")] * 16) for reader in readers]
        wait_until(lambda: self.observer.proxy.metric(WAITING) == 16 * count, "a full queue")
        late = self.client(self.observer)
        late.send_raw(encode("CLIENT", "SETNAME", "late") + encode("SET", "late", "1"))
        self.assertEqual(late.read(), b"OK")  # the proxy answers this itself, unlike a PING
        with Resp(self.primary_of(self.observer, self.groups[0]).address) as primary:
            self.assertEqual(self.observer.proxy.metric(WAITING), 16 * count)
            self.assertIsNone(primary.ask("GET", "late"))
        self.thaw_replicas()
        self.assertEqual(late.read(), b"OK")
        self.assertTrue(all(read.result() == value for read in reads))


class WithTheGroup(AllTest):
    workers = 2

    def test_a_frozen_replica_holds_the_replies_until_it_is_dropped(self):
        (servers,) = self.shard_servers()
        (member,) = self.found_with_shards([servers], busy_timeout="60s")
        client = self.client(member)
        self.assertEqual(client.ask("SET", "a", "1"), b"OK")
        wait_until(lambda: client.ask("WAIT", 1, 100) == 1, "WAIT to count the replica")
        servers[1].freeze()
        self.assertEqual(client.ask("SET", "a", "2"), b"OK")
        stages = [replica["stage"] for replica in self.shards(member)[0]["replicas"]]
        self.assertIn(stages, ([], ["joining"]))

    @slow
    def test_the_replies_of_a_long_pipeline_leave_before_its_last_reply_has_come(self):
        (member,) = self.found_with_shards(self.shard_servers(), busy_timeout="60s")
        client, value = self.client(member), b"x" * 100_000
        self.assertEqual(self.client(member).ask("SET", "a", value), b"OK")
        client.ask_all([("GET", "none")] * 2000)  # small replies open the client's window
        client.send_raw(encode("GET", "a") * 1000)  # more than max_client_output
        self.assertEqual(sum(client.read() == value for _ in range(1000)), 1000)

    def test_the_cluster_writes_the_view_again_whatever_a_script_has_made_of_it(self):
        (member,) = self.found_with_shards(self.shard_servers(), busy_timeout="60s")
        client = self.client(member)
        for harm in (
            "redis.call('FLUSHALL')",
            "redis.call('SET', '~q:view', string.rep('1', 2e6))",
            "redis.call('DEL', '~q:view') redis.call('LPUSH', '~q:view', 1)",
        ):
            self.assertEqual(client.ask("EVAL", harm + " return 1", 0), 1)

    def test_clients_see_no_acks(self):
        (member,) = self.found_with_shards(self.shard_servers(), users="user default on nopass ~* &* +@all")
        client, subscriber, monitor = (self.client(member) for _ in range(3))
        self.assertEqual(subscriber.ask("PSUBSCRIBE", "*"), [b"psubscribe", b"*", 1])
        self.assertEqual(monitor.ask("MONITOR"), b"OK")
        self.assertEqual(client.ask("SET", "a", "1"), b"OK")
        self.assertEqual(client.ask("PUBSUB", "CHANNELS"), [])
        self.assertRegex(client.ask("PUBLISH", "~q:e:1", "1"), b"belong to quorate")
        self.assertRegex(client.ask("PUBLISH", "~q:e:1", LARGE), b"belong to quorate")
        self.assertEqual(client.ask("PUBLISH", "news", "end"), 1)
        self.assertEqual(subscriber.read(), [b"pmessage", b"*", b"news", b"end"])
        for line in iter(monitor.read, None):
            self.assertNotIn(b"~q:", line)
            if b'"news"' in line:
                break

    def test_the_consistency_changes_under_load_without_an_error(self):
        (member,) = self.found_with_shards(self.shard_servers(), "async", busy_timeout="60s")
        client = self.client(member)
        stop = threading.Event()
        self.addCleanup(stop.set)
        done = [0]

        def load():
            while not stop.is_set():
                replies = client.ask_all([("INCR", "n"), ("MULTI",), ("INCR", "n"), ("EXEC",)])
                self.assertEqual(replies, [done[0] + 1, b"OK", b"QUEUED", [done[0] + 2]])
                done[0] += 2

        loading = self.in_background(load)
        for consistency in ("all", "async", "all", "none"):
            self.ok(member.cli("pool", "set", "--consistency", consistency, "--yes"))
            wanted = done[0] + 40
            wait_until(lambda: loading.done() or done[0] >= wanted, "more commands")
        stop.set()
        loading.result()
        self.assertGreater(member.proxy.metric("quorate_backend_ack_rounds_total"), 0)

    @slow
    def test_histories_through_three_proxies_are_linearizable_while_primaries_are_killed(self):
        (servers,) = self.shard_servers(copies=4)
        members = self.found_with_shards([servers], names="abc")
        record = Record(
            [member.proxy.address() for member in members],
            keys=10,
            new_keys_every=600,
            pause=0.01,
            client_timeout=30,
            refusals=(b"ERR backend",),
        )
        self.addCleanup(record.stop)

        def go_on():
            wanted = record.count("acknowledged") + 300
            wait_until(lambda: record.failures or record.count("acknowledged") >= wanted, "more replies", 60)

        for _ in range(2):
            go_on()
            self.wait_for_copies(members[0], [servers])
            primary = self.primary_of(members[0], servers)
            primary.kill()
            servers.remove(primary)
            wait_until(lambda: self.shards(members[0])[0]["primary"] != primary.address, "a new primary")
        go_on()
        record.stop()
        print(record.judge(self))

    def test_no_acknowledged_write_is_lost_when_the_primary_is_killed_under_load(self):
        (servers,) = self.shard_servers()
        (member,) = self.found_with_shards([servers])
        stop = threading.Event()
        self.addCleanup(stop.set)
        acknowledged = []

        def load(client, number):
            serial = 0
            while not stop.is_set():
                names = [b"%d.%d" % (number, serial + i) for i in range(16)]
                serial += 16
                replies = client.ask_all([("SADD", "set", name) for name in names])
                acknowledged.extend(name for name, reply in zip(names, replies) if reply == 1)

        loads = [self.in_background(load, self.client(member), number) for number in range(4)]
        wait_until(lambda: len(acknowledged) >= 2000, "some writes")
        self.wait_for_copies(member, [servers])
        servers[0].kill()
        wait_until(lambda: self.shards(member)[0]["primary"] == servers[1].address, "the replica to be promoted")
        wanted = len(acknowledged) + 500
        wait_until(lambda: len(acknowledged) >= wanted, "more writes")
        stop.set()
        for one in loads:
            one.result()
        self.assertEqual(set(acknowledged) - set(self.client(member).ask("SMEMBERS", "set")), set())


if __name__ == "__main__":
    harness.main()
