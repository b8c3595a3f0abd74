"""Runs real applications against redis-server, and through quorate in every mode. Many frameworks
hide errors, so the suite also reads the replies, and compares the data with that of redis-server.

    works     the application did its work, nothing was refused, and the data is the same
    refused   a command got an error that redis-server does not give
    wrong     the work or the data differs, and nothing was refused. That is never expected

Prints a table, and the reason of each trial that did not work. Fails if a result differs from
TRIALS, which the table in docs/reference/applications.md repeats.

    applications_suite.py [--name NAME …] [--target one three async all quorum byzantine]

Another suite can run each of ALL_TRIALS at any address: see Stage.run_trial() and judge().
"""

import argparse
import collections
import contextlib
import json
import os
import sys
import time

HERE = os.path.dirname(os.path.abspath(__file__))
sys.path.insert(0, os.path.join(HERE, "../integration"))
import codec_suite  # noqa: E402
import harness  # noqa: E402
from harness.quorum import QuorumTest  # noqa: E402
from harness.resp import Resp  # noqa: E402
from harness.shards import ShardsTest  # noqa: E402
from observations import ErrorTap, data_at  # noqa: E402

# "one" and "three" count the backends of a pool without copies. "async" and "all" have three shards.
TARGETS = ("one", "three", "async", "all", "quorum", "byzantine")
UNSHARDED, SHARDED, TRUSTED = TARGETS[:1], TARGETS[:4], TARGETS[:5]
ANY_TRANSACTION = (*UNSHARDED, "quorum")
NODE = ("node", "node_trials.js")
PYTHON = (sys.executable, "python_trials.py")
RUBY = ("ruby", "sidekiq_trial.rb")
PHP = ("php", "session_trial.php")
FRAMEWORK = ("php", "php_trials.php")
RAILS = ("ruby", "rails_caches.rb")
DJANGO = (sys.executable, "django_caches.py")
# These programs end by themselves, and their keys differ from run to run.
SERVER = codec_suite.SERVER

CELERY_TAG = {"broker_transport_options": {"global_keyprefix": "{c}"}}

# The program, the application, its setting, and the targets where it works.
TRIALS = [
    (PYTHON, "celery", None, ANY_TRANSACTION),
    (PYTHON, "celery", CELERY_TAG, TRUSTED),
    (PYTHON, "celery", {**CELERY_TAG, "chords": True}, ANY_TRANSACTION),
    (PYTHON, "rq", None, ANY_TRANSACTION),
    (RUBY, "sidekiq", None, ANY_TRANSACTION),
    (RUBY, "sidekiq", "{s}", TRUSTED),
    (NODE, "bullmq", None, UNSHARDED),
    (NODE, "bullmq", "{q}", SHARDED),
    (NODE, "bull", None, UNSHARDED),
    (NODE, "bull", "{q}", SHARDED),
    (NODE, "bee-queue", None, UNSHARDED),
    (NODE, "bee-queue", "{q}", SHARDED),
    (NODE, "node-resque", None, UNSHARDED),
    (NODE, "node-resque", "{r}", SHARDED),
    (NODE, "rsmq", None, UNSHARDED),
    (NODE, "rsmq", "{r}", UNSHARDED),
    (FRAMEWORK, "laravel", None, UNSHARDED),
    (FRAMEWORK, "laravel", "{default}", SHARDED),
    (FRAMEWORK, "symfony", "TagAwareAdapter", TARGETS),
    (FRAMEWORK, "symfony", "RedisTagAwareAdapter", SHARDED),
    (RAILS, "rails-RedisCacheStore", "text", TRUSTED),
    (DJANGO, "django-RedisCache", "text", ANY_TRANSACTION),
    (NODE, "keyv", None, TARGETS),
    (NODE, "keyv", {"many": True}, ANY_TRANSACTION),
    (NODE, "keyv", {"many": True, "namespace": "{k}"}, TRUSTED),
    (PYTHON, "django-redis", None, TRUSTED),
    (PYTHON, "django-redis", {"set_many": True}, ANY_TRANSACTION),
    (PYTHON, "Flask-Caching", None, TARGETS),
    (NODE, "connect-redis", None, TARGETS),
    (PHP, "phpredis", None, TRUSTED),
    (NODE, "redlock", None, TRUSTED),
    (NODE, "redlock", "several:", UNSHARDED),
    (NODE, "redlock", "{several}:", SHARDED),
    (NODE, "bottleneck", None, UNSHARDED),
    (NODE, "bottleneck", "{b}", SHARDED),
    (NODE, "rate-limiter-flexible", None, TRUSTED),
    (PYTHON, "limits", None, TRUSTED),
    (PYTHON, "limits", {"reset": True}, UNSHARDED),
    (NODE, "@socket.io/redis-adapter", None, TRUSTED),
    (PYTHON, "channels-redis", None, UNSHARDED),
    (PYTHON, "channels-redis", {"prefix": "{a}", "flush": True}, SHARDED),
    (PYTHON, "channels-redis", {"pubsub": True}, TRUSTED),
    (SERVER, "mediawiki-redis", None, UNSHARDED),
    (SERVER, "rspamd", None, UNSHARDED),
]

