"""Runs the processes of one client library or job queue, and records what they see.

A program is called as PROGRAM NAME ROLE DISCOVERY KEY ADDRESS…. In the role "send", it runs each line
"OPERATION NUMBER" of its input once. The role "work" takes jobs, and "subscribe" takes messages.
After an exception, each role waits for a second and goes on. A program prints these lines:

    > version TEXT
    > ok NUMBER          the operation has succeeded
    > exception TEXT     a call of the library has failed
    > got NUMBER         a job or a message has arrived
    > logged TEXT        the library has reported an error that it handles itself
    > timeout            the library's own timeout has ended a wait for a reply
"""
import collections
import os
import subprocess
import sys
import time

from harness import newest_redis_py

PROGRAMS = os.path.join(os.path.dirname(os.path.abspath(__file__)), "programs")
NODE, PYTHON, RUBY = ("node", "clients.js"), (sys.executable, "clients.py"), ("ruby", "clients.rb")
LIBRARIES = {
    "ioredis": NODE,
    "node-redis": NODE,
    "redis-py": PYTHON,
    "redis-rb": RUBY,
    "phpredis": ("php", "clients.php"),
}
QUEUES = {"Celery": PYTHON, "RQ": PYTHON, "Sidekiq": RUBY, "BullMQ": NODE}
WITHOUT_CLUSTER = ("Celery", "RQ", "Sidekiq")

# How often each write appends its number to the list KEY.
WRITES = {"write": 1, "pipeline": 2, "transaction": 2, "script": 1}
RECEIVERS = {"job": "work", "message": "subscribe"}


class Application:
    def __init__(self, service, launcher, name, load, at):
        """`load` is "busy" or "idle". `at` is the number of the application's proxy."""
        self.service, self.launcher, self.name, self.load, self.at = service, launcher, name, load, at
        self.key = f"{service.tag}{name}-{load}"
        self.operations = ["job"] if name in QUEUES else [*WRITES, *RECEIVERS]
        self.version = None
        self.fault = None  # the number of the current fault
        self.events = []  # (fault, kind, text)
        self.sent = []  # (fault, operation) by number
        self.sent_at, self.unanswered = 0, 0
        self.accepted, self.got = set(), collections.Counter()
        self.children, self.logs, self.latest = {}, {}, {}  # by role; `latest` is a number
        for role in ["send", *filter(None, map(RECEIVERS.get, self.operations))]:
            self.start(role)
            self.logs[role] = service.enterContext(open(self.children[role].log_path, "rb"))
            self.latest[role] = -1

    def start(self, role):
        interpreter, program = (LIBRARIES | QUEUES)[self.name]
        variables = [f"PYTHONPATH={newest_redis_py()}"] if self.name == "redis-py" else []
        self.children[role] = self.service.spawn(
            [
                self.launcher,
                *variables,
                interpreter,
                os.path.join(PROGRAMS, program),
                self.name,
                role,
                self.service.discovery,
                self.key,
                *self.service.addresses(self.at),
            ],
            self.service.path(f"{self.name}-{self.load}-{role}.log"),
            stdin=subprocess.PIPE,
        )
        if role == "send":
            self.unanswered = 0

    def restart(self, role, why):
        self.children[role].kill()
        self.read_log(role)
        self.events.append((self.fault, why, f"{role}: exit code {self.children[role].process.returncode}"))
        self.start(role)

    def send(self, times):
        """Hands each operation `times` times to the sender."""
        operations = self.operations * times
        lines = "".join(f"{one} {number}\n" for number, one in enumerate(operations, len(self.sent)))
        self.sent += [(self.fault, one) for one in operations]
        self.sent_at = time.monotonic()
        self.unanswered += len(operations)
        try:
            os.write(self.children["send"].process.stdin.fileno(), lines.encode())
        except BrokenPipeError:  # supervise() counts the exit
            pass

    def send_every(self, seconds):
        if not self.unanswered and time.monotonic() > self.sent_at + seconds:
            self.send(1)

    def supervise(self):
        for role, child in self.children.items():
            self.read_log(role)
            if not child.runs():
                self.restart(role, "exit")

    def read_log(self, role):
        *lines, unfinished = self.logs[role].read().split(b"\n")
        self.logs[role].seek(-len(unfinished), os.SEEK_CUR)
        for line in lines:
            if not line.startswith(b"> "):
                continue
            kind, _, text = line[2:].decode(errors="replace").partition(" ")
            if role == "send" and kind in ("ok", "exception"):
                self.unanswered -= 1
            if kind in ("ok", "got"):
                (self.accepted if kind == "ok" else self.got).update([int(text)])
                self.latest[role] = max(self.latest[role], int(text))
            elif kind == "version":
                self.version = text
            else:
                self.events.append((self.fault, kind, f"{role}: {text[:200]}"))

    def roles_behind(self, number):
        """Returns the roles that have not reached the operation `number`; only the sender, if it has not."""
        roles = [role for role, latest in self.latest.items() if latest < number]
        return ["send"] if "send" in roles else roles

    def result(self, written, end):
        """`written` is the list KEY. Only operations below the number `end` count."""
        found = self.got + collections.Counter(map(int, written))
        events, accepted = list(self.events), 0
        for number, (fault, operation) in enumerate(self.sent[:end]):
            expected, what = WRITES.get(operation, 1), "write" if operation in WRITES else operation
            accepted += fault is not None and number in self.accepted
            if found[number] > expected:
                events.append((fault, f"doubled {what}", f"{operation} {number}"))
            elif found[number] < expected and number in self.accepted:
                events.append((fault, f"lost {what}", f"{operation} {number}"))
        return {
            "name": self.name,
            "version": self.version,
            "load": self.load,
            "at": self.at,
            "accepted": accepted,
            "events": [one for one in events if one[0] is not None],
        }
