"""Clients of every kind that work while a proxy takes new settings, and then judge what they have seen."""

from harness import wait_until
from harness.resp import Resp
from harness.threads import Background

EVENTS = ("--notify-keyspace-events", "K$")  # the options that their servers need


class Producer(Background):
    """Pushes and publishes the numbers from 0 on."""

    def __init__(self, address):
        super().__init__()
        self.client = Resp(address)
        self.count = 0

    def loop(self):
        while not self.stopping.wait(0.002):
            pushed, _ = self.client.ask_all([("LPUSH", "jobs", self.count), ("PUBLISH", "news", self.count)])
            assert isinstance(pushed, int), pushed
            self.count += 1


class Consumer(Background):
    def __init__(self, address):
        super().__init__()
        self.client = Resp(address)
        self.jobs = []

    def loop(self):
        while (job := self.client.ask("BRPOP", "jobs", 0)[1]) != b"end":
            self.jobs.append(int(job))


class Listener(Background):
    def __init__(self, client):
        super().__init__()
        self.client = client
        self.numbers = []

    def loop(self):
        while (text := self.client.read()[-1]) != b"end":
            self.numbers.append(int(text))


class Clients:
    """Clients of every kind. The servers of a quorum pool hold the state of fewer of them."""

    def __init__(self, test, address, is_quorum=False, monitors=True):
        self.test, self.address, self.is_quorum = test, address, is_quorum
        self.plain = self.client()
        self.listeners = [
            Listener(self.client(("SUBSCRIBE", "news"))),
            Listener(self.client(("HELLO", 3), ("PSUBSCRIBE", "new?"))),
        ]
        self.sleeper, self.reader = self.client(), self.client()
        self.sleeper.send("BLPOP", "rare", 0)
        self.watcher = self.client(("WATCH", "watched"))
        if not is_quorum:
            self.reader.send("XREAD", "BLOCK", 0, "STREAMS", "stream", "$")
            self.shard_subscriber = self.client(("SSUBSCRIBE", "part"))
            self.events = self.client(("SUBSCRIBE", "__keyspace@0__:cached"))
            self.tracker = self.client(("HELLO", 3), ("CLIENT", "TRACKING", "ON"), ("GET", "cached"))
            self.monitor = self.client(("MONITOR",)) if monitors else None
        self.producer = Producer(address)
        self.consumers = [Consumer(address) for _ in range(4)]
        for thread in (self.producer, *self.consumers, *self.listeners):
            test.addCleanup(thread.client.close)
            thread.start()
        self.go_on()

    def client(self, *commands):
        client = self.test.enterContext(Resp(self.address))
        for words in commands:
            client.ask(*words)
        return client

    def go_on(self):
        wanted = self.producer.count + 10
        wait_until(lambda: self.producer.count >= wanted or self.producer.failure, "more jobs")

    def judge(self, invalidated=(b"cached",)):
        equal, ask = self.test.assertEqual, self.plain.ask
        self.producer.stop()
        ask("LPUSH", "jobs", *["end"] * len(self.consumers))
        ask("PUBLISH", "news", "end")
        for thread in (*self.consumers, *self.listeners):
            thread.join()
        numbers = list(range(self.producer.count))
        equal(sorted(job for one in self.consumers for job in one.jobs), numbers)
        for listener in self.listeners:
            equal(listener.numbers, numbers)
        ask("LPUSH", "rare", "x")
        equal(self.sleeper.read(), [b"rare", b"x"])
        equal(self.watcher.ask_all([("MULTI",), ("SET", "watched", 1), ("EXEC",)])[-1], [b"OK"])
        if self.is_quorum:
            return
        ask("XADD", "stream", "1-1", "f", "v")
        equal(self.reader.read(), [[b"stream", [[b"1-1", [b"f", b"v"]]]]])
        ask("SPUBLISH", "part", "x")
        equal(self.shard_subscriber.read(), [b"smessage", b"part", b"x"])
        ask("SET", "cached", 1)
        equal(self.events.read()[-1], b"set")
        equal(self.tracker.read(), [b"invalidate", invalidated and list(invalidated)])
        if self.monitor is None:
            return
        pushes = 0
        while b'"SET" "cached"' not in (line := self.monitor.read()):
            self.test.assertRegex(line, rb"^\d")
            pushes += b'"LPUSH" "jobs"' in line
        equal(pushes, len(numbers) + 1)
