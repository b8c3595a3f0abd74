"""A server that returns to its shard keeps what was written to it directly. Any other one joins by itself."""

import harness
from harness import slow, wait_until
from harness.shard_faults import FaultsTest, ask, info, setting


class Rejoin(FaultsTest):
    def found_pair(self):
        ((self.primary, self.replica),) = shards = self.shard_servers()
        (self.proxy,) = self.found_with_shards(shards)
        self.fill(self.proxy)

    def backend(self, verb, server, *words):
        self.ok(self.proxy.cli("backend", verb, server.address, *words, "--yes"))

    def write_directly(self, server):
        wait_until(lambda: ask(server, "SET", "direct", 1) == b"OK", "a server that takes writes")

    def restart(self, server):
        ask(server, "SAVE")
        server.kill()
        server.start()

    def assert_kept_until_emptied(self, server, primary):
        self.wait_for_refusal(self.proxy, server, "may have taken writes outside its shard")
        self.assertEqual(ask(server, "GET", "direct"), b"1")
        wait_until(lambda: ask(server, "FLUSHALL") == b"OK", "the advice to work")
        self.wait_until_replicates(self.proxy, server, primary)
        self.assert_filled(server)

    def test_a_drained_server_keeps_its_writes_also_over_a_restart(self):
        self.found_pair()
        self.backend("drain", self.primary)
        self.write_directly(self.primary)
        self.backend("ready", self.primary, "--no-wait")
        self.wait_for_refusal(self.proxy, self.primary, "outside its shard")
        self.restart(self.primary)
        # The leader has judged the new process when it has given it the cluster's settings.
        wait_until(lambda: int(setting(self.primary, "repl-backlog-size")) >= 64 << 20, "the leader")
        self.assert_kept_until_emptied(self.primary, self.replica)

    def test_a_replica_that_an_operator_has_detached_keeps_its_writes(self):
        self.found_pair()
        self.proxy.proxy.freeze()
        ask(self.replica, "REPLICAOF", "NO", "ONE")
        self.write_directly(self.replica)
        self.proxy.proxy.thaw()
        self.assert_kept_until_emptied(self.replica, self.primary)

    def test_a_restarted_replica_keeps_its_writes(self):
        self.found_pair()
        self.proxy.proxy.freeze()
        self.restart(self.replica)
        self.write_directly(self.replica)
        self.proxy.proxy.thaw()
        self.assert_kept_until_emptied(self.replica, self.primary)

    def remove_replica(self):
        self.backend("remove", self.replica)
        wait_until(lambda: int(setting(self.replica, "repl-backlog-size")) < 64 << 20, "the release")

    def add_replica(self):
        self.backend("add", self.replica, "--shard", self.primary.address, "--no-wait")

    def test_a_removed_server_keeps_its_writes_also_over_a_restart(self):
        self.found_pair()
        self.remove_replica()
        self.write_directly(self.replica)
        self.restart(self.replica)
        self.add_replica()
        self.assert_kept_until_emptied(self.replica, self.primary)

    @slow
    def test_a_removed_server_without_writes_joins_again(self):
        self.found_pair()
        self.remove_replica()
        self.add_replica()
        self.wait_until_replicates(self.proxy, self.replica, self.primary)

    @slow
    def test_keys_that_expire_are_no_writes(self):
        for restarts in (False, True):
            with self.subTest(restarts=restarts):
                self.found_pair()
                self.through(self.proxy, "SET", "brief", 1, "EX", 2)
                self.backend("drain", self.replica)
                wait_until(lambda: info(self.replica)["role"] == "master", "the release")
                wait_until(lambda: ask(self.replica, "GET", "brief") is None, "the expiry")
                if restarts:
                    self.restart(self.replica)
                self.backend("ready", self.replica, "--no-wait")
                self.wait_until_replicates(self.proxy, self.replica, self.primary)
                self.proxy.kill()
                self.proxy.lose_disk()


if __name__ == "__main__":
    harness.main()
