"""What a server pays for an observer follows the observer's traffic. The observer still tells the truth
about the servers, also if it alone cannot reach one."""

import contextlib
import glob
import os
import threading
import time

import harness
from cluster.partitions import PartitionsTest, headline, is_ready, serves
from harness import HOST, free_port, slow, wait_until
from harness.firewall import DIALS, LARGE_PACKETS
from harness.resp import Resp
from harness.shards import ShardsTest


def backends(member, pool="p"):
    (one,) = [one for one in member.proxy.status()["pools"] if one["name"] == pool]
    return {backend["address"]: backend for backend in one["backends"]}


def wait_until_it_trusts_the_voters(observer):
    observer.proxy.wait_until_ready()
    wait_until(lambda: all(one.get("checked_by_voters") for one in backends(observer).values()), "the probes to end")


def connections(member, server):
    own = set()
    for link in glob.glob(f"/proc/{member.proxy.pid}/fd/*"):
        with contextlib.suppress(OSError):
            own.add(os.readlink(link))
    with open(f"/proc/{member.proxy.pid}/net/tcp") as table:
        rows = [line.split() for line in table]
    port = int(server.address.rsplit(":", 1)[1])
    return sum(row[2].endswith(f":{port:04X}") and f"socket:[{row[9]}]" in own for row in rows)


class Health(ShardsTest):
    def test_an_observer_has_the_health_from_its_voter_and_probes_when_that_is_gone(self):
        servers = [self.redis(), self.redis()]
        pool = {"backends": [one.address for one in servers], "preconnect": False}
        (voter,) = self.found("a", pool)
        observer = self.join("o", [voter], {**pool, "probe_interval": "200ms"}, role="observer")
        wait_until_it_trusts_the_voters(observer)
        self.assertEqual([connections(observer, one) for one in servers], [0, 0])
        self.assertIn("2 of 2 backends answer; 2 checked by the voters", observer.get("/readyz?verbose")[1])

        servers[0].kill()
        wait_until(lambda: "of the voters" in backends(observer)[servers[0].address]["reason"], "the voter's news")
        self.assertEqual(observer.proxy.metric("quorate_backend_up", backend=servers[0].address), 0)

        voter.kill()
        servers[1].kill()
        wait_until(lambda: backends(observer)[servers[1].address]["state"] == "failing", "a probe of its own")
        self.assertNotIn("checked_by_voters", backends(observer)[servers[1].address])
        self.assertIn("checked_ms", backends(observer)[servers[1].address])


