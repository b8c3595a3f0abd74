"""Counts lost writes under the load and the faults of bench/quorum/beside_cluster.py, in pools with
replicas, with Redis Sentinel and in Redis Cluster. Each has three primaries with one replica
each, and gives up a silent server after 1 s.

For an `async` pool, the script compares what quorate reports for each fault with the truth. It
replays the kept files by `redis-cli --pipe` into an empty server, as an operator would.
"""
import glob
import os
import subprocess
import time

from beside_cluster import LASTS, Quorum, RedisCluster, kills_and_cuts, outcomes, read_sets, running, torment
from harness import HOST, wait_until
from harness.resp import Resp
from harness.shard_network import NetworkTest
from with_sentinel import WithSentinel

LAG = 0.2  # shorter than the time after which the cluster drops a replica


class Shards(Quorum, NetworkTest):
    """Three proxies and three shards. The clients are those of the quorum pool."""

    def __init__(self, consistency):
        super().__init__()
        self.consistency = consistency
        self.reports = []  # for each fault: (quorate's new records of losses, its new files)

    def begin(self):
        self.found_behind_links(3, consistency=self.consistency, busy_timeout="1s")

    def faults(self):
        return [
            ("a primary is killed", self.kill_primary),
            ("a primary is cut off, with a proxy", self.cut_primary),
            ("a primary is killed, 200 ms ahead of its replica", self.kill_primary_ahead),
            ("a primary is frozen, 200 ms ahead of its replica", self.freeze_primary_ahead),
            ("a replica or a proxy is killed", self.kill_other),
            ("a replica or a proxy is cut off", self.cut_other),
        ]

    def pair(self, draw):
        """Returns the primary and the replica of any shard."""
        servers = draw.choice(self.groups)
        primary = self.primary_of(self.members[0], servers)
        return primary, next(one for one in servers if one is not primary)

    def primary_ahead(self, draw):
        primary, replica = self.pair(draw)
        self.links.cut_both(primary.name, replica.name)
        time.sleep(LAG)
        return primary

    def kill_for_a_while(self, victim):
        victim.kill()
        time.sleep(LASTS)
        self.links.heal()
        if victim in self.members:
            victim.start()
        else:
            self.restart_empty(victim)

    def kill_primary(self, draw):
        self.kill_for_a_while(self.pair(draw)[0])

    def kill_primary_ahead(self, draw):
        self.kill_for_a_while(self.primary_ahead(draw))

    def kill_other(self, draw):
        self.kill_for_a_while(draw.choice([self.pair(draw)[1], draw.choice(self.members)]))

    def cut_primary(self, draw):
        """The proxy still reaches every server. Errors of other shards would drive its clients
        away, and then the primary would get no writes to lose."""
        primary, proxy = self.pair(draw)[0], draw.choice(self.members)
        self.links.isolate(proxy.name, [one.name for one in self.members])
        self.links.isolate(primary.name, [one.name for one in (*self.members, *self.servers) if one is not proxy])
        time.sleep(LASTS)
        self.links.heal()

    def cut_other(self, draw):
        self.cut_off(draw.choice([self.pair(draw)[1], draw.choice(self.members)]))
        time.sleep(LASTS)
        self.links.heal()

    def freeze_primary_ahead(self, draw):
        primary = self.primary_ahead(draw)
        primary.freeze()
        time.sleep(LASTS)
        self.links.heal()
        primary.thaw()

    def losses(self):
        return self.members[0].proxy.status()["pools"][0]["failovers"]["newest"]

    def wait_until_healed(self):
        """Also notes what quorate has reported since the last call."""
        self.wait_until_healthy()
        wait_until(lambda: all(self.serves(one) for one in self.members), "the pool to serve", 60)
        wait_until(
            lambda: all(one["stage"] not in ("new", "unread") for one in self.losses()), "the losses to be known", 60
        )
        known = {one["number"] for records, _ in self.reports for one in records}
        files = {file for member in self.members for file in glob.glob(os.path.join(member.data_dir, "lost", "*"))}
        self.reports.append(
            (
                [one for one in self.losses() if one["number"] not in known],
                files.difference(*(seen for _, seen in self.reports)),
            )
        )

    def replay(self, files):
        """Returns the additions in `files`, as {(set, value)}."""
        server = self.redis()
        for path in files:
            with open(path, "rb") as file:
                subprocess.run(
                    ["redis-cli", "-h", HOST, "-p", str(server.port), "--pipe"],
                    stdin=file,
                    capture_output=True,
                    check=True,
                )
        with Resp(server.address) as client:
            sets = read_sets(lambda name: client.ask("SMEMBERS", name))
        server.kill()
        return {(name, value) for name, values in sets.items() for value in values}


def rows_of(periods, there):
    return [{"fault": name, **outcomes(ends, there)} for name, ends in periods]


def compare(ends, there, records, kept):
    """Returns the figures that compare quorate's report of one fault with the truth."""
    absent = {
        how: {(name, value) for name, value, told in ends if told == how and value not in there[name]}
        for how in ("acknowledged", "unknown")
    }
    return {
        "failovers": len(records),
        "counted": sum(one["writes"] for one in records if one["stage"] == "counted"),
        "estimates": [one.get("writes") for one in records if one["stage"] == "estimated"],
        "kept": len(kept),
        "lost and not kept": len(absent["acknowledged"] - kept),
        "kept and unknown": len(kept & absent["unknown"]),
        "kept without reason": len(kept - absent["acknowledged"] - absent["unknown"]),
    }


def in_shards(consistency, seconds):
    """Returns a row of figures for each fault."""
    with running(Shards(consistency)) as store:
        periods, there = torment(store, seconds, store.faults())
        rows = rows_of(periods, there)
        for row, (_, ends), (records, files) in zip(rows, periods, store.reports):
            row.update(compare(ends, there, records, store.replay(files)))
    print(f"{consistency}: {sum(row['lost'] for row in rows)} lost in {len(rows)} faults", flush=True)
    return rows


def with_sentinel(seconds):
    with running(WithSentinel()) as store:
        return rows_of(
            *torment(store, seconds, [("a primary is cut off", store.cut), ("a primary is killed", store.kill)])
        )


def in_redis_cluster(seconds):
    with running(RedisCluster()) as store:
        return rows_of(
            *torment(store, seconds, [(f"any server is {name}", fault) for name, fault in kills_and_cuts(store)])
        )
