"""Does what the pages in docs/tutorials say: saves their files, and types their commands.

Only the host changes: each run has its own loopback address. A reader types more slowly than this
test, so a command is repeated until it succeeds, and prints what the page shows."""

import glob
import os
import re
import time

from harness import HOST, QUORATE, REPORTS, Test, main, run, slow, wait_until
from harness.guides import DOCS, Guide


def on_own_host(text):
    return text.replace("127.0.0.1", HOST)


class Tutorials(Test):
    def setUp(self):
        super().setUp()
        os.mkdir(self.path("bin"))
        os.symlink(QUORATE, self.path("bin/quorate"))
        self.env.update(PATH=f"{self.folder}/bin:{self.env['PATH']}", QUORATE_ADMIN=f"{HOST}:9180")

    def start(self, command, variable):
        log = self.path(f"job-{len(self.children)}.log")
        child = self.spawn(["bash", "-c", f"exec env {command}"], log, env=self.env, cwd=self.folder)
        if variable:
            self.env[variable] = str(child.pid)

    def type(self, command, shown):
        """The last line of `shown` may be "…", which stands for any further output."""
        script = command.replace("redis-cli", f"redis-cli -h {HOST} --no-raw")  # as on a terminal
        pattern = re.escape(shown or "…\n").replace(re.escape("…\n"), ".*")
        done = None

        def works():
            nonlocal done
            if done:
                time.sleep(0.1)
            done = run("bash", "-o", "pipefail", "-c", script, env=self.env, cwd=self.folder)
            return done.returncode == 0 and re.fullmatch(pattern, done.stdout, re.S)

        try:
            wait_until(works, command, 60)
        except AssertionError:
            self.fail(f"$ {command}\n{done.stdout}{done.stderr}exit code {done.returncode}; the page shows:\n{shown}")

    def follow(self, name):
        guide = Guide("tutorials", name)
        for file, text in guide.files().items():
            self.write(file, on_own_host(text))
        self.assertGreater(len(guide.commands()), 10)
        for command, shown in guide.commands():
            command = on_own_host(command)
            if job := re.fullmatch(r"(.*) &(?: (\w+)=\$!)?", command):
                self.start(*job.groups())
            elif exported := re.fullmatch(r"export (\w+)=(\S+)", command):
                self.env[exported[1]] = exported[2]
            else:
                self.type(command, on_own_host(shown))
        for path in glob.glob(self.path("*.log")):
            with open(path, errors="replace") as file:
                self.assertNotRegex(file.read(), REPORTS)

    def test_each_tutorial_has_a_test(self):
        self.assertEqual(
            sorted(os.listdir(os.path.join(DOCS, "tutorials"))), ["failover.md", "sidecars.md", "twemproxy.md"]
        )

    @slow
    def test_one_redis_gets_a_replica_and_failover(self):
        self.follow("failover.md")

    def test_twemproxy_is_replaced_without_a_miss(self):
        self.follow("twemproxy.md")

    @slow
    def test_three_sidecars_share_a_quorum_pool(self):
        self.follow("sidecars.md")


if __name__ == "__main__":
    main()
