"""Consumers of a job queue, and the commands that they cost the servers."""

import collections
import select

from harness import wait_until
from harness.resp import Resp


def calls(servers):
    """Returns how often the servers have executed each command."""
    counts = collections.Counter()
    for server in servers:
        with Resp(server.address) as direct:
            for line in direct.ask("INFO", "commandstats").decode().splitlines()[1:]:
                name, figures = line.removeprefix("cmdstat_").split(":calls=")
                counts[name] += int(figures.split(",")[0])
    return counts


class Consumers:
    """One client at each of `members`, which waits with `command`."""

    def __init__(self, test, members, *command):
        self.command = command
        self.members = {test.enterContext(Resp(member.proxy.address())): member for member in members}
        self.waiting = {}
        for client in self.members:
            self.wait_again(client)
        for member, count in collections.Counter(members).items():
            wait_until(lambda: member.proxy.metric("quorate_blocked_clients") == count, "the clients to wait")

    def wait_again(self, client):
        client.send(*self.command)
        self.waiting[client.socket] = client

    def next_job(self):
        """Returns a client and its reply. The client is busy until wait_again()."""
        ready = wait_until(lambda: select.select(list(self.waiting), [], [], 1)[0], "a job")
        client = self.waiting.pop(ready[0])
        return client, client.read()
