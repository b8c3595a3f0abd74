"""`make soak ONLY=routine`: checked memcached clients through every change of the ring."""

import base64

from harness import TIME_FACTOR, main
from harness.certificates import Authority
from harness.upgrades import upgrade
from memcached.cache_client import Cache
from memcached.checked_clients import CheckedClients
from migration.migrations import MigrationTest

KEYS = [b"kept:%d" % number for number in range(300)]
SIZES = (8,) * 40 + (2000,) * 8 + (100_000, 1_000_000)


class Routine(MigrationTest):
    TIMES = {}
    workers = 2
    tls = None

    def profiles_of(self, _member_name):
        return {"site": self.tls.profile()} if self.tls else {}

    def server(self):
        return self.memcached(tls=self.tls).address

    def start(self, **pool):
        self.members = self.found("abc", {"protocol": "memcached", **pool})
        self.a = self.members[0]
        self.cache = Cache(self, self.a.proxy.address())
        self.store()
        self.clients = self.enterContext(CheckedClients(self, [one.proxy.address() for one in self.members], SIZES))

    def store(self):
        for key in KEYS:
            self.assertEqual(self.cache.set(key, key), [b"STORED"])

    def change(self, *words, meanwhile=lambda: None, end="done", keys=KEYS):
        self.begin(self.a, *words)
        meanwhile()
        self.assertEqual(self.wait_for_end(self.a)["state"], end)
        self.assertEqual(self.clients.wrong, [], words)
        self.assertEqual(self.cache.get(KEYS), {key: key for key in keys}, words)

    def upgrade_the_others(self):
        runner = self.wait_for_state(self.a, "copying")["runner"]
        for state, member in zip(("copying", "cleaning"), (one for one in self.members if one.name != runner)):
            self.wait_for_state(self.a, state)
            self.assertEqual(upgrade(self, member.proxy).old.wait(60 * TIME_FACTOR), 0)

    def transfer_the_leadership(self):
        for state in "copying", "cleaning":
            self.wait_for_state(self.a, state)
            leader = self.leader(self.members)
            self.ok(
                self.a.cli("member", "transfer-leader", next(one.name for one in self.members if one is not leader))
            )

    def cancel(self):
        self.wait_for_state(self.a, "copying")
        self.ok(self.a.cli("pool", "migration", "--cancel", "--yes"))

    def flush(self):
        self.wait_for_state(self.a, "cleaning")
        self.assertEqual(self.cache.ask(b"flush_all"), [b"OK"])

    def test_a_plain_pool(self):
        first, second, third, fourth = (self.server() for _ in range(4))
        self.start(backends=[first, second])
        self.change("add", third, meanwhile=self.upgrade_the_others)
        self.change("weight", first, "3", meanwhile=self.transfer_the_leadership)
        self.change("remove", second, meanwhile=self.cancel, end="cancelled")
        self.change("replace", second, fourth)
        self.change("remove", third, meanwhile=self.flush, keys=[])

    def test_shards_with_tls_encryption_compression_and_delete_replay(self):
        self.tls = Authority(self.folder).issue()
        shards = [[self.server(), self.server()] for _ in range(2)]
        self.start(
            backends=shards,
            consistency="async",
            backend_tls="site",
            replay_deletes=True,
            compress_prefixes=["load:0", "load:1"],
            encrypt_prefixes=["load:2", "kept:"],
            encrypt_keys=[base64.b64encode(bytes(range(32))).decode()],
        )
        self.change("weight", shards[0][0], "3", meanwhile=self.upgrade_the_others)
        self.change("remove", shards[1][0], "--whole-shard", meanwhile=self.transfer_the_leadership)
        self.change("add", shards[1][0])


if __name__ == "__main__":
    main()
