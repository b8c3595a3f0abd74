"""A load with every kind of Redis client, which expects what one Redis would give it. It accepts only
pauses, and the differences that docs/operating/routine.md lists.

Each kind is a generator in KINDS, and yields after each round. It runs twice. One client runs in a
thread. The other one *sleeps*: it takes one round at each check(), so it is blocked, subscribed,
watching or tracking during the whole time between two checks. A client never reconnects, and never
repeats a command."""

import itertools
import threading
import time

from harness import wait_until
from harness.resp import Error, Push, Resp

VALUES = "value:"  # the keys that may be compressed, encrypted or cached


def expect(got, wanted, what):
    if got != wanted:
        raise AssertionError(f"{what}: got {got!r:.200}, wanted {wanted!r:.200}")


class Client:
    """The connections and the names of one client. Its `partner` uses another proxy, if there is one."""

    def __init__(self, load, kind, sleeps):
        self.load, self.kind, self.sleeps = load, kind, sleeps
        self.number = next(load.numbers)
        self.name = f"{kind.__name__}-{self.number}"
        self.connections = []
        self.steps = kind(self)
        self.rounds = 0
        self.awaits = "a reply"
        self.problem = None

    def connect(self, *commands, offset=0):
        connection = self.load.connect(self.number + offset)
        self.connections.append(connection)
        for reply in connection.ask_all(commands):
            if isinstance(reply, Error):
                raise AssertionError(f"{commands}: {reply!r}")
        return connection

    def partner(self):
        return self.connect(offset=1)

    def key(self, suffix=""):
        return f"{self.name}:{suffix}".encode()

    def rest(self, share=1):
        if not self.sleeps:
            time.sleep(self.load.pause * share)

    def receive(self, connection, what):
        self.awaits = what
        reply = connection.read()
        self.awaits = "a reply"
        return reply

    def step(self):
        try:
            next(self.steps)
            self.rounds += 1
        except TimeoutError:
            self.problem = f"waited in vain for {self.awaits}"
        except (EOFError, OSError) as problem:
            self.problem = f"was closed while it waited for {self.awaits}: {problem}"
        except (AssertionError, TypeError, ValueError) as problem:  # or a reply has another form
            self.problem = str(problem)

    def run(self):
        while not self.problem and not self.load.stopping.wait(self.load.pause):
            self.step()

    def close(self):
        for connection in self.connections:
            connection.close()


# --- plain clients, transactions and scripts ---


def pipeline(client):
    connection = client.connect(("SELECT", client.load.database), ("CLIENT", "SETNAME", client.name))
    keys = [client.key(number) for number in range(8)]
    for number in itertools.count(1):
        replies = connection.ask_all([*(("INCR", key) for key in keys), ("MGET", *keys), ("CLIENT", "GETNAME")])
        expect(replies, [number] * 8 + [[b"%d" % number] * 8, client.name.encode()], "the counters")
        yield


def values(client):
    writer, reader = client.connect(), client.connect(("HELLO", 3))
    stored = {}
    for number in itertools.count():
        key = VALUES.encode() + client.key(number % 8)
        expect(writer.ask("GET", key), stored.get(key), "the old value")
        stored[key] = b"%d " % number * 600
        expect(writer.ask("SET", key, stored[key], "EX", 3600), b"OK", "SET")
        yield
        expect(reader.ask_all([("GET", key), ("PERSIST", key)]), [stored[key], 1], "the new value and its expiry")


def new_connection(client):
    for number in itertools.count(1):
        with client.load.connect(number) as connection:
            expect(connection.ask("INCR", client.key()), number, "the counter")
        client.rest(3)
        yield


