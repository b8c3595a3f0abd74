"""One client waits for each reply. With a long delay, a command's time divided by the delay is its
number of round trips. Each function but modes() returns {figure: value}."""
import statistics
import time

from harness import QUORATE
from harness.resp import Error, Resp
from hot_key import LIMITER
from network import zones
from stage import percentile

LONG_MS = 10
KINDS = {
    "SET": lambda n: [("SET", "key", n)],
    "GET": lambda n: [("GET", "key")],
    "INCR": lambda n: [("INCR", "key")],
    "SET NX of a new key": lambda n: [("SET", f"lock:{n}", "x", "NX")],
    "script": lambda n: [LIMITER],
    "MULTI of one key": lambda n: [("MULTI",), ("INCR", "key"), ("EXPIRE", "key", 3600), ("EXEC",)],
    "MSET of three keys": lambda n: [("MSET", "one", n, "two", n, "three", n)],
}


class Refused(Exception):
    pass


def times_ms(proxy, pipeline, count):
    """Returns the times of pipeline(0), pipeline(1) and so on."""
    found = []
    with Resp(proxy.address()) as client:
        for number in range(count):
            began = time.monotonic()
            replies = client.ask_all(pipeline(number))
            found.append((time.monotonic() - began) * 1000)
            if any(isinstance(one, Error) for one in replies):
                raise Refused(replies)
    return found


def round_trips(proxy, pipeline, count):
    """Each message takes half a round trip. The first pipeline only creates the key."""
    messages = int(min(times_ms(proxy, pipeline, count + 1)[1:]) / (LONG_MS / 2))
    return messages / 2 if messages % 2 else messages // 2


def pipelines(program, count):
    with zones(program, apart_ms=LONG_MS) as on:
        owner = on.route(on.voters[0], "list")[b"owner"].decode()
        proxies = {"at a sidecar": on.sidecar(), "at the owner": on.voters["abc".index(owner)].proxy}
        return {
            f"{size} RPUSH, {where}": round_trips(proxy, lambda n: [("RPUSH", "list", n)] * size, count)
            for where, proxy in proxies.items()
            for size in (1, 10)
        }


def new_sidecar(program, count):
    with zones(program, apart_ms=LONG_MS) as on:
        sidecar = on.sidecar()
        times_ms(sidecar, lambda n: [("SET", f"key:{n}", "x")], count)
        time.sleep(1.1)  # the workers publish their counters once a second
        return {
            f"forwards for each of the first {count} SETs": sidecar.metric("quorate_replication_forwards_total")
            / count,
            "round trips of SET NX of a new key": round_trips(on.sidecar(), KINDS["SET NX of a new key"], count // 5),
        }


def far_server(program, count):
    found = {}
    for name, far in (("all servers are near", None), ("one server is far", "s2")):
        with zones(program, far=far) as on:
            proxy = on.voters[0].proxy
            times_ms(proxy, lambda n: [("SET", f"key:{n}", "x")], 100)
            times = times_ms(proxy, lambda n: [("GET", f"key:{n % 100}")], count)
            found[f"{name}: mean GET, ms"] = statistics.mean(times)
            found[f"{name}: p99 of GET, ms"] = percentile(times, 0.99)
    return found


def far_voter(program, count, seconds):
    with zones(program, far="c") as on:
        far = on.voters[2].proxy
        deadline = time.monotonic() + seconds
        while far.metric("quorate_replication_owned_slots") and time.monotonic() < deadline:
            time.sleep(0.2)
        time.sleep(seconds / 5)
        takeovers = on.total("takeovers_total")
        times = times_ms(on.voters[0].proxy, lambda n: [("SET", f"key:{n % (count // 2)}", "x")], count)[count // 2 :]
        time.sleep(seconds / 5)
        return {
            "slots of the far voter": int(far.metric("quorate_replication_owned_slots")),
            "takeovers during the measurement": int(on.total("takeovers_total") - takeovers),
            "mean SET at a near voter, ms": statistics.mean(times),
            "p90 of SET at a near voter, ms": percentile(times, 0.9),
        }


def modes(count):
    """Returns {mode: {kind of command: round trips}}."""

    def cell(sidecar, pipeline):
        try:
            return round_trips(sidecar, pipeline, count)
        except Refused:
            return "refused"

    rows = {f"`{mode}`": (mode, None) for mode in ("none", "async", "all", "quorum", "byzantine")}
    rows["`all`, one far replica"] = ("all", "s2")
    found = {}
    for name, (mode, far) in rows.items():
        with zones(QUORATE, mode, apart_ms=LONG_MS, far=far) as on:
            sidecar = on.sidecar()
            found[name] = {kind: cell(sidecar, pipeline) for kind, pipeline in KINDS.items()}
    return found
