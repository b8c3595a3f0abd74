"""Many clients use one key. Each function returns {figure: value}."""
import os
from concurrent.futures import ThreadPoolExecutor

from commands import Etcd, wait_for_replicas
from harness import QUORATE, run
from network import BUILD, Zones, repeat, zones
from stage import stage

INCR = ("INCR", "counter")
LIMITER = (
    "EVAL",
    "local n = redis.call('INCR', KEYS[1]) if n == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end return n",
    1,
    "limit",
    1000,
)
PUBLISHER = ("EVAL", "redis.call('PUBLISH', 'news', 'x') return redis.call('INCR', KEYS[1])", 1, "published")


def failures(result):
    """Returns a text such as "12.0 % -TRYAGAIN"."""
    total = sum(result["outcomes"].values())
    failed = {name: count for name, count in result["outcomes"].items() if count and name != "ok"}
    return ", ".join(f"{count / total:.1%} `{name}`" for name, count in failed.items()) or "none"


def rate(addresses, commands, seconds):
    repeat(addresses, commands, seconds / 10)
    result = repeat(addresses, commands, seconds)
    return result["rate"] if failures(result) == "none" else f"{result['rate']:,.0f}; {failures(result)}"


def rates(program, seconds):
    with zones(program) as on:
        sidecars = [on.sidecar().address() for _ in range(3)]
        found = {
            f"{name}, at three {where}": rate(addresses, [command], seconds)
            for name, command in (("INCR", INCR), ("a rate limiter's script", LIMITER))
            for where, addresses in (("voters", on.voter_addresses()), ("sidecars", sidecars))
        }
    with zones(program, "byzantine") as on:
        return {**found, "INCR in `byzantine`, at three voters": rate(on.voter_addresses(), [INCR], seconds)}


def others(seconds):
    found = {}
    with zones(QUORATE, "all") as on:
        found["`all`: INCR"] = rate(on.voter_addresses(), [INCR], seconds)
        found["`all`: a rate limiter's script"] = rate(on.voter_addresses(), [LIMITER], seconds)
    with stage(Zones) as on:
        (primary,) = on.start_servers(1)
        for _ in range(2):
            on.shard_server("--replicaof", *primary.split(":"))
        wait_for_replicas(on.servers[0], 2)
        found["Redis: INCR and WAIT 2"] = rate([primary], [INCR, ("WAIT", 2, 0)], seconds)
    with stage(Zones) as on, stage(Etcd) as etcd:
        etcd.start("--unsafe-no-fsync", front=on.front)
        for name, command in (("compare and swap", "INCR"), ("a put, which counts nothing", "SET")):
            members = [one.address for one in etcd.measured]
            done = run(os.path.join(BUILD, "commands_load"), "etcd", command, 60, 1, 1, seconds, *members)
            commands, took = map(float, done.stdout.split())
            found[f"etcd without fsync: {name}"] = commands / took
    return found


def offer(on, command, offered, seconds):
    result = repeat(on.voter_addresses(), [command], seconds, rate=offered)
    return {
        "offered, a second": offered,
        "served, a second": result["rate"],
        "p50, ms": result["p50"],
        "p99, ms": result["p99"],
        "failures": failures(result),
    }


def open_loop(program, seconds):
    with zones(program) as on:
        return offer(on, INCR, 1500, seconds)


def overload(program, command, seconds, clients, **attributes):
    with zones(program, **attributes) as on:
        capacity = repeat(on.voter_addresses(), [command], seconds / 4, clients)["rate"]
        return offer(on, command, 3 * capacity, seconds)


def reads(program, seconds):
    found = {}
    for mode in ("quorum", "all"):
        with zones(program, mode) as on, ThreadPoolExecutor() as threads:
            writes = threads.submit(repeat, on.voter_addresses(), [INCR], seconds, rate=200)
            result = repeat(on.voter_addresses(), [("GET", INCR[1])], seconds, rate=1000)
            found[f"`{mode}`: p50 of GET, ms"] = result["p50"]
            found[f"`{mode}`: p99 of GET, ms"] = result["p99"]
            found[f"`{mode}`: failures of GET"] = failures(result)
            found[f"`{mode}`: p99 of INCR, ms"] = writes.result()["p99"]
    return found
