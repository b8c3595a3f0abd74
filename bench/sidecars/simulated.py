"""Three real voters with thousands of simulated observers (observer_load.cpp), which send nothing to the servers."""
import re
import time

from harness import wait_until
from sidecar_fleet import fleet_of, usage


class Observers:
    def __init__(self, fleet, program, count):
        self.count = count
        command = [program, "--config", fleet.sidecar().config, "--observers", str(count)]
        self.child = fleet.on.spawn(command, fleet.on.path("observer_load.log"))

    def lines(self, first):
        """Returns the numbers of each line whose first field is `first`."""
        assert self.child.runs(), self.child.log()[-2000:]
        found = re.findall(rf"^{first}=.*\n", self.child.log(), re.M)
        return [{name: int(value) for name, value in re.findall(r"(\w+)=(\d+)", line)} for line in found]

    def wait_for_all(self):
        def has_all():
            time.sleep(1)
            return all(self.lines("second")[-1][name] == self.count for name in ("connected", "sessions"))

        time.sleep(2)
        wait_until(has_all, "all observers to have a session", 300)


def measure(program, load_program, count, seconds):
    with fleet_of(program) as fleet:
        voters = [one.proxy for one in fleet.voters]
        began = time.monotonic()
        observers = Observers(fleet, load_program, count)
        observers.wait_for_all()
        figures = {"observers": count, "joined_seconds": time.monotonic() - began}
        time.sleep(10)
        before = [usage([one])["cpu"] for one in voters]
        time.sleep(seconds)
        figures["cpu"] = max(usage([one])["cpu"] - then for one, then in zip(voters, before)) / seconds
        figures["memory"] = max(one.resident() for one in voters)

        known = len(observers.lines("change"))
        fleet.on.primary_of(fleet.voters[0], fleet.servers).kill()
        time.sleep(10)
        changes = observers.lines("change")[known:]
        assert changes, "no change has reached all observers"
        figures["spread_ms"] = max(one["spread_ms"] for one in changes)

        moves = observers.lines("second")[-1]["moves"]
        fleet.on.leader(fleet.voters).kill()
        time.sleep(20)
        observers.wait_for_all()
        last = observers.lines("second")[-1]
        return {**figures, "moves": last["moves"] - moves, "lost": last["lost"]}
