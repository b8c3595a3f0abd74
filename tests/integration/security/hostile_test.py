"""No client can read the replies of another client, stall it or disconnect it. No server can crash
the proxy.

One proxy has a Redis, a memcached and a quorum pool with honest servers, and three such pools with
hostile servers. Hostile clients attack all six. In the honest pools, victims compare every reply byte
for byte.

QUORATE_HOSTILE_SECONDS sets the length (60). QUORATE_SEED repeats what every client sends, but not
how the threads interleave.
"""

import collections
import os
import random
import re
import threading
import time
import traceback

import harness
from harness import HOST, Server, free_port, slow, wait_until
from harness.cluster import ClusterTest
from harness.resp import Resp, encode
from harness.threads import Threads
from relay.protocols import OK, Binary, Meta, Redis, Text, bulk
from security.arbitrary_requests import SEED
from security.hostile import HostileClient, HostileServer, MemcachedAttacks, RedisAttacks

SECONDS = float(os.environ.get("QUORATE_HOSTILE_SECONDS", "60"))
# Refusals that a very busy machine can cause: an upload seems stalled, or a slot has no owner.
REFUSAL = re.compile(rb"-TRYAGAIN|-CLUSTERDOWN|backend \S+ unavailable")


class Victim:
    """A client with keys of its own and values that never repeat. Each turn() writes one pipeline
    and then checks its replies."""

    def __init__(self, address, protocol, name, resp3):
        self.address = address
        self.protocol = protocol
        self.resp3 = resp3
        self.chance = random.Random(f"{SEED}:{name}")
        self.keys = [b"victim:%s:%d" % (name.encode(), i) for i in range(5)]
        self.client = None
        self.checked = 0
        self.refusals = []

    def steps(self):
        chance = self.chance
        values, steps = {}, []
        count, sizes = chance.choice([(2, [1]), (10, [1, 20]), (10, [1, 20]), (300, [1, 50]), (6, [1, 5000, 70_000])])
        for _ in range(count):
            key = chance.choice(self.keys)
            draw = chance.random()
            if key not in values or draw < 0.3:
                values[key] = chance.randbytes(16) * chance.choice(sizes)
                steps.append(self.protocol.set(key, values[key]))
            elif draw < 0.4 and self.protocol is Redis:
                steps.append((encode("MGET", *values), b"*%d\r\n" % len(values) + b"".join(map(bulk, values.values()))))
            elif draw < 0.42 and self.protocol is Redis:
                steps += [
                    (encode("MULTI"), OK),
                    (encode("GET", key), b"+QUEUED\r\n"),
                    (encode("EXEC"), b"*1\r\n" + bulk(values[key])),
                ]
            elif draw < 0.4 and self.protocol is Text:
                found = [Text.get(*item)[1].removesuffix(b"END\r\n") for item in values.items()]
                steps.append((b"get %s\r\n" % b" ".join(values), b"".join(found) + b"END\r\n"))
            else:
                steps.append(self.protocol.get(key, values[key]))
        return steps + [self.protocol.get(key, values[key])]

    def read(self, expected):
        """Returns the next reply, or only its first line if that line is unexpected."""
        file = self.client.file
        if self.protocol is Binary:
            header = file.read(24)
            return header + file.read(int.from_bytes(header[8:12], "big"))
        line = file.readline()
        return line + file.read(len(expected) - len(line)) if expected.startswith(line) else line

    def turn(self):
        """Returns False if a command was refused. Raises on a wrong or missing reply."""
        if self.client is None:
            self.client = Resp(self.address, 120)
            if self.resp3:
                assert self.client.ask("HELLO", 3)[b"proto"] == 3
        steps, began = self.steps(), time.monotonic()
        self.client.send_raw(b"".join(request for request, _ in steps))
        for request, expected in steps:
            reply = self.read(expected)
            if reply != expected:
                assert REFUSAL.search(
                    reply[:200]
                ), f"{request[:80]!r} got {reply[:200]!r} after {time.monotonic() - began:.0f} s"
                self.refusals.append(reply)
                self.close()
                self.keys = [key.split(b"/")[0] + b"/%d" % len(self.refusals) for key in self.keys]
                return False  # the keys change, as the rest of the pipeline may still run
            self.checked += 1
        return True

    def close(self):
        if self.client is not None:
            self.client.close()
            self.client = None