def scan(client):
    keys = {client.key(number) for number in range(60)}
    connection = client.connect(*(("SET", key, "v") for key in keys))
    while True:
        cursor, found = None, set()
        while cursor != b"0":
            is_first = cursor is None
            reply = connection.ask("SCAN", cursor or 0, "MATCH", client.key("*"), "COUNT", 100)
            expect(reply if isinstance(reply, Error) else None, None, "the error of SCAN")
            cursor, more = reply
            found.update(more)  # a key may come twice
            client.rest(0.5)
            if is_first:
                yield
        expect(found ^ keys, set(), "the keys that SCAN has missed or made up")


def transaction(client):
    connection = client.connect()
    for number in itertools.count(1):
        expect(connection.ask("MULTI"), b"OK", "MULTI")
        for key in "ab":
            expect(connection.ask("INCR", f"{{{client.name}}}{key}"), b"QUEUED", "a queued command")
            client.rest()
        expect(connection.ask("EXEC"), [number, number], "EXEC")
        yield


def watch(client):
    connection, partner, key, value = client.connect(("SET", client.key(), 0)), client.partner(), client.key(), 0
    for has_conflict in itertools.cycle((True, False)):
        expect(connection.ask_all([("WATCH", key), ("GET", key)]), [b"OK", b"%d" % value], "the watched value")
        yield
        if has_conflict:
            value += 1
            expect(partner.ask("INCR", key), value, "the other client's write")
        replies = connection.ask_all([("MULTI",), ("INCR", key), ("EXEC",)])
        is_executed = not has_conflict and replies[2] is not None  # nil may come without a conflict
        value += is_executed
        expect(replies, [b"OK", b"QUEUED", [value] if is_executed else None], "a watched EXEC")


def script(client):
    connection = client.connect()
    name = connection.ask("SCRIPT", "LOAD", f"return redis.call('INCR', KEYS[1]) -- {client.name}")
    for number in itertools.count(1):
        calls = [("EVALSHA", name, 1, client.key(key)) for key in range(4)]
        expect(connection.ask_all(calls), [number] * 4, "the script's counters")
        yield


# --- blocked clients ---


def pop(client):
    connection, partner = client.connect(), client.partner()
    for number in itertools.count():
        key = client.key(number % 8)
        connection.send("BRPOP", key, 0)
        yield
        expect(partner.ask("LPUSH", key, number), 1, "the length of the queue")
        expect(client.receive(connection, "a job"), [key, b"%d" % number], "the job")


def pop_of_several(client):
    connection, partner = client.connect(("HELLO", 3)), client.partner()
    keys = [client.key(number) for number in range(4)]
    for number in itertools.count():
        connection.send("BLPOP", *keys, 3600)
        yield
        expect(partner.ask("RPUSH", keys[number % 4], number), 1, "the length of the queue")
        expect(client.receive(connection, "a job"), [keys[number % 4], b"%d" % number], "the job")


def move(client):
    connection, partner = client.connect(), client.partner()
    waiting, active = f"{{{client.name}}}waiting", f"{{{client.name}}}active"
    for number in itertools.count():
        connection.send("BLMOVE", waiting, active, "LEFT", "RIGHT", 0)
        yield
        expect(partner.ask("RPUSH", waiting, number), 1, "the length of the queue")
        expect(client.receive(connection, "a job"), b"%d" % number, "the job")
        expect(connection.ask("LPOP", active, 2), [b"%d" % number], "the active jobs")


def stream(client):
    key = client.key()
    reader, member = client.connect(), client.connect(("XGROUP", "CREATE", key, "g", "$", "MKSTREAM"))
    partner = client.partner()
    for number in itertools.count(1):
        # Only a sleeping client has certainly blocked before the entry is added.
        reader.send("XREAD", "BLOCK", 0, "STREAMS", key, "$" if client.sleeps else f"{number - 1}-1")
        member.send("XREADGROUP", "GROUP", "g", "m", "BLOCK", 0, "STREAMS", key, ">")
        yield
        entry = b"%d-1" % number
        expect(partner.ask("XADD", key, "MAXLEN", 5, entry, "f", "v"), entry, "XADD")
        for connection in reader, member:
            expect(client.receive(connection, "an entry"), [[key, [[entry, [b"f", b"v"]]]]], "the entry")
        expect(member.ask("XACK", key, "g", entry), 1, "XACK")


