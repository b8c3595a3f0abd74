"""A migration and a failover, while each sidecar of a large fleet has a little traffic."""
import collections
import time
from pathlib import Path

from harness import wait_until
from harness.resp import Resp
from light_load import Appends
from sidecar_fleet import fleet_of

RATE = 2  # commands a second at each sidecar
FAILOVER_SECONDS = 10
LONGEST_MIGRATION = 120


def failed_connects():
    names, values = (line.split() for line in Path("/proc/net/snmp").read_text().splitlines() if line[:4] == "Tcp:")
    return int(values[names.index("AttemptFails")])


def _under_load(fleet, operation):
    with Resp(fleet.voters[0].proxy.address()) as client:
        client.ask_all(
            [("DEL", f"list:{one}:{n}") for one in range(len(fleet.addresses)) for n in range(Appends.LISTS)]
        )
    with Appends(fleet.addresses, RATE) as load:
        time.sleep(5)
        figures = operation(fleet)
        time.sleep(3)
    with Resp(fleet.voters[0].proxy.address()) as client:
        return {
            **figures,
            **load.audit(client),
            "requests": load.requests,
            "longest": load.longest,
            "errors": collections.Counter(one[:60] for one in load.errors),
        }


def _migration(fleet):
    """Adds a second shard. `seconds` is None if the migration does not end."""
    voter, began = fleet.voters[0], time.monotonic()
    new = [fleet.on.server().address for _ in range(2)]
    fleet.on.ok(voter.cli("backend", "add", *new, "--yes", "--no-wait"))

    def last():
        return voter.proxy.status()["pools"][0].get("last_migration", {})

    while not last() and time.monotonic() - began < LONGEST_MIGRATION:
        time.sleep(0.5)
    seconds = time.monotonic() - began if last().get("state") == "done" else None
    return {"seconds": seconds, "pause_ms": last().get("pause_ms"), "pauses": last().get("pauses")}


def _failover(fleet):
    """Kills the first primary. Returns the failed connects of all proxies in the next seconds."""
    voter = fleet.voters[0]
    primary = fleet.on.primary_of(voter, fleet.servers)
    before = failed_connects()
    primary.kill()
    time.sleep(FAILOVER_SECONDS)
    dials = failed_connects() - before
    wait_until(lambda: fleet.on.primary_of(voter, fleet.servers) is not primary, "a new primary", 60)
    return {"dials": dials}


def measure(program, size):
    """Each operation has a fleet of its own. A fleet without sidecars shows which dials are the voters'."""
    figures = {"sidecars": size, "rate": RATE, "window": FAILOVER_SECONDS}
    with fleet_of(program) as fleet:
        figures["voter_dials"] = _failover(fleet)["dials"]
    for name, operation in (("failover", _failover), ("migration", _migration)):
        with fleet_of(program) as fleet:
            fleet.grow(size)
            figures[name] = _under_load(fleet, operation)
    return figures
