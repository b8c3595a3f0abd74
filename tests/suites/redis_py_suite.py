"""Runs redis-py's own tests against a server, and against quorate in front of such servers. Prints a
table of the files for each run, and each test whose result differs through quorate. Fails if a
difference is not in redis_py_suite_expected.txt.

    redis_py_suite.py --sources FOLDER [--run NAME …] [--file NAME …] [--target NAME …]

targets.py describes the targets. "near" must give the results of "one".

Tests of Redis Cluster, Sentinel, Redis Stack, TLS and replicas are skipped, as are files that use
no server or need Azure's library. The newest tests in Debian are those of 6.4.0. conda-forge has a
newer library without its tests, so the runs in RESP3 use that library with the tests of 6.4.0.
"""

import argparse
import concurrent.futures
import multiprocessing
import os
import shutil
import subprocess
import sys
import tempfile
import unittest
import xml.etree.ElementTree

sys.path.insert(0, os.path.join(os.path.dirname(os.path.abspath(__file__)), "../integration"))
import expectations  # noqa: E402
import harness  # noqa: E402
import sources  # noqa: E402
from targets import MODES, Stage  # noqa: E402

FILES = """commands hash vsets pipeline pubsub lock scripting function encoding connection connection_pool
monitor multiprocessing cache command_parser retry asyncio/test_commands asyncio/test_hash
asyncio/test_vsets asyncio/test_pipeline asyncio/test_pubsub asyncio/test_lock asyncio/test_scripting
asyncio/test_encoding asyncio/test_connection asyncio/test_connection_pool asyncio/test_monitor
asyncio/test_retry asyncio/test_cwe_404""".split()
HAS_FIXED_PORT = {"asyncio/test_cwe_404"}  # the other files run against several targets at once
TARGETS = ["direct", "one", "three", "near", *MODES]
# By name: a function that returns the server's program, the version of RESP, and the targets.
RUNS = {
    "redis-7.0": (lambda: "redis-server", 2, TARGETS),
    "redis-8.8": (lambda: harness.newer_redis("8.8"), 2, ["direct", "one"]),
    "redis-8.8-resp3": (lambda: harness.newer_redis("8.8"), 3, ["direct", "one", "near"]),
    "valkey-9.1": (harness.valkey, 2, ["direct", "one"]),
    "valkey-9.1-resp3": (harness.valkey, 3, ["direct", "one"]),
}
REFUSED_BY_MODE = "whose consistency is"
MARKS = "not onlycluster and not redismod and not ssl and not cp_integration and not replica"
SETTINGS = f"""[pytest]
asyncio_mode = auto
# The default style parses the library's source for each failure, which takes seconds.
addopts = --tb=native
timeout = {30 * harness.TIME_FACTOR}
markers = redismod
    pipeline
    onlycluster
    onlynoncluster
    ssl
    asyncio
    replica
    experimental
    cp_integration
"""


