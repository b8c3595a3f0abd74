"""Runs Redis' own test suite, in its external-server mode, against redis-server, and against
the pools in TARGETS (see targets.py). Prints a table of the units, and each test whose result
differs through quorate. Fails if a difference is not in redis_suite_expected.txt.

    redis_suite.py --sources FOLDER [--unit NAME …] [--target NAME …]

Each unit has its own servers, and is stopped if a test prints nothing within the time limit.
"""

import argparse
import collections
import os
import random
import re
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../integration"))
import expectations  # noqa: E402
import sources  # noqa: E402
from targets import Stage  # noqa: E402

UNITS = """dump auth protocol keyspace scan info info-command type/string type/incr type/list
type/list-2 type/list-3 type/set type/zset type/hash type/stream type/stream-cgroups sort expire
other multi quit acl acl-v2 latency-monitor pubsub pubsubshard slowlog scripting functions maxmemory
introspection introspection-2 limits obuf-limits bitops bitfield geo memefficiency hyperloglog
lazyfree wait pause querybuf pendingquerybuf tracking networking cluster client-eviction violations
replybufsize cluster-scripting""".split()

TARGETS = ["direct", "one", "three", "async", "all"]

# Two clients block without waiting for each other. If the second one wins, the whole unit hangs.
HAS_RACE = "BRPOPLPUSH with multiple blocked clients"

# These tests wait for -BUSY in reply to PING. With several servers, the proxy answers PING itself, so
# their script would run for ever and block later tests.
NEED_BUSY = ["/script timeout", "/^Timedout", "/test function kill$", "/kill not working on"]

# Three tests send DEBUG and FLUSHDB inside MULTI, are refused, and leave the transaction open. The last
# test expects the number of invalidations that a single server sends.
NOT_OVER_SEVERAL = [
    *NEED_BUSY,
    "/notification of lazy expired keys",
    "/flushdb tracking invalidation",
    "/EXEC is not logged",
    "/able to evacuate enough keys",
]

# These tests fail in a shard, and would break later tests: docs/reference/test-suites.md says why.
NOT_IN_A_SHARD = [
    *NEED_BUSY,
    "/SWAPDB",
    "/notifications: evicted events",
    "/DISCARD should not fail during OOM",
    "/Unblocked BLMOVE gets notification",
]
SKIPPED = {"three": NOT_OVER_SEVERAL, "async": NOT_IN_A_SHARD, "all": NOT_IN_A_SHARD}

# NOLOOP hides no write of a script (docs/reference/client-side-caching.md). The test would leave a reply
# unread, so the later tests of its client would no longer wait for their writes.
NOT_THROUGH_A_PROXY = "Invalid keys should not be tracked for scripts in NOLOOP mode"
REFUSED_BY_SHARD = "manages the replication of this pool"

LINE = re.compile(r"^\[(ok|err|exception|TIMEOUT)\]: (.*)$")
COLOR = re.compile(r"\x1b\[[0-9;]*m")


def run_unit(tree, unit, target, seconds):
    """Returns ({test: result}, the whole transcript)."""
    stage = Stage(
        "--enable-debug-command", "yes", "--enable-protected-configs", "yes", "--enable-module-command", "yes"
    )
    stage.setUp()
    try:
        # The suite keeps its server busy for seconds at a time, on purpose.
        address = stage.start(target, request_timeout="5m", eject_after=0)
        host, port = address.rsplit(":", 1)
        tags = "-needs:repl"
        command = [
            "tclsh",
            "tests/test_helper.tcl",
            "--host",
            host,
            "--port",
            port,
            "--single",
            f"unit/{unit}",
            "--timeout",
            str(seconds),
            "--clients",
            "1",
            "--dont-clean",
            "--durable",
            "--baseport",
            str(random.randrange(12000, 30000)),
        ]
        if target == "three":
            command.append("--singledb")
            tags += " -cluster:skip"
        for name in (HAS_RACE, *SKIPPED.get(target, [])):
            command += ["--skiptest", name]
        if target != "direct":
            command += ["--skiptest", NOT_THROUGH_A_PROXY]
        command += ["--tags", tags]
        done = subprocess.run(
            command,
            cwd=tree,
            text=True,
            errors="replace",
            check=False,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            timeout=seconds * 40,
        )
        text = COLOR.sub("", done.stdout)
    except subprocess.TimeoutExpired as late:
        text = COLOR.sub("", (late.stdout or b"").decode(errors="replace"))
    finally:
        for child in stage.children:
            child.kill()
        for one in stage.proxies:
            one.kill()
        stage.doCleanups()
    ends = {}
    seen = collections.Counter()
    lines = text.split("The End")[0].splitlines()  # failures are repeated after "The End"
    for line, reason in zip(lines, [*lines[1:], ""]):
        found = LINE.match(line)
        if not found:
            continue
        how, name = found.groups()
        if how == "ok":
            name = re.sub(r" \(\d+ ms\)$", "", name)
        elif how == "err":
            name = name.split(" in tests/")[0]
            how = "refused" if REFUSED_BY_SHARD in reason else how
        else:
            name = f"({how})"
        seen[name] += 1  # some tests run twice: with scripts and with functions
        ends[name if seen[name] == 1 else f"{name} (run {seen[name]})"] = how
    return ends, text


def main():
    words = argparse.ArgumentParser()
    words.add_argument("--sources", required=True)
    words.add_argument("--unit", nargs="*", default=UNITS)
    words.add_argument("--target", nargs="*", default=TARGETS)
    words.add_argument("--seconds", type=int, default=120)
    words.add_argument("--logs", help="a folder for the transcripts")
    asked = words.parse_args()
    tree = sources.fetch("redis", asked.sources)
    if tree is None:
        return 1
    for program in ("redis-server", "redis-cli", "redis-benchmark"):
        link = os.path.join(tree, "src", program)
        if not os.path.exists(link):
            os.symlink(f"/usr/bin/{program}", link)
    logs = asked.logs or tempfile.mkdtemp(prefix="quorate-suite-")
    os.makedirs(logs, exist_ok=True)
    totals = collections.Counter()
    print(f"transcripts: {logs}\n")
    print("| unit | " + " | ".join(asked.target) + " |")
    print("|---" * (1 + len(asked.target)) + "|", flush=True)
    differing = []
    for unit in asked.unit:
        ends = {}
        for target in asked.target:
            ends[target], text = run_unit(tree, unit, target, asked.seconds)
            with open(os.path.join(logs, f"{unit.replace('/', '_')}-{target}.log"), "w") as file:
                file.write(text)
        passed = {t: sum(how == "ok" for how in e.values()) for t, e in ends.items()}
        totals.update(passed)
        print(f"| {unit} | " + " | ".join(str(passed[t]) for t in asked.target) + " |", flush=True)
        for target, own in ends.items():
            if target == "direct" or "direct" not in ends:
                continue
            for name, how in own.items():
                if how != "ok" and ends["direct"].get(name) != how:
                    differing.append(f"{target}: {unit}: {how}: {name}")
            for name, how in ends["direct"].items():
                if how == "ok" and name not in own and target not in SKIPPED and name != NOT_THROUGH_A_PROXY:
                    differing.append(f"{target}: {unit}: not run: {name}")
    print("| all | " + " | ".join(str(totals[t]) for t in asked.target) + " |\n")
    print("\n".join(differing))
    if not totals.total():
        print("No test has passed: see the transcripts.")
        return 1
    return expectations.judge(__file__, differing)


if __name__ == "__main__":
    sys.exit(main())
