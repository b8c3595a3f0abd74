"""Tests upgrades: this program starts from the files of recorded releases (record_release.py), and
a cluster raises its version when all its proxies know the new one. Here max_cluster_version stands for an older
release; releases_soak.py runs the older program itself."""

import json
import os
import shutil
import socket
import time

import harness
from harness import QUORATE, SOURCE, run, slow, wait_until
from harness.cluster import SECRET
from harness.peer import Peer
from harness.quorum import QuorumTest
from harness.resp import Error, Resp
from memcached.cache_client import Cache
from process.recordings import MIGRATING_KEYS, placement, pool_status, read_values

RELEASES = os.path.join(SOURCE, "tests", "releases")
TOO_OLD = "with cluster version 3 is too old for this cluster, which uses cluster version "


class Recorded(QuorumTest):
    def reserve(self, name):
        """Keeps other runs of this test away from the recorded addresses."""
        lock = socket.socket(socket.AF_UNIX)
        self.addCleanup(lock.close)
        self.addCleanup(self._end_children)

        def is_locked():
            try:
                lock.bind("\0quorate-test-" + name)
                return True
            except OSError:
                time.sleep(0.1)
                return False

        wait_until(is_locked, "another run of this test to end", 120)

    def recover(self, member, pool):
        """The servers have restarted, so their data counts only when an operator says so."""
        wait_until(
            lambda: "4096 of 4096 slots have a majority again"
            in member.cli("pool", "recover", "-p", pool, "--dry-run").stdout,
            "the plan",
            30,
        )
        # The last server's restart may be noticed only now. The command is then refused for a moment.
        wait_until(
            lambda: member.cli("pool", "recover", "-p", pool, "--yes", "--no-wait").returncode == 0, "the recovery", 30
        )

    def assert_strings(self, address, strings):
        with Resp(address) as client:
            for key, value in strings.items():

                def read():
                    reply = client.ask("GET", key)
                    return not isinstance(reply, Error) and [reply]

                self.assertEqual(wait_until(read, f"the value of {key}", 30), [value.encode()])

    def check_since_0_4_0(self, member, facts):
        """These recordings also have a running migration, leases and a shard of memcached."""
        wait_until(lambda: not pool_status(member, "migrating").get("migration"), "the migration to end", 120)
        self.assert_strings(member.proxy.address("migrating"), {key: key for key in MIGRATING_KEYS})
        with Resp(member.proxy.address("all")) as client:
            for key in "leased:open", "leased:locked":
                # The recorded lease and lock are over, but in a new recording only after lease_timeout.
                fill = [("GET", key), ("SET", key, "row"), ("GET", key)]
                wait_until(lambda: client.ask_all(fill)[2] == b"row", f"a fill of {key}", 30)
        cache = Cache(self, member.proxy.address("memcached"))
        wait_until(lambda: cache.ask(b"set item 0 0 1\r\nx") == [b"STORED"], "the shard of memcached", 30)
        self.assertIn(pool_status(member, "memcached")["shards"][0]["primary"], facts["memcached"])

    def start_from(self, release):
        shutil.copytree(os.path.join(RELEASES, release), self.folder, dirs_exist_ok=True)
        with open(self.path("cluster.json")) as file:
            facts = json.load(file)
        self.reserve(facts["members"]["a"])
        self.other_pools = {name: pool for name, pool in facts["pools"].items() if name != "p"}
        a, b = [
            self.member(
                name,
                facts["pools"]["p"],
                listen=facts["members"][name],
                data_dir=self.path(name),
                join=[facts["members"]["c"]],
            )
            for name in "ab"
        ]
        a.start()
        self.assertEqual(placement(a), facts["cache"], "from the last map, without a quorum")
        for number, address in enumerate(facts["servers"]):
            self.redis("--bind", address.split(":")[0], "--dbfilename", f"{number}.rdb", address=address)
        for address in facts.get("memcached", []):
            self.memcached("-l", address.split(":")[0], address=address)
        b.start()
        self.wait_for_voters([a, b], "abc")
        self.assertEqual(a.member_status()["cluster_version"], facts["rules"])

        self.recover(a, "p")
        # On a busy host the leader can change, and the outcome is then unknown.
        wait_until(
            lambda: a.cli("member", "remove", "c", "--yes").returncode == 0 or a.members().keys() == {"a", "b"},
            "the removal",
            30,
        )
        self.wait_for_voters([a, b], "ab")
        # The command is refused until the leader has a recent report of each member.
        wait_until(lambda: a.cli("member", "raise-version", "--yes").returncode == 0, "the new version")
        self.recover(a, "byzantine")
        for member in (a, b):
            wait_until(lambda member=member: self.serves(member), "the pool to serve", 30)
            self.assertEqual(placement(member), facts["cache"])
            with Resp(member.proxy.address()) as client:
                self.assertEqual(
                    read_values(client, [one.split() for one in facts["values"]]), list(facts["values"].values())
                )
            for pool in ("byzantine", "all"):
                self.assert_strings(member.proxy.address(pool), facts["strings"])
        if "memcached" in facts:
            self.check_since_0_4_0(a, facts)


