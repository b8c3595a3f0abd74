"""Runs memcached's own tests (t/*.t) and memccapable against memcached, and against quorate with
one and with three backends. Prints a table of the files that differ, and each assertion that fails
only through quorate. Fails if a difference is not in memcached_suite_expected.txt.

    memcached_suite.py --sources FOLDER [--file NAME …] [--target direct one three]

memccapable also runs against an `async` pool.
Each file has a time limit. The files themselves decide whether to test TLS, the SASL library,
extstore's disk and server internals.
"""

import argparse
import contextlib
import glob
import os
import re
import signal
import subprocess
import sys
import tempfile

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../integration"))
import expectations  # noqa: E402
import harness  # noqa: E402
import sources  # noqa: E402
from targets import Stage  # noqa: E402

HERE = os.path.dirname(os.path.abspath(__file__))
LINE = re.compile(r"^(ok|not ok) (\d+)(?: - (.*))?$")
BACKENDS = {"direct": 0, "one": 1, "three": 3}
LISTENS_EVERYWHERE = "stats-conns.t"  # listens on 0.0.0.0, so runs only on request


def prepare(tree):
    """Creates the files that the tests expect from a memcached build."""
    program = os.path.join(tree, "memcached-debug")
    if not os.path.lexists(program):
        os.symlink(os.path.join(HERE, "memcached_behind_quorate"), program)
    timed = os.path.join(tree, "timedrun")
    if not os.path.exists(timed):
        subprocess.run(["cc", "-o", timed, os.path.join(tree, "timedrun.c")], check=True, capture_output=True)


def run_file(tree, name, target, seconds):
    program = harness.QUORATE if BACKENDS[target] else ""
    environment = dict(os.environ, QUORATE=program, QUORATE_BACKENDS=str(BACKENDS[target]))
    with subprocess.Popen(
        ["perl", f"t/{name}"],
        cwd=tree,
        env=environment,
        text=True,
        errors="replace",
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        start_new_session=True,
        preexec_fn=harness.die_with_parent,
    ) as test:
        try:
            text = test.communicate(timeout=seconds)[0]
        except subprocess.TimeoutExpired as late:
            text = (late.stdout or b"").decode(errors="replace") + "\nTIMEOUT\n"
        finally:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(test.pid, signal.SIGKILL)  # also kills the test's servers
            for left in glob.glob(f"/tmp/*.{test.pid}.*"):  # files left by the servers
                os.unlink(left)
    ends = {}
    for line in text.splitlines():
        found = LINE.match(line)
        if found:
            ends[found.group(2)] = (found.group(1) == "ok", found.group(3) or "")
    return ends, text


def differences(name, target, direct, through, text):
    """Returns a line for each assertion that fails only in `through`, and a line if the file stops
    early. `direct` and `through` are results of run_file(). The number of assertions in some files
    varies between runs."""
    lines = [
        f"{target}: {name}: not ok {number}: {what}"
        for number, (good, what) in direct.items()
        if good and not through.get(number, (True,))[0]
    ]
    missing = [number for number, (good, _) in direct.items() if good and number not in through]
    if missing and not re.search(rf"^1\.\.{len(through)}$", text, re.MULTILINE):
        lines.append(f"{target}: {name}: stops before {missing[0]}")
    return lines


def capabilities(target):
    """Returns how many of memccapable's tests pass, and which tests fail."""
    stage = Stage()
    stage.setUp()
    try:
        address = stage.start_memcached(target)
        host, port = address.rsplit(":", 1)
        done = subprocess.run(
            ["memccapable", "-h", host, "-p", port],
            text=True,
            timeout=120,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            check=False,
        )
        return [line for line in done.stdout.splitlines() if line.endswith("[pass]")], [
            line for line in done.stdout.splitlines() if "[FAIL]" in line
        ]
    finally:
        stage.doCleanups()


def main():
    words = argparse.ArgumentParser()
    words.add_argument("--sources", required=True)
    words.add_argument("--file", nargs="*")
    words.add_argument("--target", nargs="*", default=list(BACKENDS))
    words.add_argument("--seconds", type=int, default=120)
    words.add_argument("--logs")
    asked = words.parse_args()
    differing = []
    for target in (*asked.target, "async"):
        passed, failed = capabilities(target)
        print(f"memccapable, {target}: {len(passed)} pass, {len(failed)} fail", *failed, sep="\n  ")
        differing += [f"{target}: memccapable: {line}" for line in failed]
    tree = sources.fetch("memcached", asked.sources)
    if tree is None:
        return 1
    prepare(tree)
    logs = asked.logs or tempfile.mkdtemp(prefix="quorate-suite-")
    os.makedirs(logs, exist_ok=True)
    files = asked.file or sorted(
        name for name in os.listdir(os.path.join(tree, "t")) if name.endswith(".t") and name != LISTENS_EVERYWHERE
    )
    totals = dict.fromkeys(asked.target, 0)
    print(f"transcripts: {logs}\n\n| file | " + " | ".join(asked.target) + " |")
    print("|---" * (1 + len(asked.target)) + "|", flush=True)
    for name in files:
        ends, texts = {}, {}
        for target in asked.target:
            ends[target], texts[target] = run_file(tree, name, target, asked.seconds)
            with open(os.path.join(logs, f"{name}-{target}.log"), "w") as file:
                file.write(texts[target])
        passed = {t: sum(good for good, _ in e.values()) for t, e in ends.items()}
        for target, count in passed.items():
            totals[target] += count
        if len(set(passed.values())) > 1:
            print(f"| {name} | " + " | ".join(str(passed[t]) for t in asked.target) + " |", flush=True)
        for target in ends:
            differing += differences(name, target, ends.get("direct", {}), ends[target], texts[target])
    print("| all | " + " | ".join(str(totals[t]) for t in asked.target) + " |\n")
    print("\n".join(differing))
    return expectations.judge(__file__, differing)


if __name__ == "__main__":
    sys.exit(main())
