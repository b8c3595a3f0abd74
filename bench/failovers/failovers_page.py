"""Writes failovers.md."""
import collections
import json
import os

from failing_services import SILENCE_MS
from faults import ABSENCE, BURST, HANG, KINDS, LAST_WAIT, PERIOD

INTRODUCTION = """# What applications see of a failover

`make bench NAME=failovers` kills, freezes and cuts off a primary with one replica, while five client libraries and four job queues run.
quorate and all clients have their default settings.
"""

METHOD = f"""## Method

- **Clients.** Each library has three processes. One sends a write, a pipeline, a transaction, a script, a job (RPUSH) and a message (PUBLISH), one
  waits in BLPOP, and one subscribes. Each job queue has a process that adds jobs, and its own worker. After an exception, a process waits for a second
  and goes on; it repeats nothing. Errors that a library handles itself, such as `error` events, are *logged errors*.
- **Load.** A *busy* client sends its operations about every {PERIOD} s. Just before each fault it begins to send them {BURST} times without a pause,
  so the fault finds commands in flight. An *idle* client is only connected, blocked and subscribed. It sends after the fault, to show that it still works.
- **Faults.** SIGKILL, SIGSTOP, or nftables drops all packets of the primary, also those of clients. The old primary returns {ABSENCE} s after the
  failover, so a client without a timeout does not wait for long. A process that exits is started again. Each exit counts, also several in one fault. A process *hangs*, and is restarted, if it does nothing
  for {HANG} s after the service is healthy.
- **Lost** is what the library has acknowledged, and is missing {LAST_WAIT} s after the last fault. Celery may hand out such a job again after an hour.
  Redis promises no message to a subscriber that is reconnecting; these count, too.
- **Sentinel** has three sentinels with `down-after-milliseconds {SILENCE_MS}`, which is quorate's `busy_timeout`. A killed server restarts as a replica.
  A frozen or cut-off one returns as a primary, and takes the writes of its old clients until a sentinel demotes it. `min-replicas-to-write` is off, its default.
  phpredis can only ask a sentinel for the address, so its program asks again after each exception.
- **Redis Cluster** has `cluster-node-timeout {SILENCE_MS}`, and three more primaries that vote. These versions of Celery, RQ and Sidekiq do not support
  it, and do not run. phpredis has no pipelines there, and sends a transaction instead.
- **quorate** has three proxies, and each client uses one. The benchmark readmits the old primary at once, because quorate waits longer after each ejection.
  quorate gives up a killed server as soon as it refuses connections; the other two wait for their timer.
"""

TRACING = """## Commands in flight behind quorate

A *settled* command got its reply or was sent again (`quorate_backend_settled_total`). An *unknown* one may have been executed
(`quorate_backend_errors_total{kind="unknown"}`). The *other* ones got an error, or their client gave up first (the rest of `quorate_commands_failed_total`).
"""

CAUSES = """An event is traced to the *client's timeout* if the library's own timeout expired in that fault. redis-rb, which Sidekiq uses, then sends its command again.
It is traced to an *unknown command* if the client's proxy counted one in that fault; each such command accounts for one client at most. quorate closes that
client's connection, and a library that then sends the command again (a *blind retry*) may run it twice.
Neither cause explains a lost write, a lost message or the exception of a subscriber.
"""

# The kinds of events, and their titles.
HARMS = {
    "exception": "exceptions",
    "exit": "exits",
    "hang": "hangs",
    **{f"{how} {what}": f"{what}s {how}" for what in ("write", "job", "message") for how in ("lost", "doubled")},
}
COLUMNS = {"logged": "logged errors", **HARMS}
Event = collections.namedtuple("Event", "client load at fault kind text")


def table(labels, figures, rows):
    """`labels` and `figures` are the titles of the left and of the right columns."""
    lines = [
        "| " + " | ".join(f"{cell:,}" if isinstance(cell, int) else cell for cell in row) + " |"
        for row in [[*labels, *figures], *rows]
    ]
    return "\n".join([lines[0], "|---" * len(labels) + "|--:" * len(figures) + "|", *lines[1:], ""])


def count_rows(events, labels_of, kinds):
    """Returns a row for each value of labels_of(event), with the number of events of each of `kinds`."""
    counts = collections.defaultdict(collections.Counter)
    for one in events:
        if one.kind in kinds:
            counts[labels_of(one)][one.kind] += 1
    return [[*labels, *(counts[labels][kind] or "" for kind in kinds)] for labels in sorted(counts)]


def is_traceable(event):
    return event.kind not in ("lost write", "lost message") and not event.text.startswith("subscribe:")


