"""Measures the repair of a replica on which every tenth key is stale, unnoticed."""
import threading
import time

from harness import wait_until
from harness.resp import Resp
from setting import fill, key_name, setting

META = b"~q:m:"
BATCH = 500


def batches(numbers):
    for begin in range(0, len(numbers), BATCH):
        yield [key_name(number) for number in numbers[begin : begin + BATCH]]


def metas(server, numbers):
    with Resp(server.address, 60) as client:
        return [one for keys in batches(numbers) for one in client.ask("MGET", *(META + key for key in keys))]


def make_stale(on, numbers):
    """Overwrites the keys, then restores their old versions on the first server."""
    victim = on.quorum_servers[0]
    old = metas(victim, numbers)
    with Resp(on.members[0].proxy.address(), 60) as client:
        for keys in batches(numbers):
            client.ask_all([("SET", key, b"y" * 100) for key in keys])
    wait_until(
        lambda: metas(victim, numbers[-50:]) == metas(on.quorum_servers[1], numbers[-50:]),
        "the last write to be everywhere",
    )
    with Resp(victim.address, 60) as client:
        at = 0
        for keys in batches(numbers):
            pairs = [
                word
                for key, meta in zip(keys, old[at : at + len(keys)])
                for word in (key, b"x" * 100, META + key, meta)
            ]
            client.ask("MSET", *pairs)
            at += len(keys)


def are_the_same(on, numbers):
    first, *rest = [metas(server, numbers) for server in on.quorum_servers]
    return None not in first and all(one == first for one in rest)


def fill_all(on, keys, parts=4):
    threads = [threading.Thread(target=fill_part, args=(on, keys, part, parts)) for part in range(parts)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def sweep_of(on):
    pools = on.members[0].proxy.status()["pools"]
    return next(pool["replication"] for pool in pools if pool["name"] == "p")


def is_sweeping(on):
    return sweep_of(on)["sweep"]["under_way"]


def wait_for_sweep(on, numbers):
    """Returns (seconds until all servers agree on these keys, seconds since the sweep began)."""
    began = time.monotonic()
    wait_until(lambda: is_sweeping(on), "a sweep", 400)
    swept_from = time.monotonic()
    wait_until(lambda: not is_sweeping(on), "its end", 900)
    wait_until(lambda: are_the_same(on, numbers), "the stale keys to be repaired", 900)
    return time.monotonic() - began, time.monotonic() - swept_from


def measure(stale_of):
    """Returns [{what, keys, stale, seconds, sweep}]. `stale_of` is the key count of the stale replica."""
    rows = []

    def note(what, keys, stale, seconds, sweep):
        rows.append({"what": what, "keys": keys, "stale": stale, "seconds": seconds, "sweep": sweep})
        print(
            f"{what}: {keys} keys, {stale} of them stale: {seconds:.1f} s, {sweep:.1f} s of them while it was swept",
            flush=True,
        )

    with setting(1) as on:
        # The first sweep runs in bursts. Under load they would go on while the keys are made stale.
        wait_until(lambda: sweep_of(on)["sweep"]["in_sync"] == sweep_of(on)["sweep"]["slots"], "the first sweep")
        fill_all(on, stale_of)
        stale = list(range(0, stale_of, 10))
        wait_until(lambda: not is_sweeping(on), "no sweep", 400)
        make_stale(on, stale)
        assert not is_sweeping(on), "a sweep began too early: again"
        note("every tenth key older on one of three", stale_of, len(stale), *wait_for_sweep(on, stale))
        assert are_the_same(on, list(range(stale_of)))
    return rows


def fill_part(on, keys, part, parts):
    fill(on.members[0].proxy.address(), keys * (part + 1) // parts, begin=keys * part // parts)
