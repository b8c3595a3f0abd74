"""The servers of a quorum or byzantine pool sync every write, and restart. The pool recovers by itself
once all are back, and empties none. Otherwise it asks for `pool recover`, which leaves a record."""

import itertools
import json
import shutil
import time

import harness
from byzantine.byzantine_pools import ByzantineTest
from byzantine.liar import Liar
from harness import slow, wait_until
from harness.resp import Resp

KEYS = [f"key {i}" for i in range(100)]


class PowerFailures(ByzantineTest):
    def synced(self, count):
        options = ("--appendonly", "yes", "--appendfsync", "always", "--appenddirname")
        return [self.redis(*options, f"aof{i}") for i in range(count)]

    def start_pool(self, servers, proxies="a"):
        """Four servers form a byzantine pool."""
        if len(servers) == 4:
            self.members = self.in_front_of(servers, proxies)
        else:
            pool = {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
            self.members = self.found(proxies, pool)
        self.wait_until_served()
        for server in servers:
            line = f'syncs every write" pool=p backend={server.address}'
            wait_until(lambda line=line: line in self.logs(), "the cluster to know of the synced log")
        self.write("old")

    def logs(self):
        return "".join(one.log() for one in self.proxies)

    def wait_until_served(self):
        wait_until(lambda: all(self.serves(one) for one in self.members), "the pool to serve", 60)

    def write(self, value):
        """Sets all keys, and then deletes the first."""
        with Resp(self.members[0].proxy.address()) as client:
            self.assertEqual(client.ask_all([("SET", key, value) for key in KEYS]), [b"OK"] * len(KEYS))
            self.assertEqual(client.ask("DEL", KEYS[0]), 1)

    def assert_recovered(self, value):
        self.wait_until_served()
        with Resp(self.members[-1].proxy.address()) as client:
            self.assertEqual([client.ask("GET", key) for key in KEYS], [None] + [value] * (len(KEYS) - 1))
        self.wait_until_settled(self.members)
        self.assertNotIn("is given up", self.logs())
        self.assertNotIn("writes_lost", [one["kind"] for one in self.timeline()])

    def timeline(self):
        return json.loads(self.members[0].proxy.get("/api/v1/timeline")[1])["events"]

    def miss_writes(self, servers):
        """The last server misses the value "new". The log of the first one is copied before that."""
        servers[-1].kill()
        shutil.copytree(self.path("aof0"), self.path("older"))
        self.wait_until_served()
        self.write("new")

    def fail_power(self, servers):
        for one in [*self.members, *servers]:
            one.kill()

    def take_older_log(self):
        shutil.rmtree(self.path("aof0"))
        shutil.move(self.path("older"), self.path("aof0"))

    def test_the_pool_waits_for_all_servers_and_one_older_log_loses_no_write(self):
        servers = self.synced(3)
        self.start_pool(servers)
        self.miss_writes(servers)
        self.fail_power(servers[:2])
        self.take_older_log()
        for one in (servers[0], self.members[0], servers[2]):
            one.start()
        self.members[0].wait_until_caught_up()
        # These two are a majority, and neither has the last writes.
        for server in (servers[0], servers[2]):
            wait_until(lambda one=server: self.replication(self.members[0])[1][one.address]["admitted"], "admission")
        wait_until(lambda: self.replication(self.members[0])[0]["slots"]["frozen"] == 4096, "the slots to wait")
        with Resp(self.members[0].proxy.address()) as client:
            self.assertTrue(client.ask("GET", KEYS[1]).startswith(b"CLUSTERDOWN"))
        servers[1].start()
        self.assert_recovered(b"new")
        self.assertIn("4096 slots of p have recovered from synced logs", [one["text"] for one in self.timeline()])
        self.wait_until_the_same(servers)

    def test_servers_restart_one_after_another(self):
        servers = self.synced(3)
        self.start_pool(servers)
        for server in servers:
            server.kill()
            server.start()
            time.sleep(1)  # the pace of the restarts
        self.assert_recovered(b"old")

    @slow
    def test_proxies_and_servers_boot_in_any_order(self):
        servers = self.synced(3)
        self.start_pool(servers, "abc")
        for number, order in enumerate(itertools.permutations([servers[:1], servers[1:], self.members])):
            self.write(number)
            self.fail_power(servers)
            for one in itertools.chain(*order):
                one.start()
            self.assert_recovered(b"%d" % number)

    @slow
    def test_a_byzantine_pool_recovers_beside_a_liar_and_an_older_log(self):
        servers = self.synced(4)
        liar = Liar(servers[1])
        self.addCleanup(liar.close)
        self.start_pool([servers[0], liar, *servers[2:]])
        self.miss_writes(servers)
        self.fail_power(servers[:3])
        self.take_older_log()
        liar.mode = "old values"
        for one in [*servers, *self.members]:
            one.start()
        # All slots also count as in place until the proxy has noticed the restarts.
        wait_until(lambda: "recover the frozen slots" in self.logs(), "the recovery", 60)
        # Until the servers are equal, each command needs the liar, which is slow.
        wait_until(lambda: self.replication(self.members[0])[0]["slots"]["in_place"] == 4096, "equal servers", 120)
        self.wait_until_served()
        with Resp(self.members[0].proxy.address()) as client:
            self.assertEqual([client.ask("GET", key) for key in KEYS], [None] + [b"new"] * (len(KEYS) - 1))
        self.assertGreater(liar.lies, 0)
        self.assertNotIn("is given up", self.logs())

    @slow
    def test_a_recovery_from_old_snapshots_tells_the_keys_before_and_after(self):
        servers = [self.redis("--save", "3600 1", "--dbfilename", f"dump{i}.rdb") for i in range(3)]
        pool = {"backends": [one.address for one in servers], "consistency": "quorum", "replicas": 3}
        (member,) = self.members = self.found("a", pool)
        self.wait_until_served()
        for keys in KEYS[:40], KEYS[40:]:
            for server in servers:
                with Resp(server.address) as direct:
                    direct.ask("SAVE")
            with Resp(member.proxy.address()) as client:
                self.assertEqual(client.ask_all([("SET", key, "1") for key in keys]), [b"OK"] * len(keys))
        self.wait_until_noted([member])
        self.fail_power(servers)
        for one in [*servers, member]:
            one.start()
        for server in servers:
            wait_until(
                lambda one=server: "only copy" in self.replication(member)[1].get(one.address, {}).get("refusal", ""),
                "a refusal",
                30,
            )
        self.recover(member)
        (loss,) = wait_until(
            lambda: [one for one in member.proxy.status()["pools"][0]["failovers"]["newest"] if one.get("time")],
            "the bounds",
        )
        # wait_until_served() has written 20 keys.
        self.assertRegex(loss["lost"], "the writes before .*; about 120 keys at .*, and 60 keys afterwards")

    @slow
    def test_a_server_that_did_not_sync_needs_an_operator_although_it_syncs_now(self):
        servers = self.synced(3)
        self.start_pool(servers)
        with Resp(servers[0].address) as direct:
            direct.ask("CONFIG", "SET", "appendfsync", "everysec")
        wait_until(lambda: "has stopped syncing" in self.logs(), "the cluster to know")
        self.fail_power(servers)
        for one in [*servers, *self.members]:
            one.start()
        member = self.members[0]
        wait_until(
            lambda: "only copy" in self.replication(member)[1].get(servers[0].address, {}).get("refusal", ""),
            "a refusal",
            30,
        )
        self.assertIn("reports a loss", self.ok(member.cli("pool", "recover", "--dry-run")))
        self.recover(member)
        self.wait_until_served()
        self.assertIn("lost quorum", self.acknowledge_loss(member)["why"])


if __name__ == "__main__":
    harness.main()