for one in sorted(os.listdir(RELEASES)):

    def case(self, release=one):
        self.start_from(release)

    setattr(Recorded, f"test_a_cluster_goes_on_from_the_files_of_release_{one}", slow(case))


class Unsupported(QuorumTest):
    def test_a_peer_of_an_older_release_must_pass_through_0_3_0(self):
        (a,) = self.found("a", {"backends": [self.redis().address]}, max_cluster_version=1)
        self.assertEqual(a.member_status()["cluster_version"], 3, "a lower limit counts as 3")
        for release, program in (("0.1.0", None), ("0.2.0", (2, b"0.2.0"))):
            with self.assertRaisesRegex(PermissionError, f"runs release {release}.* must pass through release 0.3.0"):
                Peer(a.peer, SECRET, program=program)

    @slow
    def test_a_data_dir_of_an_older_release_must_pass_through_0_3_0(self):
        a, _, c = self.found_at_version_1({"backends": [self.redis().address]})
        a.end()
        self.assertEqual(a.start().member_status()["cluster_version"], 1, "a new cluster is not an old one")
        a.end()
        starts = os.path.join(a.data_dir, "starts")  # the older releases did not write this file
        os.rename(starts, self.path("starts"))
        for _ in range(2):
            self.assertIn("must pass through release 0.3.0", run(QUORATE, "run", "--config", a.config).stderr)
        os.rename(self.path("starts"), starts)
        a.start()
        c.start()
        wait_until(a.has_newest_version, "the version to rise", 30)
        a.end()
        os.remove(starts)
        a.start().proxy.wait_until_ready()


