"""The connections that a proxy holds at a server follow its traffic, and a server's limit is no surprise."""

import harness
from harness import slow, wait_until
from harness.resp import Error, Resp
from harness.shards import ShardsTest

LARGE = b"x" * 1_000_000


def connections(server):
    """`server` is a Resp."""
    return len(server.ask("CLIENT", "LIST", "TYPE", "normal").splitlines())


def fill(server):
    """Makes the server refuse all further connections, also when some have closed."""
    assert server.ask("CONFIG", "SET", "maxclients", 1) == b"OK"


def incident(proxy, name):
    return next((one for one in proxy.status()["incidents"]["active"] if one["id"] == name), None)


class ServerConnections(ShardsTest):
    def connect(self, address):
        client = Resp(address)
        self.addCleanup(client.close)
        return client

    def limit_incident(self, proxy, servers, words):
        def found():
            for server in servers:
                proxy.get(f"/api/v1/server?pool=p&backend={server.address}")  # this view renews the reading
            one = incident(proxy, "connection_limit:p")
            return one if one and words in one["why"] else None

        return wait_until(found, f"the incident with '{words}'", 40)

    @slow
    def test_lent_connections_are_closed_but_for_the_one_that_a_trickle_needs(self):
        proxy, (server,) = self.redis_pool(1, workers=1)
        direct = self.connect(server.address)
        clients = [self.connect(proxy.address()) for _ in range(50)]
        self.assertEqual(clients[0].ask("SET", "k", "v"), b"OK")
        before = connections(direct)
        self.assertEqual({client.ask("WATCH", "k") for client in clients}, {b"OK"})
        self.assertEqual(self.connect(proxy.address()).ask("SET", "large", LARGE), b"OK")
        self.assertGreaterEqual(connections(direct), before + 50)
        self.assertEqual({client.ask("UNWATCH") for client in clients}, {b"OK"})

        def trickle():
            self.assertEqual(clients[0].ask_all([("MULTI",), ("GET", "k"), ("EXEC",)])[-1], [b"v"])
            return connections(direct) <= before + 1

        wait_until(trickle, "the other connections to close", 60)

    def test_a_large_read_that_is_known_does_not_use_the_shared_connection(self):
        proxy, (server,) = self.redis_pool(1, workers=1)
        direct = self.connect(server.address)
        direct.ask("SET", "large", LARGE)
        monitor = self.connect(server.address)
        self.assertEqual(monitor.ask("MONITOR"), b"OK")
        for key in "large", "small", "large", "large":
            self.assertEqual(self.connect(proxy.address()).ask("GET", key), LARGE if key == "large" else None)
        gets = (line for line in iter(monitor.read, None) if b'"GET"' in line)
        first, small, second, third = (next(gets).split()[2] for _ in range(4))
        self.assertEqual((first, second), (small, third))
        self.assertNotEqual(second, small)

    def test_a_full_server_still_answers_a_large_read(self):
        proxy, (server,) = self.redis_pool(1, workers=1)
        direct = self.connect(server.address)
        direct.ask("SET", "large", LARGE)
        fill(direct)
        for _ in range(3):
            self.assertEqual(self.connect(proxy.address()).ask("GET", "large"), LARGE)
        self.limit_incident(proxy, [server], "is at its maxclients")

    def test_memcached_near_its_limit_and_at_it(self):
        proxy, (server,) = self.memcached_pool(1, options=("-c", "200", "-t", "1"))
        for _ in range(160):
            self.connect(server.address)
        self.limit_incident(proxy, [server], "needs 80 % of its max_connections")
        for _ in range(60):
            self.connect(server.address)
        self.assertIn("(-c)", self.limit_incident(proxy, [server], "is at its max_connections")["next"])

    @slow
    def test_a_failover_to_a_full_server_takes_place_and_a_sidecar_names_the_limit(self):
        ((primary, replica),) = shards = self.shard_servers()
        (voter,) = self.found_with_shards(shards, "async")
        pool = {"consistency": "async", "backends": voter.pools["p"]["backends"], "close_on_failure": False}
        sidecar = self.join("o", [voter], pool, role="observer").proxy
        client, direct = self.connect(sidecar.address()), self.connect(replica.address)
        wait_until(lambda: client.ask("SET", "k", "v") == b"OK", "the sidecar to serve")
        fill(direct)
        self.limit_incident(voter.proxy, [replica], "is at its maxclients")
        primary.kill()
        wait_until(lambda: direct.ask("ROLE")[0] == b"master", "the failover")

        def named():
            self.assertIsInstance(self.connect(sidecar.address()).ask("SET", "k", "w"), Error)
            found = incident(sidecar, "unavailable:p")
            return found and "max number of clients" in str(found) and "maxclients" in found["next"]

        wait_until(named, "the sidecar to name the limit", 60)
        direct.ask("CONFIG", "SET", "maxclients", 1000)
        wait_until(lambda: client.ask("SET", "k", "w") == b"OK", "the sidecar to serve again")


del ShardsTest

if __name__ == "__main__":
    harness.main()
