"""Runs real applications against redis-server and through quorate: with one backend, with three
backends, and in a quorum pool. Prints a table, and the error of each trial that failed. Fails if a
result differs from TRIALS, which the table in docs/reference/applications.md repeats.

    applications_suite.py [--name NAME …] [--target direct one three quorum]
"""

import argparse
import json
import os
import re
import subprocess
import sys

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../integration"))
import harness  # noqa: E402
from quorum_test import QuorumTest  # noqa: E402

TARGETS = ("direct", "one", "three", "quorum")
UNSHARDED, SHARDED, EVERYWHERE = TARGETS[:2], TARGETS[:3], TARGETS
ANY_TRANSACTION = (*UNSHARDED, "quorum")
NODE = ("node", "node_trials.js")
PYTHON = (sys.executable, "python_trials.py")
RUBY = ("ruby", "sidekiq_trial.rb")
PHP = ("php", "session_trial.php")

CELERY_TAG = {"broker_transport_options": {"global_keyprefix": "{c}"}}

# The program, the application, its setting, and the targets where it works.
TRIALS = [
    (PYTHON, "celery", None, ANY_TRANSACTION),
    (PYTHON, "celery", CELERY_TAG, EVERYWHERE),
    (PYTHON, "celery", {**CELERY_TAG, "chords": True}, ANY_TRANSACTION),
    (PYTHON, "rq", None, ANY_TRANSACTION),
    (RUBY, "sidekiq", None, ANY_TRANSACTION),
    (RUBY, "sidekiq", "{s}", EVERYWHERE),
    (NODE, "bullmq", None, UNSHARDED),
    (NODE, "bullmq", "{q}", SHARDED),
    (NODE, "bull", None, UNSHARDED),
    (NODE, "bull", "{q}", SHARDED),
    (NODE, "bee-queue", None, UNSHARDED),
    (NODE, "bee-queue", "{q}", SHARDED),
    (PYTHON, "django-redis", None, EVERYWHERE),
    (PYTHON, "django-redis", {"set_many": True}, ANY_TRANSACTION),
    (PYTHON, "Flask-Caching", None, EVERYWHERE),
    (NODE, "connect-redis", None, EVERYWHERE),
    (PHP, "phpredis", None, EVERYWHERE),
    (NODE, "redlock", None, EVERYWHERE),
    (NODE, "rate-limiter-flexible", None, EVERYWHERE),
    (PYTHON, "limits", None, EVERYWHERE),
    (NODE, "@socket.io/redis-adapter", None, EVERYWHERE),
    (PYTHON, "channels-redis", None, UNSHARDED),
    (PYTHON, "channels-redis", {"prefix": "{a}"}, SHARDED),
    (PYTHON, "channels-redis", {"pubsub": True}, EVERYWHERE),
]


class Stage(QuorumTest):
    def runTest(self):
        pass

    def start(self, target):
        """Returns the address for the application."""
        if target == "direct":
            return self.redis().address
        if target == "quorum":
            members, _ = self.quorum()
            self.wait_for_transactions(members)
            return members[0].proxy.address()
        servers = [self.redis() for _ in range(1 if target == "one" else 3)]
        # Fixed backend names put each key on the same server in every run.
        backends = [{"address": one.address, "name": str(n)} for n, one in enumerate(servers)]
        return self.quorate({"p": {"backends": backends}}).address()


def run_trial(program, name, setting, target):
    """Returns (the application's version, its error or None)."""
    words = [] if setting is None else [setting if isinstance(setting, str) else json.dumps(setting)]
    stage = Stage()
    stage.setUp()
    try:
        host, port = stage.start(target).rsplit(":", 1)
        child = stage.spawn([program[0], os.path.join(HERE, "applications", program[1]), name, host,
                             port, *words], stage.path("trial.log"))
        try:
            failed = child.process.wait(30 * harness.TIME_FACTOR) != 0
            lines = child.log().splitlines() or [""]
        except subprocess.TimeoutExpired:
            failed, lines = True, [*child.log().splitlines(), "the work was not done in time"]
    finally:
        if not stage.doCleanups():
            sys.exit(f"quorate failed in the trial of {name}")
    refusals = [line for line in lines if re.search(r"CROSSSLOT|consistency is|same backend", line)]
    failed = failed or bool(refusals)  # a background task may fail while the jobs succeed
    return lines[0], (refusals or lines[-1:])[0].strip()[-200:] if failed else None


def main():
    arguments = argparse.ArgumentParser(description=__doc__,
                                        formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--name", nargs="+", choices=sorted({trial[1] for trial in TRIALS}))
    arguments.add_argument("--target", nargs="+", default=TARGETS, choices=TARGETS)
    given = arguments.parse_args()
    print(f"| application | setting | {' | '.join(given.target)} |")
    print("|---" * (2 + len(given.target)) + "|", flush=True)
    errors, unexpected = [], []
    for program, name, setting, works_at in TRIALS:
        if given.name and name not in given.name:
            continue
        results = []
        for target in given.target:
            version, error = run_trial(program, name, setting, target)
            results.append("works" if error is None else "fails")
            trial = f"{target}: {name} with {setting or 'its defaults'}"
            if error is not None:
                errors.append(f"{trial}: {error}")
            if (error is None) != (target in works_at):
                unexpected.append(f"{trial}: {results[-1]}")
        print(f"| {name} {version} | {setting or ''} | {' | '.join(results)} |", flush=True)
    print("", *errors, sep="\n")
    print(f"{len(unexpected)} results are unexpected", *unexpected, sep="\n  ")
    return 1 if unexpected else 0


if __name__ == "__main__":
    sys.exit(main())
