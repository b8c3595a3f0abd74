"""resolve = "all". fake_dns.cpp gives each proxy the addresses that the test publishes."""

import json
import os

import redis

from harness import HOST, QUORATE, Server, free_port, main, run, slow, wait_until
from harness.cluster import ClusterTest

NAME = "cache.invalid"


class Dns(ClusterTest):
    def setUp(self):
        super().setUp()
        self.port = free_port()
        self.ips = ["127.%s.%d" % (HOST.split(".", 2)[2], number) for number in (1, 2, 3)]
        self.pool = {
            "backends": [f"{NAME}:{self.port}"],
            "resolve": "all",
            "resolve_interval": "100ms",
            "probe_interval": "200ms",
        }
        self.publish(self.ips[:2])
        self.preload("fake_dns", FAKE_DNS_FILE=self.path("hosts"))

    def publish(self, ips, file="hosts"):
        os.replace(self.write("hosts.new", " ".join(ips)), self.path(file))

    def start_servers(self, *options):
        for ip in self.ips:
            Server(
                self,
                ["redis-server", "--bind", ip, "--port", str(self.port), "--save", "", "--dir", self.folder, *options],
                f"{ip}:{self.port}",
            ).start()

    def states(self, proxy):
        """A backend that is on the ring counts as up, also if this proxy has not probed it."""
        return {
            one["address"].split(":")[0]: one["state"].replace("unknown", "up")
            for one in proxy.status()["pools"][0]["backends"]
        }

    def wait_for(self, proxies, ips):
        for proxy in proxies:
            wait_until(lambda: self.states(proxy) == dict.fromkeys(ips, "up"), f"the backends {ips}")

    def incidents(self, proxy):
        return proxy.metric("quorate_pool_incident", kind="discovery")

    def placement(self, proxy):
        done = run(QUORATE, "ring", "where", *range(200), "--admin", proxy.admin, "-o", "json")
        return {one["key"]: one["address"] for one in json.loads(self.ok(done))}

    @slow
    def test_addresses_come_and_go_and_a_failed_lookup_removes_nothing(self):
        self.start_servers()
        proxy = self.quorate({"p": self.pool})
        self.wait_for([proxy], self.ips[:2])
        before = self.placement(proxy)
        self.publish(self.ips)
        self.wait_for([proxy], self.ips)
        after = self.placement(proxy)
        self.assertEqual({after[key] for key in after if after[key] != before[key]}, {f"{self.ips[2]}:{self.port}"})
        client = redis.Redis(*proxy.host_and_port())
        client.mset({f"k{number}": "v" for number in range(60)})
        self.assertTrue(all(redis.Redis(ip, self.port).dbsize() for ip in self.ips))

        self.publish([])
        wait_until(lambda: proxy.events("discovery failed"), "the incident")
        self.assertIn(f"{NAME} does not resolve", run(QUORATE, "status", "--admin", proxy.admin).stdout)
        self.assertEqual(self.placement(proxy), after)
        self.assertEqual(client.mget([f"k{number}" for number in range(60)]), [b"v"] * 60)

        self.publish(self.ips[1:])
        self.wait_for([proxy], self.ips[1:])
        wait_until(lambda: self.incidents(proxy) == 0, "the incident to end")
        self.assertNotIn("differences", proxy.status()["cluster"])
        self.assertEqual(self.placement(self.quorate({"p": self.pool})), self.placement(proxy))

    def test_a_proxy_that_starts_without_dns_says_so_and_serves_when_the_name_appears(self):
        self.start_servers()
        self.publish([])
        proxy = self.quorate({"p": self.pool}, ready=False)
        wait_until(lambda: f"{NAME} does not resolve" in proxy.get("/readyz?verbose")[1], "the reason")
        self.assertEqual(proxy.get("/readyz")[0], 503)
        self.assertEqual(run(QUORATE, "check", "--online", proxy.config, env=self.env).returncode, 1)
        self.publish(self.ips)
        self.wait_for([proxy], self.ips)
        self.assertEqual(self.ok(run(QUORATE, "check", "--online", proxy.config, env=self.env)).count("\tok\n"), 3)

    def test_a_reload_turns_it_on_and_off_and_changes_the_entry(self):
        self.start_servers()
        proxy = self.quorate({"p": {**self.pool, "resolve": "one"}})
        with open(proxy.config) as file:
            one = file.read()

        def reload(text):
            self.write(proxy.config, text)
            self.ok(proxy.reload("--allow-hidden-keys"))

        every = one.replace('"one"', '"all"')
        reload(every)
        self.wait_for([proxy], self.ips[:2])
        reload(every.replace(f'"{NAME}:{self.port}"', f'{{ address = "{NAME}:{self.port}", weight = 2 }}'))
        wait_until(
            lambda: [backend["weight"] for backend in proxy.status()["pools"][0]["backends"]] == [2, 2], "the weights"
        )
        reload(one)
        self.wait_for([proxy], [NAME])

    @slow
    def test_apply_compares_the_entries_and_marks_a_new_name(self):
        self.start_servers()
        (member,) = self.found("a", self.pool)
        self.wait_for([member.proxy], self.ips[:2])
        entry = {"address": f"{NAME}:{self.port}", "weight": 2, "zone": "z"}
        member.pools["p"]["backends"] = [entry]
        member.write_config()
        self.assertIn(f"backends[{self.ips[0]}:{self.port}].weight: 1 -> 2", member.cli("diff").stdout)
        self.assertIn("--allow-hidden-keys", member.cli("apply", "--yes").stderr)
        self.ok(member.cli("apply", "--yes", "--allow-hidden-keys"))
        self.ok(member.cli("diff"))
        member.pools["p"]["backends"] = [entry, f"other.invalid:{self.port}"]
        member.write_config()
        self.assertIn("HIDES KEYS", member.cli("apply", "--dry-run").stdout)

    @slow
    def test_a_cluster_follows_what_its_leader_sees_also_after_a_change_of_leader(self):
        self.start_servers()
        members = self.found("abc", self.pool)
        self.publish([self.ips[2]], "other-hosts")
        self.env = dict(self.env, FAKE_DNS_FILE=self.path("other-hosts"))
        proxies = [one.proxy for one in (*members, self.join("l", members, self.pool, role="learner"))]
        self.wait_for(proxies, self.ips[:2])
        for words in (("pool", "set", "--consistency", "async"), ("backend", "remove", f"{self.ips[0]}:{self.port}")):
            refused = members[0].cli(*words, "--yes")
            self.assertEqual(refused.returncode, 1)
            self.assertIn("takes its backends from DNS", refused.stderr)
        self.assertIn(f'resolve = "all"\nbackends = ["{NAME}:{self.port}"]', self.ok(members[0].cli("pool", "export")))

        leader = self.leader(members)
        leader.kill()
        proxies.remove(leader.proxy)
        self.publish(self.ips[1:])
        self.wait_for(proxies, self.ips[1:])
        self.assertEqual([self.placement(proxy) for proxy in proxies[1:]], [self.placement(proxies[0])] * 2)

    def test_only_the_addresses_in_password_hosts_get_the_password(self):
        self.start_servers("--requirepass", "sesame")
        entry = {"address": f"{NAME}:{self.port}", "password": "sesame", "db": 3}
        proxy = self.quorate(
            {"p": {**self.pool, "backends": [entry], "on_eject": "rehash", "password_hosts": [f"{self.ips[0]}/32"]}}
        )
        wait_until(
            lambda: self.states(proxy) == {self.ips[0]: "up", self.ips[1]: "ejected"}, "one backend without a login"
        )
        redis.Redis(*proxy.host_and_port()).set("k", "v")
        self.assertEqual(redis.Redis(self.ips[0], self.port, 3, "sesame").get("k"), b"v")
        self.assertEqual(redis.Redis(self.ips[1], self.port, 0, "sesame").acl_log(), [])

    def test_the_file_is_refused_with_copies_or_discovery_or_a_password_for_any_address(self):
        for keys, words in (
            ({"consistency": "quorum"}, 'needs consistency "none"'),
            ({"consistency": "async"}, 'needs consistency "none"'),
            ({"discovery": "cluster"}, "with discovery"),
            ({"backends": [{"address": f"{NAME}:1", "password": "x"}]}, "password_hosts = "),
        ):
            done = run(QUORATE, "check", self.config({"p": {**self.pool, **keys}}))
            self.assertEqual(done.returncode, 3)
            self.assertIn(words, done.stderr)


if __name__ == "__main__":
    main()
