"""The base classes of fake servers, and of relays that stand between a proxy and a real server.
Each connection has its own threads. links.py has the relay that can hold bytes back in a partition."""

import contextlib
import socket
import threading

from harness import HOST, connect, free_port


def _start(function, *arguments):
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def _shut_down(connection, how=socket.SHUT_RDWR):
    with contextlib.suppress(OSError):
        connection.shutdown(how)


class TcpServer:
    """Listens at `address`, by default on a free port, and calls serve() for each connection.
    With `test`, the server closes at the end of that test."""

    def __init__(self, test=None, address=None):
        self.address = address or f"{HOST}:{free_port()}"
        self.port = int(self.address.rsplit(":", 1)[1])
        self.lock = threading.RLock()
        self.connections = set()  # those that are not cut yet
        self.accepted = 0
        self.listen()
        if test:
            test.addCleanup(self.close)

    def serve(self, connection, number):
        """The connection is closed when this returns, or raises OSError. `number` counts from 1."""
        raise NotImplementedError

    def listen(self):
        """Listens again after close()."""
        self.listener = socket.create_server((self.address.rsplit(":", 1)[0], self.port), backlog=128)
        _start(self._accept, self.listener)

    def close(self):
        """Refuses new connections, and cuts the open ones."""
        with self.lock:
            _shut_down(self.listener)
            self.listener.close()
            self.cut_all()

    def cut_all(self):
        with self.lock:
            while self.connections:
                _shut_down(self.connections.pop())

    def _accept(self, listener):
        with contextlib.suppress(OSError):
            while True:
                connection = listener.accept()[0]
                connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                with self.lock:
                    if listener.fileno() < 0:  # close() has come between
                        return connection.close()
                    self.accepted += 1
                    self.connections.add(connection)
                    _start(self._serve, connection, self.accepted)

    def _serve(self, connection, number):
        with connection, contextlib.suppress(OSError):
            try:
                self.serve(connection, number)
            finally:
                with self.lock:
                    self.connections.discard(connection)


class TcpRelay(TcpServer):
    """Passes each new connection on to the address `target`, which a test may change.

    A subclass overrides requests() or replies(). These get an iterator over the received pieces of one
    connection, and return an iterator over the pieces to send. Its end shuts the receiver's socket down."""

    shutdown = socket.SHUT_RDWR
    piece_size = 1 << 16

    def __init__(self, test, target):
        self.target = target
        super().__init__(test)

    def requests(self, pieces, number):
        return pieces

    def replies(self, pieces, number):
        return pieces

    def serve(self, client, number):
        with connect(self.target) as server:
            server.settimeout(None)
            with self.lock:
                if client not in self.connections:  # it was cut meanwhile
                    return
                self.connections.add(server)
            other_way = _start(self._copy, client, server, self.requests, number)
            self._copy(server, client, self.replies, number)
            other_way.join()  # before the descriptors are closed and reused
            with self.lock:
                self.connections.discard(server)

    def _copy(self, source, sink, change, number):
        try:
            with contextlib.suppress(OSError):
                for piece in change(iter(lambda: source.recv(self.piece_size), b""), number):
                    sink.sendall(piece)
        finally:
            _shut_down(sink, self.shutdown)
