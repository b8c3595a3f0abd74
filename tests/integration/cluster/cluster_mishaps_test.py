"""A member's disk fills or stalls, its data_dir is set back or mixed up, and members get new addresses."""

import contextlib
import os
import resource
import shutil
import time

import harness
from harness import HOST, NEEDS_ROOT, free_port, run, slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest

UNLIMITED = resource.RLIM_INFINITY


class Mishaps(ShardsTest):
    def setUp(self):
        super().setUp()
        self.pool = {"backends": [self.redis().address]}
        self.added = 0

    def commit(self, through):
        """Returns once the cluster has agreed on one more change."""

        def done():
            self.added += 1
            return through.change(do="member add", name=f"n{self.added}", address="127.0.0.1:1")[0] == 200

        wait_until(done, "a change to be agreed")

    def wait_until_applied(self, member, leader):
        index = leader.member_status()["applied"]
        wait_until(lambda: member.member_status()["applied"] >= index, f"{member.name} to follow")

    def wait_for_status(self, member, text):
        """Returns the first output of `quorate status` that has the text."""
        return wait_until(
            lambda: text in (status := member.cli("status").stdout) and status, f"{member.name} to say: {text}"
        )

    def wait_for_stop(self, member, text):
        wait_until(lambda: text in member.member_status().get("stopped", ""), f"{member.name} to stop")

    @slow
    def test_the_proxies_stay_ready_if_most_disks_are_full_and_a_server_dies(self):
        server = self.redis()
        members = self.found("abc", {"backends": [server.address]})
        for one in members:
            one.proxy.wait_until_ready()
        leader = self.leader(members)
        self.commit(leader)
        victims = [one for one in members if one is not leader]
        for one in victims:
            resource.prlimit(one.proxy.pid, resource.RLIMIT_FSIZE, (1, UNLIMITED))
        server.kill()
        leader.change(timeout=1, do="member add", name="late", address="127.0.0.1:1")
        for one in victims:
            self.wait_for_stop(one, "the disk failed")
        for one in members:
            self.wait_for_status(one, "refuses all")
        time.sleep(2)  # a proxy becomes unready only after a second
        wait_until(lambda: all(one.get("/readyz")[0] == 200 for one in members), "all proxies to be ready")
        for _ in range(20):
            time.sleep(0.1)
            self.assertEqual([one.get("/readyz")[0] for one in members], [200] * 3)

    @slow
    def test_a_leader_with_a_full_disk_observes_and_then_votes_again(self):
        self.other_pools = {
            "q": {"backends": [self.redis().address for _ in range(3)], "replicas": 3, "consistency": "quorum"}
        }
        members = self.found("abc", self.pool)
        victim = self.leader(members)
        rest = [one for one in members if one is not victim]
        self.commit(victim)
        # A file size limit simulates a full disk.
        resource.prlimit(victim.proxy.pid, resource.RLIMIT_FSIZE, (1, UNLIMITED))
        self.commit(rest[0])
        self.wait_for_stop(victim, "the disk failed")
        self.commit(rest[0])
        self.wait_until_applied(victim, rest[0])
        wait_until(lambda: Resp(victim.proxy.address("q")).ask("SET", "k", "v") == b"OK", "a quorum write")
        for one in (*members, self.join("o", rest, self.pool, role="observer")):
            self.wait_for_status(one, f"make room in the data_dir of {victim.name}")
        self.assertIn("could not open the log: the disk failed", victim.cli("upgrade").stderr)
        resource.prlimit(victim.proxy.pid, resource.RLIMIT_FSIZE, (UNLIMITED, UNLIMITED))
        wait_until(lambda: "stopped" not in victim.member_status(), "it to vote again")
        self.assertEqual(victim.member_status()["role"], "voter")
        rest[0].kill()
        self.commit(victim)

    @slow
    def test_a_member_with_a_full_disk_learns_of_a_failover(self):
        servers = self.shard_servers()[0]
        victim = self.leader(self.found_with_shards([servers], names="abc"))
        resource.prlimit(victim.proxy.pid, resource.RLIMIT_FSIZE, (1, UNLIMITED))
        self.primary_of(victim, servers).kill()
        self.wait_for_stop(victim, "the disk failed")

        def writes():
            with contextlib.suppress(EOFError), Resp(victim.proxy.address()) as client:
                return client.ask("SET", "k", "v") == b"OK"

        wait_until(writes, "a write at the new primary")

    @slow
    def test_an_observer_tells_the_cause_although_it_never_dials_the_member(self):
        members = self.found("abc", self.pool)
        leader = self.leader(members)
        victim = next(one for one in members if one is not leader)
        observer = self.join("o", [leader], self.pool, role="observer")
        observer.proxy.wait_until_ready()
        resource.prlimit(victim.proxy.pid, resource.RLIMIT_FSIZE, (1, UNLIMITED))
        self.commit(leader)
        wait_until(lambda: f"member_down:{victim.name}" in leader.get("/api/v1/status")[1], "its session to end")
        self.wait_until_applied(observer, leader)
        status = self.wait_for_status(observer, f"make room in the data_dir of {victim.name}")
        self.assertNotIn("start it again", status)

    @slow
    def test_a_member_with_a_stalled_disk_observes_and_then_votes_again(self):
        self.preload("stalled_disk")
        members = self.found("abc", self.pool)
        for leads in (False, True):
            leader = self.leader(members)
            victim = next(one for one in members if (one is leader) == leads)
            other = next(one for one in members if one is not victim)
            with victim.stalled_disk():
                self.commit(other)
                self.wait_for_stop(victim, "the disk failed: it is stalled")
                for one in members:
                    self.wait_for_status(one, f"repair the disk of {victim.name}")
                self.commit(victim)
                self.wait_until_applied(victim, other)
            wait_until(lambda: "stopped" not in victim.member_status(), "it to vote again")
        other.kill()
        self.commit(victim)

    @slow
    def test_a_disk_stalls_in_an_upgrade_and_is_unmounted_and_replaced_by_a_copy(self):
        self.preload("stalled_disk")
        os.mkdir(self.path("disk"))
        os.mkdir(self.path("empty"))

        def mount(folder):
            os.symlink(self.path(folder), self.path("link"))
            os.replace(self.path("link"), self.path("data-c"))

        mount("disk")
        a, _, c = members = self.found("abc", self.pool)
        self.wait_for_voters(members, "abc")
        with c.stalled_disk():
            self.commit(a)
            self.assertEqual(c.cli("upgrade", "--timeout", "3s").returncode, 1)
            for one in (a, c):
                self.wait_for_status(one, "repair the disk of c")
            mount("empty")
            for one in (a, c):
                self.wait_for_status(one, "mount the disk of c again")
            shutil.copytree(self.path("disk"), self.path("copy"))
            mount("copy")
            wait_until(lambda: "stopped" not in c.member_status(), "it to vote again")
            a.kill()
            self.commit(c)

    @slow
    def test_a_stalled_disk_that_prevents_an_election_is_named(self):
        self.preload("stalled_disk")
        members = self.found("abc", self.pool)
        leader = self.leader(members)
        other, victim = (one for one in members if one is not leader)
        for one in members:
            one.wait_until_caught_up()
        with victim.stalled_disk():
            leader.kill()
            self.wait_for_status(other, "is stalled")
        self.commit(other)

    @slow
    def test_no_hint_gives_up_a_shard_whose_failover_waits_for_stalled_disks(self):
        self.preload("stalled_disk")
        servers = self.shard_servers()[0]
        a, b, c = self.found_with_shards([servers], names="abc")
        with b.stalled_disk(), c.stalled_disk():
            self.primary_of(a, servers).kill()
            self.wait_for_status(a, "is stalled")
            status = self.wait_for_status(a, "no replica has been promoted")
            self.assertNotIn("--force", status)
        self.wait_for_status(a, "has only one copy")

    @slow
    def test_a_member_starts_with_a_full_disk(self):
        if run("unshare", "-m", "true").returncode != 0:
            self.skipTest(NEEDS_ROOT)
        a, b, c = self.found("abc", self.pool)
        c.kill()
        saved = shutil.copytree(c.data_dir, self.path("saved"))
        c.program = self.path("with-a-full-disk")
        with open(c.program, "w") as file:
            file.write(
                f"""#!/bin/sh
                exec unshare -m sh -c 'mount -t tmpfs -o size=2m small {c.data_dir}; cp {saved}/* {c.data_dir}
                    cat /dev/zero >{c.data_dir}/filler 2>/dev/null; exec "$@"' - {harness.QUORATE} "$@"
                """
            )
        os.chmod(c.program, 0o755)
        c.start()
        self.commit(c)
        for one in (a, b, c):
            self.wait_for_status(one, "the disk failed: it is full")
        os.remove(f"/proc/{c.proxy.pid}/root{c.data_dir}/filler")
        wait_until(lambda: "stopped" not in c.member_status(), "it to vote again")
        a.kill()
        self.commit(c)

    def set_back(self):
        """Returns the leader, another member, and an ended member with an earlier data_dir."""
        members = self.found("abc", self.pool)
        leader = self.leader(members)
        other, victim = (one for one in members if one is not leader)
        self.commit(leader)
        self.wait_until_applied(victim, leader)
        victim.kill()
        shutil.copytree(victim.data_dir, self.path("snapshot"))
        self.commit(leader)
        victim.start()
        victim.proxy.wait_until_ready()
        for _ in range(3):
            self.commit(victim)
            self.wait_until_applied(victim, leader)
        victim.kill()
        victim.lose_disk()
        shutil.copytree(self.path("snapshot"), victim.data_dir)
        return leader, other, victim

    @slow
    def test_a_member_that_was_set_back_never_votes_and_its_hint_works(self):
        leader, other, victim = self.set_back()
        victim.start()
        self.wait_for_stop(victim, "set back")
        victim.kill()
        victim.start()
        self.assertIn("set back", victim.member_status()["stopped"])
        self.commit(leader)
        self.wait_until_applied(victim, leader)
        for one in (victim, other):
            self.wait_for_status(one, f"stop {victim.name}, remove it, empty its data_dir")
        victim.end()
        wait_until(lambda: leader.cli("member", "remove", victim.name, "--yes").returncode == 0, "the removal")
        victim.lose_disk()
        again = self.join(victim.name, [leader, other], self.pool)
        self.wait_for_voters([leader, other, again], "abc")

    @slow
    def test_a_new_leader_also_shows_that_a_member_was_set_back(self):
        leader, other, victim = self.set_back()
        leader.kill()
        other.kill()
        self.leader([leader.start(), other.start()])
        self.wait_for_stop(victim.start(), "set back")

    @slow
    def test_the_members_remember_across_a_restart_what_another_has_stored(self):
        members = self.found("abc", self.pool)
        leader = self.leader(members)
        victim = next(one for one in members if one is not leader)
        victim.proxy.freeze()
        shutil.copytree(victim.data_dir, self.path("snapshot"))
        victim.proxy.thaw()
        for _ in range(3):  # a change of the file shows the last commit only if the one before has been saved
            saved = self.stored_indexes(leader)
            self.commit(victim)
            wait_until(lambda: self.stored_indexes(leader) != saved, "the indexes to be saved")
        for one in members:
            one.kill()
        victim.lose_disk()
        shutil.copytree(self.path("snapshot"), victim.data_dir)
        leader.start()
        self.wait_for_stop(victim.start(), "set back")

    @staticmethod
    def stored_indexes(member):
        with contextlib.suppress(FileNotFoundError), open(f"{member.data_dir}/stored-indexes", "rb") as file:
            return file.read()

    def commit_many(self, voter, count):
        for number in range(count):
            self.assertEqual(voter.change(do="pool set", pool="p", readmit_after=2 + number % 2)[0], 200)

    def set_back_only_voter(self, voter, observer):
        """Leaves the voter stopped, with a data_dir that is older than the observer's map."""
        observer.proxy.wait_until_ready()
        voter.proxy.freeze()
        shutil.copytree(voter.data_dir, self.path("snapshot"))
        voter.proxy.thaw()
        self.commit_many(voter, 20)
        self.wait_until_applied(observer, voter)
        voter.kill()
        voter.lose_disk()
        shutil.copytree(self.path("snapshot"), voter.data_dir)

    def test_an_observer_tells_that_its_only_voter_was_set_back_at_another_address(self):
        new_peer = f"{HOST}:{free_port()}"
        (voter,) = self.found("a", self.pool)
        observer = self.member("o", self.pool, join=[voter.peer, new_peer], role="observer").start()
        self.set_back_only_voter(voter, observer)
        with open(voter.config) as file:
            text = file.read()
        self.write(voter.config, text.replace(voter.peer, new_peer))
        voter.start()
        self.wait_for_status(observer, "set back")

    def test_an_observer_tells_that_its_only_voter_was_set_back_and_the_hint_works(self):
        (voter,) = self.found("a", self.pool)
        observer = self.join("o", [voter], self.pool, role="observer")
        self.set_back_only_voter(voter, observer)
        for one in (observer, voter.start()):
            self.wait_for_status(one, "set back")
        applied = observer.member_status()["applied"]
        self.commit_many(voter, 60)
        self.assertEqual(observer.member_status()["applied"], applied)
        for one in (observer, voter):
            self.wait_for_status(one, "set back")
        voter.end()
        self.ok(run(harness.QUORATE, "member", "recover", "--config", voter.config, "--force", env=self.env))
        voter.start()
        wait_until(lambda: observer.member_status()["has_leader"], "the observer to subscribe")

    @slow
    def test_a_leader_that_was_set_back_within_one_run_elects_nobody(self):
        members = self.found("abc", self.pool)
        victim = self.leader(members)
        other, third = (one for one in members if one is not victim)
        victim.proxy.freeze()
        shutil.copytree(victim.data_dir, self.path("snapshot"))
        victim.proxy.thaw()
        self.commit(victim)
        self.wait_until_applied(other, victim)
        third.kill()
        wait_until(lambda: "down" in other.cli("member", "list").stdout, "the member to be missed")
        victim.kill()
        victim.lose_disk()
        shutil.copytree(self.path("snapshot"), victim.data_dir)
        wait_until(lambda: not other.member_status()["has_leader"], "the loss of the quorum")
        self.wait_for_stop(victim.start(), "set back")
        self.assertEqual(victim.proxy.events("leader"), [])

    @slow
    def test_a_newcomer_at_the_address_of_a_removed_member_was_not_set_back(self):
        members = self.found("abc", self.pool)
        self.wait_for_voters(members, "abc")
        leader = self.leader(members)
        victim = next(one for one in members if one is not leader)
        for _ in range(2):  # the member notes its release after the rules have risen
            self.commit(victim)
        victim.kill()
        victim.lose_disk()
        newcomer = self.join(victim.name, [leader], self.pool, listen=victim.peer)
        wait_until(lambda: leader.members().get(victim.name, {}).get("id", 0) > 3, "a new id")
        self.wait_for_voters([leader], "abc")
        self.assertNotIn("stopped", newcomer.member_status())

    def test_a_member_with_an_incident_is_not_listed_as_down(self):
        a, b = self.found("ab", self.pool)
        b.pools["lost"] = {
            "protocol": "redis",
            "listen": f"{HOST}:{free_port()}",
            "backends": [f"{HOST}:{free_port()}"],
        }
        b.write_config()
        self.ok(b.proxy.reload())
        self.wait_for_status(a, "reports that lost")
        wait_until(lambda: (row := a.members().get("b")) and "down_seconds" not in row, "b to be listed as up")

    def test_a_copy_of_another_members_data_dir_is_refused(self):
        a, b, c = self.found("abc", self.pool)
        wait_until(lambda: set(a.members()) == set("abc"), "all names")
        self.commit(a)
        self.wait_until_applied(b, a)
        b.kill()
        c.kill()
        c.lose_disk()
        shutil.copytree(b.data_dir, c.data_dir)
        done = run(harness.QUORATE, "run", "--config", c.config, env=self.env)
        self.assertEqual(done.returncode, 1)
        self.assertIn("is the data_dir of member b", done.stderr)

    def move(self, member):
        member.kill()
        member.peer = member.cluster["listen"] = f"{HOST}:{free_port()}"

    @slow
    def test_all_members_get_new_addresses_and_then_one_does(self):
        founders = self.found("abc", self.pool)
        members = [*founders, self.join("d", founders, self.pool)]
        self.wait_for_voters(members, "abcd")
        observer = self.join("o", founders, self.pool, role="observer")
        for moved in (members, members[:1]):
            if len(moved) == 1:  # the leader's address is then in no file
                wait_until(lambda: members[0].cli("member", "transfer-leader", "d").returncode == 0, "d to lead")
            for one in moved:
                self.move(one)
            observer.kill()
            for one in (*moved, observer):
                if "join" in one.cluster:
                    one.cluster["join"] = [founder.peer for founder in founders]
                else:
                    one.cluster["bootstrap"] = [f"{founder.name}={founder.peer}" for founder in founders]
                one.write_config()
                one.start()
            for one in members:
                self.commit(one)
                wait_until(
                    lambda: one.members().get(one.name, {}).get("address") == one.peer, "the new address to be stored"
                )
            self.wait_until_applied(observer, members[0])


if __name__ == "__main__":
    harness.main()
