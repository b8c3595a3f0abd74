"""memcached pools with replicas, on real servers: what a replica has, and what clients see when it
is promoted."""

import base64
import os
import socket
import struct
import time
import unittest.mock

from harness import QUORATE, main, run, slow, wait_until
from harness.links import Links
from harness.shards import ShardsTest
from harness.tcp import TcpRelay
from harness.threads import Background
from memcached.cache_client import DELETE, DELETEQ, FLUSH, GET, INCREMENT, SASL, SET, SETQ, TOUCH, Cache


class Writer(Background):
    """Sets its keys to rising numbers, in pipelines, and keeps the last acknowledged numbers."""

    def __init__(self, test, member, keys):
        super().__init__()
        self.cache = Cache(test, member.proxy.address())
        self.keys = keys
        self.acknowledged = {}
        self.errors = []
        self.rounds = 0
        test.addCleanup(self.stop)
        self.start()

    def loop(self):
        try:
            while not self.stopping.wait(0.002):
                value = b"%d" % (self.rounds + 1)
                replies = self.cache.ask(
                    b"\r\n".join(b"set %s 0 0 %d\r\n%s" % (key, len(value), value) for key in self.keys)
                )
                for key, reply in zip(self.keys, replies):
                    if reply == b"STORED":
                        self.acknowledged[key] = self.rounds + 1
                    else:
                        self.errors.append(reply)
                self.rounds += 1
        except OSError as error:
            self.errors.append(error)

    def go_on(self, rounds=50):
        goal = self.rounds + rounds
        wait_until(lambda: self.rounds >= goal, "the writer to go on")


class LosesFlushes(TcpRelay):
    def requests(self, pieces, number):
        return (piece for piece in pieces if b"flush_all" not in piece)


