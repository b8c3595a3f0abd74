"""pylibmc and php-memcached store keys on several servers by themselves. A pool with the settings
of docs/reference/memcached.md then finds every key."""

import json
import re

import pylibmc

import harness
from harness import HOST, free_port, run, slow, wait_until
from harness.cluster import ClusterTest

KEYS = [f"key:{number}" for number in range(300)]
MODULA = {"distribution": "modula", "hash": "one_at_a_time"}
CONSISTENT = {"distribution": "libmemcached-consistent"}
WEIGHTED = {"distribution": "libmemcached-ketama"}

PHP = """[, $servers, $keys, $option, $value] = $argv;
$client = new Memcached();
if ($option) $client->setOption(constant("Memcached::$option"), $value ? constant("Memcached::$value") : true);
$client->addServers(json_decode($servers));
foreach (json_decode($keys) as $key) $client->set($key, $key) or exit(1);"""


class ShardedByClients(ClusterTest):
    def setUp(self):
        super().setUp()
        # One server has memcached's own port, and the order of the servers is not that of their names.
        ports = [*sorted((free_port() for _ in range(3)), reverse=True), 11211]
        self.servers = [self.memcached(address=f"{HOST}:{port}") for port in ports]

    def pool(self, settings, weights=(1, 1, 1, 1)):
        backends = [
            {"address": server.address, "name": str(number)}
            if settings is MODULA
            else {"address": server.address, "weight": weight}
            for number, (server, weight) in enumerate(zip(self.servers, weights))
        ]
        return {"protocol": "memcached", "backends": backends, **settings}

    def store_by_pylibmc(self, behaviors, weights=(1, 1, 1, 1)):
        client = pylibmc.Client(
            [f"{server.address}:{weight}" for server, weight in zip(self.servers, weights)], behaviors=behaviors
        )
        self.assertEqual(client.set_multi({key: key.encode() for key in KEYS}), [])

    def finds_all_keys(self, proxy, pool="p"):
        for server in self.servers:
            self.assertTrue(pylibmc.Client([server.address]).get_multi(KEYS), "a server has no key")
        client = pylibmc.Client([proxy.address(pool)])
        self.assertEqual(client.get_multi(KEYS), {key: key.encode() for key in KEYS})
        client.flush_all()

    def test_the_keys_of_pylibmc_are_found(self):
        for weights in ((1, 1, 1, 1), (1, 3, 2, 1)):
            for behaviors, settings in (
                ({}, MODULA),
                ({"ketama": True}, CONSISTENT),
                ({"distribution": "consistent"}, CONSISTENT),
                ({"ketama": True, "hash": "md5"}, {**CONSISTENT, "hash": "md5"}),
                ({"ketama_weighted": True}, WEIGHTED),
            ):
                with self.subTest(behaviors=behaviors, weights=weights):
                    self.store_by_pylibmc(behaviors, weights)
                    self.finds_all_keys(self.quorate({"p": self.pool(settings, weights)}, workers=1))

    def test_the_keys_of_php_are_found(self):
        for weights in ((1, 1, 1, 1), (1, 3, 2, 1)):
            servers = [[HOST, server.port, weight] for server, weight in zip(self.servers, weights)]
            for option, value, settings in (
                ("", "", MODULA),
                ("OPT_LIBKETAMA_COMPATIBLE", "", WEIGHTED),
                ("OPT_DISTRIBUTION", "DISTRIBUTION_CONSISTENT", CONSISTENT),
            ):
                with self.subTest(option=option, weights=weights):
                    done = run("php", "-r", PHP, json.dumps(servers), json.dumps(KEYS), option, value)
                    self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
                    self.finds_all_keys(self.quorate({"p": self.pool(settings, weights)}, workers=1))

    def test_a_new_cluster_adopts_the_unweighted_ketama(self):
        for member in self.found("abc", self.pool(CONSISTENT)):
            self.store_by_pylibmc({"ketama": True})
            self.finds_all_keys(member.proxy)

    @slow
    def test_a_cluster_adopts_it_only_when_all_founders_have_joined(self):
        first, _, late = self.found_at_version_1(self.pool(WEIGHTED))
        first.pools["new"] = {**self.pool(CONSISTENT), "listen": f"{HOST}:{free_port()}"}
        first.end()
        first.write_config()
        first.start()
        wait_until(lambda: re.search("pool new: .* cluster version 2", first.cli("status").stderr), "the refusal")
        self.assertFalse(first.epoch("new"))
        late.start()
        wait_until(lambda: first.cli("member", "raise-version", "--yes").returncode == 0, "the raise")
        wait_until(lambda: first.epoch("new"), "the pool")
        first.proxy.wait_until_ready()
        self.store_by_pylibmc({"ketama": True})
        self.finds_all_keys(first.proxy, "new")


if __name__ == "__main__":
    harness.main()