@slow
class ClusterVersions(QuorumTest):
    def restart(self, member, max_cluster_version):
        member.end()
        member.cluster["max_cluster_version"] = max_cluster_version
        member.write_config()
        return member.start()

    def wait_for_note(self, member, text):
        wait_until(lambda: text in member.cli("member", "list").stderr, text)

    def wait_until_too_old(self, member):
        wait_until(lambda: TOO_OLD in member.member_status().get("outdated", ""), "the refusal")
        self.assertIn(TOO_OLD, member.get("/readyz?verbose")[1])
        self.assertIn(TOO_OLD, member.cli("status").stderr)
        wait_until(lambda: TOO_OLD in member.proxy.log(), "the line in the log")
        self.assertEqual(member.proxy.metric("quorate_member_outdated"), 1)

    def test_the_version_waits_for_members_and_observers_and_then_refuses_who_is_too_old(self):
        pool = {"backends": [self.redis().address for _ in range(3)], "consistency": "quorum", "replicas": 3}
        members = a, b, c = self.found("abc", pool, max_cluster_version=3)
        observer = self.join("o", members, pool, role="observer", max_cluster_version=3)
        release = run(QUORATE, "--version").stdout.split()[1]
        self.restart(a, None)
        newest = self.restart(b, None).member_status()["known_cluster_version"]
        self.wait_for_note(a, f"stays at version 3 because of member c (release {release} with cluster version 3)")
        refused = observer.cli("member", "raise-version", "--yes")
        self.assertIn(f"every member must know cluster version {newest} first", refused.stderr)
        self.assertEqual(refused.returncode, 1)
        refused = observer.cli("member", "raise-version", "--dry-run")
        self.assertEqual((refused.returncode, "because of member c" in refused.stderr), (1, True))

        self.restart(c, None)
        wait_until(
            lambda: self.leader(members).member_status().get("version_waits_for")
            == [f"observer o (release {release} with cluster version 3)"],
            "only the observer to be old",
        )
        wait_until(lambda: self.leader(members).proxy.metric("quorate_cluster_version_held") == 1, "the metric")
        wait_until(
            lambda: {name: (row["release"], row["known_cluster_version"]) for name, row in b.members().items()}
            == {**dict.fromkeys("abc", (release, newest)), "o": (release, 3)},
            "the releases",
        )
        self.assertRegex(self.ok(a.cli("member", "list")), rf"(?m)^o\s.*\s{release}\s+3\s+-$")
        self.assertRegex(a.cli("status").stdout, rf"\nquorate +a .* {release} +3\n")
        wait_until(lambda: self.serves(observer), "the old observer to serve", 30)

        self.assertIn("cut off: observer o", self.ok(a.cli("member", "raise-version", "--dry-run")))
        self.ok(a.cli("member", "raise-version", "--yes"))
        for member in members:
            wait_until(
                lambda member=member: member.proxy.metric("quorate_cluster_version") == newest, "the newest version"
            )
        self.wait_until_too_old(observer)
        with Resp(observer.proxy.address()) as client:
            self.assertIsInstance(client.ask("SET", "k", "v"), Error)
        self.wait_until_too_old(self.join("d", members, pool, max_cluster_version=3))
        self.assertNotIn("d", a.members())
        self.restart(observer, None)
        wait_until(lambda: self.serves(observer), "the upgraded observer to serve", 30)

    def test_a_pool_with_a_new_setting_says_that_it_waits_for_the_version(self):
        a, _, c = self.found_at_version_1({"backends": [self.redis().address]})
        a.pools["p2"] = {
            **a.pools["p"],
            "listen": f"{harness.HOST}:{harness.free_port()}",
            "distribution": "libmemcached-consistent",
        }
        self.restart(a, None)
        why = "pool p2: not served, because its settings need cluster version 2 and the cluster uses version 1"
        wait_until(lambda: "[-]" + why in a.get("/readyz?verbose")[1], "the reason")
        self.assertIn(why, a.cli("status").stderr)
        c.start()
        wait_until(lambda: a.cli("member", "raise-version", "--yes").returncode == 0, "the raise")
        a.proxy.wait_until_ready()
        with Resp(a.pools["p2"]["listen"]) as client:
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")

    def test_a_voter_that_is_downgraded_too_late_still_votes(self):
        members, _ = self.quorum()
        a, b, c = members
        self.ok(a.cli("member", "raise-version", "--yes"))
        for member in members:  # the raise has closed no connection between the founders
            wait_until(lambda member=member: member.member_status()["cluster_version"] > 3, "the raise")
            self.assertEqual(member.proxy.events("peer refused"), [])
        self.wait_until_too_old(self.restart(c, 3))
        wait_until(lambda: a.members().get("c", {}).get("state") == "voter (outdated)", "its state")
        b.end()
        wait_until(lambda: a.cli("pool", "set", "--min-up", "2", "--yes").returncode == 0, "a change")
        wait_until(lambda: self.serves(a), "the pool to serve", 30)
        self.assertIn(TOO_OLD, c.cli("pool", "set", "--min-up", "3", "--yes").stderr)
        self.restart(c, None)
        wait_until(lambda: self.serves(c), "the upgraded voter to serve", 30)
        self.assertEqual(c.proxy.status()["pools"][0]["settings"]["min_up"], 2)

    def test_a_recovery_keeps_the_version_and_it_rises_by_itself_after_the_upgrade(self):
        (a,) = self.found("a", {"backends": [self.redis().address]}, max_cluster_version=3)

        def rules_after_recovery():
            a.end()
            self.ok(run(QUORATE, "member", "recover", "--config", a.config, "--force"))
            generation = a.start().member_status()["generation"]
            self.assertGreater(generation, 1)
            return a.member_status()["cluster_version"]

        self.assertEqual(rules_after_recovery(), 3)
        newest = self.restart(a, None).member_status()["known_cluster_version"]
        wait_until(lambda: time.sleep(0.2) or a.member_status()["cluster_version"] == newest, "the raise", 30)
        self.assertEqual(rules_after_recovery(), newest)
        self.wait_until_too_old(self.restart(a, 3))


if __name__ == "__main__":
    harness.main()
