"""Runs one drill for each fault against a contender. All contenders get the same drill file. Its
`run` and `undo` ask this program through a named pipe, because only this program knows the servers
and the relays."""
import json
import os
import select
import shutil
import subprocess

from harness import QUORATE, die_with_parent
from stage import stage

SECONDS = 5
RATE = 500
FAULTS = {"kill": "kill -9", "freeze": "SIGSTOP", "cut": "cut off"}

DRILL = f"""
[limits]
warm_up = "2s"
rate = {RATE}

[[step]]
name = "{{name}}"
run = "echo run > asked; read done < answered"
undo = "echo undo > asked; read done < answered"
for = "{SECONDS}s"
timeout = "2m"
"""


def measure(kind, faults, folder):
    """Returns a row for each fault. The drills' reports go into `folder`."""
    shutil.rmtree(folder, ignore_errors=True)
    with stage(kind) as service:
        service.begin()
        for pipe in ("asked", "answered"):
            os.mkfifo(service.path(pipe))
        return [row_of(kind.title, fault, drill(service, fault, folder)) for fault in faults]


def drill(service, fault, folder):
    """Returns the report."""
    service.wait_until_healed()
    victim = service.victim()
    run, undo = {
        "kill": (victim.kill, victim.start),
        "freeze": (victim.freeze, victim.thaw),
        "cut": (lambda: service.cut(victim), service.links.heal),
    }[fault]
    file = service.write(f"{fault}.toml", DRILL.format(name=FAULTS[fault]))
    with open(service.path("report.json"), "w+", encoding="utf-8") as report, open(
        service.path("asked"), "r+b", 0
    ) as asked, open(service.path("answered"), "r+b", 0) as answered:
        service.drill = subprocess.Popen(
            [QUORATE, "drill", "run", file, *service.options(), "--yes", "--out", folder, "-o", "json"],
            stdout=report,
            cwd=service.folder,
            env=service.env,
            preexec_fn=die_with_parent,
        )
        while service.drill.poll() is None:
            if not select.select([asked], [], [], 0.1)[0]:
                continue
            if asked.readline() == b"run\n":
                run()
            else:
                undo()
                # A write is lost only when the old primary has become a replica.
                service.wait_until_healed()
            answered.write(b"\n")
        code, service.drill = service.drill.returncode, None
        report.seek(0)
        found = json.loads(report.read() or "{}")
    # The verdict does not matter, because the page shows the figures.
    if not found or found.get("aborted"):
        raise AssertionError(f"the drill has ended early, with exit code {code}")
    return found


def row_of(title, fault, report):
    found = report["pools"][0]["canaries"]
    return {
        "service": title,
        "fault": fault,
        "pause_ms": found["longest_pause_us"] / 1000,
        **{key: found[key] for key in ("acknowledged", "lost", "unchecked", "errors", "unknown")},
    }
