"""Hoarders: many clients at once that try to make a proxy hold memory, and a well-behaved neighbour
that works meanwhile."""

import selectors
import socket
import time

from harness import MiB, TIME_FACTOR, connect
from harness.resp import encode
from harness.threads import Background

PIECE = bytes(range(256)) * 4096  # 1 MiB


class Hoarder:
    """One client that sends `head` once, and then `body` for ever. With `reads`, it drops its
    replies; otherwise it never reads. `body` may be a function from a counter to bytes."""

    def __init__(self, address, head, body=b"", reads=False):
        self.socket = connect(address)
        self.socket.setblocking(False)
        # Small buffers keep a thousand clients from filling the kernel's memory instead.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 16384)
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 65536)
        self.unsent = memoryview(head)
        self.body = body
        self.bodies = 0
        self.reads = reads

    def events(self):
        has_more = self.unsent or self.body
        return (selectors.EVENT_WRITE if has_more else 0) | (selectors.EVENT_READ if self.reads else 0)

    def step(self, events):
        """Returns False if the proxy has closed the connection."""
        try:
            if events & selectors.EVENT_READ and not self.socket.recv(MiB):
                return False
            if events & selectors.EVENT_WRITE:
                if not self.unsent:
                    self.bodies += 1
                    self.unsent = memoryview(self.body(self.bodies) if callable(self.body) else self.body)
                self.unsent = self.unsent[self.socket.send(self.unsent) :]
        except BlockingIOError:
            pass
        except OSError:
            return False
        return True


def attack(hoarders, is_over, seconds=120, replace=None):
    """Runs the hoarders until is_over(), and closes them. `replace` makes a new hoarder for each one
    that the proxy has closed."""
    deadline = time.monotonic() + seconds * TIME_FACTOR
    with selectors.DefaultSelector() as selector:
        try:
            for hoarder in hoarders:
                selector.register(hoarder.socket, hoarder.events(), hoarder)
            next_question = 0
            while time.monotonic() < next_question or not is_over():
                if time.monotonic() >= next_question:
                    next_question = time.monotonic() + 0.1
                if time.monotonic() > deadline:
                    raise AssertionError("waited in vain: the end of the attack")
                for key, events in selector.select(0.05):
                    is_open = key.data.step(events)
                    if not is_open and replace:
                        selector.unregister(key.fileobj)
                        key.fileobj.close()
                        hoarders.remove(key.data)
                        hoarders.append(new := replace())
                        selector.register(new.socket, new.events(), new)
                    elif not is_open or not key.data.events():
                        selector.unregister(key.fileobj)
                    elif key.data.events() != key.events:
                        selector.modify(key.fileobj, key.data.events(), key.data)
        finally:
            for hoarder in hoarders:
                hoarder.socket.close()


class Neighbour(Background):
    """Calls `work(number)` again and again, inside a `with` block. The block raises what `work` has
    raised. `work` has run at least once before and once after the block's body."""

    def __init__(self, work):
        super().__init__()
        self.work = work
        self.rounds = 0
        self.longest = 0  # seconds of the slowest round

    def __enter__(self):
        self.work(0)
        return super().__enter__()

    def loop(self):
        while not self.stopping.wait(0.002):
            self.rounds += 1
            began = time.monotonic()
            self.work(self.rounds)
            self.longest = max(self.longest, time.monotonic() - began)
        self.work(0)

    def __exit__(self, *_):
        self.stop()
        if self.failure is not None:
            raise AssertionError(f"the neighbour was harmed in round {self.rounds}") from self.failure


# The backends may be slow beside a thousand clients on two cores. That is not the subject here.
LONG_TIMEOUTS = {"busy_timeout": "60s", "connect_timeout": "10s"}


def beginning(name, arguments):
    """Returns the first bytes of a command with so many arguments."""
    return b"*%d\r\n$%d\r\n%s\r\n" % (arguments + 1, len(name), name)


def bulks(*words):
    return encode(*words).split(b"\r\n", 1)[1]
