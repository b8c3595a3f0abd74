"""What the tests of swapped and adopted servers share."""

import signal

from harness import HOST, free_port, wait_until
from harness.resp import Error, Resp
from harness.shard_faults import FaultsTest, ask

KEYS = [f"k{n}" for n in range(200)]


def stop(*servers):
    for server in servers:
        server.child.signal(signal.SIGTERM)
    wait_until(lambda: not any(server.child.runs() for server in servers), "the servers to stop")


def exchange_files(one, other):
    for server, old, new in ((one, one.folder, other.folder), (other, other.folder, one.folder)):
        server.command[server.command.index(old)] = server.folder = new


def keys_at(*servers):
    return {key.decode() for server in servers for key in ask(server, "KEYS", "k*")}


class IdentityTest(FaultsTest):
    def write_keys(self, member):
        for key in KEYS:
            self.through(member, "SET", key, key)

    def assert_serves_keys(self, member):
        self.assertEqual([self.through(member, "GET", key).decode() for key in KEYS], KEYS)

    def assert_never_misses(self, member):
        """A key is found, or its command fails."""
        with Resp(member.proxy.address()) as client:
            for key, reply in zip(KEYS, client.ask_all([("GET", key) for key in KEYS])):
                self.assertTrue(isinstance(reply, Error) or reply == key.encode(), (key, reply))

    def wait_for_status(self, member, *words):
        def status():
            text = " ".join(member.cli("status").stdout.split())
            return all(one in text for one in words) and text

        return wait_until(status, f"a status with {words}")

    def adopt(self, member):
        """The leader's findings reach the map with its next tick."""
        wait_until(lambda: member.cli("pool", "adopt", "--yes").returncode == 0, "the adoption")

    def found_anew(self, name="a", **pool):
        """Returns the member of a new cluster that has adopted nothing. It has first waited at the marks."""
        peer = f"{HOST}:{free_port()}"
        # A founder takes a server that is too slow for one without a mark.
        member = self.member(name, {"connect_timeout": "1s", **pool}, listen=peer, bootstrap=[f"{name}={peer}"]).start()
        self.wait_for_status(member, "the servers belong to another cluster", "quorate pool adopt")
        self.assertEqual(member.change(do="pool adopt")[0], 200)
        return member

    def lose_cluster(self, member):
        member.kill()
        member.lose_disk()
