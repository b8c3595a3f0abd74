"""`make record-release`: runs a cluster of the program QUORATE, and keeps what later releases must
read in tests/releases/VERSION/:

  a/, b/         the data directories of two of the three voters: snapshot, log and last map
  N.rdb          the data of each server of the pools with consistency quorum, byzantine and all,
                 with a lease and a lock; and of a pool in the middle of a migration
  cluster.json   the addresses, the ring and the values; releases_test.py compares them
  frames.txt     frames between the proxies, one per line: a name, then the bytes in hex;
                 tests/unit/proxy/member/recorded_frames_test.cpp reads them
"""

import base64
import json
import os
import shutil
import struct
from collections import Counter

import harness
from harness import HOST, QUORATE, SOURCE, free_port, peer, run, wait_until
from harness.cluster import SECRET
from harness.links import Links
from harness.quorum import MAC_KEY
from harness.resp import Error, Resp
from memcached.cache_client import Cache
from process.recordings import MIGRATING_KEYS, READS, placement, pool_status, read_values
from quorum.moves import MovesTest

WRITES = [
    ("SET", "string", "text"),
    ("APPEND", "string", " and more"),
    ("SETRANGE", "string", 0, "T"),
    ("INCRBY", "number", 41),
    ("INCRBYFLOAT", "number", 1.5),
    ("SET", "deleted", "x"),
    ("DEL", "deleted"),
    ("SET", "expiring", "x", "PXAT", 4102444800000),
    ("HSET", "hash", "f", 1, "g", 2),
    ("HDEL", "hash", "g"),
    ("RPUSH", "list", "a", "b", "c"),
    ("LPOP", "list"),
    ("SADD", "set", "a", "b"),
    ("SREM", "set", "b"),
    ("SPOP", "absent"),
    ("ZADD", "sorted", 1, "a", 2, "b"),
    ("ZINCRBY", "sorted", 2, "a"),
    ("XADD", "stream", "1-1", "f", "v"),
    ("XGROUP", "CREATE", "stream", "group", 0),
    ("EVAL", "return redis.call('set', KEYS[1], ARGV[1])", 1, "scripted", "x"),
    ("WATCH", "queued"),
    ("MULTI",),
    ("INCR", "queued"),
    ("INCR", "queued"),
    ("EXEC",),
    ("MSET", "first", 1, "second", 2),
]
CODEC = {
    "compress_prefixes": ["compressed"],
    "encrypt_prefixes": ["encrypted"],
    "encrypt_keys": [base64.b64encode(b"the key of the recorded releases").decode()],
}
STRINGS = {"plain": "text", "encrypted": "secret", "compressed": "long" * 300}
NAMES = {
    peer.MEMBER: "member",
    peer.REQUEST: "request",
    peer.RESPONSE: "response",
    peer.FORWARD: "forward",
    peer.FORWARD_REPLY: "reply",
    peer.TIME: "time",
    peer.STATS: "stats",
}
LONGEST_FRAME = 8192
FRAMES_OF_A_SHAPE = 2


class Tap(Links):
    """Links that keep the bytes of both directions of each connection."""

    def __init__(self):
        self.connections = {}  # Pair: (the dialer's bytes, the listener's bytes)
        self.streams = {}  # Way: its entry in `connections`
        super().__init__()

    def _pump(self, pair):
        if pair not in self.connections:
            self.connections[pair] = (bytearray(), bytearray())
            self.streams.update(zip(pair.ways, self.connections[pair]))
        super()._pump(pair)

    def _read(self, way):
        before = len(way.pending)
        is_open = super()._read(way)
        self.streams[way] += way.pending[before:]
        return is_open


def frames_in(data):
    """Returns (kind, payload) of each complete frame."""
    frames, at = [], 0
    while at + 5 <= len(data):
        length, kind = struct.unpack_from("<IB", data, at)
        if at + 4 + length <= len(data):
            frames.append((kind, bytes(data[at + 5 : at + 4 + length])))
        at += 4 + length
    return frames


def frame_lines(connections):
    """Returns one whole handshake, and a few frames of each kind and size."""
    sides = [(frames_in(dialer), frames_in(listener)) for dialer, listener in connections]
    dialer, listener = next(one for one in sides if min(map(len, one)) > 2)
    parts = [SECRET.encode()] + [side[step][1] for step in range(3) for side in (dialer, listener)]
    lines = {"handshake " + " ".join(part.hex() for part in parts)}
    shapes = Counter()
    for both in sides:
        for side, follow in zip(both, ("observer", "voter")):
            records = b"".join(payload[:-16] for kind, payload in side if kind == peer.RECORD)
            for kind, payload in frames_in(records):
                name = follow if kind == peer.FOLLOW else NAMES.get(kind)
                if name is None or len(payload) > LONGEST_FRAME:
                    continue
                # Nearly each long frame has a size of its own.
                size = len(payload) if len(payload) < 256 else 1 << len(payload).bit_length()
                shape = (name, size, payload[:1] if kind in (peer.MEMBER, peer.FOLLOW, peer.STATS) else b"")
                shapes[shape] += 1
                if shapes[shape] <= FRAMES_OF_A_SHAPE:
                    lines.add(f"{name} {payload.hex()}")
    return sorted(lines)


