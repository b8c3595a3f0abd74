"""The p99 of small GETs beside two GETs of 1 MB a second, at a round trip of 20 ms to the server.

A relay makes the round trip, because many kernels lack netem. Like TCP, it has only a window of bytes on
their way. Each large GET has a new client connection: only its key can tell that the reply will be large."""
import queue
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from harness.resp import Resp
from harness.tcp import TcpRelay
from unix_socket import Stage

ROUND_TRIP = 0.020
WINDOW = 256 << 10
LARGE = b"x" * 1_000_000
SMALL_CLIENTS = 4


class DistantServer(TcpRelay):
    @staticmethod
    def _delayed(pieces):
        """A piece arrives half a round trip after it was sent, and leaves the window after the other half."""
        on_their_way = queue.SimpleQueue()

        def send():
            unacknowledged = []
            try:
                for piece in pieces:
                    sent = time.monotonic()
                    while sum(size for _, size in unacknowledged) + len(piece) > WINDOW:
                        sent = max(sent, unacknowledged.pop(0)[0])
                    unacknowledged = [one for one in unacknowledged if one[0] > sent]
                    unacknowledged.append((sent + ROUND_TRIP, len(piece)))
                    on_their_way.put((sent + ROUND_TRIP / 2, piece))
            except OSError:
                pass
            on_their_way.put(None)

        threading.Thread(target=send, daemon=True).start()
        for arrival, piece in iter(on_their_way.get, None):
            time.sleep(max(0, arrival - time.monotonic()))
            yield piece

    def requests(self, pieces, number):
        return self._delayed(pieces)

    def replies(self, pieces, number):
        return self._delayed(pieces)


def _get(address, protocol):
    """Returns a new client, and a function that reads a key through it."""
    client = Resp(address)

    def get_from_memcached(key):
        client.send_raw(f"get {key}\r\n".encode())
        value = client.file.read(int(client.file.readline().split()[3]))
        client.file.read(len("\r\nEND\r\n"))
        return value

    return client, get_from_memcached if protocol == "memcached" else lambda key: client.ask("GET", key)


def _small_gets(address, protocol, until):
    client, get = _get(address, protocol)
    seconds = []
    with client:
        while (began := time.monotonic()) < until:
            assert get("small") == b"v"
            seconds.append(time.monotonic() - began)
    return seconds


def _large_get(address, protocol):
    client, get = _get(address, protocol)
    with client:
        assert get("large") == LARGE


def _p99_ms(address, protocol, seconds, with_large):
    until = time.monotonic() + seconds
    with ThreadPoolExecutor(SMALL_CLIENTS) as threads:
        small = [threads.submit(_small_gets, address, protocol, until) for _ in range(SMALL_CLIENTS)]
        while with_large and (began := time.monotonic()) < until:
            _large_get(address, protocol)
            time.sleep(max(0, began + 0.5 - time.monotonic()))
    times = sorted(one for client in small for one in client.result())
    return 1000 * times[len(times) * 99 // 100]


def measure(program, seconds=20, protocol="redis"):
    """Returns the p99 without and with the large GETs, and their ratio."""
    with Stage() as stage:
        server = stage.memcached() if protocol == "memcached" else stage.redis()
        with Resp(server.address) as direct:
            for key, value in ("small", b"v"), ("large", LARGE):
                if protocol == "memcached":
                    direct.send_raw(b"set %s 0 0 %d\r\n%s\r\n" % (key.encode(), len(value), value))
                    assert direct.file.readline() == b"STORED\r\n"
                else:
                    assert direct.ask("SET", key, value) == b"OK"
        pool = {"protocol": protocol, "backends": [DistantServer(stage, server.address).address]}
        address = stage.start(program, pool, 1).address()
        _large_get(address, protocol)
        alone, beside = (_p99_ms(address, protocol, seconds, with_large) for with_large in (False, True))
    return {"alone_ms": alone, "beside_ms": beside, "ratio": beside / alone}
