"""Counts lost writes under the load and faults of Jepsen's Redis Cluster test, for a quorum pool
and for a real Redis Cluster. Clients add 1,000 unique values per second to sets. Every 5 s a
process is killed, or is cut off from its peers while clients still reach it. At the end, the script
heals all faults and looks for every acknowledged value.

Redis Cluster has three primaries and three replicas with appendonly; its bus and replication go
through relays. quorate has three proxies, linked through relays, and five servers that restart
empty. A kill hits any server or proxy. A partition hits a Redis Cluster server or a quorate proxy,
because the servers behind quorate have no links to each other.
"""
import binascii
import contextlib
import random
import socket
import time

from harness import HOST, Server, wait_until
from harness.links import Links
from harness.resp import Error, Resp
from harness.threads import Background, stop_all
from quorum.moves import MovesTest

RATE = 1000
CLIENTS = 10
SETS = 60
PERIOD = 5.0  # from one fault to the next
BEFORE = 0.3  # a fault may lose the writes of this time before it
LASTS = 3.5  # each fault
CLIENT_TIMEOUT = 2.0  # a client's timeout
NODES = 6
SLOTS = 16384
REFUSALS = (
    b"CLUSTERDOWN",
    b"TRYAGAIN",
    b"MOVED",
    b"ASK",
    b"LOADING",
    b"READONLY",
    b"MASTERDOWN",
    b"MISCONF",
    b"NOREPLICAS",
    b"ERR backend",
)


class Adder(Background):
    """Adds numbers to sets at its share of the rate, and records each outcome."""

    def __init__(self, number, store):
        super().__init__()
        self.number = number
        self.store = store
        self.ends = []  # (set, value, how)
        self.start()

    def loop(self):
        client = self.store.client(self.number)
        begin, count = time.monotonic(), 0
        while not self.stopping.is_set():
            count += 1
            # A delayed client does not catch up, because a burst would change the load.
            begin = max(begin, time.monotonic() - 1)
            due = begin + 1 / (RATE / CLIENTS)
            time.sleep(max(0.0, due - time.monotonic()))
            begin = due
            name = f"set:{count % SETS}"
            value = b"%d-%d" % (self.number, count)
            self.ends.append((name, value, client.add(name, value)))


class Client:
    """One connection to each address, made when it is needed."""

    def __init__(self):
        self.connections = {}

    def ask(self, address, *words):
        """Returns the reply, or None if the outcome is unknown."""
        try:
            if address not in self.connections:
                self.connections[address] = Resp(address, CLIENT_TIMEOUT)
            return self.connections[address].ask(*words)
        except (OSError, EOFError):
            if address in self.connections:
                self.connections.pop(address).close()
                return None
            return Error(b"CLUSTERDOWN it cannot be connected to")


def judged(reply):
    if reply is None or isinstance(reply, Error) and not reply.startswith(REFUSALS):
        return "unknown"
    return "refused" if isinstance(reply, Error) else "acknowledged"


class Quorum(MovesTest):
    """Three proxies and five servers."""

    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""

    def begin(self):
        self.links = Links()
        self.addCleanup(self.links.close)
        self.backends = [self.redis() for _ in range(5)]
        self.members = self.found(
            "abc",
            {"backends": [one.address for one in self.backends], "consistency": "quorum", "replicas": 3},
            self.links,
        )
        self.wait_until_healed()

    def client(self, number):
        members = self.members

        class Through(Client):
            turn = number

            def add(self, name, value):
                reply = self.ask(members[self.turn % 3].proxy.address(), "SADD", name, value)
                if judged(reply) != "acknowledged":
                    self.turn += 1
                return judged(reply)

        return Through()

    def kill(self, draw):
        victim = draw.choice([*self.backends, *self.members])
        victim.kill()
        time.sleep(LASTS)
        if victim in self.backends:
            self.come_back(victim, self.members)
        else:
            victim.start()

    def cut(self, draw):
        victim = draw.choice("abc")
        self.links.isolate(victim, [one for one in "abc" if one != victim])
        time.sleep(LASTS)
        self.links.heal()

    def wait_until_healed(self):
        self.wait_until_settled(self.members, 120)
        wait_until(lambda: all(self.serves(one) for one in self.members), "the pool to serve", 60)

    def read(self, name):
        with Resp(self.members[0].proxy.address()) as client:
            return client.ask("SMEMBERS", name)


