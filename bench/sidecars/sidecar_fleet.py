"""Three voters, their servers and any number of real sidecars, with the settings of the Helm chart."""
import collections
import contextlib
import os
import time
from pathlib import Path

from harness import HOST, QUORATE, free_port, listens, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest
from stage import Stage, stage

PROGRAMS = {"new": QUORATE}
if reference := os.environ.get("QUORATE_REFERENCE"):
    PROGRAMS = {"reference": os.path.abspath(reference), **PROGRAMS}

PASSWORD = "the password of the servers"
OBSERVER_SECRET = "a secret that all sidecars have"
SIDECAR_LOGIN = {"user": "sidecar-1", "password": "the-password-of-the-sidecars"}
SIDECAR_RULES = "~* &* +@all -@admin -migrate +client|id +client|tracking +client|caching +client|unblock"


class Chart(Stage, ShardsTest):
    TIMES = {"heartbeat_interval": "100ms", "election_timeout": "1s"}
    reads_failures = False
    run_flags = ("--watch",)

    def server(self):
        user = [SIDECAR_LOGIN["user"], "on", ">" + SIDECAR_LOGIN["password"], *SIDECAR_RULES.split()]
        return self.shard_server("--requirepass", PASSWORD, "--masterauth", PASSWORD, "--user", *user)


def usage(children):
    """Returns the sum of the CPU seconds and of the wake-ups of all threads of the `children`."""
    total = collections.Counter()
    for task in (task for child in children for task in Path(f"/proc/{child.pid}/task").iterdir()):
        with contextlib.suppress(OSError):  # the thread has ended
            total["cpu"] += int((task / "schedstat").read_text().split()[0]) / 1e9
            total["wakeups"] += int((task / "status").read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])
    return total


def work_of(server):
    """Returns the commands and the bytes of a server since its start, and its connections."""
    with Resp(server.address) as client:
        client.ask("AUTH", PASSWORD)
        lines = client.ask("INFO", "stats", "clients").decode().splitlines()
    info = dict(line.split(":", 1) for line in lines if ":" in line)
    return {
        "commands": int(info["total_commands_processed"]),
        "bytes": int(info["total_net_input_bytes"]) + int(info["total_net_output_bytes"]),
        "connections": int(info["connected_clients"]),
    }


def lower_priority(child):
    """Voters and servers have CPU of their own in a real fleet. Here each would get as much as one sidecar."""
    for task in Path(f"/proc/{child.pid}/task").iterdir():
        with contextlib.suppress(ProcessLookupError):
            os.setpriority(os.PRIO_PROCESS, int(task.name), 19)


class Meter:
    """Counts from its creation what a fleet costs."""

    def __init__(self, fleet):
        self.fleet = fleet
        self.sidecars = list(fleet.sidecars)
        self.began = time.monotonic()
        self.before = self._totals()

    def _totals(self):
        servers = [work_of(one) for one in self.fleet.servers]
        sidecars = usage(self.sidecars)
        self.connections = [one["connections"] for one in servers]
        return {
            "commands": sum(one["commands"] for one in servers),
            "bytes": sum(one["bytes"] for one in servers),
            "voter_cpu": usage(one.proxy for one in self.fleet.voters)["cpu"],
            "sidecar_cpu": sidecars["cpu"],
            "wakeups": sidecars["wakeups"],
        }

    def rates(self):
        """Returns the sums for each second, the `seconds`, and the `connections` of each server now."""
        seconds = time.monotonic() - self.began
        rates = {name: (total - self.before[name]) / seconds for name, total in self._totals().items()}
        return {**rates, "seconds": seconds, "connections": self.connections}


class Fleet:
    """A pool of one shard with two servers, or for `quorum` of three servers."""

    def __init__(self, on, program, consistency):
        self.on = on
        self.sidecars, self.addresses = [], []
        self.servers = [on.server() for _ in range(3 if consistency == "quorum" else 2)]

        def pool(login):
            backends = [{"address": one.address, **login} for one in self.servers]
            return {
                "consistency": consistency,
                "backends": backends if consistency == "quorum" else [backends],
                "password_hosts": [HOST],
            }

        own = pool({"password": PASSWORD})
        if program == QUORATE:
            self.pool = pool(SIDECAR_LOGIN)
            trust = {"credentials": {"application": {"secret": OBSERVER_SECRET, "pools": ["p"]}}}
        else:  # the chart of release 0.3.0
            self.pool, trust = own, {"observer_secret": OBSERVER_SECRET}
        on.program, on.workers = program, 2
        self.voters = on.found("abc", own, **trust)
        if consistency != "quorum":
            on.wait_for_copies(self.voters[0], [self.servers])
        on.workers = 1

    def sidecar(self):
        """Returns a member that is not started yet."""
        settings = {"role": "observer", "secret": None, "observer_secret": OBSERVER_SECRET}
        name, voters = f"sidecar-{len(self.on.proxies)}", [one.peer for one in self.voters]
        return self.on.member(name, self.pool, join=voters, **settings)

    def grow(self, count):
        new = [self.sidecar().start().proxy for _ in range(count - len(self.sidecars))]
        for one in new:
            wait_until(lambda: one.get("/readyz")[0] == 200 or time.sleep(0.1), "a sidecar to be ready", 120)
            lower_priority(one)
        self.sidecars += new
        self.addresses += [one.address() for one in new]

    def idle_rates(self, seconds):
        meter = Meter(self)
        time.sleep(seconds)
        return meter.rates()


class Twemproxies:
    """Has the members of a Fleet that a Meter reads. twemproxy knows no replica, so there is one server."""

    voters = ()

    def __init__(self, on):
        self.on = on
        self.sidecars, self.addresses = [], []
        self.servers = [on.shard_server()]

    def grow(self, count):
        while len(self.sidecars) < count:
            address = f"{HOST}:{free_port()}"
            text = f"p:\n  listen: {address}\n  redis: true\n  servers:\n   - {self.servers[0].address}:1\n"
            config = self.on.write(f"twemproxy-{len(self.sidecars)}.yml", text)
            command = ["nutcracker", "-v", "4", "-c", config, "-a", HOST, "-s", str(free_port())]
            self.sidecars.append(self.on.spawn(command, config + ".log"))
            self.addresses.append(address)
            wait_until(lambda: listens(address), "twemproxy")
            lower_priority(self.sidecars[-1])


@contextlib.contextmanager
def fleet_of(program, consistency="all"):
    with stage(Chart) as on:
        try:
            yield Fleet(on, program, consistency)
        finally:  # hundreds of graceful stops would take minutes
            for proxy in on.proxies:
                proxy.expects_end = proxy.expects_end or proxy.runs()
                proxy.kill()
