"""Follows a page of docs/ as a reader does: saves its files, and types its commands into one shell.

A `console` block has commands behind "$ ", each with its output if the page shows one. An indented
line continues a command. A block that begins with "# NAME.EXT" is a file, and one that begins with
"# add to NAME.EXT" is its further text. Only addresses change: each run has its own loopback address.
"""

import os
import re
import select
import signal
import subprocess
import textwrap
import time
from pathlib import Path

from harness import HOST, QUORATE, REPORTS, SOURCE, TIME_FACTOR, wait_until

DOCS = os.path.join(SOURCE, "docs")


class Guide:
    def __init__(self, *path):
        self.text = Path(DOCS, *path).read_text()
        fenced = re.findall(r"^ *```(\w*)\n(.*?)^ *```", self.text, re.S | re.M)
        self.fenced = [(language, textwrap.dedent(text)) for language, text in fenced]

    def blocks(self, language):
        """Returns the text of each fenced block of this language, in the order of the page."""
        return [text for its, text in self.fenced if its == language]

    def steps(self):
        """Returns ("type", command, shown output), and (mode of open(), name, text) for each file."""
        steps = []
        for language, text in self.fenced:
            if language == "console":
                commands = re.findall(r"^\$ (.*(?:\n    .*)*)\n((?:[^$].*\n)*)", text, re.M)
                steps += [("type", *one) for one in commands]
            elif file := re.match(r"# (add to )?(\w+\.\w+)\n", text):
                steps.append(("a" if file[1] else "w", file[2], text))
            elif language == "toml":
                raise AssertionError(f"no test can use a file without a name:\n{text}")
        return steps


def follows(page):
    """Marks the case that follows this page."""

    def mark(case):
        case.page = page
        return case

    return mark


def unfollowed_pages(tests, folder):
    """Returns the pages of the folder that no case of the class `tests` follows."""
    followed = {getattr(case, "page", None) for case in vars(tests).values()}
    return {f"{folder}/{name}" for name in os.listdir(os.path.join(DOCS, folder))} - followed