class MemcachedShards(ShardsTest):
    def start(self, names="a", count=2, options=(), **pool):
        """Returns the members and the servers of a pool with one shard."""
        servers = [self.memcached(*options) for _ in range(count)]
        return self.found_with_shards([servers], "async", names, protocol="memcached", **pool), servers

    def cache(self, where):
        return Cache(self, where.proxy.address() if hasattr(where, "proxy") else where.address)

    def warm(self, proxy, replica, values):
        """Writes `values` until the replica has checked copies of all."""

        def is_warm():
            cold = [key for key in values if replica.item(key) != (values[key], 0, -1)]
            for key in cold:
                self.assertEqual(proxy.set(key, values[key]), [b"STORED"])
            time.sleep(0.1 if cold else 0)
            return not cold

        wait_until(is_warm, "the replica to be warm", 60)

    def wait_for_primary(self, members, server):
        for member in members:
            wait_until(lambda: server.address in [one["primary"] for one in self.shards(member)], "the promotion")

    def wait_for_same(self, proxy, primary, replica, key):
        """Waits until the replica has the primary's item, with no longer a life."""

        def is_same():
            copy, original = replica.item(key), primary.item(key)
            if copy is None or original is None:
                if original is not None:  # the replica may have been flushed on a slow machine
                    proxy.ask(b"\r\n".join([b"mg %s b q" % base64.b64encode(key)] * 20))
                return copy == original
            ends_alike = copy[2] == -1 if original[2] == -1 else 3 < copy[2] <= original[2] + 1
            return copy[:2] == original[:2] and ends_alike

        wait_until(is_same, f"the replica to have {key!r} as the primary has it")

    @slow
    def test_every_writing_command_reaches_the_replica(self):
        (member,), servers = self.start(options=("-I", "4m"))
        proxy, primary, replica = map(self.cache, (member, *servers))
        binary = self.cache(member)
        large = b"x" * 300_000
        text = [
            b"set k 5 0 1\r\n8",
            b"set k 0 100 1 noreply\r\n8",
            b"replace k 0 0 1\r\n8",
            b"append k 0 0 1\r\n8",
            b"prepend k 0 0 1 noreply\r\n8",
            b"incr k 1",
            b"decr k 1 noreply",
            b"touch k 100",
            b"gat 100 k",
            b"gats 100 j k l",
            b"delete k",
            b"delete k noreply",
            b"ms k 1 F9 q\r\n8",
            b"ms k 1 MA\r\n8",
            b"ms aw== 1 b\r\n8",
            b"ma k q",
            b"md k q",
            b"mg k T100",
            b"flush_all",
            b"flush_all noreply",
            b"flush_all 0",
            b"set k 0 %d 1\r\n8" % (time.time() + 10_000_000),
            b"set k 0 0 %d\r\n%s" % (len(large), large),
            b"ms k %d q\r\n%s" % (len(large), large),
        ]
        packets = [
            (SET, b"k", bytes(8), b"8"),
            (SETQ, b"k", bytes(8), large),
            (DELETE, b"k"),
            (DELETEQ, b"k"),
            (INCREMENT, b"k", struct.pack(">QQI", 1, 0, 0)),
            (TOUCH, b"k", struct.pack(">I", 100)),
            (FLUSH,),
        ]
        for request in text + packets:
            with self.subTest(request=repr(request)[:40]):
                self.warm(proxy, replica, {b"k": b"7"})
                if request in text:
                    proxy.ask(request)
                else:
                    binary.binary(*request)
                self.assertNotEqual(primary.item(b"k"), (b"7", 0, -1))
                self.wait_for_same(proxy, primary, replica, b"k")

        # A key of the binary protocol may have any bytes, and may be too long for base64.
        binary.binary(SET, b"a key\r\n", bytes(8), b"1")
        self.wait_for_same(proxy, primary, replica, b"a key\r\n")
        direct = self.cache(servers[1])
        for key in b"a key\r\n", b" " * 250:
            direct.binary(SET, key, bytes(8), b"old")
            binary.binary(DELETE, key)
            wait_until(lambda: direct.binary(GET, key)[0][0] == 1, "the replica to forget the key")

        # A stale item is not copied, and the right to recache it stays with the clients.
        self.warm(proxy, replica, {b"k": b"7"})
        proxy.ask(b"set k 0 0 1\r\n8\r\nmd k I")
        self.warm(proxy, replica, {b"later": b"1"})
        self.assertIsNone(replica.item(b"k"))
        wait_until(lambda: b"W" in proxy.ask(b"mg k")[0].split(), "a client to win the item")

        # The pool shows its primaries only.
        self.assertIn(b"STAT limit_maxbytes %d" % (64 << 20), proxy.ask(b"stats"))

    @slow
    def test_a_failover_keeps_the_hits_and_shows_no_old_value(self):
        members, servers = self.start("abc")
        proxy, replica = self.cache(members[0]), self.cache(servers[1])
        values = {b"quiet%d" % i: b"%d" % i for i in range(500)}
        self.warm(proxy, replica, values)
        writers = [Writer(self, one, [b"%s%d" % (one.name.encode(), i) for i in range(20)]) for one in members]
        for writer in writers:
            writer.go_on()
        servers[0].kill()
        for writer in writers:
            writer.stop()
        self.wait_for_primary(members, servers[1])
        for writer in writers:
            for key, value in proxy.get(writer.keys).items():
                self.assertGreaterEqual(int(value), writer.acknowledged[key])
        self.assertEqual(proxy.get(list(values)), values)

        # The old primary is flushed when it is back, and reads warm it.
        servers[0].start()
        returned = self.cache(servers[0])
        returned.set(b"stranger", b"1")
        self.wait_for_copies(members[0], [servers])
        self.assertIsNone(returned.item(b"stranger"))
        some = list(values)[:10]
        wait_until(lambda: proxy.get(some * 20) and len(returned.get(some)) == len(some), "hits to warm the replica")

    @slow
    def test_a_primary_that_restarts_empty_yields_to_its_replica(self):
        self.TIMES = {**self.TIMES, "probe_failures": 0}  # nobody ejects the primary
        (member,), servers = self.start()
        self.warm(self.cache(member), self.cache(servers[1]), {b"k": b"1"})
        servers[0].kill()
        servers[0].start()
        self.wait_for_primary([member], servers[1])
        proxy = self.cache(member)
        wait_until(lambda: proxy.get([b"k"]) == {b"k": b"1"}, "the hit")
        self.wait_for_copies(member, [servers])

    @slow
    def test_a_hot_key_ends_alike_and_a_killed_proxy_leaves_nothing_old(self):
        members, servers = self.start("abc")
        proxy, primary, replica = map(self.cache, (members[0], *servers))
        keys = [b"k%d" % i for i in range(200)]
        self.warm(proxy, replica, {key: b"0" for key in keys})
        hot = [Writer(self, one, [b"hot"]) for one in members]
        doomed = Writer(self, members[2], keys)
        doomed.go_on(20)
        members[2].kill()
        for writer in hot[:2]:
            writer.go_on()
            writer.stop()
            self.assertEqual(writer.errors, [])
        doomed.stop()
        self.wait_for_same(proxy, primary, replica, b"hot")
        wait_until(
            lambda: all(int(value) >= doomed.acknowledged[key] for key, value in replica.get(keys).items()),
            "the unchecked copies to die",
        )

    @slow
    def test_a_drain_shows_no_error_and_a_pool_goes_back_to_none(self):
        members, servers = self.start("ab")
        proxy = self.cache(members[1])
        self.warm(proxy, self.cache(servers[1]), {b"k": b"1"})
        writers = [Writer(self, one, [b"%s%d" % (one.name.encode(), i) for i in range(20)]) for one in members]
        self.ok(members[0].cli("backend", "drain", servers[0].address, "-p", "p", "--yes"))
        self.wait_for_primary(members, servers[1])
        wait_until(lambda: not self.shards(members[0])[0]["replicas"], "the old primary to leave")
        for writer in writers:
            writer.go_on()
            writer.stop()
            self.assertEqual(writer.errors, [])
        self.assertEqual(proxy.get([b"k"]), {b"k": b"1"})

        self.ok(members[0].cli("backend", "ready", servers[0].address, "-p", "p", "--yes"))
        self.wait_for_copies(members[0], [servers])
        self.ok(members[0].cli("pool", "set", "-p", "p", "--consistency", "none", "--yes"))
        wait_until(lambda: not self.shards(members[1])[0]["replicas"], "the replica to leave")
        self.assertEqual(proxy.get([b"k"]), {b"k": b"1"})

    @slow
    def test_a_proxy_that_cannot_reach_the_replica_has_it_flushed(self):
        (member,), servers = self.start(options=("-c", "100"))
        replica = self.cache(servers[1])
        self.warm(self.cache(member), replica, {b"k": b"1"})
        # The replica takes no new connection, and so only the older proxy reaches it.
        pool = {key: value for key, value in member.pools["p"].items() if key != "listen"}
        self.fill_connections(servers[1])
        late = self.join("late", [member], pool, role="observer")
        late.proxy.wait_until_ready()
        self.wait_for_copies(late, [servers])
        self.assertEqual(self.cache(late).set(b"k", b"2"), [b"STORED"])
        wait_until(lambda: replica.get([b"k"]) != {b"k": b"1"}, "the old value to go")

    def fill_connections(self, server):
        for _ in range(200):
            try:
                self.cache(server).ask(b"version")
            except OSError:
                return
        self.fail("the server takes any number of connections")

    @slow
    def test_a_proxy_with_an_old_map_has_the_new_replica_flushed(self):
        links = Links()
        self.addCleanup(links.close)
        servers = [self.memcached(), self.memcached()]
        servers[1].kill()
        pool = {"protocol": "memcached", "consistency": "async", "backends": [[one.address for one in servers]]}
        members = self.found("abc", pool, links)
        wait_until(lambda: self.shards(members[2]), "the shard to be known")
        links.isolate("c", "ab")
        servers[1].start()
        self.wait_for_copies(members[0], [servers])
        replica = self.cache(servers[1])
        self.warm(self.cache(members[0]), replica, {b"k": b"1"})
        self.assertEqual(self.shards(members[2])[0]["replicas"], [])
        self.assertEqual(self.cache(members[2]).set(b"k", b"2"), [b"STORED"])
        wait_until(lambda: replica.item(b"k") is None, "the old value to go")

    @slow
    def test_servers_with_sasl_forget_and_fail_over(self):
        database = self.path("sasldb")
        self.write("memcached.conf", f"mech_list: plain\nsasldb_path: {database}\n")
        self.ok(
            run(
                "sh",
                "-c",
                f"echo secret | /usr/sbin/saslpasswd2 -p -c -f {database} "
                f"-a memcached -u {socket.gethostname()} me",
            )
        )
        with unittest.mock.patch.dict(os.environ, SASL_CONF_PATH=self.folder):
            servers = [self.memcached("-S") for _ in range(2)]
        backends = [[{"address": one.address, "user": "me", "password": "secret"} for one in servers]]
        (member,) = self.found("a", {"protocol": "memcached", "consistency": "async", "backends": backends})
        self.wait_for_copies(member, [servers])
        proxy, replica = self.cache(member), self.cache(servers[1])
        self.assertEqual(replica.binary(SASL, b"PLAIN", value=b"\0me\0secret")[0][0], 0)
        self.assertEqual(replica.binary(SET, b"k", bytes(8), b"old"), [(0, b"")])
        wait_until(lambda: proxy.binary(SET, b"k", bytes(8), b"new") == [(0, b"")], "the write")
        wait_until(lambda: replica.binary(GET, b"k")[0][0] == 1, "the replica to forget the key")
        servers[0].kill()
        self.wait_for_primary([member], servers[1])
        wait_until(lambda: proxy.binary(SET, b"k", bytes(8), b"3") == [(0, b"")], "the next write")
        self.assertEqual(replica.binary(GET, b"k"), [(0, b"3")])

    def test_a_server_that_refuses_flush_all_never_counts(self):
        servers = [self.memcached(), self.memcached("-F")]
        (member,) = self.found_with_shards([servers], "async", wait=False, protocol="memcached")
        wait_until(lambda: "refuses flush_all" in member.get("/api/v1/status")[1], "the refusal")
        self.assertEqual(self.counting(member), {servers[0].address})

    def test_a_server_that_has_another_address_in_any_pool_is_not_emptied(self):
        primary, shared, own = [self.memcached() for _ in range(3)]
        for server in primary, shared:
            self.cache(server).set(b"k", b"1")
        aliases = {"p": TcpRelay(self, primary.address), "q": TcpRelay(self, shared.address)}
        self.other_pools = {"q": {"protocol": "memcached", "backends": [shared.address]}}
        shard = [primary, *aliases.values(), own]
        (member,) = self.found_with_shards([shard], "async", wait=False, protocol="memcached")
        for pool in aliases:
            wait_until(lambda: f"another address, in pool {pool}" in member.get("/api/v1/status")[1], "the refusal")
        self.wait_for_copies(member, [[primary, own]])
        self.assertEqual(self.counting(member), {primary.address, own.address})
        self.assertEqual([self.cache(one).get([b"k"]) for one in (primary, shared)], [{b"k": b"1"}] * 2)
        aliases["q"].target = self.memcached().address
        aliases["q"].cut_all()
        wait_until(lambda: len(self.shards(member)[0]["replicas"]) == 2, "the other server to join", 40)

    @slow
    def test_large_values_are_forgotten_also_if_they_are_gathered_or_not_copied(self):
        servers = [self.memcached(), self.memcached("-I", "128k", "-o", "slab_chunk_max=16384")]
        (member,) = self.found_with_shards([servers], "async", protocol="memcached", side_connections=1)
        proxy, replica = self.cache(member), self.cache(servers[1])
        # A stalled upload takes the only side connection, so the next large value is gathered.
        self.warm(proxy, replica, {b"stalled": b"1"})
        self.cache(member).socket.sendall(b"set stalled 0 0 900000\r\n" + b"x" * 100_000)
        wait_until(lambda: replica.item(b"stalled") is None, "the upload to begin")
        self.warm(proxy, replica, {b"k": b"1"})
        self.assertEqual(proxy.set(b"k", b"x" * 200_000), [b"STORED"])
        self.warm(proxy, replica, {b"later": b"1"})
        self.assertIsNone(replica.item(b"k"))

    @slow
    def test_the_wait_for_a_replica_that_never_answers_its_flush_ends(self):
        (member,), servers = self.start()
        new = LosesFlushes(self, self.memcached().address)
        words = "backend", "replace", servers[1].address, new.address, "--yes", "--admin", member.admin
        done = run(QUORATE, *words, env=self.env, timeout=120)
        self.assertEqual(done.returncode, 1)
        self.assertIn(f"quorate: {new.address} is syncing: does not answer the cluster's leader", done.stderr)


if __name__ == "__main__":
    main()