class RedisCluster(MovesTest):
    """Six servers."""

    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""

    def begin(self):
        self.links = Links()
        self.addCleanup(self.links.close)
        hosts = [f"{HOST.rsplit('.', 1)[0]}.{number + 1}" for number in range(NODES)]
        known = {host: str(number) for number, host in enumerate(hosts)}
        self.nodes, self.fronts, self.real = [], [], {}
        for number, host in enumerate(hosts):
            port, bus = free_port(host), free_port(host)
            fronts = [self.links.front(str(number), f"{host}:{one}", known) for one in (port, bus)]
            front, bus_front = (one.rsplit(":", 1)[1] for one in fronts)
            command = [
                "redis-server",
                "--bind",
                host,
                "--bind-source-addr",
                host,
                "--port",
                port,
                "--protected-mode",
                "no",
                "--save",
                "",
                "--appendonly",
                "yes",
                "--dir",
                self.folder,
                "--appenddirname",
                f"log-{number}",
                "--cluster-enabled",
                "yes",
                "--cluster-config-file",
                f"nodes-{number}.conf",
                "--cluster-port",
                bus,
                "--cluster-node-timeout",
                1000,
                "--cluster-require-full-coverage",
                "no",
                "--cluster-announce-ip",
                HOST,
                "--cluster-announce-port",
                front,
                "--cluster-announce-bus-port",
                bus_front,
            ]
            self.nodes.append(Server(self, [str(word) for word in command], f"{host}:{port}").start())
            self.fronts.append((front, bus_front))
            # Clients do not go through the relay: they still reach a partitioned server.
            self.real[f"{HOST}:{front}"] = f"{host}:{port}"
        for number, node in enumerate(self.nodes):
            with Resp(node.address) as client:
                if number < 3:
                    client.ask("CLUSTER", "ADDSLOTSRANGE", SLOTS * number // 3, SLOTS * (number + 1) // 3 - 1)
                for front, bus in self.fronts:
                    client.ask("CLUSTER", "MEET", HOST, front, bus)
        wait_until(
            lambda: all(self.info(one, "CLUSTER").count(b"cluster_known_nodes:6") for one in self.nodes),
            "the nodes to meet",
            60,
        )
        names = []
        for node in self.nodes[:3]:
            with Resp(node.address) as client:
                names.append(client.ask("CLUSTER", "MYID"))
        for number, node in enumerate(self.nodes[3:]):
            with Resp(node.address) as client:
                wait_until(
                    lambda: client.ask("CLUSTER", "REPLICATE", names[number]) == b"OK",
                    "a replica to know its primary",
                    30,
                )
        self.wait_until_healed()

    @staticmethod
    def info(node, which):
        try:
            with Resp(node.address, CLIENT_TIMEOUT) as client:
                return client.ask("CLUSTER", "INFO") if which == "CLUSTER" else client.ask("INFO", which)
        except (OSError, EOFError):
            return b""

    def slots(self):
        """Returns {slot: address of its primary}, from the first node that replies."""
        for node in self.nodes:
            try:
                with Resp(node.address, CLIENT_TIMEOUT) as client:
                    ranges = client.ask("CLUSTER", "SLOTS")
            except (OSError, EOFError):
                continue
            if not isinstance(ranges, Error) and ranges:
                return {
                    slot: self.real[f"{HOST}:{primary[1]}"]
                    for first, last, primary, *_ in ranges
                    for slot in range(first, last + 1)
                }
        return {}

    def client(self, number):
        store = self

        class Follows(Client):
            """A cluster client: follows MOVED, and reloads the slot map after an error."""

            slots = store.slots()

            def add(self, name, value):
                slot = binascii.crc_hqx(name.encode(), 0) % SLOTS
                reply = Error(b"CLUSTERDOWN nobody has this slot")
                for _ in range(3):
                    if slot not in self.slots:
                        break
                    reply = self.ask(self.slots[slot], "SADD", name, value)
                    if not isinstance(reply, Error) or not reply.startswith(b"MOVED"):
                        break
                    self.slots[slot] = store.real[reply.split()[2].decode()]
                if judged(reply) != "acknowledged":
                    self.slots = store.slots() or self.slots
                return judged(reply)

        return Follows()

    def kill(self, draw):
        victim = draw.choice(self.nodes)
        victim.kill()
        time.sleep(LASTS)
        victim.start()

    def cut(self, draw):
        victim = draw.randrange(NODES)
        self.links.isolate(str(victim), [str(one) for one in range(NODES) if one != victim])
        time.sleep(LASTS)
        self.links.heal()

    def wait_until_healed(self):
        def healed():
            roles = [self.info(node, "replication") for node in self.nodes]
            return (
                all(b"cluster_state:ok" in self.info(node, "CLUSTER") for node in self.nodes)
                and sum(b"role:master" in one for one in roles) == 3
                and sum(b"master_link_status:up" in one for one in roles) == 3
            )

        wait_until(healed, "the cluster to be healthy", 120)

    def read(self, name):
        address = self.slots()[binascii.crc_hqx(name.encode(), 0) % SLOTS]
        with Resp(address) as client:
            return client.ask("SMEMBERS", name)


def free_port(host):
    """Returns a free port below the ephemeral range."""
    while True:
        port = random.randrange(15_000, 30_000)
        with socket.socket() as tried:
            try:
                tried.bind((host, port))
            except OSError:
                continue
            return port


def measure(seconds):
    """Returns {who: {figure: count}}."""
    found = {}
    for who, store in (("quorum pool", Quorum()), ("Redis Cluster", RedisCluster())):
        with running(store):
            periods, there = torment(store, seconds, kills_and_cuts(store))
        names = [name for name, _ in periods]
        found[who] = {
            "killed": names.count("killed"),
            "cut off": names.count("cut off"),
            **outcomes([end for _, ends in periods for end in ends], there),
        }
        print(f"{who}: {found[who]}", flush=True)
    return found


@contextlib.contextmanager
def running(store):
    store.setUp()
    try:
        store.begin()
        yield store
    finally:
        store.doCleanups()


def kills_and_cuts(store):
    return [("killed", store.kill), ("cut off", store.cut)]


def torment(store, seconds, faults):
    """Causes the `faults`, [(name, function)], in turn, and each at least once. Returns [(name of
    a fault, the additions that ended from shortly before it until the next)], and the final sets."""
    draw = random.Random(1)
    adders = [Adder(number, store) for number in range(CLIENTS)]
    names, marks = [], [[0] * CLIENTS]
    end = time.monotonic() + seconds
    try:
        while time.monotonic() < end or len(names) < len(faults):
            begin = time.monotonic()
            name, fault = faults[len(names) % len(faults)]
            names.append(name)
            time.sleep(BEFORE)
            fault(draw)
            store.wait_until_healed()
            time.sleep(max(0.0, begin + PERIOD - time.monotonic()))
            marks.append([len(one.ends) for one in adders])
    finally:
        stop_all(adders)
    marks[-1] = [len(one.ends) for one in adders]
    store.wait_until_healed()
    periods = [
        (name, [end for one, first, last in zip(adders, firsts, lasts) for end in one.ends[first:last]])
        for name, firsts, lasts in zip(names, marks, marks[1:])
    ]
    return periods, read_sets(store.read)


def read_sets(read):
    """Returns {set: its values}."""
    there = {f"set:{number}": read(f"set:{number}") for number in range(SETS)}
    for name, values in there.items():
        if isinstance(values, Error):
            raise AssertionError(f"{name} could not be read: {values!r}")
    return {name: set(values) for name, values in there.items()}


def outcomes(ends, there):
    told = {how: sum(end[2] == how for end in ends) for how in ("acknowledged", "refused", "unknown")}
    return {
        "additions": len(ends),
        **told,
        "lost": sum(how == "acknowledged" and value not in there[name] for name, value, how in ends),
        "there though refused": sum(how == "refused" and value in there[name] for name, value, how in ends),
    }
