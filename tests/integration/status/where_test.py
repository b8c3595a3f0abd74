"""/api/v1/where and /api/v1/shares. What the proxy predicts for the death of a server is compared
with what happens when the server is killed."""

import json
import urllib.parse

import harness
from harness import HOST, QUORATE, free_port, run, slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest

KEYS = [f"key:{number}" for number in range(40)]


def where(proxy, key, pool="p"):
    status, body = proxy.get("/api/v1/where?" + urllib.parse.urlencode({"pool": pool, "key": key}))
    assert status == 200, body
    return json.loads(body)


def addresses(answer):
    return [holder["address"] for holder in answer["holders"]]


class WhereTest(ShardsTest):
    def ring(self, proxy, *words):
        return json.loads(self.ok(run(QUORATE, "ring", *words, "--admin", proxy.admin, "-p", "p", "-o", "json")))

    def check_moves(self, proxy, victim):
        """Kills `victim`, and returns the predictions for its keys, which must have come true."""
        answers = {key: where(proxy, key)["holders"][0] for key in KEYS + [f"k{i}" for i in range(60)]}
        fates = {key: one["if_dead"] for key, one in answers.items() if one["address"] == victim.address}
        self.assertTrue(fates)
        victim.kill()
        wait_until(lambda: proxy.backend_state(victim.address) == "ejected", "the ejection")
        for line in self.ring(proxy, "where", *fates):
            self.assertEqual((fates[line["key"]]["outcome"], fates[line["key"]]["to"]), ("moves", line["address"]))
        return fates

    def test_a_key_is_where_the_server_has_it(self):
        proxy, servers = self.redis_pool(3, hash_tag="{}")
        by_address = {server.address: Resp(server.address) for server in servers}
        client = Resp(proxy.address())
        for key in [b"plain", b"a b+c&d=e%", b"\xff\x00\r\n", b"", b"cart:{7}:x", "é".encode()]:
            client.ask("SET", key, "1")
            (address,) = addresses(where(proxy, key))
            self.assertEqual(by_address[address].ask("EXISTS", key), 1, key)
        answer = where(proxy, "cart:{7}:x")
        self.assertEqual(answer["hashed"], "7")
        self.assertEqual(answer["holders"][0]["if_dead"]["outcome"], "fails")
        shares = json.loads(proxy.get("/api/v1/shares?pool=p")[1])["places"]
        self.assertEqual(
            [(one["name"], one["share"]) for one in shares],
            [(one["place"], one["share"]) for one in self.ring(proxy, "show")],
        )
        for query, status in [
            ("pool=p", 400),
            ("pool=p&key=%f", 400),
            ("pool=p&key=%zz", 400),
            ("pool=q&key=k", 404),
            ("", 400),
        ]:
            self.assertEqual(proxy.get(f"/api/v1/where?{query}")[0], status, query)

    @slow
    def test_with_rehash_the_keys_go_where_it_was_said(self):
        for distribution in ("ring", "ketama", "modula"):
            with self.subTest(distribution):
                proxy, servers = self.redis_pool(3, on_eject="rehash", distribution=distribution)
                self.check_moves(proxy, servers[0])

    def test_a_spare_takes_the_place_and_then_none_is_left(self):
        first, second, spare = (self.redis() for _ in range(3))
        proxy = self.quorate(
            {
                "p": {
                    "on_eject": "spare",
                    "backends": [first.address, second.address, {"address": spare.address, "spare": True}],
                }
            }
        )
        fates = self.check_moves(proxy, first)
        (holder,) = where(proxy, next(iter(fates)))["holders"]
        self.assertEqual(
            (holder["address"], holder["role"], holder["place"], holder["if_dead"]["outcome"]),
            (spare.address, "spare", first.address, "fails"),
        )

    def test_the_last_backend_is_not_ejected(self):
        proxy, _ = self.redis_pool(1, on_eject="rehash")
        self.assertIn("min_up = 1", where(proxy, "k")["holders"][0]["if_dead"]["text"])

    def test_a_rule_sends_a_key_to_another_pool(self):
        own, other = self.redis(), self.redis()
        proxy = self.quorate(
            {
                "p": {"backends": [own.address], "rule": [{"prefix": "q:", "pool": "q"}]},
                "q": {"backends": [other.address]},
            }
        )
        answer = where(proxy, "q:1")
        self.assertEqual((answer["pool"], answer["by_rule_of"], addresses(answer)), ("q", "p", [other.address]))
        self.assertEqual(addresses(where(proxy, "r:1")), [own.address])

    @slow
    def test_the_replica_that_was_named_is_promoted(self):
        shards = self.shard_servers(2)
        (member,) = self.found_with_shards(shards)
        primary, replica = where(member, "k")["holders"]
        self.assertEqual((primary["role"], replica["role"]), ("primary", "replica"))
        self.assertEqual(primary["address"], self.ring(member, "where", "k")[0]["address"])
        self.assertEqual(primary["if_dead"]["to"], replica["address"])
        next(one for servers in shards for one in servers if one.address == primary["address"]).kill()
        wait_until(lambda: addresses(where(member, "k"))[0] == replica["address"], "the failover")
        self.assertEqual(where(member, "k")["holders"][0]["if_dead"]["outcome"], "fails")

    def test_a_key_of_a_quorum_pool_survives_one_death_and_not_two(self):
        servers = {server.address: server for server in (self.redis() for _ in range(5))}
        (member,) = self.found(["a"], {"consistency": "quorum", "replicas": 3, "backends": list(servers)})
        wait_until(
            lambda: member.proxy.status()["pools"][0]["replication"]["slots"]["in_place"] == 4096,
            "all slots to be in place",
        )
        for line in self.ring(member, "where", *KEYS):
            answer = where(member, line["key"])
            self.assertEqual(
                (answer["slot"], sorted(addresses(answer))),
                (line["slot"], sorted(one["address"] for one in line["replicas"])),
            )

        def outcomes():
            return [one["if_dead"]["outcome"] for one in where(member, "k")["holders"]]

        self.assertEqual(outcomes(), ["served"] * 3)
        servers[addresses(where(member, "k"))[0]].kill()
        wait_until(lambda: outcomes() == ["served", "fails", "fails"], "no majority to spare")

    def test_a_dead_server_is_no_copy_although_no_leader_can_eject_it(self):
        servers = {server.address: server for server in (self.redis() for _ in range(3))}
        member, other = self.found("ab", {"consistency": "quorum", "replicas": 3, "backends": list(servers)})
        wait_until(
            lambda: [one["if_dead"]["outcome"] for one in where(member, "k")["holders"]] == ["served"] * 3,
            "three copies",
        )
        other.kill()
        servers[addresses(where(member, "k"))[0]].kill()
        wait_until(
            lambda: [(one["state"], one["if_dead"]["outcome"]) for one in where(member, "k")["holders"]]
            == [("failing", "served"), ("up", "fails"), ("up", "fails")],
            "no majority to spare",
        )

    def test_a_key_of_a_redis_cluster_has_the_slot_that_the_server_names(self):
        node = self.redis("--cluster-enabled", "yes", "--cluster-port", str(free_port()), "--cluster-announce-ip", HOST)
        direct = Resp(node.address)
        direct.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
        proxy = self.quorate({"p": {"discovery": "cluster", "backends": [node.address]}})
        answer = where(proxy, "cart:{7}")
        self.assertEqual(
            (answer["slot"], addresses(answer), answer["holders"][0]["if_dead"]["outcome"]),
            (direct.ask("CLUSTER", "KEYSLOT", "cart:{7}"), [node.address], "unknown"),
        )


if __name__ == "__main__":
    harness.main()
