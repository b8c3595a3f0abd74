"""Relays that put a delay between proxies and servers. With a long delay, a command's time divided
by the delay is its number of round trips."""
import contextlib
import queue
import socket
import threading
import time

from harness import HOST, connect, free_port


class Distance(contextlib.ExitStack):
    delay = 0.0  # seconds; only replies are delayed

    def front(self, address):
        """Returns the address of a new relay to the server at `address`."""
        listener = self.enter_context(socket.create_server((HOST, free_port())))
        _start(self._accept, listener, address)
        return "%s:%d" % listener.getsockname()

    def _accept(self, listener, address):
        while True:
            proxy, server = listener.accept()[0], connect(address)
            proxy.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            server.settimeout(None)
            for source, target in ((proxy, server), (server, proxy)):
                pieces = queue.SimpleQueue()
                _start(self._receive, source, pieces, source is server)
                _start(self._send, pieces, target)

    def _receive(self, source, pieces, is_delayed):
        try:
            while data := source.recv(1 << 16):
                pieces.put((time.monotonic() + is_delayed * self.delay, data))
        finally:
            pieces.put(None)

    @staticmethod
    def _send(pieces, target):
        for due, data in iter(pieces.get, None):
            if (left := due - time.monotonic()) > 0:
                time.sleep(left)
            target.sendall(data)
        target.shutdown(socket.SHUT_RDWR)


def _start(function, *arguments):
    def until_closed():
        with contextlib.suppress(OSError):
            function(*arguments)
    threading.Thread(target=until_closed, daemon=True).start()
