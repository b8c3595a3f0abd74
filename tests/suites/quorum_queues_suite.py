"""Runs the workers of Sidekiq, Celery and RQ on a pool with consistency = "quorum" while its servers
and proxies are killed. Prints a table.

    quorum_queues_suite.py [--name NAME …] [--kills 12]

The programs and the rule for missing jobs are those of queues_suite.py. Each of three proxies has
one worker. The workers count their own pops with an unknown outcome, because a killed proxy cannot.
After each kill, every worker must pop again, and every Sidekiq must write its heartbeat.
"""

import argparse
import collections
import random
import sys
import time

from queues_suite import QUEUES, Trial

from harness.resp import Resp
from quorum.moves import MovesTest

UNKNOWN_POPS_PER_KILL = 9  # three for each worker
SETTINGS = {"Celery": {"close_on_failure": True}, "RQ": {"close_on_failure": True}}


class QuorumTrial(Trial, MovesTest):
    # The workers keep a small machine busy, and only kills shall cause elections.
    TIMES = {"election_timeout": "2s", "probe_timeout": "2s"}

    def begin_on_quorum(self, name, program, settings):
        self.members, self.servers = self.quorum(connect_timeout="2s", **settings)
        self.wait_for_transactions(self.members)
        self.has_heartbeats = name == "Sidekiq"
        self.start_queue(name, program, None, self.members)

    def settled(self, members):
        time.sleep(0.2)  # status pages cost CPU that the workers need
        return super().settled(members)

    def pops(self):
        """Returns {process id: answered pops}, and the number of pops with an unknown outcome."""
        notes = self.numbers("work.pops")
        answered = collections.Counter(-pid for pid in notes if pid < 0)
        last = {abs(pid): pid for pid in notes}
        waiting = sum(last.get(worker.pid, 0) > 0 for worker in self.workers)
        return answered, len(notes) - 2 * answered.total() - waiting

    def beats_after(self, moment):
        with Resp(self.members[0].proxy.address()) as client:
            names = client.ask("SMEMBERS", "processes")
            beats = [client.ask("HGET", name, "beat") for name in names] if isinstance(names, list) else []
        return sum(type(beat) is bytes and float(beat) > moment for beat in beats)

    def all_go_on(self):
        began, (before, _) = time.time(), self.pops()
        self.goes_on()
        self.wait_for(
            lambda: all(self.pops()[0][one.pid] > before[one.pid] + 1 for one in self.workers),
            "every worker to pop again",
        )
        if self.has_heartbeats:
            self.wait_for(lambda: self.beats_after(began) == len(self.workers), "all heartbeats")

    def kill_server(self, draw):
        server = draw.choice(self.servers)
        server.kill()
        self.goes_on()
        self.come_back(server, self.members)

    def kill_proxy(self, member):
        member.kill()
        others = [one for one in self.members if one is not member]
        self.wait_for(lambda: all(map(self.serves, others)), "the other proxies to serve")
        member.start()

    def kill_coordinator(self, _):
        self.kill_proxy(self.transaction_coordinator(self.members))

    def kill_any_proxy(self, draw):
        self.kill_proxy(draw.choice(self.members))

    def suffer(self, kills):
        draw = random.Random(1)
        faults = (self.kill_coordinator, self.kill_server, self.kill_any_proxy)
        self.all_go_on()
        for count in range(kills):
            time.sleep(draw.uniform(0, 0.1))
            faults[count % len(faults)](draw)
            self.wait_for(lambda: self.settled(self.members), "the pool to be whole")
            self.all_go_on()


def run_trial(name, program, settings, kills):
    """Returns the figures of one row of the table."""
    trial = QuorumTrial()
    trial.setUp()
    try:
        trial.begin_on_quorum(name, program, settings)
        trial.suffer(kills)
        trial.finish()
        done = trial.numbers("work")
        return {
            "queue": f"{name} {trial.adder.log().splitlines()[0]}",
            "kills": kills,
            "accepted": len(trial.numbers("add")),
            "missing": len(trial.missing()),
            "dropped by a worker": len(trial.missing() & set(trial.numbers("work.received"))),
            "unknown pops": trial.pops()[1],
            "done twice": len(done) - len(set(done)),
            "workers that exited": trial.exits,
        }
    finally:
        if not trial.doCleanups():
            sys.exit(f"quorate failed in the trial of {name}")


def main():
    # The queues that move their jobs do so in scripts over several keys, which this pool refuses.
    queues = {name: (program, SETTINGS.get(name, {})) for name, program, pops, _ in QUEUES if pops}
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--name", nargs="+", choices=list(queues), default=list(queues))
    arguments.add_argument("--kills", type=int, default=12)
    given = arguments.parse_args()
    failures = []
    for name in given.name:
        row = run_trial(name, *queues[name], given.kills)
        if name == given.name[0]:
            print(f"| {' | '.join(row)} |\n" + "|---" * len(row) + "|")
        print(f"| {' | '.join(str(cell) for cell in row.values())} |", flush=True)
        if not (
            row["missing"] - row["dropped by a worker"] <= row["unknown pops"] <= UNKNOWN_POPS_PER_KILL * given.kills
        ):
            failures.append(name)
    print(f"{len(failures)} trials lost too many jobs", *failures, sep="\n  ")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
