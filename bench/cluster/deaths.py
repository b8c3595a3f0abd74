"""Measures the time from kill -9 or SIGSTOP of a sidecar until the leader's member list shows that
its session has ended. Timeouts are the defaults."""
import time

from harness import wait_until
from harness.cluster import ClusterTest
from stage import stage


def measure(runs):
    """Returns {how: [seconds]}."""
    ClusterTest.TIMES = {}  # the defaults
    found = {"kill -9": [], "SIGSTOP": []}
    with stage() as on:
        pool = {"backends": [on.redis().address]}
        members = on.found("abc", pool)
        leader = on.leader(members)
        sidecar = on.join("o", members, pool, role="observer")
        for _ in range(runs):
            for how, waits in found.items():
                wait_until(lambda: "o" in leader.members(), "its session")
                began = time.monotonic()
                sidecar.kill() if how == "kill -9" else sidecar.proxy.freeze()
                wait_until(lambda: "o" not in leader.members(), "its session to end")
                waits.append(time.monotonic() - began)
                sidecar.start() if how == "kill -9" else sidecar.proxy.thaw()
    return found
