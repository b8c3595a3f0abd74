"""The items of a memcached pool migrate with its ring, on real servers."""

import base64
import itertools
import random
import re
import struct
import threading
import urllib.parse

from harness import connect, main, slow, wait_until
from harness.links import Links
from harness.tcp import TcpRelay
from harness.threads import Threads
from memcached.cache_client import GET, SET, SETQ, Cache
from migration.migrations import MigrationTest

KEYS = [b"key:%d" % number for number in range(300)]
FENCE = re.compile(rb"~q%3Afence\S+")
KEY = base64.b64encode(bytes(range(32))).decode()


class CheckedClients:
    """One thread for each protocol writes keys of its own through one proxy, and reads each at once
    through the next. A hit must have the last value."""

    def __init__(self, test, addresses):
        self.clients = [[Cache(test, address) for address in addresses] for _ in range(3)]
        self.wrong = []
        self.hits = 0
        self.ends = threading.Event()

    def __enter__(self):
        self.threads = Threads(self._run, range(3))
        wait_until(lambda: self.hits >= 30, "the load to run")
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.threads.join()

    def _run(self, kind):
        dice, caches, last = random.Random(kind), self.clients[kind], {}
        for number in range(10**9):
            if self.ends.wait(0.002):
                break
            key, value = b"load:%d:%d" % (kind, dice.randrange(40)), b"%d" % number
            writer, reader = caches[number % len(caches)], caches[(number + 1) % len(caches)]
            if number % 3 == 0:
                last[key] = value
                if error := self._write(kind, writer, key, value, is_quiet=number % 2 == 0):
                    self.wrong.append((key, error))
            found = reader.get([key]).get(key) if kind != 2 else self._binary_get(reader, key)
            self.hits += found is not None
            if found not in (None, last.get(key)):
                self.wrong.append((key, found, last.get(key)))

    @staticmethod
    def _write(kind, cache, key, value, is_quiet):
        """Returns the reply if it is not the expected one."""
        if kind == 2:
            reply = cache.binary(SETQ if is_quiet else SET, key, struct.pack(">II", 0, 0), value)
        elif kind == 1:
            reply = cache.ask(b"ms %s %d%s\r\n%s" % (key, len(value), b" q" * is_quiet, value))
        else:
            reply = cache.ask(b"set %s 0 0 %d%s\r\n%s" % (key, len(value), b" noreply" * is_quiet, value))
        return None if reply == ([] if is_quiet else [(b"STORED", b"HD", (0, b""))[kind]]) else [reply]

    @staticmethod
    def _binary_get(cache, key):
        ((status, value),) = cache.binary(GET, key)
        return None if status == 1 else value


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
