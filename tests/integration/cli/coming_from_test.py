"""Follows the pages in docs/coming-from: their files and their commands, on real servers."""

import glob
import os
import re
import subprocess

import pylibmc

import harness
from backup.backups import BackupTest, must, picture
from discovery.redis_nodes import RedisNodes
from harness import HOST, QUORATE, Server, free_port, run, slow, wait_until
from harness.guides import DOCS, Guide

PAGES = os.path.join(DOCS, "coming-from")
KEYS = [f"key:{number}" for number in range(100)]


def blocks(name, language="toml"):
    return Guide(PAGES, name).blocks(language)


class ComingFrom(BackupTest):
    node, cluster = RedisNodes.node, RedisNodes.cluster

    def setUp(self):
        super().setUp()
        self.real = {}  # the test's address for each address of a page

    def translated(self, text):
        real = lambda found: self.real.setdefault(found[0], f"{HOST}:{free_port()}")
        return re.sub(r"\d+\.\d+\.\d+\.\d+:\d+", real, text).replace("/var/lib/quorate", self.path("data"))

    def servers(self, start, *addresses):
        self.real.update({address: start().address for address in addresses})
        return [self.real[address] for address in addresses]

    def start(self, text):
        admin = f'[admin]\nlisten = "{HOST}:{free_port()}"\n'
        return self.quorate_with(
            self.write(f"{len(self.proxies)}.toml", "workers = 1\n" + self.translated(text) + admin)
        )

    def imports(self, proxy, name):
        """Runs the page's import and its way back, with a change at the source of each."""
        commands = re.findall(r"`quorate (import redis .*?)`", self.translated(Guide(PAGES, name).text))
        self.assertEqual(len(commands), 2)
        for number, words in enumerate(command.split() for command in commands):
            source, target = self.client(words[2]), self.client(proxy.address(words[4]))
            must(source, [("SET", key, number) for key in KEYS[number * 10 :]] + [("DEL", KEYS[0])])
            child = self.spawn(
                [QUORATE, *words, "--admin", proxy.admin], self.path(f"import-{number}.log"), stdin=subprocess.PIPE
            )
            wait_until(lambda: not child.runs() or "following the changes" in child.log(), "the copy", 60)
            self.assertTrue(child.runs(), child.log())
            must(source, [("APPEND", key, "changed") for key in KEYS[20:]] + [("DEL", KEYS[50])])
            child.process.communicate(b"\n")
            self.assertEqual(child.process.returncode, 0, child.log())
            keys = picture(source)
            keys.pop(b"~q:view", None)  # the source is also the server of a `none` pool
            self.same(picture(target), keys)

    def test_every_file_passes_the_check(self):
        names = glob.glob("*.md", root_dir=PAGES)
        self.assertEqual(len(names), 6)
        for name in names:
            self.assertTrue(blocks(name), name)
            for text in blocks(name):
                self.ok(run(QUORATE, "check", self.write("page.toml", text)))

    @slow
    def test_one_redis_moves_into_a_quorum_pool_and_back(self):
        self.servers(self.redis, "10.0.0.1:6379", "10.0.1.1:6379", "10.0.1.2:6379", "10.0.1.3:6379")
        self.imports(self.start(blocks("redis.md")[1]), "redis.md")

    @slow
    def test_a_redis_cluster_moves_into_a_pool_and_back_and_has_a_backup(self):
        self.cluster()
        self.real = {"10.0.0.1:6379": self.nodes[0].address, "10.0.0.2:6379": self.nodes[1].address}
        self.servers(self.redis, "10.0.1.1:6379", "10.0.1.2:6379")
        proxy = self.start(blocks("redis-cluster.md")[1])
        self.refused(self.cli(proxy, "import", "redis", self.nodes[0].address, "-p", "new"), "only a part of the keys")
        self.imports(proxy, "redis-cluster.md")
        self.assertIn("saved 98 keys", self.ok(self.cli(proxy, "backup", "-p", "old", self.path("backup"))))

    @slow
    def test_sentinel_is_kept_and_then_replaced_and_the_servers_are_given_back(self):
        primary = self.shard_server()
        replica = self.shard_server("--replicaof", HOST, str(primary.port))
        self.real = {"10.0.0.1:6379": primary.address, "10.0.0.2:6379": replica.address}
        address = self.translated("10.0.9.1:26379")
        config = self.write(
            "sentinel.conf",
            f"bind {HOST}\nport {address.split(':')[1]}\nsentinel monitor mymaster {HOST} {primary.port} 1\n",
        )
        sentinel = Server(self, ["redis-server", config, "--sentinel"], address).start()
        kept, replaced = blocks("sentinel.md")
        proxy = self.start(kept)
        must(self.client(proxy.address("main")), [("SET", "k", "v")])
        self.assertIn("saved 1 key", self.ok(self.cli(proxy, "backup", self.path("backup"))))
        replica_client = self.client(replica.address)
        wait_until(lambda: replica_client.ask("GET", "k") == b"v", "the replica to follow")
        sentinel.kill()
        proxy.end()

        proxy = self.start(replaced)
        wait_until(lambda: "in-sync" in self.cli(proxy, "backend", "list").stdout, "the replica to be in sync")
        self.assertEqual(self.client(proxy.address("main")).ask("APPEND", "k", "w"), 2)
        self.ok(self.cli(proxy, "pool", "release", "--yes"))
        replica_client = self.client(replica.address)
        self.client(primary.address).ask("APPEND", "k", "x")
        wait_until(lambda: replica_client.ask("GET", "k") == b"vwx", "the replica to follow again")

    def test_the_keys_of_twemproxy_are_found(self):
        self.servers(self.redis, "10.0.0.1:6379", "10.0.0.2:6379")
        old = self.write("nutcracker.yml", self.translated(blocks("twemproxy.md", "yaml")[0]))
        address = self.real["127.0.0.1:22121"]
        nutcracker = Server(
            self, ["nutcracker", "-o", "/dev/stderr", "-c", old, "-a", HOST, "-s", str(free_port())], address
        ).start()
        must(self.client(address), [("SET", key, key) for key in KEYS])
        nutcracker.kill()
        converted = self.ok(run(QUORATE, "import", "twemproxy", old))
        self.real.update({one: one for one in self.real.values()})
        for text in blocks("twemproxy.md")[0], converted:
            self.assertEqual(
                self.client(self.start(text).address("cache")).ask("MGET", *KEYS), [key.encode() for key in KEYS]
            )

    def test_the_keys_of_pylibmc_are_found(self):
        first, second = self.servers(self.memcached, "10.0.0.2:11211", "10.0.0.1:11211")
        clients = ({}, second), ({"ketama": True}, second), ({"ketama_weighted": True}, second + ":2")
        for text, (behaviors, last) in zip(blocks("libmemcached.md"), clients, strict=True):
            items = {key: str(behaviors) for key in KEYS}
            pylibmc.Client([first, second]).flush_all()
            pylibmc.Client([first, last], behaviors=behaviors).set_multi(items)
            proxy = self.start(text)
            self.assertEqual(pylibmc.Client([proxy.address("cache")]).get_multi(KEYS), items)
            proxy.end()

    def test_the_items_of_a_server_with_another_placement_warm_a_new_pool(self):
        self.servers(self.memcached, "10.0.1.1:11211", "10.0.1.2:11211", "10.0.2.1:11211")
        old, (server,) = self.memcached_pool(1)
        items = {key: key for key in [*KEYS, "session:1"]}
        pylibmc.Client([server.address]).set_multi(items)
        proxy = self.start(blocks("mcrouter.md")[0])
        self.ok(self.cli(old, "backup", self.path("backup")))
        self.ok(self.cli(proxy, "restore", "-p", "cache", self.path("backup")))
        self.assertEqual(pylibmc.Client([proxy.address("cache")]).get_multi(list(items)), items)


if __name__ == "__main__":
    harness.main()
