"""The items of a memcached pool migrate with its ring, on real servers."""

import base64
import collections
import itertools
import re
import struct
import threading
import urllib.parse

from harness import HOST, connect, free_port, main, slow, wait_until
from harness.links import Links
from harness.tcp import TcpRelay
from harness.threads import Threads
from memcached.cache_client import GET, SET, Cache
from memcached.checked_clients import CheckedClients
from migration.migrations import MigrationTest

KEYS = [b"key:%d" % number for number in range(300)]
FENCE = re.compile(rb"~q%3Afence\S+")
KEY = base64.b64encode(bytes(range(32))).decode()


class Growing(TcpRelay):
    """Refuses the next `refusals` listings, as a newer memcached does while its hash table grows."""

    def __init__(self, test, server):
        self.refusals = 0
        self.refused = set()
        super().__init__(test, server.address)

    def requests(self, pieces, number):
        for piece in pieces:
            if self.refusals and piece.startswith(b"lru_crawler metadump"):
                self.refusals -= 1
                self.refused.add(number)
                piece = b"mn\r\n"
            yield piece

    def replies(self, pieces, number):
        return (b"ERROR locked try again later\r\n" if number in self.refused else piece for piece in pieces)


class InContainer(TcpRelay):
    """All such servers show the same pid and the same start."""

    def replies(self, pieces, number):
        return (re.sub(rb"STAT (pid|uptime|time) \d+", rb"STAT \1 1", piece) for piece in pieces)


class Swallowing(TcpRelay):
    """A connection gets no more answers once it has sent a piece that begins with `start`."""

    def __init__(self, test, server, start):
        self.start = start
        self.waiting = 0
        super().__init__(test, server.address)

    def requests(self, pieces, number):
        for piece in pieces:
            if self.start and piece.startswith(self.start):
                self.waiting += 1
                list(pieces)
                self.waiting -= 1
                return
            yield piece


