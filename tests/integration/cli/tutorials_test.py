"""Does what the pages in docs/tutorials say, under a checked load."""

from harness import HOST, Test, main, slow, wait_until
from harness.guides import Reader, follows, unfollowed_pages
from harness.hosts import HOSTS, Hosts
from harness.moving_load import MovingLoad, redis_at


class Tutorials(Test):
    def test_each_tutorial_has_a_test(self):
        self.assertEqual(unfollowed_pages(Tutorials, "tutorials"), set())

    @slow
    @follows("tutorials/failover.md")
    def test_one_redis_gets_a_replica_and_failover(self):
        reader = Reader(self)
        server, proxy = (redis_at(f"{HOST}:{port}", "my-password") for port in (7001, 6380))
        reader.through("SET greeting")
        load = MovingLoad(self, server)
        reader.through("GET greeting")
        load.move(proxy)
        reader.until("pool release")
        load.check(allows_errors=True)  # a write in flight at a failover may be unknown
        reader.to_the_end()
        load.move(server)

    @slow
    @follows("tutorials/twemproxy.md")
    def test_twemproxy_is_replaced_without_a_miss(self):
        reader = Reader(self)
        old, new = (redis_at(f"{HOST}:{port}", "cache-password") for port in (22121, 22122))
        reader.through("MSET")
        load = MovingLoad(self, old, old)
        reader.until("kill")
        load.move(old, new)
        reader.to_the_end()
        load.clients[1].connect = old
        load.check(allows_errors=True)  # the clients connect again
        load.check()

    @slow
    @follows("tutorials/sidecars.md")
    def test_three_sidecars_share_a_quorum_pool(self):
        reader = Reader(self)
        reader.through("GET session:2")
        load = MovingLoad(self, *(redis_at(f"{HOST}:638{number}", "client-password") for number in range(3)))
        reader.until("kill -9 $sidecar")
        load.check()
        reader.to_the_end()
        load.check(allows_errors=True)

    @slow
    @follows("tutorials/three-hosts.md")
    def test_a_trial_becomes_three_hosts_and_one_apply_changes_them(self):
        hosts = Hosts(self)
        for number in 1, 2, 3:
            hosts.redis(f"10.0.{number}.1:6379", 'save ""\n')
        reader = Reader(self, hosts=hosts)
        load = MovingLoad(self, *[redis_at("10.0.1.1:6379")] * 3)
        reader.until("sed")
        wait_until(lambda: reader.run("quorate member list").stdout.count("voter") == 2, "two more voters")
        reader.wait_until_ready()
        load.move(*(redis_at(f"{host}:6380") for host in HOSTS))

        reader.through("sed")
        reader.must("cp hosts/quorate.toml /etc/quorate")
        refused = reader.run("quorate apply --yes")
        self.assertRegex(refused.stderr, r"proxy b: its /etc/quorate/quorate.toml differs.*\n.*nothing was changed")
        self.assertIn("proxy c: its", reader.run("quorate diff").stdout)
        reader.to_the_end()
        for host in HOSTS:
            reader.must(f"ssh {host} quorate diff")
        load.check()


if __name__ == "__main__":
    main()
