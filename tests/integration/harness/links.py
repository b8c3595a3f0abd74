"""Links between cluster members that a test can cut. Members dial a relay in front of each peer
port. The first frame (the hello) names the dialer, so each direction between two members can be cut
separately.

A cut is silent. Bytes are held, as TCP holds them when a network drops packets. New connections are
accepted but get no data. heal() delivers the held bytes.
"""

import selectors
import socket
import struct
import threading

from harness import HOST, free_port

HELLO = 1
MAGIC = b"QUORATE\n"
HELD = 4 << 20


def dialer_of(data):
    """Returns the name in the hello at the start of `data`, or None if more bytes are needed."""
    if len(data) < 5:
        return None
    length, kind = struct.unpack_from("<IB", data)
    if kind != HELLO or data[5:13] != MAGIC[: len(data[5:13])]:
        return ""
    if len(data) < 4 + length:
        return None
    at = 5 + len(MAGIC) + 2 + 2 + 4 + 16 + 8 + 32  # versions, flags, cluster id, member, nonce
    for _ in range(2):  # the cluster name, then the member name
        (size,) = struct.unpack_from("<I", data, at)
        text = data[at + 4 : at + 4 + size]
        at += 4 + size
    return text.decode()


class Way:
    """One direction of one connection."""

    def __init__(self, source, target):
        self.source = source
        self.target = target
        self.pending = bytearray()
        self.ended = False  # the source has closed its side


class Pair:
    """A connection through the relay: the dialer's and the member's sockets."""

    def __init__(self, dialed, member, owner):
        self.member = member  # the dialed member
        self.dialer = None  # unknown until the hello arrives
        self.ways = (Way(dialed, owner), Way(owner, dialed))

    def names(self, way):
        return (self.dialer, self.member) if way is self.ways[0] else (self.member, self.dialer)


class Links:
    def __init__(self):
        self.lock = threading.Lock()
        self.cuts = set()
        self.owners = {}  # listener: (name, address, dialers)
        self.pairs = set()
        self.selector = selectors.DefaultSelector()
        self.wake, self.woken = socket.socketpair()
        self.wake.setblocking(False)
        self.woken.setblocking(False)
        self.closing = False
        self.cut_bytes = 0  # total bytes held by cuts
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    # Methods for tests.

    def front(self, name, address, dialers=None):
        """Returns the address to dial for member `name`, whose peer port is at `address`. If
        `dialers` is given, it identifies the dialer instead of a hello. It is {source host: name},
        or a function that returns the name for an accepted socket."""
        listener = socket.socket()
        # A proxy may listen here later, while closed connections are still in TIME_WAIT.
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listener.bind((HOST, free_port()))
        listener.listen(128)
        listener.setblocking(False)
        with self.lock:
            self.owners[listener] = (name, address, dialers)
        self._nudge()
        return "%s:%d" % listener.getsockname()

    def cut(self, source, target):
        """Blocks traffic from `source` to `target`. The other direction stays open."""
        with self.lock:
            self.cuts.add((source, target))
        self._nudge()

    def cut_both(self, one, other):
        self.cut(one, other)
        self.cut(other, one)

    def cut_dialer(self, name):
        """Blocks the connections that `name` dials. It still answers those who dial it."""
        with self.lock:
            self.cuts.add(name)
        self._nudge()

    def isolate(self, name, others):
        for other in others:
            self.cut_both(name, other)

    def heal(self):
        with self.lock:
            self.cuts.clear()
        self._nudge()

    def close(self):
        self.closing = True
        self._nudge()
        self.thread.join()
        self.wake.close()
        self.woken.close()

    # The relay's thread.

    def _nudge(self):
        try:
            self.wake.send(b"!")
        except BlockingIOError:
            pass

    def _run(self):
        self.selector.register(self.woken, selectors.EVENT_READ)
        while not self.closing:
            ready = set()
            for key, _ in self.selector.select():
                if key.fileobj is self.woken:
                    self._drain_nudges()
                    self._watch_listeners()
                    ready |= self.pairs
                elif key.data is None:
                    ready.add(self._accept(key.fileobj))
                else:
                    ready.add(key.data)
            for pair in ready - {None}:
                self._pump(pair)
                if pair in self.pairs:
                    self._watch(pair)
        for pair in list(self.pairs):
            self._end(pair)
        for listener in self.owners:
            listener.close()
        self.selector.close()

    def _drain_nudges(self):
        try:
            while self.woken.recv(4096):
                pass
        except BlockingIOError:
            pass

    def _is_cut(self, pair, way):
        with self.lock:
            return pair.names(way) in self.cuts or pair.dialer in self.cuts

    def _watch_listeners(self):
        with self.lock:
            listeners = list(self.owners)
        for listener in listeners:
            if listener not in self.selector.get_map():
                self.selector.register(listener, selectors.EVENT_READ)

    def _watch(self, pair):
        """Watches the sockets that may be read and the sockets that have bytes to write."""
        wanted = {way.source: 0 for way in pair.ways}
        for way in pair.ways:
            if self._is_cut(pair, way):
                continue
            if len(way.pending) < HELD and not way.ended:
                wanted[way.source] |= selectors.EVENT_READ
            if way.pending and pair.dialer is not None:
                wanted[way.target] |= selectors.EVENT_WRITE
        for one, events in wanted.items():
            known = self.selector.get_map().get(one)
            if known is None and events:
                self.selector.register(one, events, pair)
            elif known is not None and not events:
                self.selector.unregister(one)
            elif known is not None and known.events != events:
                self.selector.modify(one, events, pair)

    def _accept(self, listener):
        """Returns the new pair, or None."""
        try:
            dialed, (dialer, _) = listener.accept()
        except OSError:
            return None
        name, address, dialers = self.owners[listener]
        host, port = address.rsplit(":", 1)
        owner = socket.socket()
        try:
            owner.connect((host, int(port)))  # does not block on loopback
        except OSError:
            owner.close()
            dialed.close()
            return None
        for one in (dialed, owner):
            one.setblocking(False)
            one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        pair = Pair(dialed, name, owner)
        if dialers is not None:
            pair.dialer = dialers(dialed) if callable(dialers) else dialers.get(dialer, "")
        self.pairs.add(pair)
        return pair

    def _pump(self, pair):
        for way in pair.ways:
            if self._is_cut(pair, way):
                continue
            if not self._read(way):
                return self._end(pair)
            if pair.dialer is None and way is pair.ways[0]:
                pair.dialer = dialer_of(way.pending)
                if self._is_cut(pair, way):
                    continue
            if pair.dialer is None:
                continue
            if not self._write(way) or (way.ended and not way.pending):
                return self._end(pair)

    @staticmethod
    def _read(way):
        """Returns False if the connection is broken."""
        try:
            while not way.ended and len(way.pending) < HELD:
                data = way.source.recv(65536)
                way.ended = not data
                way.pending += data
        except BlockingIOError:
            pass
        except OSError:
            return False
        return True

    @staticmethod
    def _write(way):
        try:
            while way.pending:
                del way.pending[: way.target.send(way.pending)]
        except BlockingIOError:
            pass
        except OSError:
            return False
        return True

    def _end(self, pair):
        for way in pair.ways:
            if way.source in self.selector.get_map():
                self.selector.unregister(way.source)
            way.source.close()
        self.pairs.discard(pair)
