"""A relay that shows what a stranger on the network would see."""

import select
import socket
import threading

from harness import HOST, connect, free_port


class Wiretap:
    """Relays the connections to peer ports, and records them. `sent` has one bytearray for each
    connection, with the dialer's bytes. With `repeats`, each read from a dialer is passed on twice."""

    def __init__(self, test):
        self.sent = []
        self.answered = bytearray()
        self.repeats = False
        self._targets = {}  # listener: address
        self._others = {}   # socket: (the other socket, its record)
        self._ends = threading.Event()
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()
        test.addCleanup(self._close)

    def front(self, _name, address):
        listener = socket.create_server((HOST, free_port()))
        self._targets[listener] = address
        return "%s:%d" % listener.getsockname()

    def _close(self):
        self._ends.set()
        self._thread.join()
        for sock in (*self._targets, *self._others):
            sock.close()

    def _run(self):
        while not self._ends.is_set():
            for sock in select.select(list(self._targets.copy()) + list(self._others), [], [], 0.05)[0]:
                if sock in self._targets:
                    self._accept(sock)
                elif sock in self._others:
                    self._relay(sock)

    def _accept(self, listener):
        dialer = listener.accept()[0]
        try:
            member = connect(self._targets[listener])
        except OSError:
            dialer.close()
            return
        dialer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.sent.append(bytearray())
        self._others.update({dialer: (member, self.sent[-1]), member: (dialer, self.answered)})

    def _relay(self, sock):
        other, record = self._others[sock]
        try:
            data = sock.recv(1 << 20)
            record += data
            other.sendall(data * 2 if self.repeats and record is not self.answered else data)
        except OSError:
            data = b""
        if not data:
            for one in (sock, other):
                del self._others[one]
                one.close()