class Reader:
    """The reader of the page that the running case follows. The case fails unless it reaches the
    page's end. `addresses` has the test's server for each address of the page. With `hosts`, the shell
    runs on the first of these Hosts, and no address changes."""

    def __init__(self, test, addresses=(), hosts=None):
        self.test, self.hosts = test, hosts
        page = getattr(getattr(test, test._testMethodName), "page", None)
        self.steps = Guide(page).steps() if page else []
        self.addresses = {} if hosts else {**dict(addresses), "127.0.0.1": HOST}
        self.folder = Path(test.folder, "reader")
        (self.folder / "bin").mkdir(parents=True)
        (self.folder / "bin/quorate").symlink_to(QUORATE)
        self.output = self.folder / "bin/stdout", self.folder / "bin/stderr"
        env = dict(test.env, PATH=f"{self.folder}/bin:{test.env['PATH']}", QUORATE_ADMIN=f"{HOST}:9180")
        self.shell = subprocess.Popen(
            [*(hosts.shell if hosts else ()), "bash", "-o", "pipefail"],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.DEVNULL,
            env=hosts.env if hosts else env,
            bufsize=0,
            start_new_session=True,
        )
        test.addCleanup(self._end)
        # The shell ends with its input, so its jobs die with the test. redis-cli prints as on a terminal.
        self.must(f"trap 'kill -9 0' EXIT; cd {self.folder}")
        self.must(f'redis-cli() {{ command redis-cli {self.translated("-h 127.0.0.1")} --no-raw "$@"; }}')

    def _end(self):
        os.killpg(self.shell.pid, signal.SIGKILL)
        self.shell.communicate()
        for log in self.folder.glob("*.log"):
            self.test.assertNotRegex(log.read_text(errors="replace"), REPORTS)
        self.test.assertFalse(self.steps, "the case has not reached the end of its page")

    def translated(self, text):
        for theirs, ours in self.addresses.items():
            text = text.replace(theirs, ours)
        return text

    def _send(self, command, stdin="/dev/null"):
        for file in self.output:
            file.unlink(missing_ok=True)  # an earlier job keeps its own
        self.shell.stdin.write(f"{{ {command}\n}} > {self.output[0]} 2> {self.output[1]} < {stdin}; echo $?\n".encode())

    def _printed(self):
        return [file.read_text(errors="replace") if file.exists() else "" for file in self.output]

    def _has_ended(self, seconds=0):
        return bool(select.select([self.shell.stdout], [], [], seconds * TIME_FACTOR)[0])

    def _result(self, command):
        self.test.assertTrue(self._has_ended(90), f"{command} does not end:\n{self._printed()}")
        return subprocess.CompletedProcess(command, int(self.shell.stdout.readline()), *self._printed())

    def run(self, command):
        """Returns the result of a command that is not on the page."""
        self._send(command)
        return self._result(command)

    def must(self, command):
        done = self.run(command)
        self.test.assertEqual(done.returncode, 0, f"$ {command}\n{done.stdout}{done.stderr}")
        return done.stdout

    def wait_until_ready(self):
        for ssh in [f"ssh {host}" for host in self.hosts.serving()] if self.hosts else [""]:
            wait_until(lambda: self.run(f"{ssh} quorate health").returncode == 0, f"{ssh} quorate health", 40)

    def _next_command(self):
        """Saves the files before the next command. Returns it with its output, and leaves it in `steps`."""
        while self.steps[0][0] != "type":
            mode, name, text = self.steps.pop(0)
            with open(self.folder / name, mode) as file:
                file.write(self.translated(text))
        return self.steps[0][1:]

    def _type(self):
        """A reader types more slowly than this test. So a command is repeated until it succeeds, and
        prints what the page shows. The line "…" stands for any further output."""
        command, shown = map(self.translated, self._next_command())
        file = self.folder / "quorate.toml"
        if "quorate run" in command and not self.hosts and "\n[admin]" not in file.read_text():
            file.write_text(file.read_text() + f'[admin]\nlisten = "{HOST}:9180"\n')
        if command == "quorate status":
            self.wait_until_ready()
        if self.hosts:  # a loop fails if one of its commands does
            command = command.replace("; done", " || return; done")
            if command.startswith("for "):
                command = f"loop() {{ {command}; }}; loop"
        pattern = re.escape(shown or "…\n").replace(re.escape("…\n"), ".*")
        deadline = time.monotonic() + 40 * TIME_FACTOR
        while (done := self.run(command)).returncode != 0 or not re.fullmatch(pattern, done.stdout, re.S):
            if time.monotonic() > deadline or re.search(r"upgrade|systemctl", command):
                self.steps.clear()
                self.test.fail(f"$ {command}\n{done.stdout}{done.stderr}exit code {done.returncode}; not:\n{shown}")
            time.sleep(0.1)
        self.steps.pop(0)

    def until(self, words):
        """Goes on, and stops before the next command that has these words."""
        while words not in self._next_command()[0]:
            self._type()

    def through(self, words):
        """Goes on, and stops after the next command that has these words."""
        self.until(words)
        self._type()

    def to_the_end(self):
        while self.steps:
            self._type()

    def interact(self, words, awaited, before_enter):
        """Types the next command that has these words. When it has printed `awaited`, calls
        before_enter(), and presses Enter."""
        self.until(words)
        command, keys = self.translated(self.steps.pop(0)[1]), self.folder / f"bin/keys-{len(self.steps)}"
        os.mkfifo(keys)
        self._send(command, keys)
        with open(keys, "wb", buffering=0) as keyboard:
            wait_until(lambda: awaited in "".join(self._printed()) or self._has_ended(), awaited, 60)
            self.test.assertFalse(self._has_ended(), self._printed())
            before_enter()
            keyboard.write(b"\n")
            done = self._result(command)
        self.test.assertEqual(done.returncode, 0, done.stdout + done.stderr)
