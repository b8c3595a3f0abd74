"""What sidecars cost with little or no traffic, after a burst of transactions, and when they come and go."""
import contextlib
import time

from harness.resp import Resp
from light_load import Appends
from sidecar_fleet import PROGRAMS, Chart, Meter, Twemproxies, fleet_of, work_of
from stage import stage

RATE = 2  # commands a second at each sidecar
UNTIL_IDLE = 62
TRANSACTIONS = 50
LONGEST_WAIT = 90
PODS = 20


def _rates(fleets, seconds):
    meters = {name: Meter(fleet) for name, fleet in fleets.items()}
    time.sleep(seconds)
    return {name: meter.rates() for name, meter in meters.items()}


def side_by_side(sizes, seconds):
    """The fleets of all programs run at the same time, so the machine's noise is the same for each."""
    with contextlib.ExitStack() as stack:
        fleets = {name: stack.enter_context(fleet_of(program)) for name, program in PROGRAMS.items()}
        fleets["twemproxy"] = Twemproxies(stack.enter_context(stage(Chart)))
        time.sleep(seconds)
        rows = [{"sidecars": 0, "idle": _rates(fleets, 3 * seconds)}]
        for size in sizes:
            for fleet in fleets.values():
                fleet.grow(size)
            with contextlib.ExitStack() as running:
                loads = {name: running.enter_context(Appends(one.addresses, RATE)) for name, one in fleets.items()}
                time.sleep(5)
                before = {name: load.requests for name, load in loads.items()}
                busy = _rates(fleets, seconds)
                for name, load in loads.items():
                    assert not load.errors, (name, load.errors[:3])
                    busy[name]["requests"] = (load.requests - before[name]) / busy[name]["seconds"]
            time.sleep(UNTIL_IDLE)
            rows.append({"sidecars": size, "busy": busy, "idle": _rates(fleets, seconds)})
        return {"rate": RATE, "rows": rows}


def lent_connections(program):
    """Returns the seconds until the connections of a burst of transactions are closed, or None.
    The sidecar has other traffic meanwhile."""
    with fleet_of(program) as fleet:
        fleet.grow(1)
        primary = fleet.on.primary_of(fleet.voters[0], fleet.servers)
        with Appends(fleet.addresses, RATE), contextlib.ExitStack() as stack:
            time.sleep(3)
            before = work_of(primary)["connections"]
            clients = [stack.enter_context(Resp(fleet.addresses[0])) for _ in range(TRANSACTIONS)]
            for commands in ([("WATCH", "k")], [("MULTI",), ("GET", "k"), ("EXEC",)]):
                for client in clients:
                    client.ask_all(commands)
            opened, began = work_of(primary)["connections"] - before, time.monotonic()
            while work_of(primary)["connections"] > before and time.monotonic() - began < LONGEST_WAIT:
                time.sleep(1)
            left = work_of(primary)["connections"] - before
            return {"opened": opened, "left": left, "seconds": time.monotonic() - began}


def pod_churn(program, size, seconds):
    """Returns what one pod that comes and goes costs the others of a `quorum` pool, above their idle cost."""
    with fleet_of(program, "quorum") as fleet:
        fleet.grow(size)
        time.sleep(seconds + 10)  # the ownership check runs more often at first
        idle = fleet.idle_rates(seconds)
        meter = Meter(fleet)
        for _ in range(PODS):
            pod = fleet.sidecar().start().proxy
            pod.wait_until_ready()
            time.sleep(0.3)
            pod.end()
            time.sleep(0.3)
        time.sleep(max(0, meter.began + seconds - time.monotonic()))
        busy = meter.rates()
        return {
            "sidecars": size,
            **{
                name: (busy[name] - idle[name]) * busy["seconds"] / PODS
                for name in ("commands", "voter_cpu", "sidecar_cpu")
            },
        }
