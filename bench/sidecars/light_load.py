"""The applications of a fleet: one client at each sidecar, with a few commands a second and no pipeline."""
import asyncio
import itertools
import random
import threading
import time

from harness.resp import Error, encode

TIMEOUT = 30


class Client:
    """Connects when it has no connection. It reads replies whose strings have no line end."""

    def __init__(self, address):
        self.address = address.rsplit(":", 1)
        self.reader = self.writer = None

    async def _read(self):
        line = (await self.reader.readuntil(b"\r\n"))[:-2]
        if line[1:] == b"-1":
            return None
        if line[:1] == b"*":
            return [await self._read() for _ in range(int(line[1:]))]
        if line[:1] == b"$":
            return (await self.reader.readuntil(b"\r\n"))[:-2]
        return Error(line[1:]) if line[:1] == b"-" else line[1:]

    async def ask(self, *words, timeout=TIMEOUT):
        """Returns the reply. A lost connection and a timeout are an Error, too."""
        try:
            if not self.writer:
                self.reader, self.writer = await asyncio.open_connection(*self.address)
            self.writer.write(encode(*words))
            return await asyncio.wait_for(self._read(), timeout)
        except (OSError, EOFError) as error:
            self.close()
            return Error(type(error).__name__.encode())

    def close(self):
        if self.writer:
            self.writer.close()
        self.writer = None


class Clients:
    """While the context lasts, a thread runs `run(number, client)` for each address."""

    def __init__(self, addresses):
        self.addresses = addresses
        self.ends = threading.Event()
        self.thread = threading.Thread(target=lambda: asyncio.run(self._run_all()))

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.ends.set()
        self.thread.join()

    async def _run_all(self):
        clients = [Client(one) for one in self.addresses]
        await asyncio.gather(*itertools.starmap(self.run, enumerate(clients)))
        for client in clients:
            client.close()


class Appends(Clients):
    """Each client appends rising numbers to lists of its own, and reads the lists' lengths, in turn."""

    LISTS = 4

    def __init__(self, addresses, rate):
        super().__init__(addresses)
        self.rate = rate
        self.requests = 0
        self.longest = 0
        self.errors = []
        self.acknowledged = {}  # by key

    async def run(self, number, client):
        await asyncio.sleep(random.random() / self.rate)
        for turn in itertools.count():
            if self.ends.is_set():
                return
            key, began = f"list:{number}:{turn // 2 % self.LISTS}", time.monotonic()
            reply = await client.ask(*(("LLEN", key) if turn % 2 else ("RPUSH", key, turn)))
            self.requests += 1
            self.longest = max(self.longest, time.monotonic() - began)
            if isinstance(reply, Error):
                self.errors.append(reply.decode())
            elif turn % 2 == 0:
                self.acknowledged.setdefault(key, set()).add(b"%d" % turn)
            await asyncio.sleep(random.uniform(0.5, 1.5) / self.rate)

    def audit(self, client):
        """Returns the numbers of acknowledged elements that are lost, and of elements that are doubled."""
        lost = doubled = 0
        for key, acknowledged in self.acknowledged.items():
            stored = client.ask("LRANGE", key, 0, -1)
            assert isinstance(stored, list), stored
            lost += len(acknowledged - set(stored))
            doubled += len(stored) - len(set(stored))
        return {"lost": lost, "doubled": doubled}
