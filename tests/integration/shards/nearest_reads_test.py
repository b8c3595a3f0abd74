"""With reads = "nearest", each proxy reads at the server in its own zone."""

import harness
from harness import slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest


class NearestReads(ShardsTest):
    def member(self, member_name, pool=None, **cluster):
        return super().member(member_name, pool, zone=member_name, **cluster)

    def readers(self, member, servers):
        """Returns the servers that answer the reads of several clients."""
        admins = [self.enterContext(Resp(one.address)) for one in servers]
        for admin in admins:
            admin.ask("CONFIG", "RESETSTAT")
        for client in [self.enterContext(Resp(member.proxy.address())) for _ in range(4)]:
            self.assertEqual(client.ask("HLEN", "h"), 0)
        return [one for one, admin in zip(servers, admins) if b"cmdstat_hlen" in admin.ask("INFO", "commandstats")]

    @slow
    def test_reads_leave_the_zone_only_when_its_server_is_gone(self):
        (servers,) = self.shard_servers(copies=3)
        backends = [[{"address": one.address, "zone": zone} for one, zone in zip(servers, "abc")]]
        members = self.found("abc", {"consistency": "all", "backends": backends, "reads": "nearest"})
        for member, server in zip(members, servers):
            self.wait_for_copies(member, [servers])
            self.assertEqual(self.readers(member, servers), [server])
        servers[2].kill()
        wait_until(lambda: servers[2].address not in self.counting(members[2]), "the replica to be dropped")
        self.assertEqual(self.readers(members[2], servers[:2]), servers[:1])


if __name__ == "__main__":
    harness.main()
