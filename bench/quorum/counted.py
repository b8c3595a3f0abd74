"""Counts what a command on one key costs: bytes to the servers, commands that the servers run for
it, and the proxy's instructions, by callgrind. If QUORATE_BEFORE names an earlier program, that
program is counted, too."""
import os
import re

from harness import QUORATE, run, wait_until
from harness.resp import Error, Resp
from setting import VALUE, Setting, key_name, setting

KEYS = 256
LAPS = 8
PIPELINE = 16
COMMANDS = {
    "INCR": lambda key: ("INCR", key),
    "GET": lambda key: ("GET", key),
    "SET": lambda key: ("SET", key, b"x" * VALUE),
}


class Counted(Setting):
    """Its proxy runs under callgrind, which counts nothing until it is told to."""

    TIMES = {"election_timeout": "5s", "probe_timeout": "5s"}

    def build(self, proxies, program):
        self.program = self.write(
            "counted.sh",
            "#!/bin/sh\nexec valgrind -q --tool=callgrind "
            f'--instr-atstart=no --callgrind-out-file={self.path("counts")} '
            f'{program} "$@"\n',
        )
        os.chmod(self.program, 0o700)
        self.quorum_servers = [self.redis() for _ in range(3)]
        return self.serve(
            proxies,
            [one.address for one in self.quorum_servers],
            busy_timeout="60s",
            connect_timeout="10s",
            sweep_rate=1,
            slowlog_log_slower_than="10s",
        )

    def tell_callgrind(self, *order):
        done = run("vgdb", f"--pid={self.members[0].proxy.pid}", *order)
        if done.returncode != 0:
            raise SystemExit(f"vgdb failed: {done.stderr}")

    def instructions(self):
        """Returns the proxy's instructions since the last order "zero"."""
        self.tell_callgrind("dump")
        (name,) = [one for one in os.listdir(self.folder) if one.startswith("counts.")]
        with open(self.path(name), encoding="ascii", errors="replace") as file:
            total = int(re.search(r"^totals: (\d+)", file.read(), re.M)[1])
        os.remove(self.path(name))
        return total

    def work_of_servers(self):
        """Returns the bytes that all servers have received, and the commands that they have run."""
        text = b""
        for server in self.quorum_servers:
            with Resp(server.address) as client:
                text += client.ask("INFO", "stats")
        return [
            sum(map(int, re.findall(name + rb":(\d+)", text)))
            for name in (b"total_net_input_bytes", b"total_commands_processed")
        ]


def succeeds(client, command):
    return not any(
        isinstance(reply, Error)
        for first in range(0, KEYS, PIPELINE)
        for reply in client.ask_all([command(key_name(first + n)) for n in range(PIPELINE)])
    )


def count_once(on, client, command):
    """Returns None if a command has failed: a proxy that callgrind stalls may lose its slots."""
    wait_until(lambda: succeeds(client, command), "commands to succeed", 60)
    before = on.work_of_servers()
    on.tell_callgrind("zero")
    if not all(succeeds(client, command) for _ in range(LAPS)):
        return None
    totals = [*(b - a for a, b in zip(before, on.work_of_servers())), on.instructions()]
    return [total / (LAPS * KEYS) for total in totals]


def count(program, rounds):
    """Returns {command: (bytes, the servers' commands, the proxy's instructions)}. The least of the
    rounds counts, because work in the background can only add."""
    found = {}
    with setting(1, Counted, program=program) as on, Resp(on.members[0].proxy.address()) as client:
        wait_until(
            lambda: on.members[0].proxy.metric("quorate_replication_owned_slots") == 4096, "all slots to be owned"
        )
        on.tell_callgrind("instrumentation", "on")
        for name, command in COMMANDS.items():
            every = [
                wait_until(lambda: count_once(on, client, command), f"a round of {name}", 60) for _ in range(rounds)
            ]
            found[name] = [min(column) for column in zip(*every)]
    return found


def measure(rounds):
    programs = {"before": os.environ.get("QUORATE_BEFORE"), "now": QUORATE}
    return {when: count(os.path.abspath(program), rounds) for when, program in programs.items() if program}