class Part:
    def __init__(self, title, path):
        with open(path, encoding="utf-8") as file:
            kept = json.load(file)
        self.title, self.load = title, kept["load"]
        self.faults, self.applications = kept["values"]["faults"], kept["values"]["applications"]
        self.events = [
            Event(one["name"], one["load"], one["at"], *event) for one in self.applications for event in one["events"]
        ]

    def kind_of_fault(self, event):
        return self.faults[event.fault]["kind"]

    def summary(self):
        def counts(*kinds):
            return " / ".join(f"{sum(one.kind == kind for one in self.events):,}" for kind in kinds)

        def faults_with_exception(load):
            return len({one.fault for one in self.events if (one.kind, one.load) == ("exception", load)})

        return {
            "primary "
            + " / ".join(KINDS): " / ".join(str(sum(one["kind"] == kind for one in self.faults)) for kind in KINDS),
            "libraries and job queues that support it": len({one["name"] for one in self.applications}),
            "operations acknowledged": sum(one["accepted"] for one in self.applications),
            "failovers with an exception in an idle client": faults_with_exception("idle"),
            "failovers with an exception in a busy client": faults_with_exception("busy"),
            "processes that exited / hung": counts("exit", "hang"),
            **{
                f"{what}s lost / doubled": counts(f"lost {what}", f"doubled {what}")
                for what in ("write", "job", "message")
            },
        }

    def clients(self):
        rows = count_rows(self.events, lambda one: (one.client, one.load, self.kind_of_fault(one)), COLUMNS)
        return [
            f"## {self.title}\n",
            f"Rows without any event are left out. The load average was {self.load:.1f} at the start or the end.\n",
            table(("client", "load", "primary"), COLUMNS.values(), rows),
        ]

    def settled_row(self, title, kinds):
        proxies = [one for fault in self.faults if fault["kind"] in kinds for one in fault["proxies"]]
        sums = [
            sum(one["settled"] for one in proxies),
            sum(one["unknown"] for one in proxies),
            sum(max(0, one["failed"] - one["unknown"]) for one in proxies),
        ]
        return [title, *sums, f"{100 * sums[0] / sum(sums):.1f} %" if any(sums) else ""]

    def cause_of(self, event):
        if not is_traceable(event):
            return "not traced"
        at_proxy = [one for one in self.events if (one.fault, one.at) == (event.fault, event.at) and is_traceable(one)]
        timed_out = {(one.client, one.load) for one in at_proxy if one.kind == "timeout"}
        if (event.client, event.load) in timed_out:
            return "client's timeout"
        harmed = sorted(
            {
                (one.load, one.client)
                for one in at_proxy
                if one.kind in HARMS and (one.client, one.load) not in timed_out
            }
        )
        if (event.load, event.client) not in harmed[: self.faults[event.fault]["proxies"][event.at]["unknown"]]:
            return "not traced"
        return "unknown command, blind retry" if event.kind.startswith("doubled") else "unknown command"

    def tracing(self):
        settled = [*(self.settled_row(kind, [kind]) for kind in KINDS), self.settled_row("all faults", KINDS)]
        causes = count_rows(self.events, lambda one: (self.cause_of(one), one.client, one.load), HARMS)
        untraced = sum(one.kind in HARMS and self.cause_of(one) == "not traced" for one in self.events)
        return [
            TRACING,
            table(["primary"], ["settled", "unknown", "other", "share settled"], settled),
            CAUSES,
            table(("cause", "client", "load"), HARMS.values(), causes),
            f"Events that are not traced: {untraced:,}.\n",
        ]


def write(services, folder, kept):
    parts = {
        name: Part(kind.title, path)
        for name, kind in services.items()
        if os.path.exists(path := os.path.join(kept, name + ".json"))
    }
    if not parts:
        return
    summaries = [one.summary() for one in parts.values()]
    versions = {one["name"]: one["version"] for part in parts.values() for one in part.applications}
    page = "\n".join(
        [
            INTRODUCTION,
            table(
                [""],
                [one.title for one in parts.values()],
                [[row, *(one[row] for one in summaries)] for row in summaries[0]],
            ),
            f"The clients are {', '.join(map(' '.join, versions.items()))}.\n"
            f"All processes ran on a machine with {os.cpu_count()} cores. Each column is a single run.\n",
            METHOD,
            *(parts["all"].tracing() if "all" in parts else []),
            *(text for one in parts.values() for text in one.clients()),
        ]
    )
    with open(os.path.join(folder, "failovers.md"), "w", encoding="utf-8") as file:
        file.write(page)
    print(page)