@slow
class Hostile(ClusterTest):
    workers = 2

    def newest_redis(self):
        """Redis 8.8.0 answers one command twice. No client may delete the victims' keys."""
        port = free_port()
        return Server(
            self,
            [
                harness.newer_redis("8.8"),
                "--bind",
                HOST,
                "--port",
                str(port),
                "--save",
                "",
                "--dir",
                self.folder,
                "--protected-mode",
                "no",
                "--rename-command",
                "FLUSHALL",
                "",
            ],
            f"{HOST}:{port}",
        ).start()

    def liar(self, server):
        liar = HostileServer(self, server.address, f"{SEED}:server{len(self.liars)}")
        self.liars.append(liar)
        return liar

    def start_proxy(self):
        def pool(servers, times, **settings):
            return {
                "backends": [one.address for one in servers],
                "side_connections": 3,
                "max_client_output": "16MiB",
                **times,
                **settings,
            }

        def memcached():
            return self.memcached("-C", "-F", "-I", "2m", "-m", "512")

        self.liars = []
        long_timeouts = {"connect_timeout": "60s", "request_timeout": "100s", "busy_timeout": "100s"}
        hasty = {
            "connect_timeout": "1s",
            "request_timeout": "1s",
            "reconnect_backoff": "2ms",
            "reconnect_backoff_max": "20ms",
        }
        cache = {"protocol": "memcached", "operator_commands": True}
        self.other_pools = {
            "redis": pool([self.newest_redis(), self.newest_redis()], long_timeouts),
            "memcached": pool([memcached(), memcached()], long_timeouts, **cache),
            "bad_redis": pool([self.liar(self.redis()) for _ in range(2)], hasty),
            "bad_memcached": pool([self.liar(memcached()) for _ in range(2)], hasty, **cache),
            "bad_quorum": pool([self.liar(self.redis()), self.redis(), self.redis()], hasty, consistency="quorum"),
        }
        quorum = pool([self.redis() for _ in range(3)], long_timeouts, consistency="quorum")
        # No server may be ejected, whether the server is hostile or just slow.
        return self.found("a", quorum, probe_failures=0, probe_timeout="10s")[0].proxy

    def run_all(self, actors):
        """Returns {name: turns} after running each actor of {name: actor} on its own thread."""
        ended, problems, turns = threading.Event(), [], collections.Counter()

        def act(name, actor):
            try:
                while not problems and (not ended.is_set() or turns[name] < 5):
                    actor.turn()
                    turns[name] += 1
            except Exception:  # reported by the main thread
                problems.append(f"{name}: {traceback.format_exc()}")
                ended.set()
            finally:
                actor.close()

        with Threads(lambda item: act(*item), actors.items(), ended):
            ended.wait(SECONDS)
        if problems:
            self.fail("\n".join(problems[:3]))
        return turns

    def test_victims_get_their_own_replies_among_hostile_clients_and_servers(self):
        print(f"      seed {SEED}", flush=True)
        proxy = self.start_proxy()
        victims = {
            name: Victim(proxy.address(pool), protocol, name, name.endswith("3"))
            for name, pool, protocol in (
                ("resp2", "redis", Redis),
                ("resp3", "redis", Redis),
                ("quorum2", "p", Redis),
                ("quorum3", "p", Redis),
                ("text", "memcached", Text),
                ("meta", "memcached", Meta),
                ("binary", "memcached", Binary),
            )
        }
        for name, victim in victims.items():
            wait_until(victim.turn, f"{name} to be served", 60)
        attackers = {
            f"{pool}:{i}": HostileClient(
                proxy.address(pool),
                MemcachedAttacks if "memcached" in pool else RedisAttacks,
                random.Random(f"{SEED}:{pool}:{i}"),
            )
            for pool in ("p", *self.other_pools)
            for i in range(2)
        }
        refused_before = {name: len(victim.refusals) for name, victim in victims.items()}
        for liar in self.liars:
            liar.lies = True

        turns = self.run_all({**victims, **attackers})

        lies = sum(liar.lies_told for liar in self.liars)
        print(
            f"      {sum(turns[name] for name in attackers)} hostile connections, {lies} lies of "
            f"servers, {proxy.peak() >> 20} MiB at most"
        )
        self.assertGreater(lies, 0)
        for name, victim in victims.items():
            refusals = victim.refusals[refused_before[name] :]
            print(f"      {name}: {victim.checked} replies checked, {len(refusals)} refusals")
            self.assertLessEqual(len(refusals), 3 + turns[name] // 50, refusals[:5])
        for liar in self.liars:
            liar.lies = False
            liar.cut_all()
        wait_until(lambda: proxy.metric("quorate_clients") == 0, "all clients to be gone", 120)
        for pool in ("redis", "memcached", "bad_redis", "bad_memcached"):
            wait_until(
                lambda: proxy.metric("quorate_backend_in_flight", pool=pool) == 0, f"all requests of {pool} to end", 120
            )


if __name__ == "__main__":
    harness.main()
