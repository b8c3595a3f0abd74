"""Measures the time from kill -9 of the leader, under load, to a new leader and to the next
acknowledged change. Timeouts are the defaults. Fails if an acknowledged change is lost."""
import time

from cluster.cluster_load import Load
from harness import wait_until
from harness.cluster import ClusterTest
from stage import stage


def changes_again(rest, began):
    """Requests a change, and returns the seconds until it is acknowledged."""
    number = 0
    while True:
        number += 1
        member = rest[number % len(rest)]
        status, _ = member.change(
            timeout=5, **{"do": "backend eject" if number % 2 else "backend ready", "name": "b0", "force": True}
        )
        if status == 200:
            return time.monotonic() - began


def measure(kills):
    """Returns {members: ([seconds to a new leader], [seconds to an acknowledged change])}."""
    ClusterTest.TIMES = {}  # the defaults
    found = {}
    for count, times in kills.items():
        with stage() as on:
            server = on.redis()
            backends = [{"address": server.address, "name": f"b{i}"} for i in range(3)]
            members = on.found("abcde"[:count], {"backends": backends})
            load = Load(members)
            leads, changes = [], []
            try:
                for _ in range(times):
                    leader = on.leader(members)
                    rest = [one for one in members if one is not leader]
                    began = time.monotonic()
                    leader.kill()
                    wait_until(lambda: any(one.member_status()["is_leader"] for one in rest), "a leader")
                    leads.append(time.monotonic() - began)
                    changes.append(changes_again(rest, began))
                    leader.start()
            finally:
                load.end()
            load.check(on, on.leader(members).members())
            found[count] = (leads, changes)
            print(
                f"{count} members, {times} leaders killed: another leads after "
                f"{min(leads) * 1000:.0f} to {max(leads) * 1000:.0f} ms; {load.acknowledged} changes "
                f"acknowledged, none lost",
                flush=True,
            )
    return found
