"""The names under which people see shards and servers."""

from harness import HOST, main, slow, wait_until
from harness.resp import Resp
from harness.shards import ShardsTest

KEYS = [f"key{number}" for number in range(40)]


class ShardNames(ShardsTest):
    def names(self, member):
        return {shard["primary"]: shard["name"] for shard in self.shards(member)}

    def apply(self, member, backends):
        member.pools["p"]["backends"] = backends
        member.write_config()
        return member.cli("apply", member.config, "--yes")

    def fill(self, member):
        with Resp(member.proxy.address()) as client:
            wait_until(lambda: client.ask_all([["SET", key, key] for key in KEYS]) == [b"OK"] * len(KEYS), "writes")

    def check_keys_lie_where_the_file_says(self, member):
        for key, address in self.owners(member, KEYS).items():
            with Resp(address) as server:
                self.assertEqual(server.ask("GET", key), key.encode())

    @slow
    def test_new_shards_get_numbers_that_place_no_key(self):
        shards = self.shard_servers(3, copies=1)
        first, second, third = [servers[0].address for servers in shards]
        (member,) = self.found_with_shards(shards[:2], "async")
        self.assertEqual(self.names(member), {first: "shard-0", second: "shard-1"})
        self.fill(member)
        self.ok(self.apply(member, [[second], [first]]))
        self.assertEqual(self.names(member), {first: "shard-0", second: "shard-1"})
        self.check_keys_lie_where_the_file_says(member)

        self.assertIn("add shard shard-2 to p", self.ok(member.cli("backend", "add", third, "--dry-run")))
        self.assertIn("another shard is shown as", member.cli("backend", "add", third, "--name", "shard-1").stderr)
        renamed = self.apply(member, [[{"address": first, "shard": "shard-0"}], [second]])
        self.assertIn("cannot get the name shard-0", renamed.stderr)

        self.ok(self.apply(member, [[second]]))
        self.assertEqual(self.names(member), {second: "shard-1"})
        self.ok(self.apply(member, [[second], [third]]))
        self.assertEqual(self.names(member), {second: "shard-1", third: "shard-0"})
        self.check_keys_lie_where_the_file_says(member)

    @slow
    def test_shards_from_before_cluster_version_4_keep_their_names(self):
        first, second, third = [servers[0].address for servers in self.shard_servers(3, copies=1)]
        pool = {"consistency": "async", "backends": [[first], [second]]}
        (member,) = self.founders("a", pool, None, max_cluster_version=3)
        names = wait_until(lambda: self.names(member), "the shards")
        self.assertRegex(names[first], "^s-[0-9a-f]{6}$")
        self.fill(member)
        member.end()
        member.cluster["max_cluster_version"] = None
        member.write_config()
        member.start().wait_until_caught_up()
        wait_until(lambda: member.cli("member", "raise-version", "--yes") and member.has_newest_version(), "version 4")
        self.assertEqual(self.names(member), names)
        self.ok(self.apply(member, [[first], [second], [third]]))
        self.assertEqual(self.names(member), {**names, third: "shard-2"})
        self.check_keys_lie_where_the_file_says(member)

    @slow
    def test_the_status_fits_100_columns_with_the_names_of_pods(self):
        self.preload("fake_dns", FAKE_DNS_FILE=self.write("hosts", HOST))
        (servers,) = self.shard_servers(copies=3)
        pods = [f"sessions-quorate-shard-0-{number}" for number in range(3)]
        names = [
            f"{pod}.quorate-servers.my-namespace.svc.cluster.invalid:{one.port}" for pod, one in zip(pods, servers)
        ]
        (member,) = self.found(["sessions-quorate-0"], {"consistency": "async", "backends": [names]}, name="sessions")
        wait_until(lambda: self.counting(member) == set(names), "the replicas", 40)
        text = self.ok(member.cli("status"))
        self.assertRegex(text, f"{pods[0]} +up +primary ")
        self.assertIn(names[1], self.ok(member.cli("backend", "list", "--wide")))
        self.assertIn(names[1], self.ok(member.cli("backend", "drain", pods[1], "--dry-run")))
        servers[0].kill()
        wait_until(lambda: member.proxy.status()["pools"][0].get("failovers", {}).get("newest"), "a failover", 40)
        text += member.cli("status").stdout
        tables = [line for line in text.splitlines() if "DEGRADED" not in line and "DOWN" not in line]
        self.assertEqual([line for line in tables if len(line) > 100 and " quorate " not in line], [])

    def test_an_address_that_the_status_shows_whole_has_no_short_name(self):
        self.preload("fake_dns", FAKE_DNS_FILE=self.write("hosts", HOST))
        (member,) = self.found("a", {"backends": [f"one.new.invalid:{self.redis().port}"]})
        self.assertIn('there is no backend "one"', member.cli("backend", "eject", "one", "--dry-run").stderr)


if __name__ == "__main__":
    main()
