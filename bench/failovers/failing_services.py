"""The services of bench/partitions, made for many failovers in a row. Each also has:

    discovery        how clients find the primary: "sentinel", "cluster" or "direct"
    addresses(at)    what a client of the decider number `at` is configured with
    primaries()      the set of addresses that the deciders take for the primary
    is_healthy()     whether the replica could be promoted now
"""
import re

import services
from harness import HOST
from harness.resp import Resp

SILENCE_MS = 5000  # quorate's default busy_timeout
METRICS = {
    "settled": "quorate_backend_settled_total",
    "unknown": 'quorate_backend_errors_total.*kind="unknown"',
    "failed": 'quorate_commands_failed_total.*kind="(?!client_)',
}


class Failing:
    silence_ms = SILENCE_MS

    def addresses(self, _at):
        return [one.address for one in self.deciders]

    def primaries(self):
        return {self.address(one) for one in self.deciders}

    def replicates(self):
        with Resp(self.replica.address) as client:
            return b"master_link_status:up" in client.ask("INFO", "replication")

    def restart(self, server):
        server.start()

    def outcomes(self):
        """Returns {outcome: commands so far} for each proxy."""
        return []


class WithSentinel(Failing, services.WithSentinel):
    discovery = "sentinel"

    def restart(self, server):
        """Without the option, the server would take writes until a sentinel demotes it."""
        if "--replicaof" not in server.command:
            server.command += ["--replicaof", HOST, str(self.primary.port)]
        server.start()

    def is_healthy(self):
        return self.replicates() and self.group.is_complete()


class Cluster(Failing, services.Cluster):
    discovery = "cluster"

    def is_healthy(self):
        views = (
            self.ask(one, "CLUSTER", "NODES") + self.ask(one, "CLUSTER", "INFO")
            for one in (*self.deciders, *self.servers)
        )
        return self.replicates() and all(
            b"cluster_state:ok" in view and b"slave" in view and b",fail" not in view for view in views
        )


class All(Failing, services.All):
    reads_failures = False

    discovery = "direct"
    TIMES, workers = {}, 0  # the defaults

    def addresses(self, at):
        return [self.members[at].proxy.address()]

    def primaries(self):
        return {self.shards(one)[0]["primary"] for one in self.members}

    def is_healthy(self):
        self.readmit(self.members[0], [self.replica])
        return all(len(self.counting(one)) == 2 for one in self.members)

    def outcomes(self):
        def sums(metrics):
            return {
                outcome: int(sum(value for sample, value in metrics.items() if re.match(pattern, sample)))
                for outcome, pattern in METRICS.items()
            }

        return [sums(one.proxy.metrics()) for one in self.members]


ALL = {"sentinel": WithSentinel, "cluster": Cluster, "all": All}
