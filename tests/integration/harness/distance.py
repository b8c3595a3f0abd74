"""Relays that put a delay between proxies and servers. With a long delay, a command's time divided
by the delay is its number of round trips."""
import contextlib
import queue
import threading
import time

from harness.tcp import TcpRelay


class Distance(contextlib.ExitStack):
    delay = 0.0  # seconds; only replies are delayed

    def front(self, address):
        """Returns the address of a new relay to the server at `address`."""
        return self.enter_context(contextlib.closing(_Delaying(self, address))).address


class _Delaying(TcpRelay):
    def __init__(self, distance, target):
        self.distance = distance
        super().__init__(None, target)

    def replies(self, pieces, number):
        # Another thread receives, so that the delays of pieces in a row do not add up.
        waiting = queue.SimpleQueue()
        threading.Thread(target=self._receive, args=(pieces, waiting), daemon=True).start()
        for due, data in iter(waiting.get, None):
            if (left := due - time.monotonic()) > 0:
                time.sleep(left)
            yield data

    def _receive(self, pieces, waiting):
        with contextlib.suppress(OSError):
            for data in pieces:
                waiting.put((time.monotonic() + self.distance.delay, data))
        waiting.put(None)