def run_file(tests, library, name, program, protocol, target, log):
    """Returns {test: (result, message)}. Writes the transcript to `log`."""
    stage = Stage("--enable-debug-command", "yes", program=program)
    stage.setUp()
    try:
        address = stage.start(target)
        found = stage.path("found.xml")
        tree = stage.path("tree")  # has no library beside the tests
        shutil.copytree(tests, os.path.join(tree, "tests"))
        settings = stage.write("pytest.ini", SETTINGS)
        path = name.replace("asyncio/", "tests/test_asyncio/") if "/" in name else f"tests/test_{name}"
        with open(log, "w") as transcript:
            subprocess.run(
                [
                    sys.executable,
                    "-B",
                    "-m",
                    "pytest",
                    "-q",
                    "-p",
                    "no:cacheprovider",
                    "-c",
                    settings,
                    "--rootdir",
                    tree,
                    "--junitxml",
                    found,
                    "-m",
                    MARKS,
                    "--redis-url",
                    f"redis://{address}/0",
                    "--redis-mod-url",
                    f"redis://{address}/0",
                    f"--protocol={protocol}",
                    f"{path}.py",
                ],
                cwd=tree,
                env=dict(os.environ, PYTHONPATH=library),
                stdout=transcript,
                stderr=subprocess.STDOUT,
                check=False,
                timeout=1800 * harness.TIME_FACTOR,
                preexec_fn=harness.die_with_parent,
            )
        cases = list(xml.etree.ElementTree.parse(found).iter("testcase"))
        for proxy in stage.proxies:
            proxy.check()
    finally:
        stage.doCleanups()
    ends = {}
    for case in cases:
        words = {child.tag: child.get("message", "").splitlines()[:1] for child in case}
        how = "failed" if words.keys() & {"failure", "error"} else "skipped" if "skipped" in words else "passed"
        why = "".join(sum(words.values(), []))
        ends[f"{case.get('classname')}.{case.get('name')}"] = "refused" if REFUSED_BY_MODE in why else how, why
    return ends


def compare(tree, run, files, chosen, logs):
    """Returns {difference: message} for one of RUNS. Prints its table."""
    find_program, protocol, targets = RUNS[run]
    targets = [target for target in targets if target in chosen]
    try:
        program = find_program()
        library = harness.newest_redis_py() if protocol == 3 else tree
    except unittest.SkipTest as missing:
        print(f"{run} did not run: {missing}\n")
        return {}
    print(f"| {run} | {' | '.join(targets)} |\n|---{'|---' * len(targets)}|", flush=True)
    sums = dict.fromkeys(targets, 0)
    differing = {}
    for name in files:
        # A spawned process has a harness.HOST of its own.
        with concurrent.futures.ProcessPoolExecutor(
            1 if name in HAS_FIXED_PORT else 4, multiprocessing.get_context("spawn")
        ) as pool:
            running = {
                target: pool.submit(
                    run_file,
                    os.path.join(tree, "tests"),
                    library,
                    name,
                    program,
                    protocol,
                    target,
                    os.path.join(logs, f"{run}-{name.replace('/', '_')}-{target}.log"),
                )
                for target in targets
            }
        ends = {target: one.result() for target, one in running.items()}
        passed = {target: sum(how == "passed" for how, _ in ends[target].values()) for target in targets}
        print(f"| {name} | {' | '.join(str(passed[one]) for one in targets)} |", flush=True)
        for target in targets:
            sums[target] += passed[target]
            for test, (without, _) in ends[targets[0]].items():
                how, why = ends[target].get(test, ("missing", ""))
                if without == "passed" and how != "passed":
                    differing[f"{run} {target}: {test}: {how}"] = why
    print(f"| all | {' | '.join(str(sums[one]) for one in targets)} |\n")
    print("".join(f"{test}: {why}\n" for test, why in differing.items()), flush=True)
    return differing


def main():
    arguments = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    arguments.add_argument("--sources", required=True)
    arguments.add_argument("--run", nargs="+", default=list(RUNS), choices=list(RUNS))
    arguments.add_argument("--file", nargs="+", default=FILES)
    arguments.add_argument("--target", nargs="+", default=TARGETS, choices=TARGETS)
    arguments.add_argument("--logs", help="a folder for the transcripts")
    given = arguments.parse_args()
    # Mirrors may no longer have bookworm's source package, and sid has the current client.
    tree = sources.fetch("python-redis", given.sources, "sid", "redis-py")
    if tree is None:
        return 1
    logs = given.logs or tempfile.mkdtemp(prefix="quorate-suite-")
    os.makedirs(logs, exist_ok=True)
    print(f"{os.path.basename(tree)}; transcripts: {logs}\n")
    differing = {}
    for run in given.run:
        differing |= compare(tree, run, given.file, given.target, logs)
    return expectations.judge(__file__, differing)


if __name__ == "__main__":
    sys.exit(main())
