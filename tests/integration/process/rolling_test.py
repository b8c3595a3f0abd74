"""Planned changes of a member's process. At SIGTERM it hands over the leadership and its slots before it
closes its clients. In an upgrade it hands over its data_dir too, and no client gets an error."""

import os
import signal
import tempfile
from concurrent.futures import ThreadPoolExecutor

import harness
from harness import HOST, TIME_FACTOR, free_port, slow, wait_until
from harness.counting_load import CountingLoad
from harness.resp import Resp
from harness.upgrades import try_upgrade, upgrade
from quorum.moves import MovesTest


class RollingTest(MovesTest):
    workers = 2
    # No session may end, and no command may time out, only because the machine is busy.
    TIMES = {**MovesTest.TIMES, "election_timeout": f"{max(1000, int(400 * TIME_FACTOR))}ms"}

    def owned(self, member):
        return self.replication(member)[0]["owned_slots"]

    def wait_for_shares(self, members):
        """Waits until the slots are spread over exactly these members."""

        def spread():
            shares = [self.owned(one) for one in members]
            return sum(shares) == 4096 and min(shares) > 3000 / len(members)

        wait_until(spread, "every member to own its share of the slots", 40)

    def cluster(self, names):
        members, _ = self.quorum(proxies=names, request_timeout=f"{int(20 * TIME_FACTOR)}s")
        self.wait_for_transactions(members)
        self.wait_for_shares(members)
        return members

    def observer_of(self, members):
        observer = self.join(
            "o", members, {**members[0].pools["p"], "listen": f"{HOST}:{free_port()}"}, role="observer"
        )
        observer.proxy.wait_until_ready()
        return observer


@slow
class Restarts(RollingTest):
    def test_clients_of_the_other_proxies_notice_no_restart(self):
        members = self.cluster("abc")
        observer = self.observer_of(members)
        first = self.leader(members)
        for member in sorted(members, key=lambda one: one is not first):
            others = [one for one in members if one is not member]
            load = CountingLoad(self, [*others, observer])
            led = self.leader(members) is member
            self.assertEqual(member.proxy.end(), 0)
            (line,) = member.proxy.events("handed over")
            self.assertIn("slots=yes", line)
            if member is first and led:
                self.assertIn("leadership=yes", line)
            log = member.proxy.log()
            self.assertLess(log.index(line), log.index("event=stopping"))
            member.start().proxy.wait_until_ready()
            self.wait_for_shares(members)
            load.finish()

    def test_the_writes_that_were_forwarded_to_a_killed_proxy_are_settled(self):
        victim, *others = self.cluster("abc")
        load = CountingLoad(self, others, has_transactions=False)
        victim.proxy.freeze()
        with Resp(others[0].proxy.address()) as client:  # until the next rounds have been forwarded
            for _ in range(100):
                client.ask("GET", "k")
        victim.kill()
        load.finish()
        self.assertGreater(sum(one.proxy.metric("quorate_replication_settled_writes_total") for one in others), 0)

    def test_a_member_without_a_majority_stops_all_the_same(self):
        members = self.cluster("abc")
        last = self.leader(members)
        for member in members:
            if member is not last:
                member.proxy.freeze()
        with Resp(last.proxy.address()) as client:
            self.assertEqual(client.ask("PING"), b"PONG")
            self.assertEqual(last.proxy.end(), 0)
            self.assertTrue(client.at_end())
        self.assertNotIn("slots=yes", last.proxy.log())


