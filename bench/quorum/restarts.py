"""Measures the longest pause of a client when a proxy gets SIGTERM or SIGKILL, and is started again
at once or later. The clients write to keys of all slots, and move on when their proxy closes."""
import signal
import time

from harness import wait_until
from harness.resp import Error, Resp
from harness.threads import Background, stop_all
from pauses import owned
from setting import setting

CLIENTS = 6
LATER = 1.5  # seconds: the dead proxy's session has ended by then
WATCHED = 1.2  # seconds after the proxy has its slots again
SIGNALS = {"SIGTERM": signal.SIGTERM, "SIGKILL": signal.SIGKILL}


class Rover(Background):
    """Sets ever other keys through the first of `addresses` that takes its connection."""

    def __init__(self, addresses):
        super().__init__()
        self.addresses = addresses
        self.acknowledged = []  # the moments
        self.errors = 0
        self.start()

    def loop(self):
        connection, moves, written = None, 0, 0
        while not self.stopping.is_set():
            written += 1
            try:
                connection = connection or Resp(self.addresses[moves % len(self.addresses)], 8)
                reply = connection.ask("SET", f"{self.name}-{written % 500}", written)
            except (OSError, EOFError):
                connection, moves = None, moves + 1
                continue
            if isinstance(reply, Error):
                self.errors += 1
            else:
                self.acknowledged.append(time.monotonic())
            time.sleep(0.001)

    def longest_pause(self, begin, end):
        marks = [begin, *(at for at in self.acknowledged if begin <= at <= end), end]
        return max(b - a for a, b in zip(marks, marks[1:]))


def restart(members, victim, number, pause):
    """Returns the longest pause of any client, and the number of error replies."""
    addresses = [one.proxy.address() for one in members]
    rovers = [Rover(addresses[i % 3 :] + addresses[: i % 3]) for i in range(CLIENTS)]
    wait_until(lambda: all(len(one.acknowledged) > 20 for one in rovers), "clients to be served")
    begin = time.monotonic()
    victim.proxy.expects_end = True
    victim.proxy.end(number)
    time.sleep(pause)
    victim.start()
    wait_until(lambda: owned(victim) > 1000, "the proxy to own slots again", 30)
    time.sleep(WATCHED)
    end = time.monotonic()
    stop_all(rovers)
    return max(one.longest_pause(begin, end) for one in rovers), sum(one.errors for one in rovers)


def measure(rounds):
    """Returns {"SIGTERM, at once": [(seconds, errors)], ...}. Every other round hits the leader."""
    found = {}
    with setting(3) as on:
        for number in range(rounds):
            for when, pause in (("at once", 0), ("later", LATER)):
                for name, how in SIGNALS.items():
                    leader = on.leader(on.members)
                    others = [one for one in on.members if one is not leader]
                    victim = leader if number % 2 == 0 else others[number // 2 % 2]
                    found.setdefault(f"{name}, {when}", []).append(restart(on.members, victim, how, pause))
    return found
