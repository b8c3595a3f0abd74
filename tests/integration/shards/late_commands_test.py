"""A leader's command that the network holds back changes nothing when it arrives at last."""

import socket
import threading

import harness
from harness import slow, wait_until
from harness.shard_faults import FaultsTest, ask, setting
from harness.tcp import TcpRelay


class Detour(TcpRelay):
    """After hold(), keeps the next command that sets limits until deliver()."""

    shutdown = socket.SHUT_WR

    def __init__(self, test, target):
        self.is_armed = False
        self.admits_leaders = True
        self.held = None  # the number of the connection
        self.may_pass = threading.Event()
        self.has_ended = threading.Event()
        super().__init__(test, target)
        test.addCleanup(self.may_pass.set)

    def requests(self, pieces, number):
        for piece in pieces:
            if b"q:leader:" in piece and not self.admits_leaders:
                return
            if self.is_armed and self.held is None and b"replica-read-only\r\n$3\r\nyes" in piece:
                self.held = number
                self.may_pass.wait()
                yield piece
                return
            yield piece

    def serve(self, client, number):
        try:
            super().serve(client, number)
        finally:
            if number == self.held:
                self.has_ended.set()

    def hold(self):
        self.is_armed = True

    def deliver(self):
        self.may_pass.set()
        wait_until(self.has_ended.is_set, "the server to close the connection")


class LateCommands(FaultsTest):
    def found_behind_detour(self, names="a", options=(), **pool):
        self.server = self.shard_server("--maxmemory", "100000000", *options)
        self.detour = Detour(self, self.server.address)
        members = self.found_with_shards([[self.detour]], names=names, **pool)
        wait_until(lambda: setting(self.server, "repl-backlog-size") == "6250000", "the cluster's settings")
        return members

    def hold_a_repair(self):
        """The command has all limits of the server, and its maxmemory."""
        self.detour.hold()
        ask(self.server, "CONFIG", "SET", "replica-read-only", "no")
        wait_until(lambda: self.detour.held, "the leader to repair the setting")
        # Later, this could fall between a poll and a command of the leader's next connection.
        ask(self.server, "CONFIG", "SET", "maxmemory", 200000000)

    def wait_for_another_repair(self):
        wait_until(lambda: setting(self.server, "replica-read-only") == "yes", "a repair on a new connection", 30)

    def assert_the_held_command_does_nothing(self):
        self.detour.deliver()
        self.assertEqual(setting(self.server, "maxmemory"), "200000000")

    def test_a_command_that_its_leader_has_given_up_does_nothing(self):
        self.found_behind_detour()
        self.hold_a_repair()
        self.wait_for_another_repair()
        self.assert_the_held_command_does_nothing()

    @slow
    def test_neither_if_the_server_has_renamed_client(self):
        self.found_behind_detour(options=("--rename-command", "CLIENT", "c-7f"), rename_commands=["CLIENT c-7f"])
        self.hold_a_repair()
        self.wait_for_another_repair()
        self.assert_the_held_command_does_nothing()

    @slow
    def test_the_command_of_a_former_leader_does_nothing(self):
        leader = self.leader(self.found_behind_detour("abc"))
        self.hold_a_repair()
        leader.kill()
        self.wait_for_another_repair()
        self.assert_the_held_command_does_nothing()

    def test_a_released_server_keeps_its_own_settings(self):
        (member,) = self.found_behind_detour()
        self.detour.admits_leaders = False
        self.hold_a_repair()
        self.ok(member.cli("pool", "release", "--yes"))
        backlog = setting(self.server, "repl-backlog-size")
        self.assert_the_held_command_does_nothing()
        self.assertEqual(setting(self.server, "repl-backlog-size"), backlog)


if __name__ == "__main__":
    harness.main()