@slow
class Costs(PartitionsTest):
    def cluster_node(self):
        bus = str(free_port())
        options = ["--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", HOST]
        node = self.redis(*options, "--cluster-config-file", self.path(f"nodes-{bus}.conf"))
        node.bus = bus
        return node

    def redis_cluster(self):
        node = self.cluster_node()
        with Resp(node.address) as client:
            client.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda: b"state:ok" in client.ask("CLUSTER", "INFO"), "the node to serve")
        return node

    def test_an_idle_observer_has_no_connection_that_could_die_unnoticed_and_is_silent(self):
        plain, cache, node = self.redis(), self.memcached(), self.redis_cluster()
        replicas, copies = [self.redis() for _ in range(3)], [self.memcached(), self.memcached()]
        self.other_pools = {
            "plain": {"backends": [plain.address], "connections": 2},
            "quorum": {"consistency": "quorum", "replicas": 3, "backends": [one.address for one in replicas]},
            "cache": {"protocol": "memcached", "backends": [cache.address]},
            "copies": {"protocol": "memcached", "consistency": "async", "backends": [[one.address for one in copies]]},
            "found": {"discovery": "cluster", "backends": [node.address]},
        }
        self.start_all("a")
        self.workers = 4
        observer = self.start_observer()

        def use_all_pools():
            for _ in range(12):
                for pool in ("p", "plain", "quorum", "found"):
                    with Resp(observer.proxy.address(pool)) as client:
                        self.assertEqual(client.ask_all([("SET", "k", "v"), ("GET", "k")]), [b"OK", b"v"])
                for pool in ("cache", "copies"):
                    with harness.connect(observer.proxy.address(pool)) as client:
                        client.sendall(b"set k 0 0 1\r\nv\r\n")
                        self.assertEqual(client.recv(100), b"STORED\r\n")

        use_all_pools()
        for pool in ("p", "plain", "quorum"):
            with Resp(observer.proxy.address(pool)) as client:
                client.ask("SUBSCRIBE", "news")
            with Resp(observer.proxy.address(pool)) as client:
                self.assertIsNone(client.ask("BLPOP", "jobs", "0.1"))
                client.ask_all([("WATCH", "k"), ("MULTI",), ("SET", "k", "w"), ("EXEC",)])
        checked = [*self.servers, plain, cache, *replicas, *copies]
        self.assertGreater(connections(observer, plain), 1)
        wait_until(lambda: not any(connections(observer, one) for one in checked), "it to be idle", 90)
        wait_until(lambda: connections(observer, node) == 1, "one connection to the Redis Cluster")

        sent = self.firewall.count("o", [one.address for one in checked], "tcp flags & psh == psh")
        sent_to_node = self.firewall.count("o", [node.address])
        for _ in range(12):  # readers of the admin port cost the servers nothing
            self.assertTrue(is_ready(observer))
            self.assertEqual(observer.proxy.metric("quorate_backend_up", backend=plain.address), 1)
            self.assertEqual(backends(observer, "plain")[plain.address]["state"], "up")
            time.sleep(1)
        self.assertEqual(sent(), (0, 0))
        self.assertLess(sent_to_node()[1], 2500)
        self.assertRegex(observer.get("/readyz?verbose")[1], r"pool found: 1 of 1 backends answer")
        use_all_pools()

    def test_an_idle_observer_follows_the_failover_of_a_redis_cluster_without_a_request(self):
        primary, replica = self.redis_cluster(), self.cluster_node()
        direct = self.enterContext(Resp(replica.address))
        direct.ask("CLUSTER", "MEET", *primary.address.rsplit(":", 1), primary.bus)
        with Resp(primary.address) as client:
            name = client.ask("CLUSTER", "MYID")
        wait_until(lambda: direct.ask("CLUSTER", "REPLICATE", name) == b"OK", "the nodes to meet")
        wait_until(lambda: b"master_link_status:up" in direct.ask("INFO", "replication"), "the copy", 30)
        pool = {"discovery": "cluster", "backends": [primary.address, replica.address]}
        observer = self.join("o", self.found("a", pool), pool, role="observer")
        observer.proxy.wait_until_ready()
        wait_until(lambda: "; probed" in observer.get("/readyz?verbose")[1], "it to be idle", 90)
        primary.kill()
        time.sleep(8)  # a failover takes its time, and the rounds that the close has caused are over
        self.assertEqual(direct.ask("CLUSTER", "FAILOVER", "TAKEOVER"), b"OK")
        self.assertEqual(direct.ask("CLUSTER", "FORGET", name), b"OK")
        wait_until(lambda: primary.address not in backends(observer), "the new primary", 30)
        with Resp(observer.proxy.address()) as client:
            self.assertEqual(client.ask("SET", "k", "v"), b"OK")

    def test_an_observer_tests_its_connections_when_a_host_is_back_that_has_closed_nothing(self):
        server = self.server("s1")
        pool = {"backends": [server.address]}
        self.members = self.found("a", pool)
        observer = self.join("o", self.members, pool, role="observer")
        wait_until_it_trusts_the_voters(observer)
        self.assertEqual(connections(observer, server), 1)
        forgotten = self.firewall.open_connections()
        self.cut((self.members[0], server), (observer, server))
        wait_until(lambda: backends(observer)[server.address]["state"] == "failing", "the failure", 30)
        self.firewall.dropped.clear()
        self.cut((observer, server), only=forgotten)
        wait_until(lambda: connections(observer, server) == 0, "the dead connection to be closed", 30)
        wait_until_it_trusts_the_voters(observer)
        self.assertTrue(serves(observer, 5))

    def count_dials_at_failover(self, has_traffic, workers=1):
        primary, replica = self.start_all()
        self.workers = workers
        observer = self.start_observer()
        wait_until_it_trusts_the_voters(observer)
        ends = threading.Event()

        def write():
            while not ends.wait(0.01):
                serves(observer, 5)

        writer = threading.Thread(target=write if has_traffic else None)
        writer.start()
        self.addCleanup(writer.join)
        self.addCleanup(ends.set)
        dials = self.firewall.count("o", [primary.address], DIALS)
        primary.kill()
        self.wait_for(lambda: self.primary_of(observer, self.servers) is replica, "the failover")
        time.sleep(10)  # the dials must have ended, and not only slowed down
        print(f"      {dials()[0]} dials")
        self.assertLessEqual(dials()[0], 10)
        self.assertTrue(serves(observer, 5))
        primary.start()
        self.wait_until_well()
        wait_until_it_trusts_the_voters(observer)

    def test_an_observer_without_traffic_dials_a_dead_primary_a_few_times(self):
        self.count_dials_at_failover(has_traffic=False)

    def test_an_observer_with_traffic_dials_a_dead_primary_a_few_times(self):
        self.count_dials_at_failover(has_traffic=True)

    def test_an_observer_with_many_workers_dials_a_dead_primary_a_few_times(self):
        self.count_dials_at_failover(has_traffic=True, workers=16)

    def test_an_observer_with_many_workers_serves_on_when_the_servers_close_its_connections(self):
        self.start_all("a")
        self.workers = 4
        observer = self.start_observer()
        for _ in range(5):
            for server in self.servers:
                with Resp(server.address) as direct:
                    direct.ask("CLIENT", "KILL", "TYPE", "normal")
                    direct.ask("CLIENT", "KILL", "TYPE", "pubsub")
            for _ in range(8):  # reads, because a write that meets the close may end as unknown
                with Resp(observer.proxy.address()) as client:
                    self.assertIsNone(client.ask("GET", "missing"))

    def cut_observer(self, use, **how):
        primary, _ = self.start_all()
        observer = self.start_observer()
        wait_until_it_trusts_the_voters(observer)
        with Resp(observer.proxy.address()) as client:
            use(client, lambda: self.cut((observer, primary), **how))
            self.wait_for(lambda: not is_ready(observer), "the observer to be unready", 30)
        self.assertIn(primary.address, headline(observer))
        self.keeps(lambda: not is_ready(observer), "the observer is unready")
        self.firewall.heal()
        self.wait_for(lambda: is_ready(observer), "the observer to be ready without a request")

    def test_an_observer_that_alone_cannot_reach_the_primary_is_unready_after_a_request(self):
        self.cut_observer(lambda client, cut: (cut(), client.send("GET", "k")))

    def test_an_observer_whose_large_packets_are_lost_is_unready(self):
        self.cut_observer(lambda client, cut: (cut(), client.send("SET", "k", "v" * 5000)), only=LARGE_PACKETS)

    def test_an_observer_with_only_a_blocked_client_notices_a_cut(self):
        def block(client, cut):
            client.send("BLPOP", "jobs", 0)
            wait_until(lambda: self.members[-1].proxy.metric("quorate_blocked_clients") == 1, "the client to wait")
            time.sleep(0.5)
            cut()

        self.cut_observer(block)

    def test_an_observer_with_only_a_subscriber_notices_a_cut(self):
        self.cut_observer(lambda client, cut: (client.ask("SUBSCRIBE", "news"), cut()))


if __name__ == "__main__":
    harness.main()
