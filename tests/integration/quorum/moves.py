"""Helpers for the tests that add, remove, empty and replace the servers of a quorum pool."""

from harness import wait_until
from harness.quorum import QuorumTest
from harness.resp import Resp

META = b"~q:m:"


class MovesTest(QuorumTest):
    def replication(self, member):
        for pool in member.proxy.status()["pools"]:
            if pool["name"] == "p" and "replication" in pool:
                return pool["replication"], {one["address"]: one for one in pool["backends"]}
        return {"slots": {"in_place": 0, "total": 4096, "moving": 0}, "owned_slots": 0}, {}

    def settled(self, members):
        """Returns True if all members report that no slot has to move and every backend is up."""
        for member in members:
            if not member.runs():
                continue
            replication, backends = self.replication(member)
            if replication["slots"]["in_place"] != replication["slots"]["total"]:
                return False
            if any(one["state"] != "up" for one in backends.values()):
                return False
        return True

    def wait_until_settled(self, members, seconds=60):
        try:
            wait_until(lambda: self.settled(members), "all slots to be in their places, and all backends up", seconds)
        except AssertionError as error:
            running = [one for one in members if one.runs()]
            raise AssertionError(
                f"{error}\n" + "\n".join(f"{one.name}: {self.replication(one)}" for one in running)
            ) from None

    def come_back(self, server, members):
        """Starts the server empty, and waits until the cluster has detected the restart."""
        server.start()
        wait_until(
            lambda: any(one.state(server.address) == "joining" for one in members if one.runs()),
            "the group to notice",
            30,
        )

    def recover(self, member):
        """Repeats the command if a change of the leader has refused it."""

        def tried():
            done = member.cli("pool", "recover", "--yes")
            return "the leader has changed" not in done.stderr and done

        self.ok(wait_until(tried, "a leader that stays"))

    def contents(self, server):
        """Returns the raw contents of a backend as {key: (meta, value)}."""
        found = {}
        with Resp(server.address) as client:
            cursor = b"0"
            while True:
                cursor, keys = client.ask("SCAN", cursor, "COUNT", 1000)
                metas = [key for key in keys if key.startswith(META)]
                for meta, text in zip(metas, client.ask("MGET", *metas) if metas else []):
                    if text is None:
                        continue
                    key = meta[len(META) :]
                    value = (
                        sorted(client.ask("HGETALL", key))
                        if b"|h|" in text
                        else client.ask("LRANGE", key, 0, -1)
                        if b"|l|" in text
                        else client.ask("DUMP", key)
                    )
                    found[key] = (text, str(value))
                if cursor == b"0":
                    return found

    def differences(self, servers, replicas=3):
        """Returns the keys that do not have exactly `replicas` identical copies."""
        everywhere = {}
        for server in servers:
            for key, state in self.contents(server).items():
                everywhere.setdefault(key, []).append(state)
        return {key: states for key, states in everywhere.items() if len(states) != replicas or len(set(states)) != 1}

    def wait_until_the_same(self, servers, replicas=3, seconds=60):
        """Waits until sweeps have repaired all differences and dropped misplaced copies. The load
        must be stopped."""

        def same():
            self.left = self.differences(servers, replicas)
            return not self.left

        try:
            wait_until(same, "all replicas to have the same", seconds)
        except AssertionError:
            rows = [f"{key}: {states}" for key, states in list(self.left.items())[:10]]
            self.fail(f"{len(self.left)} keys differ: " + "\n".join(rows))

    def judge(self, record, members, share=0.99):
        """Stops the load. Checks linearizability, and the `share` of acknowledged operations."""
        self.settle(record)
        total, acknowledged = record.count(), record.count("acknowledged")
        self.assertGreaterEqual(acknowledged / total, share)
        return members
