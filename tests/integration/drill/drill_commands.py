"""Helpers for tests that type `quorate drill …`."""

import json
import os
import pty
import subprocess

from harness import QUORATE, TIME_FACTOR, die_with_parent, run, wait_until
from harness.cluster import ClusterTest

# A busy machine may stall or fail commands at any time, so most tests allow that.
LENIENT = ("--max-pause", "1m", "--max-errors", "100%")
QUICK = ("--warm-up", "300ms", "--yes")


def admins(*proxies):
    return [word for one in proxies for word in ("--admin", one.admin)]


class Running:
    """A drill in the background. It prints its report as JSON."""

    def __init__(self, test, words):
        self.stdout, self.stderr = (test.path(f"drill-{len(test.children)}.{end}") for end in ("out", "err"))
        self.child = test.spawn(
            ["sh", "-c", 'exec "$@" > "$0"', self.stdout, QUORATE, "drill", *words, "-o", "json"],
            self.stderr,
            env=test.env,
            cwd=test.folder,
        )

    def wait_for(self, words):
        wait_until(lambda: words in self.child.log() or not self.child.runs(), words, 60)
        if words not in self.child.log():
            raise AssertionError(f"the drill has ended without {words!r}:\n{self.child.log()}")
        return self

    def result(self):
        """Returns the exit code and the report."""
        wait_until(lambda: not self.child.runs(), "the drill to end", 120)
        with open(self.stdout) as file:
            return self.child.process.returncode, json.loads(file.read() or "null")


class DrillCommandTest(ClusterTest):
    def drill(self, *words, code=0):
        done = run(QUORATE, "drill", *words, env=self.env, cwd=self.folder, stdin="", timeout=180)
        self.assertEqual(done.returncode, code, done.stdout + done.stderr)
        return done

    def report(self, *words, code=0):
        return json.loads(self.drill(*words, *QUICK, "-o", "json", code=code).stdout)

    def begin(self, *words):
        """Returns a drill whose first fault has begun."""
        return Running(self, [*words, *QUICK]).wait_for("fault began")

    def on_terminal(self, reply, *words):
        """Returns the exit code and the screen of a drill whose question gets `reply`."""
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        with subprocess.Popen(
            [QUORATE, "drill", *words],
            stdin=theirs,
            stdout=theirs,
            stderr=theirs,
            env=self.env,
            cwd=self.folder,
            preexec_fn=die_with_parent,
        ) as child:
            os.close(theirs)
            os.write(ours, reply)
            screen = b""
            try:
                while piece := os.read(ours, 4096):
                    screen += piece
            except OSError:  # the terminal has no process left
                pass
            return child.wait(60 * TIME_FACTOR), screen.decode()

    def text_of(self, name):
        """Returns the text of a file in the test's folder, or "" if there is none."""
        if not os.path.exists(self.path(name)):
            return ""
        with open(self.path(name)) as file:
            return file.read()

    def wait_until_ready_for_drills(self, members):
        def is_ready(page):
            return (
                page["cluster"]["cluster_version"] == page["cluster"]["known_cluster_version"]
                and not any(one["id"].startswith("member_down") for one in page["incidents"]["active"])
                and all(pool["healthy"] for pool in page["pools"])
            )

        wait_until(
            lambda: all(is_ready(one.proxy.status()) for one in members),
            "the newest cluster version, every member, and every pool to be healthy",
            60,
        )