class Recording(MovesTest):
    def leave_leases(self, member, servers):
        """Leaves an open lease and a lock. Their records must not expire, or no later release would read them."""
        with Resp(member.proxy.address("all")) as client:
            self.assertIsNone(client.ask("GET", "leased:open"))
            self.assertNotIsInstance(client.ask("QUORATE", "PREPARE", "leased:locked"), Error)
        for server in servers:
            with Resp(server.address) as direct:
                self.assertEqual(len(records := direct.ask("KEYS", "~q:lease:*leased:*")), 2)
                direct.ask_all([("PERSIST", record) for record in records])

    def begin_migration(self, member, target):
        with Resp(member.proxy.address("migrating")) as client:
            self.assertEqual(set(client.ask_all([("SET", key, key) for key in MIGRATING_KEYS])), {b"OK"})
        self.ok(member.cli("backend", "add", target, "-p", "migrating", "--yes", "--no-wait"))
        wait_until(
            lambda: pool_status(member, "migrating").get("migration", {}).get("keys_copied"), "the first keys", 30
        )

    def test_a_release_is_recorded(self):
        tap = Tap()
        self.addCleanup(tap.close)
        servers = [self.redis("--dbfilename", f"{number}.rdb") for number in range(11)]
        backends = [one.address for one in servers]
        caches = [self.redis() for _ in range(3)]
        memcacheds = [self.memcached().address for _ in range(2)]
        pool = {"backends": backends[:3], "consistency": "quorum", "replicas": 3}
        self.other_pools = {
            "cache": {"backends": [one.address for one in caches[:2]]},
            "byzantine": {"backends": backends[3:7], "consistency": "byzantine", "mac_key": MAC_KEY},
            "all": {"backends": [backends[7:9]], "consistency": "all", "lease_prefixes": ["leased:"], **CODEC},
            "migrating": {"backends": backends[9:10], "sweep_rate": 1},
            "memcached": {"protocol": "memcached", "backends": [memcacheds], "consistency": "async"},
        }

        # A recovery writes a snapshot, which the other voters then receive.
        (a,) = self.found("a", pool, tap)
        a.end()
        self.ok(run(QUORATE, "member", "recover", "--config", a.config, "--force"))
        a.start()
        addresses = {"a": a.cluster["bootstrap"][0].removeprefix("a=")}
        observer = self.member("o", pool, role="observer", join=[addresses["a"]]).start()
        wait_until(lambda: self.serves(observer), "the pool to serve", 30)
        members = [a]
        for name in "bc":
            listen = f"{HOST}:{free_port()}"
            addresses[name] = tap.front(name, listen)
            members.append(
                self.member(name, pool, listen=listen, advertise=addresses[name], join=[addresses["a"]]).start()
            )
            self.wait_for_voters(members, [one.name for one in members])
        wait_until(lambda: all(self.serves(one) for one in [*members, observer]), "all to serve", 30)

        self.ok(observer.cli("backend", "add", caches[2].address, "-p", "cache", "--yes"))
        self.ok(observer.cli("backend", "weight", caches[0].address, "2", "--yes"))
        self.ok(observer.cli("member", "transfer-leader", "b"))
        wait_until(lambda: a.state(caches[2].address, "cache") == "up", "the backend to be used")
        self.ok(a.cli("backend", "eject", caches[1].address, "--yes"))
        self.ok(observer.cli("member", "list"))
        with Resp(observer.proxy.address()) as client:  # an observer forwards every write
            for words in WRITES:
                self.assertNotIsInstance(client.ask(*words), Error, words)
            values = read_values(client)
        for name in ("byzantine", "all"):
            with Resp(observer.proxy.address(name)) as client:
                for key, value in STRINGS.items():
                    wait_until(lambda: client.ask("SET", key, value) == b"OK", f"the pool {name} to serve", 30)
        # The drain is refused until the replica is in sync.
        wait_until(lambda: a.cli("backend", "drain", backends[7], "--yes").returncode == 0, "the failover", 30)
        self.ok(a.cli("backend", "ready", backends[7], "--yes"))
        Cache(self, observer.proxy.address("memcached")).ask(b"set item 0 0 1\r\nx")
        wait_until(lambda: a.cli("backend", "drain", memcacheds[0], "--yes").returncode == 0, "the switchover", 30)
        self.ok(a.cli("backend", "ready", memcacheds[0], "--yes"))
        self.wait_until_settled(members)
        self.wait_until_the_same(servers[:3])
        self.leave_leases(observer, servers[7:9])
        self.begin_migration(a, backends[10])
        status = a.proxy.status()
        facts = {
            "rules": status["cluster"]["cluster_version"],
            "members": addresses,
            "pools": {"p": pool, **self.other_pools},
            "cache": placement(a),
            "values": dict(zip((" ".join(words) for words in READS), values)),
            "servers": backends,
            "strings": STRINGS,
            "memcached": memcacheds,
        }
        for member in (observer, *reversed(members)):
            member.end()
        with Resp(backends[9]) as source:
            self.assertGreater(source.ask("DBSIZE"), len(MIGRATING_KEYS) - 1, "the migration has ended too early")

        folder = os.path.join(SOURCE, "tests", "releases", status["version"])
        shutil.rmtree(folder, ignore_errors=True)
        for member in members[:2]:
            shutil.copytree(member.data_dir, os.path.join(folder, member.name))
        for number, server in enumerate(servers):
            with Resp(server.address) as direct:
                self.assertEqual(direct.ask("SAVE"), b"OK")
            shutil.copy(self.path(f"{number}.rdb"), folder)
        with open(os.path.join(folder, "cluster.json"), "w") as file:
            print(json.dumps(facts, indent=1), file=file)
        with open(os.path.join(folder, "frames.txt"), "w") as file:
            print("\n".join(frame_lines(list(tap.connections.values()))), file=file)
        print(f"      wrote {os.path.relpath(folder)}")


if __name__ == "__main__":
    harness.main()