# --- subscribers ---


def _subscriber(client, protocol, subscribe, topic, publish, head):
    connection, partner = client.connect(("HELLO", protocol), (subscribe, topic)), client.partner()
    published = received = 0
    while True:
        yield
        for _ in range(2 if client.sleeps else 10):
            published += 1
            expect(type(partner.ask(publish, client.key(), published)), int, "the reply to PUBLISH")
            client.rest(0.25)
        while received < published:
            message = client.receive(connection, f"message {received + 1}")
            expect((message[:-1], isinstance(message, Push)), ([*head, client.key()], protocol == 3), "a message")
            if int(message[-1]) > received:  # a message may come twice
                received += 1
                expect(int(message[-1]), received, "the next message")


def channel(client):
    return _subscriber(client, 2, "SUBSCRIBE", client.key(), "PUBLISH", [b"message"])


def pattern(client):
    return _subscriber(client, 3, "PSUBSCRIBE", client.key("*"), "PUBLISH", [b"pmessage", client.key("*")])


def shard_channel(client):
    return _subscriber(client, 2, "SSUBSCRIBE", client.key(), "SPUBLISH", [b"smessage"])


def keyspace_events(client):
    """Each key is set with an expiry. Some are deleted in time, and the others expire."""
    prefix = b"__keyspace@0__:"
    connection, partner = client.connect(("PSUBSCRIBE", prefix + client.key("*"))), client.partner()
    happened, seen, due = set(), set(), set()
    for number in itertools.count():
        keys = [client.key(f"{number}:{index}") for index in range(2 if client.sleeps else 10)]
        for key in keys:
            expect(partner.ask("SET", key, "v", "PX", 200), b"OK", "SET")
            client.rest(0.5)
        events = {(key, event) for key in keys for event in (b"set", b"expire")}
        for index, key in enumerate(keys):
            events.add((key, b"del" if index % 2 and partner.ask("DEL", key) == 1 else b"expired"))
            client.rest(0.5)
        happened |= events
        due |= {one for one in events if one[1] != b"expired"}  # the others are due in the next round
        while due := due - seen:
            _, _, name, event = client.receive(connection, f"the events {sorted(due)}")
            seen.add((name.removeprefix(prefix), event))
            expect((name.removeprefix(prefix), event) in happened, True, f"{event} of {name} has happened")
        due = events
        yield


def deletions(client):
    """Gets only `del`, which a replica also says of a key that expires."""
    connection, partner = client.connect(("SUBSCRIBE", "__keyevent@0__:del")), client.partner()
    for number in itertools.count():
        deleted = client.key(f"deleted:{number}")
        writes = [("SET", client.key(f"expires:{number}:{index}"), "v", "PX", 100 + 20 * index) for index in range(10)]
        expect(partner.ask_all([*writes, ("SET", deleted, "v"), ("DEL", deleted)]), [b"OK"] * 11 + [1], "the writes")
        while (key := client.receive(connection, f"the event of {deleted}")[2]) != deleted:
            expect(key.startswith(client.key("expires:")), False, f"del of {key} is false")
        yield


def unchanged_values(client):
    """Writes a string and a hash once. Later, only the set beside them has events."""
    name, prefix = VALUES.encode() + b"{%s}" % client.key(), b"__keyspace@0__:"
    probe = b"{%s}" % client.key()
    partner = client.partner()
    expect(partner.ask_all([("SET", name + b"s", "v" * 600), ("HSET", name + b"h", "f", "v")]), [b"OK", 1], "writes")
    connection = client.connect(("PSUBSCRIBE", prefix + b"*" + probe + b"*"))
    for command in itertools.cycle((b"sadd", b"srem")):
        expect(partner.ask(command, probe, "member"), 1, "the change of the set")
        event = None
        while event != command:
            _, _, channel, event = client.receive(connection, f"the event {command}")
            expect(channel, prefix + probe, f"the key of the event {event}")
        yield


