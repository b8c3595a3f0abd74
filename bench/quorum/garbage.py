"""Measures a quorum pool in a steady state: a fixed number of live keys, of which so many end in
each second, and as many new ones are written. The servers' entries must stay level."""
import collections
import socket
import statistics
import time

from closed_loop import processes
from harness.resp import Resp
from harness.threads import Background
from setting import VALUE, cpu_ns, key_name, reference_set_us, setting
from transactions import Calm

TICK = 0.01  # seconds between two pipelines
KINDS = {
    "expire": "every key expires",
    "delete": "every key is deleted by DEL",
    "kill": "every key expires, and one of three proxies is killed every minute",
}


class Writer(Background):
    """Writes `rate` new keys in each second. A key ends when `live` newer ones have been written.
    A pipeline with an error is sent again, through the next proxy."""

    def __init__(self, on, live, rate, deletes):
        super().__init__()
        self.on, self.live, self.rate, self.deletes = on, live, rate, deletes
        self.written = 0
        self.turn = 0
        self.connection = self.replies = None
        self.start()

    def commands(self, number):
        head = b"$3\r\nSET\r\n$16\r\n%b\r\n$%d\r\n%b\r\n" % (key_name(number), VALUE, b"x" * VALUE)
        if not self.deletes:
            ms = b"%d" % (1000 * self.live // self.rate)
            return [b"*5\r\n%b$2\r\nPX\r\n$%d\r\n%b\r\n" % (head, len(ms), ms)]
        old = [number - self.live] if number >= self.live else []
        return [b"*3\r\n" + head, *(b"*2\r\n$3\r\nDEL\r\n$16\r\n%b\r\n" % key_name(n) for n in old)]

    def send(self, commands):
        try:
            if self.connection is None:
                member = self.on.members[self.turn % len(self.on.members)]
                self.connection = socket.create_connection(member.proxy.host_and_port("p"))
                self.replies = self.connection.makefile("rb")
            self.connection.sendall(b"".join(commands))
            if all([self.replies.readline()[:1] in (b"+", b":") for _ in commands]):
                return True
        except OSError:
            time.sleep(TICK)
        self.connection, self.turn = None, self.turn + 1
        return False

    def loop(self):
        began = time.monotonic()
        while not self.stopping.is_set():
            time.sleep(TICK)
            due = min(int((time.monotonic() - began) * self.rate), self.written + 1000)
            if self.send([one for n in range(self.written, due) for one in self.commands(n)]):
                self.written = due


def entries(server):
    with Resp(server.address, 60) as client:
        return client.ask("DBSIZE")


def steady_state(kind, live, rate, seconds):
    set_us = reference_set_us()
    with setting(3 if kind == "kill" else 1, Calm) as on:
        writer = Writer(on, live, rate, kind == "delete")
        while writer.written < live:
            time.sleep(0.1)
        ratios, lag, kills = [], 0, collections.deque(on.members)
        began, used, written = time.monotonic(), sum(map(cpu_ns, processes(on))), writer.written
        for second in range(seconds):
            time.sleep(max(0, began + second + 1 - time.monotonic()))
            if kind == "kill" and second % 60 in (5, 10):
                if kills[0].runs():
                    kills[0].kill()
                else:
                    kills[0].start()
                    kills.rotate()
            ratios.append(max(map(entries, on.quorum_servers)) / (2 * live))  # a value and a meta
            if second % 60 == 0:
                print(
                    f"{kind}: {ratios[-1]:.3f} after {second} s and {writer.written - written:,} keys, lag {lag:.0f} s",
                    flush=True,
                )
            if second % 5 == 0:
                lag = max(
                    [lag]
                    + [
                        one.proxy.metric("quorate_replication_gc_lag_seconds", pool="p")
                        for one in on.members
                        if one.runs()
                    ]
                )
        written = writer.written - written
        # The CPU time of the killed proxies is gone with them.
        used = None if kind == "kill" else (sum(map(cpu_ns, processes(on))) - used) / written / 1000
        writer.stop()
    third = seconds // 3
    row = {
        "what": KINDS[kind],
        "live": live,
        "seconds": seconds,
        "rate": written / seconds,
        "thirds": [statistics.mean(ratios[i * third : (i + 1) * third]) for i in range(3)],
        "highest": max(ratios),
        "lag": lag,
        "us": used,
        "set_us": set_us,
    }
    print(row, flush=True)
    return row


def measure(live, rate, seconds):
    return [steady_state(kind, live, rate, seconds) for kind in KINDS]
