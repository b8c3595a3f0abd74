"""Measures the time from kill -9 of a primary until a write to its shard is acknowledged through
each of three proxies. All times are the defaults. The shards take turns, so a killed server joins
again while other primaries are killed."""
import random
import time

from failover import Sidecar, run_sentinel, waits_of
from harness import wait_until
from harness.resp import Resp
from harness.shards import ShardsTest
from stage import Stage, stage

SHARDS = 5
PROBE_INTERVAL = 0.2


class Killing(Stage, ShardsTest):
    def key_of(self, member, servers):
        with Resp(self.primary_of(member, servers).address) as primary:
            return min(primary.ask("KEYS", "key-*"))

    def is_healthy(self, members, servers):
        self.readmit(members[0], servers)
        return all(self.counting(member) >= {one.address for one in servers} for member in members)


def in_shards(consistency, kills, copies=2):
    """Returns the seconds of the slowest client, for each kill."""
    draw = random.Random(1)
    waits = []
    with stage(Killing) as on:
        groups = on.shard_servers(SHARDS, copies)
        members = on.found_with_shards(groups, consistency, "abc")
        clients = [Sidecar(one.proxy.address()) for one in members]
        for number in range(40 * SHARDS):
            clients[0].writes(f"key-{number}")
        keys = [on.key_of(members[0], servers) for servers in groups]
        for number in range(kills):
            servers = groups[number % SHARDS]
            wait_until(lambda: on.is_healthy(members, servers), "the replica to be in sync", 90)
            victim = on.primary_of(members[0], servers)
            time.sleep(draw.uniform(0, PROBE_INTERVAL))  # or every kill would follow a probe
            waits.append(max(waits_of(clients, keys[number % SHARDS], victim.kill)))
            victim.start()
            on.readmit(members[0], servers)
    print(f"{consistency}: {kills} primaries killed, longest wait {max(waits) * 1000:.0f} ms", flush=True)
    return waits


def measure(kills, sentinel_kills):
    """Returns {who: [seconds]}."""
    found = {mode: in_shards(mode, kills) for mode in ("all", "async")}
    found["Sentinel, down-after 400 ms"] = [max(run_sentinel(400, 2000)) for _ in range(sentinel_kills)]
    return found


def with_min_copies(kills):
    """Returns the seconds for shards of three servers, whose writes also wait for a second copy."""
    return in_shards("all", kills, copies=3)
