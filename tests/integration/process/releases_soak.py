"""Soak test (`make soak ONLY=releases`) of two releases in one cluster. QUORATE_BEFORE names the
program of the last release. QUORATE_SECONDS (600) is the duration of the mixed phase.

A cluster of the last release serves a quorum pool under load. Its proxies are then upgraded and
downgraded at random, between the faults of quorum_soak.py. At last all proxies are upgraded, the
cluster version rises, and a proxy that is too old for it is refused. Every history must be linearizable, all
replicas must end up equal, and no proxy may stop or get a message that it cannot read.

A second cluster of the last release is upgraded in place. It then goes through the routine operations."""

import os
import random
import re
import time

import harness
from harness import QUORATE, run, wait_until
from harness.every_client import new_connection, pipeline, scan, script, transaction, values
from harness.links import Links
from process.routine import Routine
from quorum.soak_faults import CLIENTS, SECONDS, Faults

BEFORE = os.path.abspath(os.environ["QUORATE_BEFORE"])
MISUNDERSTANDINGS = re.compile(r".*(member stopped|invalid message|upgrade needed|cannot read).*")


def release_of(program):
    return run(program, "--version").stdout.split()[1]


class Soak(Faults):
    program = BEFORE

    def install(self, member, program, max_cluster_version=None):
        if self.draw.random() < 0.3:
            member.kill()
        member.end()
        member.program = program
        member.cluster["max_cluster_version"] = max_cluster_version
        member.write_config()
        member.start()

    def change_release(self, member, program, max_cluster_version=None):
        self.install(member, program, max_cluster_version)
        wait_until(lambda: self.serves(member), f"{member.name} to serve again", 30)

    def proxy_changes_release(self):
        member = self.draw.choice([*self.all, self.observer])
        if member.program == BEFORE:
            self.change_release(member, QUORATE, self.old_version)
        else:
            self.change_release(member, BEFORE)

    def leader_changes(self):
        self.draw.choice(self.all).cli("member", "transfer-leader", self.draw.choice("abc"))

    def test_two_releases_serve_together_and_the_cluster_is_upgraded(self):
        self.links = Links()
        self.addCleanup(self.links.close)
        self.draw = random.Random(int(os.environ.get("QUORATE_SEED", "1")))
        self.servers = [self.redis() for _ in range(5)]
        pool = {"backends": [one.address for one in self.servers], "consistency": "quorum", "replicas": 3}
        self.all = self.found("abc", pool, self.links)
        self.observer = self.join("o", self.all, pool, role="observer")
        everybody = [*self.all, self.observer]
        wait_until(lambda: all(self.serves(one) for one in everybody), "the pool to serve", 30)
        self.old_version = self.all[0].member_status()["known_cluster_version"]
        self.load = self.record(everybody, clients=CLIENTS)

        # max_cluster_version keeps the way back open, even when all proxies happen to be new.
        self.change_release(self.all[0], QUORATE, self.old_version)
        wait_until(
            lambda: [self.all[0].members().get(name, {}).get("release") for name in "abc"]
            == [release_of(one.program) for one in self.all],
            "each member's release",
        )
        faults = [*self.faults(), self.leader_changes]
        self.draw.shuffle(faults)
        turns = 0
        end = time.monotonic() + SECONDS
        while time.monotonic() < end and not self.load.failures:
            for step in (faults[turns % len(faults)], self.proxy_changes_release):
                step()
                self.wait_until_settled(self.all, 120)
                self.go_on(self.load, 1)
            turns += 1
        print(f"      {turns} faults and {turns} changes of a release")

        if self.observer.program != BEFORE:
            self.change_release(self.observer, BEFORE)
        for member in self.all:
            self.change_release(member, QUORATE)
        new_version = self.all[0].member_status()["known_cluster_version"]
        if new_version > self.old_version:
            self.go_on(self.load, 15)
            self.assertIn("because of observer o", self.all[0].cli("member", "list").stderr)
        self.change_release(self.observer, QUORATE)
        wait_until(
            lambda: all(one.member_status()["cluster_version"] == new_version for one in everybody),
            "the version to rise",
            60,
        )
        wait_until(
            lambda: {row["release"] for row in self.all[0].members().values()} == {release_of(QUORATE)},
            "each proxy's release",
        )
        for proxy in self.proxies:
            self.assertIsNone(MISUNDERSTANDINGS.search(proxy.log()), proxy.log_path)

        if new_version > self.old_version:
            for member in (self.observer, self.all[2]):
                self.install(member, BEFORE)
                wait_until(
                    lambda member=member: "is too old for this cluster" in member.proxy.log(),
                    f"{member.name} to be refused",
                )
                self.go_on(self.load, 2)
                self.assertNotIn("stopped", member.member_status())
                self.change_release(member, QUORATE)
        self.go_on(self.load, 2)
        self.judge(self.load, self.all, 0.8)
        self.wait_until_the_same(self.servers, seconds=120)


class InPlace(Routine):
    def begin(self, mode):
        self.program = self.path("program")
        os.symlink(BEFORE, self.program)
        super().begin(mode)
        self.start_load((pipeline, values, new_connection, scan, transaction, script))  # 0.3.0 moves no others
        os.remove(self.program)
        os.symlink(QUORATE, self.program)
        self.upgrade_the_proxies()
        version = self.a.member_status()["known_cluster_version"]
        wait_until(
            lambda: all(one.member_status()["cluster_version"] == version for one in self.members),
            "the version to rise",
            60,
        )
        self.assertEqual(self.load.check(), [], self.warnings())
        self.load.stop()

    def test_no_client_notices_an_operation_in_a_cluster_that_the_last_release_has_founded(self):
        self.run_operations("all", with_long_ones=True)


if __name__ == "__main__":
    harness.main()
