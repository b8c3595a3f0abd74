"""Makes the primary of a service fail again and again, while all applications run."""
import glob
import itertools
import os
import random
import shutil
import time

from applications import LIBRARIES, QUEUES, WITHOUT_CLUSTER, Application
from harness.resp import Resp
from stage import stage

KINDS = ("killed", "frozen", "cut off")
BURST = 10
# In seconds:
PERIOD = 0.5
ABSENCE = 1  # of the old primary, after the failover
HANG = 30
LAST_WAIT = 70  # BullMQ hands out a stalled job again within a minute


class Trial:
    def __init__(self, service):
        self.service = service
        launcher = service.firewall.program("clients", "env")
        names = [name for name in LIBRARIES | QUEUES if service.discovery != "cluster" or name not in WITHOUT_CLUSTER]
        self.applications = []
        for (at, name), load in itertools.product(enumerate(names), ("idle", "busy")):
            one = Application(service, launcher, name, load, at % len(service.deciders))
            self.applications.append(one)
            # One after another, because a small machine cannot start fifty interpreters at once.
            self.wait_for(lambda one=one: one.send_every(PERIOD) or not one.roles_behind(0), one.key)

    @property
    def busy(self):
        return [one for one in self.applications if one.load == "busy"]

    def run(self, seconds, until=lambda: False):
        """Keeps the applications running. Returns True as soon as until() does."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            time.sleep(0.2)
            for one in self.applications:
                one.supervise()
            for one in self.busy:
                one.send_every(PERIOD)
            try:
                if until():
                    return True
            except (OSError, EOFError):  # a server has closed the connection, or was slow
                pass
        return False

    def wait_for(self, condition, what):
        if not self.run(180, condition):
            raise AssertionError(f"waited in vain for {what}")

    def wait_for_applications(self):
        """Waits until every process has handled a new operation, and restarts those that hang."""
        first = {one: len(one.sent) for one in self.applications}

        def behind():
            found = [(one, role) for one in self.applications for role in one.roles_behind(first[one])]
            for one, _ in found:
                one.send_every(2 * PERIOD)
            return found

        for _ in range(5):
            if self.run(HANG, lambda: not behind()):
                return
            for one, role in behind():
                one.restart(role, "hang")
        raise AssertionError(f"these do not work: {[(one.key, role) for one, role in behind()]}")

    def fail_over(self, kind):
        service, old = self.service, self.service.primary
        others = [(old.name, host) for host in service.firewall.groups if host != old.name]
        begin, end = {
            "killed": (old.kill, lambda: service.restart(old)),
            "frozen": (old.freeze, old.thaw),
            "cut off": (lambda: service.firewall.cut(*others), service.firewall.heal),
        }[kind]
        for one in self.busy:
            one.send(BURST)
        time.sleep(random.uniform(0.005, 0.03))
        begin()
        service.primary, service.replica = service.replica, old
        self.wait_for(lambda: service.primaries() == {service.primary.address}, "the failover")
        self.run(ABSENCE)
        end()
        self.wait_for(service.is_healthy, "the old primary to be a replica")

    def suffer(self, number, kind):
        """Returns the fault's kind, and for each proxy the outcomes of its commands in flight."""
        print(f"{time.strftime('%T')} fault {number}: {kind}", flush=True)
        for one in self.applications:
            one.fault = number
        before = self.service.outcomes()
        self.run(PERIOD)  # the idle workers finish their job
        self.wait_for(self.service.is_healthy, "the replica")
        self.fail_over(kind)
        self.wait_for_applications()
        return {
            "kind": kind,
            "proxies": [
                {name: now[name] - then[name] for name in now} for then, now in zip(before, self.service.outcomes())
            ],
        }

    def results(self):
        ends = {one: len(one.sent) for one in self.applications}
        for _ in range(2):  # phpredis gives up a connection that is silent for a minute
            self.run(LAST_WAIT / 2)
            self.wait_for_applications()
        with Resp(self.service.primary.address) as client:
            return [one.result(client.ask("LRANGE", one.key, 0, -1), ends[one]) for one in self.applications]


def measure(service_class, counts, logs):
    """`counts` has a number for each of KINDS. The folder `logs` gets the logs of all processes."""
    kinds = [kind for kind, count in zip(KINDS, counts) for _ in range(count)]
    random.Random(1).shuffle(kinds)
    shutil.rmtree(logs, ignore_errors=True)
    os.mkdir(logs)
    with stage(service_class) as service:
        try:
            service.begin()
            trial = Trial(service)
            trial.wait_for_applications()
            return {
                "faults": [trial.suffer(number, kind) for number, kind in enumerate(kinds)],
                "applications": trial.results(),
            }
        finally:
            for path in glob.glob(service.path("*.log")):
                shutil.copy(path, logs)
