"""A job queue with one idle worker at each sidecar: what a job costs the servers, and how soon it arrives."""
import asyncio
import time

from harness.resp import Error, Resp
from light_load import Clients
from sidecar_fleet import Meter, fleet_of
from stage import percentile

RATES = (5, 100)


class Workers(Clients):
    """Each client waits in BRPOP. A job is the time of its push."""

    def __init__(self, addresses):
        super().__init__(addresses)
        self.delays = []
        self.errors = []

    async def _work(self, client):
        while True:
            reply = await client.ask("BRPOP", "jobs", 0, timeout=None)
            if isinstance(reply, Error):
                self.errors.append(reply)
            else:
                self.delays.append(time.monotonic() - float(reply[1]))

    async def run(self, _number, client):
        work = asyncio.create_task(self._work(client))
        while not self.ends.is_set():
            await asyncio.sleep(1)
        work.cancel()


def _push(fleet, workers, idle, rate, seconds):
    """Pushes jobs at a voter, which has no worker."""
    workers.delays.clear()
    count, meter = int(rate * seconds), Meter(fleet)
    with Resp(fleet.voters[0].proxy.address()) as producer:
        for number in range(count):
            time.sleep(max(0, meter.began + number / rate - time.monotonic()))
            assert isinstance(producer.ask("LPUSH", "jobs", repr(time.monotonic())), int)
    deadline = time.monotonic() + 30
    while len(workers.delays) < count and time.monotonic() < deadline:
        time.sleep(0.1)
    time.sleep(0.5)
    busy = meter.rates()
    assert len(workers.delays) == count and not workers.errors, (len(workers.delays), count, workers.errors[:3])
    return {
        "rate": rate,
        "commands": (busy["commands"] - idle["commands"]) * busy["seconds"] / count,
        "p50": percentile(workers.delays, 0.5),
        "p99": percentile(workers.delays, 0.99),
    }


def _measure(fleet, size, seconds):
    fleet.grow(size)
    time.sleep(10)
    without = fleet.idle_rates(seconds)
    with Workers(fleet.addresses) as workers:
        time.sleep(3)
        idle = fleet.idle_rates(seconds)
        return {
            "sidecars": size,
            "without": without["commands"],
            "waiting": idle["commands"],
            "jobs": [_push(fleet, workers, idle, rate, seconds) for rate in RATES],
        }


def in_all(program, sizes, seconds):
    with fleet_of(program) as fleet:
        return [_measure(fleet, size, seconds) for size in sizes]


def in_quorum(program, size, seconds):
    with fleet_of(program, "quorum") as fleet:
        fleet.grow(size)
        time.sleep(seconds)  # the ownership check runs more often at first
        return [_measure(fleet, size, seconds)]