class Upgrades(RollingTest):
    def upgrade(self, member):
        """Returns the old process, once the new one has the same place in the cluster."""
        before = member.member_status()
        old = upgrade(self, member.proxy).old
        after = member.member_status()
        self.assertEqual(after["role"], before["role"])
        self.assertTrue(before["role"] == "observer" or after["id"] == before["id"], after)
        return old

    @slow
    def test_no_client_notices_the_upgrades_of_leader_voters_and_observer(self):
        members = self.cluster("abc")
        everybody = [*members, self.observer_of(members)]
        first = self.leader(members)
        load = CountingLoad(self, everybody)
        for member in sorted(everybody, key=lambda one: one is not first):
            self.assertEqual(self.upgrade(member).wait(60 * TIME_FACTOR), 0)
            load.goes_on()
        self.wait_for_shares(members)
        self.wait_for_voters(members, "abc")
        load.finish()

    @slow
    def test_the_only_member_is_upgraded_while_its_old_process_serves_a_transaction(self):
        def pair():
            return [
                [
                    self.redis("--repl-diskless-sync-delay", "0", "--dir", tempfile.mkdtemp(dir=self.folder)).address
                    for _ in range(2)
                ]
            ]

        self.other_pools = {mode: {"consistency": mode, "backends": pair()} for mode in ("async", "all")}
        (member,) = self.cluster("a")
        wait_until(
            lambda: all(
                one["shards"][0]["replicas"][0]["stage"] == "in-sync"
                for one in member.proxy.status()["pools"]
                if one["name"] != "p"
            ),
            "the replicas to be in sync",
            40,
        )
        load = CountingLoad(self, [member])
        with Resp(member.proxy.address()) as blocked, Resp(member.proxy.address()) as client:
            client.ask("PING")
            busy = self.enterContext(Resp(member.proxy.address()))
            busy.ask_all([("MULTI",), ("RPUSH", "jobs", "job")])
            blocked.send("BLPOP", "jobs", 0)
            wait_until(lambda: b"blpop" in client.ask("CLIENT", "LIST"), "the client to block")
            oldest = self.upgrade(member)
            load.goes_on()
            self.upgrade(member)  # the oldest process now subscribes beside a third one
            self.assertIsNone(oldest.poll())
            self.assertEqual(busy.ask("EXEC"), [1])
            self.assertEqual(blocked.read(), [b"jobs", b"job"])
            self.assertEqual(oldest.wait(60 * TIME_FACTOR), 0)
            self.assertEqual(blocked.ask("LLEN", "jobs"), 0)
        load.finish()

    def test_the_old_process_stays_the_member_or_becomes_it_again_if_the_new_one_fails(self):
        (member,) = self.cluster("a")
        proxy = member.proxy
        with Resp(proxy.address()) as client, ThreadPoolExecutor() as threads:
            self.assertEqual(client.ask("INCR", "n"), 1)

            member.cluster["data_dir"] = self.path("another")
            member.write_config()
            self.assertIn("is not the old process's data_dir", try_upgrade(proxy).stderr)
            self.assertEqual(proxy.events("handed over"), [])

            # The new process takes the data_dir, but it never finds the servers of this pool.
            member.cluster["data_dir"] = member.data_dir
            member.pools["never"] = {
                "protocol": "redis",
                "listen": f"{HOST}:{free_port()}",
                "discovery": "cluster",
                "backends": [f"{HOST}:{free_port()}"],
            }
            member.write_config()
            running = threads.submit(try_upgrade, proxy)
            wait_until(lambda: "log closed" in proxy.log(), "the old process to close its log", 40)
            self.assertEqual(client.ask("INCR", "n"), 2)  # only the new process can own the slot
            self.assertEqual(member.member_status()["role"], "observer")
            # The old process cannot open the data_dir at first.
            os.rename(member.data_dir, self.path("away"))
            os.symlink("/dev/null", member.data_dir)
            with open(f"/proc/{proxy.pid}/task/{proxy.pid}/children") as children:
                os.kill(int(children.read()), signal.SIGKILL)
            self.assertIn("goes on serving", running.result().stderr)
            wait_until(lambda: "cannot open the log" in proxy.log(), "the old process to try its log")
            os.symlink(self.path("away"), self.path("link"))
            os.replace(self.path("link"), member.data_dir)
            self.wait_for_shares([member])
            self.assertEqual(member.member_status()["role"], "voter")
            self.assertEqual(client.ask("INCR", "n"), 3)

            del member.pools["never"]
            member.write_config()
            self.upgrade(member)
            self.assertEqual(client.ask("INCR", "n"), 4)


if __name__ == "__main__":
    harness.main()
