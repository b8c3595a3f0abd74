"""Does what the pages in docs/coming-from say, on real servers and under a checked load. The clients move to
the proxy, and back."""

import pylibmc

import harness
from backup.backups import BackupTest, must
from discovery.redis_nodes import RedisNodes
from harness import HOST, Server, free_port, slow, wait_until
from harness.guides import Reader, follows, unfollowed_pages
from harness.hosts import HOSTS, Hosts
from harness.moving_load import MovingLoad, memcached_at, redis_at
from harness.resp import Resp

# These pages need Kubernetes, so `make soak` follows them.
FOLLOWED_IN_SOAK = {"coming-from/bitnami.md"}

PASSWORD = "my-password"
MONITOR = f"sentinel monitor mymaster 10.0.1.1 6379 2\nsentinel auth-pass mymaster {PASSWORD}\n"


def ask(address, *words):
    with Resp(address) as client:
        return client.ask_all([("AUTH", PASSWORD), words])[1]


class ComingFrom(BackupTest):
    node, cluster = RedisNodes.node, RedisNodes.cluster

    def servers(self, start, *addresses):
        return {address: start().address for address in addresses}

    def import_and_back(self, reader, load):
        for port in 6381, 6380:
            reader.interact("import redis", "following the changes", load.pause)
            load.move(redis_at(f"{HOST}:{port}"))

    def test_each_page_has_a_test(self):
        self.assertEqual(unfollowed_pages(ComingFrom, "coming-from") - FOLLOWED_IN_SOAK, set())

    @slow
    @follows("coming-from/redis.md")
    def test_one_redis_moves_into_a_quorum_pool_and_back(self):
        real = self.servers(self.redis, "10.0.0.1:6379", "10.0.1.1:6379", "10.0.1.2:6379", "10.0.1.3:6379")
        reader, server = Reader(self, real), redis_at(real["10.0.0.1:6379"])
        load = MovingLoad(self, server)
        reader.through("status")
        load.move(redis_at(f"{HOST}:6380"))
        self.import_and_back(reader, load)
        load.move(server)

    @slow
    @follows("coming-from/redis-cluster.md")
    def test_a_redis_cluster_moves_into_a_pool_and_back_and_has_a_backup(self):
        self.cluster()
        real = {"10.0.0.1:6379": self.nodes[0].address, "10.0.0.2:6379": self.nodes[1].address}
        reader = Reader(self, {**real, **self.servers(self.redis, "10.0.1.1:6379", "10.0.1.2:6379")})
        reader.through("status")
        load = MovingLoad(self, redis_at(f"{HOST}:6380"))
        reader.until("import redis")
        self.refused(reader.run(f"quorate import redis {self.nodes[0].address} -p new"), "only a part of the keys")
        self.import_and_back(reader, load)
        self.assertIn("saved 16 keys", reader.must("quorate backup -p old backup"))

    def sentinels(self, hosts):
        """Returns three Sentinels that monitor a primary with two replicas."""
        login = f'save ""\nrepl-diskless-sync-delay 0\nrequirepass {PASSWORD}\nmasterauth {PASSWORD}\n'
        hosts.redis("10.0.1.1:6379", login)
        for number in 2, 3:
            hosts.redis(f"10.0.{number}.1:6379", login + "replicaof 10.0.1.1 6379\n")
        wait_until(lambda: ask("10.0.1.1:6379", "INFO", "replication").count(b"state=online") == 2, "the replicas")
        sentinels = [hosts.redis(f"10.0.9.{number}:26379", MONITOR, "--sentinel") for number in (1, 2, 3)]
        self.wait_for_monitors(sentinels)
        return sentinels

    def wait_for_monitors(self, sentinels):
        for one in sentinels:
            wait_until(lambda: b"status=ok,address=10.0.1.1:6379,slaves=2" in ask(one.address, "INFO"), "a monitor", 40)

    @slow
    @follows("coming-from/sentinel.md")
    def test_sentinel_is_kept_and_replaced_and_comes_back_without_an_error(self):
        hosts = Hosts(self)
        hosts.env["QUORATE_PASSWORD"] = PASSWORD
        sentinels = self.sentinels(hosts)
        reader, primary = Reader(self, hosts=hosts), [redis_at("10.0.1.1:6379", PASSWORD)] * 3
        load = MovingLoad(self, *primary)
        reader.through("status")
        load.move(*(redis_at(f"{host}:6380", PASSWORD) for host in HOSTS))
        self.assertIn("saved 48 keys", reader.must("quorate backup backup"))
        waiting = [self.client(f"{host}:6380") for host in HOSTS for _ in range(2)]
        for subscriber, consumer in zip(waiting[::2], waiting[1::2]):
            must(subscriber, [("AUTH", PASSWORD), ("SUBSCRIBE", "news")])
            must(consumer, [("AUTH", PASSWORD)])
            consumer.send("BLPOP", "jobs", 0)

        reader.until("SENTINEL REMOVE")
        reader.must("copy replace")
        self.refused(reader.run("quorate upgrade"), "a Sentinel still manages 10.0.1.1:6379")
        self.assertIn("run quorate upgrade at each proxy", reader.run("quorate apply --yes").stderr)
        reader.through("status")
        wait_until(lambda: reader.must("quorate backend list").count("in-sync") == 2, "both replicas")
        reader.through("apply")
        for one in sentinels:
            one.kill()
            self.assertEqual(ask(one.start().address, "SENTINEL", "MASTERS"), [])
        load.check()

        reader.until("pool release")
        reader.must("copy keep")
        self.refused(reader.run("quorate upgrade"), "run quorate pool release -p main before")
        reader.through("quorate upgrade")
        for one in sentinels:  # a failover would have left the proxies with the old file at the old primary
            self.assertRegex(str(ask(one.address, "SENTINEL", "CKQUORUM", "mymaster")), "NOQUORUM")
        reader.until("pool remove")
        reader.must("copy replace")
        self.refused(reader.run("quorate upgrade"), "run quorate pool remove -p main before")
        reader.must("copy keep")
        for host in HOSTS:
            self.assertRegex(reader.must(f"ssh {host} quorate status -o json"), r'"kind": ?"sentinel"')
        reader.to_the_end()
        self.wait_for_monitors(sentinels)
        load.move(*primary)
        ask("10.0.1.1:6379", "PUBLISH", "news", "back")
        ask("10.0.1.1:6379", "RPUSH", "jobs", *["job"] * 3)
        self.assertEqual([one.read()[-1] for one in waiting], [b"back", b"job"] * 3)

    @slow
    @follows("coming-from/twemproxy.md")
    def test_the_clients_of_twemproxy_find_their_keys(self):
        reader, (one, two) = Reader(self), (self.redis().address for _ in range(2))
        file = reader.folder / "nutcracker.yml"
        file.write_text(
            f"cache:\n  listen: {HOST}:22121\n  redis: true\n  hash: fnv1a_64\n  distribution: ketama\n"
            f"  servers:\n    - {one}:1 one\n    - {two}:2 two\n"
        )
        words = "nutcracker", "-o", "/dev/stderr", "-c", file, "-a", HOST, "-s", str(free_port())
        Server(self, words, f"{HOST}:22121").start()
        old, new = redis_at(f"{HOST}:22121"), redis_at(f"{HOST}:22122")
        load = MovingLoad(self, old, old)
        reader.to_the_end()
        load.move(new, new)
        load.move(old, old)

    @slow
    @follows("coming-from/libmemcached.md")
    def test_the_clients_of_pylibmc_find_their_keys(self):
        real = self.servers(self.memcached, *(f"10.0.{pool}.{host}:11211" for pool in range(3) for host in (2, 1)))
        reader, servers = Reader(self, real), list(real.values())
        direct = (
            memcached_at(*servers[:2]),
            memcached_at(*servers[2:4], ketama=True),
            memcached_at(servers[4], servers[5] + ":2", ketama_weighted=True),
        )
        load = MovingLoad(self, *direct)
        reader.to_the_end()
        load.move(*(memcached_at(f"{HOST}:{port}") for port in (11311, 11312, 11313)))
        load.move(*direct)

    @slow
    @follows("coming-from/mcrouter.md")
    def test_the_items_of_a_server_with_another_placement_warm_a_new_pool(self):
        real = self.servers(self.memcached, "10.0.0.1:11211", "10.0.1.1:11211", "10.0.1.2:11211", "10.0.2.1:11211")
        reader, old = Reader(self, real), pylibmc.Client([real["10.0.0.1:11211"]])
        old.set("session:1", "alice")
        load = MovingLoad(self, memcached_at(real["10.0.0.1:11211"]))
        reader.until("backup")
        load.pause()
        reader.through("restore")
        load.move(memcached_at(f"{HOST}:5001"))
        self.assertEqual(pylibmc.Client([real["10.0.2.1:11211"]]).get("session:1"), "alice")
        reader.to_the_end()
        self.assertEqual(old.get_multi(["session:1", *load.clients[0].bounds]), {})


if __name__ == "__main__":
    harness.main()