# --- client-side caches ---


def _cache(client, reader, listener):
    """Reads a key, lets the partner change it, and waits for its invalidation."""
    partner, stored = client.partner(), {}
    for number in itertools.count():
        key = client.key(number % 8)
        reader.send("GET", key)
        while isinstance(value := reader.read(), Push):
            expect(value[0], b"invalidate", "a push")  # further invalidations may come at any time
        expect(value, stored.get(key), "the value to cache")
        yield
        stored[key] = b"%d" % number
        expect(partner.ask("SET", key, number), b"OK", "SET")
        keys = []
        while keys is not None and key not in keys:
            *head, keys = client.receive(listener, "an invalidation")
            expect(head, [b"invalidate"] if listener is reader else [b"message", b"__redis__:invalidate"], "a push")


def tracking(client):
    connection = client.connect(("HELLO", 3), ("CLIENT", "TRACKING", "ON"))
    yield from _cache(client, connection, connection)


def broadcast(client):
    connection = client.connect(("HELLO", 3), ("CLIENT", "TRACKING", "ON", "BCAST", "PREFIX", client.key()))
    yield from _cache(client, connection, connection)


def redirect(client):
    listener = client.connect()
    target = listener.ask("CLIENT", "ID")
    listener.ask("SUBSCRIBE", "__redis__:invalidate")
    yield from _cache(client, client.connect(("CLIENT", "TRACKING", "ON", "REDIRECT", target)), listener)


EVENT_KINDS = (keyspace_events, deletions, unchanged_values)
KINDS = (
    *(pipeline, values, new_connection, scan, transaction, watch, script),
    *(pop, pop_of_several, move, stream),
    *(channel, pattern, shard_channel, *EVENT_KINDS),
    *(tracking, broadcast, redirect),
)


class EveryClient:
    """Runs the clients until stop(). `addresses` has pairs of an address and an ssl context or None;
    neighbours should belong to different proxies. A client rests for about `pause` seconds between
    its steps, and waits `timeout` seconds for a reply."""

    numbers = itertools.count()
    connection_type = Resp

    def __init__(self, addresses, kinds=KINDS, password=None, database=1, pause=0.02, timeout=10):
        self.addresses, self.password, self.database = addresses, password, database
        self.pause, self.timeout = pause, timeout
        self.stopping = threading.Event()
        self.threads = []
        self.clients = [self._start(kind, sleeps) for sleeps in (True, False) for kind in kinds]

    def connect(self, number):
        address, tls = self.addresses[number % len(self.addresses)]
        connection = self.connection_type(address, self.timeout, tls)
        if self.password:
            expect(connection.ask("AUTH", self.password), b"OK", "AUTH")
        return connection

    def _start(self, kind, sleeps):
        client = Client(self, kind, sleeps)
        client.step()
        if not sleeps:
            self.threads.append(threading.Thread(target=client.run, daemon=True))
            self.threads[-1].start()
        return client

    def check(self):
        """Returns the problems since the last call, once each client has checked all that it has
        done so far. A new client replaces each one that has failed."""
        goals = [(client, client.rounds + 2) for client in self.clients if not client.sleeps]
        wait_until(lambda: all(one.problem or one.rounds >= goal for one, goal in goals), "the clients to go on", 120)
        problems = []
        for place, client in enumerate(self.clients):
            if client.sleeps and not client.problem:
                client.step()
            if client.problem:
                problems.append(f"{'sleeping ' * client.sleeps}{client.name}: {client.problem}")
                client.close()
                self.clients[place] = self._start(client.kind, client.sleeps)
        return problems

    def stop(self):
        self.stopping.set()
        for thread in self.threads:
            thread.join()
        for client in self.clients:
            client.close()