class MemcachedMigration(MigrationTest):
    TIMES = {"probe_timeout": "10s", "election_timeout": "800ms"}  # a busy machine is no fault

    def start(self, count=2, names="a", links=None, **pool):
        """Returns the members, the servers of the pool, and one more server."""
        *servers, new = [self.memcached() for _ in range(count + 1)]
        pool = {"protocol": "memcached", "backends": [one.address for one in servers], **pool}
        return self.found(names, pool, links), servers, new

    def cache(self, where):
        return Cache(self, where.proxy.address() if hasattr(where, "proxy") else where.address)

    def store(self, where, value=b"new", keys=KEYS):
        lines = [b"set %s 7 1000 %d\r\n%s" % (key, len(value), value) for key in keys]
        self.assertEqual(self.cache(where).ask(b"\r\n".join(lines)), [b"STORED"] * len(keys))

    def values(self, where):
        return self.cache(where).get(KEYS)

    @staticmethod
    def listing(address):
        with connect(address) as client, client.makefile("rb") as lines:
            client.sendall(b"lru_crawler metadump hash\r\n")
            return b"".join(itertools.takewhile(lambda line: line.startswith(b"key="), lines))

    def assert_warm(self, member, servers, value=b"new"):
        """Checks that the pool has all keys, and that each is on one of `servers`."""
        self.assertEqual(self.values(member), dict.fromkeys(KEYS, value))
        self.assertEqual(sorted(key for one in servers for key in self.values(one)), sorted(KEYS))

    def wait_for_copy(self, target):
        """Returns a key that the runner has copied and checked."""
        cache = self.cache(target)
        return wait_until(
            lambda: next((key for key in cache.get(KEYS) if (cache.item(key) or [0, 0, 0])[2] > 3), None), "a copy", 60
        )

    def fill_slowly(self, member):
        """With SLOW, the copy of these items takes several seconds."""
        self.store(member, keys=[b"ballast:%d" % number for number in range(6000)])

    def test_a_new_server_gets_its_items_while_all_protocols_go_on(self):
        members, servers, new = self.start(names="ab")
        self.store(members[0])
        self.store(new, b"old", KEYS + [b"gone:%d" % number for number in range(30)])
        odd = [b"a b\n%d" % number for number in range(20)] + [b" " * 240 + b"%d" % number for number in range(20)]
        for key in odd:
            self.cache(members[0]).binary(SET, key, struct.pack(">II", 0, 0), b"new")
            self.cache(new).binary(SET, key, struct.pack(">II", 0, 0), b"old")
        plan = self.ok(members[0].cli("backend", "add", new.address, "--dry-run"))
        self.assertRegex(plan, rf"(?s)new owners are warmed.*migrates \d+ keys.*{new.address} first loses \d+ keys")

        with CheckedClients(self, [one.proxy.address() for one in members]) as clients:
            self.begin(members[0], "add", new.address)
            self.assertEqual(self.wait_for_end(members[0])["state"], "done")
        self.assertEqual(clients.wrong, [])
        proxy, binary = self.cache(members[1]), self.cache(members[1])
        self.assertEqual(self.values(members[1]), dict.fromkeys(KEYS, b"new"))
        moved = [key for key, value in self.values(new).items() if value == b"new"]
        self.assertEqual(sorted(moved + [key for one in servers for key in self.values(one)]), sorted(KEYS))
        _, flags, seconds = proxy.item(moved[0])
        self.assertTrue(flags == 7 and 500 < seconds <= 1000, (flags, seconds))
        self.assertEqual(proxy.get([b"gone:%d" % number for number in range(30)]), {})
        self.assertEqual([binary.binary(GET, key) for key in odd[:20]], [[(0, b"new")]] * 20)
        self.assertNotIn([(0, b"old")], [binary.binary(GET, key) for key in odd[20:]])

        for server in servers:
            self.cache(server).set(b"~q:untold:targets", b"1")
        self.assertNotIn(b"key=~q", wait_until(lambda: self.listing(members[1].proxy.address()), "a listing"))
        counts = self.ok(members[0].cli("backend", "orphans"))
        self.assertEqual([line.split()[2] for line in counts.splitlines()[:2]], ["0"] * 2, counts)

    def test_a_server_that_cannot_list_its_keys_is_named(self):
        servers = [self.memcached("-X"), self.memcached(), self.memcached("-C")]
        (member,) = self.found("a", {"protocol": "memcached", "backends": [one.address for one in servers[:2]]})
        refused = member.cli("backend", "add", servers[2].address, "--yes")
        self.assertNotEqual(refused.returncode, 0)
        for words in f"{servers[0].address} cannot list its keys", f"{servers[2].address} has no CAS", "--no-migrate":
            self.assertIn(words, refused.stderr)
        self.ok(member.cli("backend", "add", servers[2].address, "--yes", "--no-migrate"))
        wait_until(lambda: member.state(servers[2].address) == "up", "the server to join")
        self.assertFalse(self.migration(member) or self.pool_status(member).get("last_migration"))

    def test_a_server_that_has_another_address_in_any_pool_is_refused(self):
        source, shared, unserved = [self.memcached() for _ in range(3)]
        self.other_pools = {"q": {"protocol": "memcached", "backends": [shared.address]}}
        (member,) = self.found("a", {"protocol": "memcached", "backends": [source.address]})
        self.other_pools = {"r": {"protocol": "memcached", "backends": [unserved.address]}}
        self.join("b", [member], None).proxy.wait_until_ready()
        for server, pool in (source, "p"), (shared, "q"), (unserved, "r"):
            refused = member.cli("backend", "add", TcpRelay(self, server.address).address, "-p", "p", "--yes")
            self.assertNotEqual(refused.returncode, 0)
            self.assertIn(f"the same server is in use under another address, in pool {pool}", refused.stderr)
        self.assertIsNone(self.pool_status(member).get("last_migration"))

    def test_the_search_for_aliases_waits_for_all_silent_addresses_at_once(self):
        silent = [Swallowing(self, self.memcached(), None) for _ in range(4)]
        self.other_pools = {"q": {"protocol": "memcached", "backends": [one.address for one in silent]}}
        (member,), _, new = self.start(1)
        for one in silent:
            one.start = b"stats\r\n"
        plan = Threads(lambda _: self.ok(member.cli("backend", "add", new.address, "-p", "p", "--dry-run")), [0])
        self.addCleanup(plan.join)
        wait_until(lambda: all(one.waiting for one in silent), "the question at each address")

    @slow
    def test_a_silent_server_does_not_keep_the_marks_of_the_others_from_being_refreshed(self):
        source, new = Swallowing(self, self.memcached(), b"append ~q:"), self.memcached()
        (member,) = self.found("a", {"protocol": "memcached", "backends": [source.address]})
        refreshes = collections.Counter()  # by connection

        class Counting(TcpRelay):
            def requests(self, pieces, number):
                for piece in pieces:
                    refreshes[number] += piece.startswith(b"append ~q:")
                    yield piece

        self.begin(member, "add", Counting(self, new.address).address)
        wait_until(lambda: source.waiting and max(refreshes.copy().values()) > 10, "the target's refreshes", 30)

    def test_servers_with_the_same_pid_and_start_are_no_aliases(self):
        source, new = [InContainer(self, self.memcached().address) for _ in range(2)]
        (member,) = self.found("a", {"protocol": "memcached", "backends": [source.address]})
        self.ok(member.cli("backend", "add", new.address, "--dry-run"))

    def test_the_options_of_redis_are_refused(self):
        (member,), _, new = self.start(1)
        self.assertIn("only for Redis", member.cli("backend", "add", new.address, "--yes", "--keep-orphans").stderr)
        self.begin(member, "add", new.address)
        for words in ("--max-pause", "1s"), ("--no-save", "--yes"):
            self.assertIn("has no pause and no save", member.cli("pool", "migration", *words).stderr)
        self.assertNotIn("max pause", self.ok(member.cli("pool", "migration")))

    @slow
    def test_the_cleanup_spares_a_source_that_another_pool_has_begun_to_use(self):
        (member,), (source,), new = self.start(1)
        self.store(member)
        self.begin(member, "add", new.address)
        self.wait_for_copy(new)
        member.pools["q"] = {**member.pools["p"], "listen": f"{HOST}:{free_port()}"}
        member.pools["q"]["backends"] = [TcpRelay(self, source.address).address]
        member.write_config()
        self.ok(member.cli("reload"))
        wait_until(lambda: "another address, in pool q" in self.migration(member).get("problem", ""), "a refusal", 60)
        self.assertEqual(len(self.values(source)), len(KEYS))

    @slow
    def test_a_migration_ends_between_full_servers_that_evict_all_the_time(self):
        source, new = [self.memcached("-m", "3", "-o", "slab_automove=0") for _ in range(2)]
        (member,) = self.found("a", {"protocol": "memcached", "backends": [source.address]})
        ends = threading.Event()

        def evict(cache):
            """The items have the sizes of the marks, and each size gets the least memory."""
            for first in itertools.count(step=600):
                items = ((number, b"x" * (number % 3 * 25)) for number in range(first, first + 600))
                cache.ask(b"\r\n".join(b"set %d 0 0 %d noreply\r\n%s" % (key, len(one), one) for key, one in items))
                if ends.wait(0.02):
                    return

        for server in source, new:
            self.store(server, b"x" * 100_000, KEYS[:100])
        threads = Threads(evict, [self.cache(source), self.cache(new)])
        self.addCleanup(threads.join)
        self.addCleanup(ends.set)
        with CheckedClients(self, [member.proxy.address()]) as clients:
            self.begin(member, "add", new.address)
            self.assertEqual(self.wait_for_end(member)["state"], "done")
        self.assertEqual(clients.wrong, [])

    def test_a_server_whose_hash_table_grows_is_only_busy(self):
        source = Growing(self, self.memcached())
        (member,) = self.found("a", {"protocol": "memcached", "backends": [source.address]})
        source.refusals = 100
        plan = self.ok(member.cli("backend", "add", self.memcached().address, "--dry-run"))
        self.assertIn(f"{source.address} is busy, so these numbers lack its keys", plan)

    @slow
    def test_a_source_that_loses_the_fence_restarts_the_copy(self):
        (member,), (source,), new = self.start(1, **self.SLOW)
        self.fill_slowly(member)
        self.begin(member, "add", new.address)
        direct = self.cache(source)
        fence = wait_until(lambda: FENCE.search(self.listing(source.address)), "the fence", 60)[0]
        self.assertEqual(direct.ask(b"delete " + urllib.parse.unquote_to_bytes(fence)), [b"DELETED"])
        wait_until(lambda: self.migration(member).get("attempts") == 2, "the second attempt", 60)

    @slow
    def test_apply_replaces_a_server_of_an_encrypted_pool(self):
        servers = [self.memcached() for _ in range(3)]
        backends = [{"address": one.address, "name": name} for one, name in zip(servers, "ab")]
        pool = {"protocol": "memcached", "backends": backends, "encrypt_prefixes": ["key:"], "encrypt_keys": [KEY]}
        (member,) = self.found("a", pool)
        self.store(member)
        backends[1]["address"] = servers[2].address
        member.write_config()
        self.ok(member.cli("apply", "--yes"))
        self.assertEqual(self.values(member), dict.fromkeys(KEYS, b"new"))
        self.assertEqual(self.values(servers[1]), {})

    @slow
    def test_a_shard_leaves_and_the_replicas_of_the_target_keep_no_old_value(self):
        shards = [[self.memcached() for _ in range(2)] for _ in range(2)]
        (member,) = self.found_with_shards(shards, "async", protocol="memcached")
        self.store(member)
        moving = list(self.values(shards[1][0]))
        self.store(shards[0][1], b"old", moving)
        self.begin(member, "remove", shards[1][0].address, "--whole-shard")
        self.assertEqual(self.wait_for_end(member)["state"], "done")
        self.assertNotIn(b"old", self.values(shards[0][1]).values())
        self.assert_warm(member, [shards[0][0], *shards[1]])

    @slow
    def test_a_flush_restarts_the_copy_and_a_cancellation_deletes_it(self):
        (member,), servers, new = self.start(1, **self.SLOW)
        self.fill_slowly(member)
        self.store(member, b"old")
        self.begin(member, "add", new.address)
        key = self.wait_for_copy(new)
        self.store(member, b"warm", [key])
        wait_until(lambda: self.values(new).get(key) == b"warm", "the worker's copy")
        self.assertEqual(self.cache(member).ask(b"flush_all"), [b"OK"])
        self.fill_slowly(member)
        self.store(member)
        wait_until(lambda: self.migration(member)["attempts"] == 2, "the second attempt")
        self.wait_for_copy(new)
        self.ok(member.cli("pool", "migration", "--cancel", "--yes"))
        self.assertEqual(self.wait_for_end(member)["state"], "cancelled")
        self.assert_warm(member, [*servers, new])

    @slow
    def test_a_proxy_without_the_map_is_fenced_and_a_killed_runner_is_replaced(self):
        links = Links()
        self.addCleanup(links.close)
        (a, b, c), servers, new = self.start(1, "abc", links)
        self.store(c)
        late = self.cache(c)
        links.isolate("c", "ab")
        self.leader([a, b])
        self.begin(a, "add", new.address)
        wait_until(lambda: late.ask(b"get key:0")[0].startswith(b"SERVER_ERROR"), "the fence", 60)
        links.heal()
        wait_until(lambda: late.ask(b"get key:0")[0].startswith(b"VALUE"), "the new map", 60)
        runner = self.wait_for_state(a, "cleaning")["runner"]
        others = [one for one in (a, b, c) if one.name != runner]
        next(one for one in (a, b, c) if one.name == runner).kill()
        self.assertEqual(self.wait_for_end(others[0])["state"], "done")
        self.assert_warm(others[1], [*servers, new])


if __name__ == "__main__":
    main()
