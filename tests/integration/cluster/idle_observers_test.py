"""What an idle observer costs, and what the cluster does if one is starved or loses its voter."""

import re
import time
from pathlib import Path

import harness
from harness import slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest


def wakeups(proxy):
    """Returns how often the threads of the process have gone to sleep."""
    count = 0
    for status in Path(f"/proc/{proxy.pid}/task").glob("*/status"):
        try:
            count += int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)", status.read_text(), re.M).group(1))
        except OSError:  # the thread has ended
            pass
    return count


def wakeups_per_second(proxy, seconds=5):
    before, began = wakeups(proxy), time.monotonic()
    time.sleep(seconds)
    return (wakeups(proxy) - before) / (time.monotonic() - began)


class IdleObservers(ShardsTest):
    run_flags = ("--watch",)

    def start(self, voters):
        """Returns the voters, and an observer that is set up as the chart's sidecars are."""
        secret = "${file:%s}" % self.write("observer-secret", "a secret for the sidecars only")
        pool = {"consistency": "all", "backends": [[one.address for one in self.shard_servers()[0]]]}
        members = self.found(voters, pool, observer_secret=secret)
        observer = self.join("o", members, pool, role="observer", secret=None, observer_secret=secret)
        observer.proxy.wait_until_ready()
        wait_until(lambda: "o" in members[0].members(), "its session")
        return members, observer

    def wait_until_idle(self, observer):
        wait_until(lambda: wakeups_per_second(observer.proxy) <= 10, "at most ten wake-ups a second", 60)

    @slow
    def test_an_idle_observer_wakes_rarely_and_keeps_its_session_when_its_voter_falls_silent(self):
        members, observer = self.start("abc")
        self.wait_until_idle(observer)
        before = observer.member_status()
        voter = next(one for one in members if one.peer == before["voter"])
        voter.proxy.freeze()

        def has_moved():
            status = observer.member_status()
            return status["voter"] != voter.peer and status["has_leader"]

        wait_until(has_moved, "another voter")
        voter.proxy.thaw()
        self.wait_until_idle(observer)
        self.assertEqual(observer.member_status()["id"], before["id"])

        with Resp(observer.proxy.address()) as client:
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")
        wait_until(lambda: wakeups_per_second(observer.proxy, 1) > 15, "the short intervals")

    @slow
    def test_an_idle_observer_of_a_quorum_pool_wakes_rarely_and_keeps_its_links_to_the_owners(self):
        pool = {"consistency": "quorum", "backends": [self.redis().address for _ in range(3)]}
        observer = self.join("o", self.found("abc", pool), pool, role="observer")
        self.wait_until_idle(observer)
        self.assertEqual(observer.proxy.events("no connection to member"), [])
        with Resp(observer.proxy.address()) as client:
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")

    def test_a_starved_observer_is_named_and_is_no_incident_of_the_voter(self):
        (voter,), observer = self.start("a")

        def is_named_while_starved():
            for _ in range(4):
                observer.proxy.freeze()
                time.sleep(0.2)
                observer.proxy.thaw()
                time.sleep(0.03)
            return voter.member_status().get("overloaded_observers") == ["o"]

        wait_until(is_named_while_starved, "its name", 40)
        for _ in range(2):  # longer than an incident needs to begin
            self.assertTrue(is_named_while_starved())
        self.assertIn("note: observer o runs late", voter.cli("status").stderr)
        self.assertNotIn("proxy_impaired:o", [one["id"] for one in voter.proxy.status()["incidents"]["active"]])


if __name__ == "__main__":
    harness.main()