Trial = collections.namedtuple("Trial", "program name setting protocol", defaults=["redis"])
# Those above, and those that only codec_suite.py has.
ALL_TRIALS = [Trial(*row[:3]) for row in TRIALS] + [
    Trial(program, name, "text", protocol)
    for program, name, protocol, *_ in codec_suite.TRIALS
    if (program, name) not in [row[:2] for row in TRIALS]
]


class Stage(QuorumTest, ShardsTest):
    reads_failures = False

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
        if target == "byzantine":
            return self.byzantine(proxies="a")[0][0].proxy.address()
        # Fixed names put each key on the same server in every run.
        if target in ("async", "all"):
            shards = self.shard_servers(3)
            backends = [[{"address": one.address, "shard": str(n)} for one in shard] for n, shard in enumerate(shards)]
            return self.found_with_shards(shards, target, backends=backends)[0].proxy.address()
        servers = [self.redis() for _ in range(1 if target == "one" else 3)]
        backends = [{"address": one.address, "name": str(n)} for n, one in enumerate(servers)]
        return self.quorate({"p": {"backends": backends}}).address()

    def run_trial(self, address, program, name, setting, protocol="redis"):
        """Empties the server or pool at `address`, and runs a Trial there.
        Returns (the application's version, its complaint or None, its error replies, its data)."""
        with Resp(address) as client:
            client.send_raw(b"FLUSHALL\r\n" if protocol == "redis" else b"flush_all\r\n")
            self.assertIn(client.file.readline(), (b"+OK\r\n", b"OK\r\n"))
        words = [] if setting is None else [setting if isinstance(setting, str) else json.dumps(setting)]
        with contextlib.closing(ErrorTap(address)) as tap:
            child = self.spawn(
                [program[0], os.path.join(HERE, "applications", program[1]), name, harness.HOST, str(tap.port), *words],
                self.path(f"trial-{len(self.children)}.log"),
            )
            end = time.monotonic() + (180 if program == SERVER else 60) * harness.TIME_FACTOR
            while (code := child.process.poll()) is None and time.monotonic() < end:
                if program != SERVER and any("CROSSSLOT" in one or "consistency is" in one for one in tap.errors):
                    end = min(end, time.monotonic() + 3)  # some applications repeat the command for ever
                time.sleep(0.05)
            child.kill()
        lines = child.log().splitlines() or [""]
        complaints = [line for line in lines if line.startswith("fails:")]
        if code != 0:
            complaints.append("the work was not done in time" if code is None else lines[-1])
        errors = [one for one in tap.errors if not one.startswith("NOSCRIPT")]
        data = data_at(address) if protocol == "redis" and program != SERVER else collections.Counter()
        return lines[0].removeprefix("version: "), "; ".join(complaints) or None, errors, data


def run_trials(target, trials):
    """Returns the result of Stage.run_trial() for each trial."""
    stage = Stage()
    stage.setUp()
    try:
        address = stage.start(target)
        return [stage.run_trial(address, *trial[:3]) for trial in trials]
    finally:
        if not stage.doCleanups():
            sys.exit(f"quorate failed in the target {target}")


def judge(run, direct):
    """Returns the word for the table, and the reason unless the application works."""
    (_, complaint, errors, data), (_, _, usual_errors, usual_data) = run, direct
    if refusals := [one for one in errors if one not in usual_errors]:
        return "refused", f"{refusals[0]:.130}; the application says: {complaint or 'nothing':.130}"
    if complaint or data != usual_data:
        return "wrong", complaint or f"has {list(data - usual_data)[:3]}, and lacks {list(usual_data - data)[:3]}"
    return "works", None


def main():
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--name", nargs="+", choices=sorted({trial[1] for trial in TRIALS}))
    arguments.add_argument("--target", nargs="+", default=TARGETS, choices=TARGETS)
    given = arguments.parse_args()
    trials = [trial for trial in TRIALS if not given.name or trial[1] in given.name]
    runs = {target: run_trials(target, trials) for target in ("direct", *given.target)}
    print(f"| application | setting | {' | '.join(given.target)} |")
    print("|---" * (2 + len(given.target)) + "|", flush=True)
    errors, unexpected = [], []
    for number, (_, name, setting, works_at) in enumerate(trials):
        direct, results = runs["direct"][number], []
        for target in given.target:
            result, reason = judge(runs[target][number], direct)
            results.append(result)
            trial = f"{target}: {name} with {setting or 'its defaults'}"
            if reason is not None:
                errors.append(f"{trial}: {reason}")
            if result != ("works" if target in works_at else "refused"):
                unexpected.append(f"{trial}: {result}")
        print(f"| {name} {direct[0]} | {setting or ''} | {' | '.join(results)} |")
    print("", *errors, sep="\n")
    print(f"{len(unexpected)} results are unexpected", *unexpected, sep="\n  ")
    return 1 if unexpected else 0


if __name__ == "__main__":
    sys.exit(main())
