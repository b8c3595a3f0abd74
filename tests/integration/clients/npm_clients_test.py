"""Runs unmodified npm clients through pools of one and of three backends. `make deps-test` installs
the clients from clients/package-lock.json; this test downloads nothing."""

import os
import unittest

import harness
from discovery.redis_nodes import RedisNodes
from harness import CLIENT_PROGRAMS, NEEDS_NPM_CLIENTS, has_npm_clients, run, slow
from harness.quorum import QuorumTest


@unittest.skipUnless(has_npm_clients(), NEEDS_NPM_CLIENTS)
class NodeTest(harness.Test):
    def run_node(self, script, *words):
        done = run("node", os.path.join(CLIENT_PROGRAMS, script), *words, timeout=120)
        self.assertEqual(done.returncode, 0, done.stderr[-4000:])


class NpmClients(NodeTest):
    @slow
    def test_ioredis(self):
        for count in (1, 3):
            for version in ("ioredis5", "ioredis6"):
                with self.subTest(version=version, backends=count):
                    proxy, _ = self.redis_pool(count)
                    self.run_node("ioredis.js", version, *proxy.host_and_port())

    @slow
    def test_node_redis_in_resp2_and_resp3(self):
        for count in (1, 3):
            for version in ("redis5", "redis6"):
                for resp in (2, 3):
                    with self.subTest(version=version, resp=resp, backends=count):
                        proxy, _ = self.redis_pool(count)
                        self.run_node("node_redis.js", version, *proxy.host_and_port(), resp)

    @slow
    def test_caching_in_the_client(self):
        for count in (1, 3):
            for version in ("redis5", "redis6", "ioredis5", "ioredis6"):
                with self.subTest(version=version, backends=count):
                    proxy, _ = self.redis_pool(count)
                    self.run_node("caching.js", version, *proxy.host_and_port())

    def test_memjs(self):
        for count in (1, 3):
            with self.subTest(backends=count):
                proxy, _ = self.memcached_pool(count)
                self.run_node("memjs.js", *proxy.host_and_port())


@slow
class CachingInOtherPools(NodeTest, QuorumTest, RedisNodes):
    def caching(self, proxy):
        for version, client in (("redis5", "single"), ("redis6", "single"), ("redis6", "cluster")):
            with self.subTest(version=version, client=client):
                self.run_node("caching.js", version, *proxy.host_and_port(), client)

    def test_node_redis_caches_the_keys_of_a_quorum_pool(self):
        members, _ = self.quorum(emulate_cluster=True)
        self.caching(members[0].proxy)

    def test_node_redis_caches_the_keys_of_a_redis_cluster(self):
        self.cluster()
        self.caching(self.proxied(emulate_cluster=True)[0])


if __name__ == "__main__":
    harness.main()
