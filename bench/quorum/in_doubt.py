"""Counts the writes that end as -INDETERMINATE while another proxy is upgraded, killed or frozen.
Each client counts up keys of its own, so a write that is lost or runs twice shows."""
import collections
import time

from harness import wait_until
from harness.resp import Error, Resp
from harness.threads import Background, stop_all
from harness.upgrades import upgrade
from pauses import owned
from setting import Setting, reference, setting

CLIENTS = 4  # of each proxy
KEYS = 16  # of a client, in one pipeline
SCRIPT = "return redis.call('INCR', KEYS[1])"


class Counter(Background):
    def __init__(self, address):
        super().__init__()
        self.address = address
        self.ends = collections.Counter()
        self.start()

    def loop(self):
        forms = (
            lambda key: ("INCR", key),
            lambda key: ("HINCRBY", key, "f", 1),
            lambda key: ("RPUSH", key, "x"),
            lambda key: ("EVAL", SCRIPT, 1, key),
        )
        commands = [forms[i % len(forms)](f"{self.name}-{i}") for i in range(KEYS)]
        least, most = [0] * KEYS, [0] * KEYS
        with Resp(self.address, 60) as client:
            while not self.stopping.is_set():
                for i, reply in enumerate(client.ask_all(commands)):
                    if not isinstance(reply, Error):
                        self.ends["succeeded" if least[i] < reply <= most[i] + 1 else "wrong"] += 1
                        least[i], most[i] = reply, max(reply, most[i] + 1)
                    elif reply.startswith(b"INDETERMINATE"):
                        self.ends["unknown"] += 1
                        most[i] += 1
                    else:
                        self.ends["failed"] += 1


def upgraded(on, victim):
    upgrade(on, victim.proxy).old.wait(60)


def killed(_, victim):
    victim.kill()
    time.sleep(1.5)
    victim.start()


def frozen(_, victim):
    victim.proxy.freeze()
    time.sleep(3)
    victim.proxy.thaw()


def ends_during(on, fault, victim):
    counters = [Counter(one.proxy.address()) for one in on.members * CLIENTS if one is not victim or fault is upgraded]
    wait_until(lambda: all(one.ends["succeeded"] > 5 * KEYS for one in counters), "clients to be served")
    fault(on, victim)
    wait_until(lambda: all(1000 < owned(one) < 1800 for one in on.members), "the slots to be spread", 60)
    time.sleep(1)
    stop_all(counters)
    return sum((one.ends for one in counters), collections.Counter())


def measure(rounds, faults=(upgraded, killed, frozen)):
    """Returns a row for each program and fault, with the number of writes by their outcome."""
    rows = []
    for program, kind in (("the reference", reference()), ("this one", Setting)):
        for fault in faults if kind else ():
            with setting(3, kind) as on:
                ends = [ends_during(on, fault, on.members[i % 3]) for i in range(rounds)]
            rows.append(
                {"program": program, "fault": fault.__name__, "rounds": rounds, **sum(ends, collections.Counter())}
            )
    return rows
