"""A proxy with an old map is fenced, not waited out. In each case one of three proxies is cut off from
the other two, reaches the servers, and goes on writing."""

import os
import subprocess
import time

import harness
from harness import slow, wait_until
from harness.links import Links
from harness.resp import Error, Resp
from harness.shard_faults import ask, info, setting
from shards.losses import LossesTest, members_of, pool_of


class Fencing(LossesTest):
    def found_and_cut(self, consistency="async"):
        """Sets `member`, which has a leader, and `outdated`, whose client `adder` writes."""
        self.peers = Links()
        self.addCleanup(self.peers.close)
        ((self.primary, self.replica),) = shards = self.shard_servers()
        members = self.found(
            "abc",
            {
                "consistency": consistency,
                "busy_timeout": "300ms",
                "backends": [[self.primary.address, self.replica.address]],
            },
            self.peers,
        )
        for member in members if consistency != "none" else ():
            self.wait_for_copies(member, shards)
        self.member = self.leader(members)
        self.outdated = next(one for one in members if one is not self.member)
        self.writer = self.adder(self.outdated)
        self.peers.isolate(self.outdated.name, set("abc") - {self.outdated.name})

    def acknowledged(self):
        return {number for number, *_ in self.writer.acknowledged}

    def recorded(self):
        """Returns the numbers in the files of the pool's loss records."""
        numbers = set()
        for loss in pool_of(self.member)["failovers"]["newest"]:
            if loss.get("file"):
                with open(os.path.join(self.member.data_dir, loss["file"]), newline="") as file:
                    numbers.update(int(part.split("\r\n")[1]) for part in file.read().split("added\r\n")[1:])
        return numbers

    @slow
    def test_a_drained_primary_takes_no_write_of_the_proxy(self):
        self.found_and_cut()
        self.ok(self.member.cli("backend", "drain", self.primary.address, "--yes"))
        wait_until(
            lambda: info(self.primary)["role"] == "master" and setting(self.primary, "min-replicas-to-write") == "0",
            "the release",
        )
        errors = len(self.writer.errors)
        wait_until(lambda: len(self.writer.errors) > errors + 2, "the proxy to refuse writes")
        self.ok(self.member.cli("backend", "ready", self.primary.address))
        self.wait_until_replicates(self.member, self.primary, self.replica)
        self.peers.heal()
        self.assert_nothing_lost(self.outdated, self.writer)

    @slow
    def test_a_former_primary_that_denies_client_list_loses_its_connections_before_it_is_in_sync(self):
        ((primary, replica),) = shards = self.shard_servers()
        ask(primary, "ACL", "SETUSER", "default", "-client|list")
        [member] = self.found("a", {"consistency": "all", "backends": [[primary.address, replica.address]]})
        self.wait_for_copies(member, shards)
        with Resp(primary.address) as old:
            old.ask("CLIENT", "SETNAME", "q:proxy:1:1")
            self.ok(member.cli("backend", "drain", primary.address, "--yes"))
            self.ok(member.cli("backend", "ready", primary.address))
            self.wait_until_replicates(member, primary, replica)
            with self.assertRaises((EOFError, ConnectionError)):
                old.ask("PING")

    @slow
    def test_a_stronger_consistency_is_done_when_the_proxy_is_fenced(self):
        self.found_and_cut()
        done = self.member.cli("pool", "set", "--consistency", "all", "--yes")
        returned = time.monotonic()
        self.assertRegex(
            self.ok(done) + done.stderr, rf"\b{self.outdated.name}\b.*fenced|fenced.*\b{self.outdated.name}\b"
        )
        errors = len(self.writer.errors)
        wait_until(lambda: len(self.writer.errors) > errors + 2, "the proxy to refuse writes")
        self.assertEqual([one for one in self.writer.acknowledged if one[1] > returned], [])
        self.primary.kill()
        self.assertEqual(self.failover(self.member, "harmless")["to"], self.replica.address)
        self.peers.heal()
        self.assert_nothing_lost(self.outdated, self.writer)

    @slow
    def test_a_proxy_that_knows_the_pool_without_copies_is_fenced_too(self):
        self.found_and_cut("async")
        self.peers.heal()
        self.ok(self.member.cli("pool", "set", "--consistency", "none", "--yes"))
        wait_until(lambda: "\tnone\t" in self.outdated.cli("pool", "list").stdout, "the change")
        self.peers.isolate(self.outdated.name, set("abc") - {self.outdated.name})
        self.ok(self.member.cli("pool", "set", "--consistency", "all", "--yes"))
        with Resp(self.outdated.proxy.address()) as client:
            self.assertIsInstance(client.ask("SET", "k", "v"), Error)

    @slow
    def test_a_removed_rule_fences_the_proxy_in_the_pool_that_had_the_keys(self):
        self.other_pools = {
            "ledger": {"consistency": "async", "backends": [[self.shard_server().address]], "busy_timeout": "300ms"}
        }
        self.found_and_cut()
        self.peers.heal()
        self.ok(self.member.cli("pool", "rule", "add", "money:", "-p", "p", "--to-pool", "ledger", "--yes"))
        wait_until(lambda: "money:" in self.outdated.cli("pool", "list").stdout, "the rule")
        self.through(self.outdated, "SET", "money:1", 1)
        self.peers.isolate(self.outdated.name, set("abc") - {self.outdated.name})
        self.ok(self.member.cli("pool", "rule", "remove", "money:", "-p", "p", "--yes"))
        with Resp(self.outdated.proxy.address()) as client:
            self.assertIsInstance(client.ask("SET", "money:1", 2), Error)

    @slow
    def test_a_rule_waits_for_the_proxy_if_the_pool_has_shards_but_is_none(self):
        self.other_pools = {"ledger": {"backends": [self.shard_server().address]}}
        self.found_and_cut()
        self.peers.heal()
        self.ok(self.member.cli("pool", "set", "-p", "p", "--consistency", "none", "--yes"))
        wait_until(lambda: "async" not in self.outdated.cli("pool", "list").stdout, "the change")
        self.peers.isolate(self.outdated.name, set("abc") - {self.outdated.name})
        words = "pool rule add money: -p p --to-pool ledger --yes --admin".split()
        with subprocess.Popen(
            [harness.QUORATE, *words, self.member.proxy.admin],
            env=self.env,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.PIPE,
            text=True,
        ) as command:
            first_line = next(line for line in command.stderr if not line.startswith("note: the effect on"))
            self.peers.heal()
            self.assertNotIn("fenced", first_line + command.stderr.read())
        self.assertRegex(first_line, rf"waiting: .*\b{self.outdated.name}\b.* the change")
        self.assertEqual(command.returncode, 0)

    @slow
    def test_a_dead_proxy_blocks_nothing(self):
        self.found_and_cut()
        self.writer.stop()
        self.outdated.kill()
        self.ok(self.member.cli("pool", "set", "--consistency", "all", "--yes"))

    @slow
    def test_each_write_at_a_former_primary_is_read_back(self):
        self.found_and_cut()
        self.ok(self.member.cli("backend", "eject", self.primary.address, "--yes"))
        loss = self.failover(self.member, "counted")
        self.ok(self.member.cli("backend", "ready", self.primary.address))
        self.wait_until_replicates(self.member, self.primary, self.replica)
        self.writer.stop()
        missing = self.acknowledged() - members_of(self.replica)
        self.assertEqual(missing - self.recorded(), set())
        self.assertGreaterEqual(loss["writes"], len(missing))

    @slow
    def test_an_estimate_without_a_basis_is_unknown(self):
        self.found_and_cut()
        self.writer.stop()
        self.wait_until_noted([self.member])  # the span begins at a poll, and the shard may be younger than one
        self.primary.freeze()  # the same as a primary that only the outdated proxy reaches
        self.assertRegex(self.failover(self.member, "unread")["lost"], "^possibly some of the writes from .* on;")

    def test_a_pool_becomes_none_only_from_health_and_after_its_replicas_have_left(self):
        ((primary, replica, dead),) = shards = self.shard_servers(copies=3)
        (member,) = self.found_with_shards(shards)
        dead.kill()
        wait_until(lambda: len(self.counting(member)) == 2, "the drop")
        words = "pool", "set", "--consistency", "none", "--yes"
        self.assertIn(f"{dead.address} is not in sync", member.cli(*words).stderr)
        self.ok(member.cli("backend", "remove", dead.address, "--yes"))
        self.assertIn("first fenced and released", self.ok(member.cli(*words, "--dry-run")))
        self.ok(member.cli(*words))
        self.assertEqual((pool_of(member)["settings"]["consistency"], info(replica)["role"]), ("none", "master"))
        fences = [int(ask(one, "GET", "~q:view").split()[1]) for one in (primary, replica)]
        self.assertEqual(fences, [self.shards(member)[0]["view"]] * 2)
        self.assertEqual(self.through(member, "SET", "k", "v"), b"OK")

    def test_an_old_fence_does_not_keep_a_server_out_of_a_pool_without_copies(self):
        shards = self.shard_servers(2, copies=1)
        (member,) = self.found_with_shards(shards, "async")
        for words in (
            ("pool", "set", "--consistency", "none"),
            ("backend", "remove", shards[1][0].address, "--whole-shard", "--no-migrate"),
            ("backend", "add", shards[1][0].address, "--no-migrate"),
        ):
            self.ok(member.cli(*words, "--yes"))
        wait_until(lambda: self.fill(member) or ask(shards[1][0], "KEYS", "k*"), "keys at the server")

    def test_a_former_primary_takes_no_write_although_its_file_allows_that(self):
        ((primary, replica),) = shards = self.shard_servers(options=("--replica-read-only", "no"))
        (member,) = self.found_with_shards(shards, "async")
        self.wait_until_replicates(member, replica, primary)
        self.assertRegex(str(ask(replica, "SET", "k", "v")), "READONLY")


if __name__ == "__main__":
    harness.main()
