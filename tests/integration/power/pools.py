"""A pool of quorate in the scenario of scenario.py, and what its documents promise there."""

import shlex

from codec.policies import NEW, OLD, header
from harness import QUORATE, run
from harness.quorum import MAC_KEY
from harness.resp import Resp
from harness.shard_faults import ask
from power.scenario import KEYS, Site, poll, rounds_at


class PoolSite(Site):
    TIMES = {}  # the defaults
    names = "a"  # of the proxies

    def build(self):
        mode = self.cell.service
        self.is_quorum = mode in ("quorum", "byzantine")
        self.obeyed, self.has_said_well = [], False
        pool = {"consistency": mode, **({"mac_key": MAC_KEY} if mode == "byzantine" else {})}
        if self.is_quorum:
            (servers,) = self.groups = [[self.server() for _ in range(3 if mode == "quorum" else 4)]]
            self.newer, self.lagging = servers[:1], servers[1:2]
            pool["backends"] = [one.address for one in servers]
        elif mode == "none":
            self.groups = [[self.server()], [self.server()]]
            self.newer, self.lagging = self.groups[0], []
            pool["backends"] = [one.address for (one,) in self.groups]
        else:
            self.start_shards(lambda: [self.server(), self.server()])
            self.lagging = self.lagging if mode == "async" else []
            pool["backends"] = [[one.address for one in group] for group in self.groups]
        if self.cell.activity == "rotation":
            pool.update(encrypt_prefixes=["key:"], encrypt_keys=[OLD])
        self.members = self.found(self.names, pool)
        self.first = self.members[0]
        self.wait_for(lambda: not self.incidents and self.is_settled() and self.knows_settings(), "a healthy pool")

    def look(self):
        """Sets `pool` and `incidents` from a new status. A busy machine's incidents must not hide a missing one."""
        status = self.first.proxy.status()
        self.pool = next(iter(status["pools"]), {})
        active = status["incidents"]["active"]
        self.incidents = {one["kind"]: one for one in active if one["kind"] not in ("overloaded", "slow")}
        self.has_said_well |= not self.incidents
        return self.pool

    def knows_settings(self):
        return self.pool.get("power_failure") and "not known" not in self.pool["power_failure"]

    def is_settled(self, awaits_moves=True):
        """A server that is protected stays out until an operator empties it."""
        if not self.pool or self.pool.get("migration") or {"unavailable", "silent"} & set(self.incidents):
            return False
        if self.is_quorum:
            slots = self.pool.get("replication", {}).get("slots")
            if not slots or slots["frozen"] or (awaits_moves and slots["moving"] + slots["waiting"]):
                return False
        return all(
            one["in_use"]
            or (one.get("admitted") and not awaits_moves)
            or one["state"] == "draining"
            or "FLUSHALL" in one.get("refusal", "")
            for one in self.pool["backends"]
        )

    def send(self, commands):
        with Resp(self.members[-1].proxy.address()) as client:
            return client.ask_all(commands)

    def edit(self, **settings):
        for member in self.members:
            member.pools["p"].update(settings)
            member.write_config()

    def reload(self, members):
        for member in members:
            self.ok(member.proxy.reload())

    def begin_activity(self):
        self.command = None
        if self.cell.activity == "migration":
            self.begin_migration()
        elif self.cell.activity == "rotation":
            self.begin_rotation()

    def begin_migration(self):
        """Early, the keys are being copied. Midway, the cutover has just happened, or the new replica has a key."""
        moment = self.cell.moment
        if moment == "early" or (moment == "midway" and self.is_quorum):
            self.edit(sweep_rate=1)  # only until the power fails
            self.reload(self.members)
        self.targets = [self.server() for _ in range(1 if self.is_quorum else len(self.groups[0]))]
        new = [one.address for one in self.targets]
        words = ("replace", self.groups[0][-1].address, *new) if self.is_quorum else ("add", *new)
        self.ok(self.first.cli("backend", *words, "--yes", "--no-wait"))

        def has_come():
            self.look()
            if moment == "ended":
                return rounds_at(self.targets[0]) and self.is_settled()
            if self.is_quorum:
                return self.pool["replication"]["slots"]["moving"] and (moment == "early" or rounds_at(self.targets[0]))
            if moment == "early":
                return rounds_at(self.targets[0])
            return (self.pool.get("migration") or {"state": "cleaning"})["state"] == "cleaning"

        poll(has_come, f"the moment '{moment}' of the migration")
        if not self.is_quorum and moment != "early":
            self.moved = set(rounds_at(self.targets[0]))

    def rotate(self, *keys):
        self.edit(encrypt_keys=list(keys))
        self.reload(self.members[1:])
        return [QUORATE, "apply", self.first.config, "--yes", "--admin", self.first.admin]

    def begin_rotation(self):
        """Early, `apply` is converting the values. Midway, it has done so. At the end, the old key is gone."""
        if self.cell.moment == "early":
            self.command = self.spawn(self.rotate(NEW, OLD), self.path("apply.log"), env=self.env)
            poll(lambda: header(NEW) in b"".join(filter(None, ask(self.newer[0], "MGET", *KEYS))), "the new key")
            return
        self.ok(run(*self.rotate(NEW, OLD), env=self.env))
        if self.cell.moment == "ended":
            self.ok(run(*self.rotate(NEW), env=self.env))

    def deciders(self):
        if (self.cell.activity, self.cell.moment) == ("migration", "early") and not self.is_quorum:
            self.look()
            self.assertEqual(self.pool["migration"]["state"], "copying")
        return [one.proxy for one in self.members] + ([self.command] if self.command else [])

    def start_deciders(self):
        self.has_said_well = False
        for member in self.members:
            member.pools["p"].pop("sweep_rate", None)
            member.write_config()
            member.start()

    def obey(self, kind, beginning, gives_up=False):
        """Runs the command that an incident advises, if it has this beginning. A hint may be a moment old: the operator
        gives up no server that runs, and looks at the status again if the command is refused."""
        hint = self.incidents.get(kind, {}).get("command", "")
        named = {one.address for one in self.files if f"--without {one.address} " in hint}
        if not hint.startswith(beginning) or named - {one.address for one in self.newer if gives_up}:
            return
        words = [word for word in shlex.split(hint)[1:] if word != "--dry-run"]
        self.last_answer = run(QUORATE, *words, "--yes", *["--no-wait"] * self.is_quorum, env=self.env)
        if self.last_answer.returncode == 0:
            self.obeyed.append(" ".join(words[:2]))

    def wait_for(self, condition, what):
        try:
            poll(lambda: self.look() and condition(), what)
        except AssertionError as error:
            status = self.first.cli("status").stdout + self.first.cli("backend", "list", "--wide").stdout
            raise AssertionError(f"{error}\n{status}{getattr(self, 'last_answer', '')}") from None

    def give_up_newer(self):
        def serves():
            self.obey("unavailable", "quorate pool recover", gives_up=True)
            return "unavailable" not in self.incidents and self.read()

        self.wait_for(serves, "the pool to go on without the newer servers")

    def settle(self):
        def is_decided():
            return self.is_settled(awaits_moves=False)

        def is_over():
            if self.is_quorum and self.cell.persistence != "always":
                self.obey("unavailable", "quorate pool recover")
            if "since the cutover" in self.incidents.get("migration", {}).get("why", ""):
                self.obey("migration", "quorate pool migration --cancel --force")
            # The first status after a boot may be that of the old map. A read waits for the new one.
            return is_decided() and self.read() and self.look() and is_decided()

        self.wait_for(is_over, "the pool to serve, and each server to be in use or protected")

    def reports_loss(self):
        def is_decided():
            return "loss" not in self.incidents or self.incidents["loss"].get("command")

        self.wait_for(is_decided, "the leader to find out what is missing")
        return "loss" in self.incidents and self.first.proxy.metric("quorate_unacknowledged_losses") > 0

    def files_not_promised(self):
        """Returns the servers without whose files the pool may go on: see "If all servers lose power" in
        docs/concepts/consistency.md."""
        if self.cell.order == "newer_given_up":
            return self.newer
        # `async` does not wait for a replica, and has no sequence number to compare two logs.
        is_unseen = self.cell.order == "older_first" or self.cell.persistence == "everysec"
        return self.newer[:1] if self.cell.service == "async" and is_unseen else []

    def broken_promises(self, outcome):
        cell = self.cell
        if older := self.older_than_files(self.files_not_promised()):
            yield f"{len(older)} keys are older than in a file, such as {older[0]}"
        if outcome["overwritten"]:
            yield f"the only copy of {outcome['overwritten']} keys was overwritten"
        if outcome["lost"] and cell.service != "none" and (self.has_said_well or not outcome["is_reported"]):
            yield f"{outcome['lost']} keys have lost a write, and status has not said so all the time"
        if cell.persistence == "always" and cell.order != "newer_given_up":
            if outcome["lost"] or self.obeyed:
                yield "synced logs have lost a write, or have needed an operator"
            if outcome["is_reported"] and cell.service != "async" and (self.is_quorum or cell.activity != "migration"):
                yield "a loss is reported, although synced logs prove that there is none"

    def protected(self):
        addresses = {one["address"] for one in self.pool["backends"] if "FLUSHALL" in one.get("refusal", "")}
        return [server for server in self.files if server.address in addresses]

    def end_rotation(self):
        """A rollout waits for each server of a shard, so the operator first empties the protected ones."""
        for server in self.protected():
            self.assertEqual(ask(server, "FLUSHALL"), b"OK")
        self.ok(run(*self.rotate(NEW), env=self.env))
        self.assertEqual(self.read(), self.served, "the end of the rotation has changed what clients read")

    def refill(self):
        """The acknowledgement frees a protected server of a quorum. All slots then move, which takes most of a cell's
        CPU time, so only one order waits for that."""
        if "loss" in self.incidents:
            self.acknowledge_loss(self.first)
        self.wait_for(lambda: not self.protected() and self.is_settled(), "all slots to have all copies")
        self.assertEqual(self.read(), self.served, "the moves have changed what clients read")

    def outcome(self):
        outcome = super().outcome()
        outcome.update(broken=list(self.broken_promises(outcome)), obeyed=self.obeyed, protected=len(self.protected()))
        if self.is_quorum and self.cell.order == "newer_given_up":
            self.refill()
        if self.cell.activity == "rotation" and self.cell.moment != "ended":
            self.end_rotation()
        self.write_round(4, KEYS)
        return outcome
