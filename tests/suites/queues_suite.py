"""Runs the workers of real job queues on a pool with consistency = "all" while its primaries are
killed, and counts the jobs that were accepted but never done. Prints a table, which
docs/reference/applications.md repeats.

    queues_suite.py [--name NAME …] [--shards 1 3] [--kills 10]

A queue that moves a job to its worker must lose none. A queue that pops it may lose one job for each
pop that ended with an unknown outcome (quorate_backend_unknown_pops_total). Celery and RQ also drop
a job that they have received, if their next command fails. No server can prevent that, so their
workers note what each pop returns, in FILE.received, and these jobs are counted apart.
A worker that pops appends its process id to FILE.pops for each pop that it sends, and the negative
id for each that returns a job or nothing.

Each program is called as PROGRAM NAME ROLE HOST PORT FILE [PREFIX], and prints its version first.
The role "add" adds jobs with the numbers 1, 2, … for ever. It appends the number of each accepted
job to FILE, and does not repeat a job after an error. The role "work" is the queue's own worker.
It appends the number of each job that it does to FILE. A worker that exits is started again, as
systemd would do.
"""

import argparse
import os
import random
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../integration"))
from harness import TIME_FACTOR, wait_until  # noqa: E402
from harness.shards import ShardsTest  # noqa: E402

PYTHON = (sys.executable, "python_queues.py")
WORKERS = 2
IDLE_SECONDS = 8  # longer than the time after which a queue hands out a job again

# The name, the program, whether it pops, and its prefix for three shards.
QUEUES = [
    ("BullMQ", ("node", "bullmq_queue.js"), False, "{q}"),
    ("Laravel", ("php", "laravel_queue.php"), False, "{q}"),
    ("Sidekiq", ("ruby", "sidekiq_queue.rb"), True, "{s}"),
    ("Celery", PYTHON, True, "{c}"),
    ("RQ", PYTHON, True, None),
]


class Trial(ShardsTest):
    reads_failures = False

    def runTest(self):
        pass

    def begin(self, name, program, prefix, shards):
        self.groups = self.shard_servers(shards)
        (self.proxy_member,) = self.found_with_shards(self.groups)
        self.start_queue(name, program, prefix, WORKERS * [self.proxy_member])

    def start_queue(self, name, program, prefix, members):
        """Starts a worker at each of `members`, and the adder at the first."""
        self.command = [program[0], os.path.join(HERE, "applications", program[1]), name]
        self.prefix = [prefix] if prefix else []
        self.addresses = [member.proxy.host_and_port() for member in members]
        for file in ("add", "work", "work.received", "work.pops"):
            self.write(file, "")
        self.exits = 0
        self.workers = [self.start("work", at) for at in range(len(members))]
        self.adder = self.start("add")

    def start(self, role, at=0):
        host, port = self.addresses[at % len(self.addresses)]
        return self.spawn(
            [*self.command, role, host, str(port), self.path(role), *self.prefix], self.path(f"{role}.log")
        )

    def numbers(self, role):
        with open(self.path(role)) as file:
            return [int(line) for line in file if line.endswith("\n")]

    def supervise(self):
        time.sleep(0.05)
        for at, worker in enumerate(self.workers):
            if not worker.runs():
                self.exits += 1
                self.workers[at] = self.start("work", at)

    def wait_for(self, condition, what):
        try:
            wait_until(lambda: self.supervise() or condition(), what, 90)
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.adder.log()[-2000:]}\n{self.workers[0].log()[-4000:]}") from None

    def goes_on(self):
        added, done = len(self.numbers("add")), len(self.numbers("work"))
        self.wait_for(
            lambda: len(self.numbers("add")) > added + 20 and len(self.numbers("work")) > done + 20,
            "jobs to be added and done",
        )

    def kill_primaries(self, draw):
        member = self.proxy_member
        servers = [server for group in self.groups for server in group]

        def whole():
            self.readmit(member, servers)
            return self.counting(member) >= {server.address for server in servers}

        self.goes_on()
        self.wait_for(whole, "every replica to be in sync")
        time.sleep(draw.uniform(0, 0.1))
        victims = [self.primary_of(member, group) for group in self.groups]
        for victim in victims:
            victim.kill()
        self.wait_for(lambda: not self.counting(member) & {one.address for one in victims}, "the replicas to lead")
        for victim in victims:
            victim.start()

    def missing(self):
        return set(self.numbers("add")) - set(self.numbers("work"))

    def work_until_idle(self):
        left, since = len(self.missing()), time.monotonic()
        while left and time.monotonic() < since + IDLE_SECONDS * TIME_FACTOR:
            self.supervise()
            if len(self.missing()) < left:
                left, since = len(self.missing()), time.monotonic()

    def finish(self):
        self.goes_on()
        self.adder.kill()
        self.work_until_idle()
        if self.missing():  # Celery looks for abandoned jobs every 100 s, and when a worker starts
            self.workers.append(self.start("work"))
            self.work_until_idle()


def run_trial(name, program, prefix, shards, kills):
    """Returns the figures of one row of the table."""
    trial = Trial()
    trial.setUp()
    try:
        trial.begin(name, program, prefix, shards)
        draw = random.Random(1)
        for _ in range(kills):
            trial.kill_primaries(draw)
        trial.finish()
        done = trial.numbers("work")
        return {
            "queue": f"{name} {trial.adder.log().splitlines()[0]}",
            "shards": shards,
            "kills": kills,
            "accepted": len(trial.numbers("add")),
            "missing": len(trial.missing()),
            "dropped by a worker": len(trial.missing() & set(trial.numbers("work.received"))),
            "unknown pops": int(trial.proxy_member.proxy.metric("quorate_backend_unknown_pops_total")),
            "done twice": len(done) - len(set(done)),
            "workers that exited": trial.exits,
        }
    finally:
        if not trial.doCleanups():
            sys.exit(f"quorate failed in the trial of {name}")


def main():
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--name", nargs="+", choices=[queue[0] for queue in QUEUES])
    arguments.add_argument("--shards", nargs="+", type=int, default=(1, 3))
    arguments.add_argument("--kills", type=int, default=10)
    given = arguments.parse_args()
    rows, failures = 0, []
    for name, program, pops, prefix in QUEUES:
        for shards in given.shards:
            if (given.name and name not in given.name) or (shards > 1 and prefix is None):
                continue
            row = run_trial(name, program, prefix if shards > 1 else None, shards, given.kills)
            if rows == 0:
                print(f"| {' | '.join(row)} |\n" + "|---" * len(row) + "|")
            rows += 1
            print(f"| {' | '.join(str(cell) for cell in row.values())} |", flush=True)
            if row["missing"] - row["dropped by a worker"] > (row["unknown pops"] if pops else 0):
                failures.append(f"{name} on {shards} shards")
    print(f"{len(failures)} trials lost too many jobs", *failures, sep="\n  ")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
