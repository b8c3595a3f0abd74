"""Measures the time from an operator's request until each of many sidecars serves with the new
epoch. Also measures the CPU time of all proxies per change, which does not depend on other load."""
import os
import time

from harness.cluster import ClusterTest
from stage import stage


def cpu_seconds(members):
    """Returns the total CPU seconds of the proxies since their start."""
    total = 0
    for one in members:
        tasks = f"/proc/{one.proxy.pid}/task"
        for task in os.listdir(tasks):
            with open(f"{tasks}/{task}/schedstat") as file:
                total += int(file.read().split()[0])
    return total / 1e9


def change(leader, address, number):
    """Ejects or readmits the backend, in turn. Returns the new epoch."""
    verb = "ready" if number % 2 else "eject"
    status, answer = leader.change(**{"do": f"backend {verb}", "force": True, "name": address})
    return answer["epoch"] if status == 200 else 0


def cost(members, leader, address, changes):
    """Returns the CPU seconds of all proxies for one change, minus their idle use."""
    seconds = 3
    began = cpu_seconds(members)
    time.sleep(seconds)
    idle = (cpu_seconds(members) - began) / seconds
    began, start = cpu_seconds(members), time.monotonic()
    for number in range(changes):
        change(leader, address, number)
    time.sleep(0.5)  # lets the slower proxies apply the change
    return (cpu_seconds(members) - began - idle * (time.monotonic() - start)) / changes


def measure_one(observers, changes):
    from cluster.leader_watch import Watch

    with stage() as on:
        servers = [on.redis() for _ in range(3)]
        pool = {"backends": [one.address for one in servers], "on_eject": "rehash"}
        voters = on.found("abc", pool)
        members = voters + [on.join(f"o{i}", voters, pool, role="observer") for i in range(observers)]
        for one in members:
            one.proxy.wait_until_ready()
        leader = on.leader(voters)
        watch = Watch(members)
        reached = []
        for number in range(changes):
            began = time.monotonic()
            epoch = change(leader, servers[2].address, number)
            reached += watch.reach(epoch, began)
        return {"proxies": len(members), "reached": reached, "cpu": cost(members, leader, servers[2].address, changes)}


def measure(counts):
    """Returns [{proxies, reached: [seconds, one for each proxy and change], cpu: seconds for one
    change}]."""
    ClusterTest.TIMES = {}  # the defaults
    return [measure_one(observers, changes) for observers, changes in counts.items()]
