"""`quorate init` looks at running servers, and writes files with which no key is hidden or overwritten."""

import os
import pty
import re
import stat
import subprocess
import tomllib

import harness
from discovery.redis_nodes import RedisNodes
from harness import HOST, QUORATE, Server, free_port, run, slow, wait_until
from harness.certificates import Authority
from harness.hosts import HOSTS, Hosts
from harness.resp import Resp
from harness.shard_faults import ask, info
from harness.shards import ShardsTest

POOL_ADDRESSES = 'listen = "127.0.0.1:6380"\nbackends = ["10.0.1.1:6379"]\n'


class Init(ShardsTest):
    node, cluster = RedisNodes.node, RedisNodes.cluster

    def init(self, *words):
        return run(QUORATE, "init", *(getattr(word, "address", word) for word in words), env=self.env, cwd=self.folder)

    def proposed(self, *words):
        text = self.ok(self.init(*words, "--dry-run"))
        return tomllib.loads(text[text.index("# ----") :])["pool"]["main"]

    def written(self):
        return {name for name in os.listdir(self.folder) if name.startswith(("quorate", "secret", "password"))}

    def assert_refused(self, text, *words):
        before = self.written()
        done = self.init(*words)
        self.assertNotEqual(done.returncode, 0, done.stdout)
        self.assertIn(text, done.stderr)
        self.assertEqual(self.written(), before)

    def full(self, *options):
        server = self.shard_server(*options)
        with Resp(server.address) as client:
            client.ask_all([("SELECT", 3), ("SET", "k", "v")])
        return server

    def replica_of(self, primary):
        replica = self.shard_server("--replicaof", HOST, str(primary.port), "--replica-announce-ip", HOST)
        wait_until(lambda: info(replica)["master_link_status"] == "up", "the link")
        return replica

    def test_the_server_with_keys_is_the_primary_in_either_order(self):
        full, empty = self.full(), self.shard_server()
        for servers in (full, empty), (empty, full):
            pool = self.proposed(*servers)
            self.assertEqual((pool["consistency"], pool["backends"]), ("all", [[full.address, empty.address]]))
        self.assertEqual([info(one)["role"] for one in (full, empty)], ["master"] * 2)
        self.assertEqual(ask(empty, "DBSIZE"), 0)

    def test_a_lower_busy_threshold_is_advised_until_the_servers_have_it(self):
        servers = [self.shard_server() for _ in range(2)]
        for folder, is_advised in ("before", True), ("after", False):
            done = self.init(*servers, "--dir", folder)
            self.assertEqual("busy-reply-threshold" in self.ok(done) + done.stderr, is_advised)
            for server in servers:
                ask(server, "CONFIG", "SET", "busy-reply-threshold", 2500)

    def test_no_proposal_hides_or_overwrites_keys(self):
        one, other, empty = self.full(), self.full(), self.shard_server()
        self.assert_refused("both have keys", one, other)
        self.assert_refused("a ring would look for", empty, one, "--consistency", "none")
        self.assert_refused("a quorum pool cannot read", empty, one, "--consistency", "quorum")
        self.assert_refused("the same server", one, one)
        self.assert_refused("different kinds", one, self.memcached())
        self.assert_refused("cannot connect", one, f"{HOST}:{free_port()}")
        self.assert_refused("smaller maxmemory", one, self.shard_server("--maxmemory", "10mb"))
        ask(other, "REPLICAOF", HOST, free_port())
        self.assert_refused("no copy of a primary", one, other)
        ask(one, "SET", "~q:view", f"1 1 0 {'1' * 32} 1 p s")
        self.assert_refused("Use the files of that cluster", one, empty)
        ask(empty, "SET", "~q:view", f"1 1 0 {'1' * 32} 1 p s")
        self.assert_refused("FLUSHALL deletes the mark", empty)

    def test_a_byzantine_pool_gets_a_key_in_a_file_of_its_own(self):
        servers = [self.redis() for _ in range(4)]
        self.assert_refused("at least four servers", *servers[:3], "--consistency", "byzantine")
        self.ok(self.init(*servers, "--consistency", "byzantine"))
        self.assertEqual(os.stat(self.path("mac-key")).st_mode & 0o777, 0o600)
        self.ok(run(QUORATE, "check", self.path("quorate.toml")))

    def test_a_primary_and_its_replica_are_found_from_either(self):
        primary = self.full()
        replica = self.replica_of(primary)
        for server in primary, replica:
            self.assertEqual(self.proposed(server)["backends"], [[primary.address, replica.address]])

    def test_no_file_is_overwritten(self):
        server = self.shard_server()
        for name in "secret", "quorate.toml":
            self.write(name, "mine")
            self.assert_refused(f"{name} exists already", server)
            with open(self.path(name)) as file:
                self.assertEqual(file.read(), "mine")
            os.remove(self.path(name))

    def test_a_terminal_is_asked_for_the_password(self):
        server = self.shard_server("--requirepass", 'a "${word}"')
        self.assert_refused("needs a password", server)
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, theirs)
        os.write(ours, b'wrong\na "${word}"\n')
        done = subprocess.run(
            [QUORATE, "init", server.address], stdin=theirs, cwd=self.folder, capture_output=True, text=True, timeout=60
        )
        self.assertIn("wrong; password of", done.stderr)
        self.assertNotIn("word}", self.ok(done))
        self.assertEqual(stat.S_IMODE(os.stat(self.path("password")).st_mode), 0o600)
        self.ok(run(QUORATE, "check", "--online", self.path("quorate.toml")))

    def test_a_user_that_cannot_log_in_is_not_left_out_of_the_file(self):
        server = self.shard_server("--user", "app", "on", ">right", "~*", "&*", "+@all")
        self.assert_refused(
            "does not accept the user app", server, "--user", "app", "--password-file", self.write("1", "wrong")
        )
        self.ok(self.init(server, "--user", "app", "--password-file", self.write("2", "right")))

    def test_tls_and_different_passwords_reach_the_file(self):
        ca = Authority(self.folder)
        servers = [
            self.shard_server("--requirepass", word, "--tls-replication", "yes", tls=ca.issue(HOST))
            for word in ("one", "two")
        ]
        self.assert_refused("--tls", *servers)
        own = ca.issue("proxy").profile()
        self.ok(
            self.init(
                *servers,
                "--cacert",
                own["ca"],
                "--cert",
                own["certificate"],
                "--key",
                own["key"],
                "--password-file",
                self.write("1", "one\n"),
                "--password-file",
                self.write("2", "two"),
            )
        )
        self.ok(run(QUORATE, "check", "--online", self.path("quorate.toml")))

    def test_urls_give_the_login_and_tls(self):
        ca = Authority(self.folder)
        one = self.shard_server("--requirepass", "s@cret", tls=ca.issue(HOST))
        other = self.shard_server("--user", "app", "on", ">right", "~*", "&*", "+@all", tls=ca.issue(HOST))
        urls = f"rediss://:s%40cret@{one.address}/3", f"rediss://app:right@{other.address}/3"
        self.assert_refused("the same scheme", urls[0], urls[1].replace("rediss", "redis"))
        self.assert_refused("not trusted", *urls)
        self.assert_refused("a login needs a URL", f"app:right@{other.address}")
        self.assert_refused("options after a", urls[0] + "?ssl_cert_reqs=none")
        done = self.init(*urls, "--cacert", ca.ca)
        self.assertIn("clients keep the /3", self.ok(done))
        with open(self.path("quorate.toml")) as file:
            self.assertNotRegex(file.read() + done.stdout + done.stderr, 's@cret|s%40cret|:right|"right')
        self.ok(run(QUORATE, "check", "--online", self.path("quorate.toml")))
        urls = [f"redis://{self.redis().address}/1" for _ in range(3)]
        self.assertEqual(self.proposed(*urls, "--consistency", "quorum")["database"], 1)

    def test_renamed_commands_reach_the_file_as_secrets(self):
        options = "--rename-command", "CONFIG", "c-7f", "--rename-command", "ACL", "a-7f"
        servers = [self.shard_server(*options) for _ in range(2)]
        self.assert_refused("--rename-command", *servers)
        self.assert_refused("Other commands need no option", *servers, "--rename-command", "KEYS k")
        done = self.init(*servers, "--rename-command", "CONFIG c-7f", "--rename-command", "ACL a-7f")
        with open(self.path("quorate.toml")) as file:
            self.assertNotRegex(file.read() + self.ok(done), "-7f|unknown")
        self.ok(run(QUORATE, "check", "--online", self.path("quorate.toml")))

    def test_the_users_that_the_proxy_would_not_know_are_named(self):
        servers = self.shard_server("--user", "shop", "on", ">1"), self.shard_server("--user", "former", "off")
        ask(servers[1], "ACL", "SETUSER", "mail", "on", ">2")
        self.assertIn("ACL users of the servers: mail, shop.", self.ok(self.init(*servers, "--dry-run")))
        self.assertNotIn("ACL", self.ok(self.init(self.shard_server(), "--dry-run")))
        ask(servers[0], "ACL", "SETUSER", "default", "-acl")
        self.assertIn(f"users of {servers[0].address} are unknown", self.ok(self.init(servers[0], "--dry-run")))

    @slow
    def test_a_cluster_node_must_have_its_announced_address_in_its_certificate(self):
        ca = Authority(self.folder)
        options = "--cluster-enabled", "yes", "--tls-cluster", "yes", "--cluster-port", str(free_port())
        node = self.redis(*options, "--cluster-announce-ip", "127.0.0.1", tls=ca.issue(names=[HOST, "cache"]))
        with Resp(node.address, tls=ca.client()) as client:
            client.ask("CONFIG", "SET", "bind", f"{HOST} 127.0.0.1")
            client.ask("CLUSTER", "ADDSLOTSRANGE", 0, 16383)
            wait_until(lambda: b"cluster_state:ok" in client.ask("CLUSTER", "INFO"), "the cluster")
        self.assert_refused("lacks the name 127.0.0.1. Give --sni", node, "--cacert", ca.ca)
        self.ok(self.init(node, "--cacert", ca.ca, "--sni", "cache"))

    def test_sentinel_is_kept_or_replaced(self):
        primary = self.full()
        replica = self.replica_of(primary)
        address = f"{HOST}:{free_port()}"
        config = self.write(
            "sentinel.conf",
            f"bind {HOST}\nport {address.split(':')[1]}\n"
            + "".join(
                f"sentinel monitor {name} {HOST} {one.port} 1\n" for name, one in (("m", primary), ("n", self.full()))
            ),
        )
        Server(self, ["redis-server", config, "--sentinel"], address).start()
        wait_until(lambda: ask(primary, "PUBSUB", "NUMSUB", "__sentinel__:hello")[1], "the Sentinel to watch")
        self.assert_refused("--sentinel-name", address)
        self.assert_refused("Sentinel manages", primary)
        kept = self.proposed(address, "--sentinel-name", "m")
        self.assertEqual((kept["discovery"], kept["sentinel_name"], kept["backends"]), ("sentinel", "m", [address]))
        self.assertEqual(
            self.proposed(address, "--sentinel-name", "m", "--consistency", "async")["backends"],
            [[primary.address, replica.address]],
        )

    @slow
    def test_a_redis_cluster_keeps_its_slots(self):
        self.cluster()
        node = self.nodes[0]
        self.assertEqual(self.proposed(node)["discovery"], "cluster")
        self.assert_refused("its own replicas", node, "--consistency", "all")

    def test_empty_memcached_servers_become_a_ring(self):
        servers = [self.memcached() for _ in range(2)]
        pool = self.proposed(*servers)
        self.assertEqual((pool["protocol"], pool["backends"]), ("memcached", [one.address for one in servers]))

    @slow
    def test_three_proxies_run_with_their_files(self):
        servers = self.shard_server(), self.full()
        self.ok(self.init(*servers, "--proxy", ",".join(f"{HOST}:{free_port()}" for _ in range(3))))
        for name in "abc":
            self.proxies.append(
                harness.Quorate(
                    self.path(f"quorate-{name}.toml"), self.path(f"ready-{name}"), self.path(f"{name}.log"), self.env
                )
            )
            self.proxies[-1].wait_for_start()
        for proxy in self.proxies:
            proxy.wait_until_ready()
            with Resp(proxy.address("main")) as client:
                self.assertEqual(client.ask_all([("SELECT", 3), ("GET", "k")])[1], b"v")

    def test_proxies_on_loopback_get_different_addresses_and_grow_no_trial(self):
        proxies = ",".join(f"127.0.0.{number}" for number in (1, 2, 3))
        self.assertIn("no loopback address", run(QUORATE, "init", "--proxy", proxies, env=self.env).stderr)
        words = "--listen", "127.0.0.1:6380", "--admin-listen", "127.0.0.1:9180", "--proxy", proxies, "--dry-run"
        files = self.ok(run(QUORATE, "init", self.redis().address, *words, env=self.env))
        addresses = re.findall(r"^listen = (\S+)", files, re.M)
        self.assertEqual((len(addresses), len(set(addresses))), (9, 9))

    def test_a_file_without_a_member_names_the_one_with_an_address_of_this_machine(self):
        def file(*hosts):
            members = [f"{name}={host}:{7400 + ord(name)}" for name, host in zip("abc", hosts)]
            cluster = f'[cluster]\nbootstrap = {members}\ndata_dir = "{self.folder}"\nsecret = "{"s" * 16}"\n'
            return self.write("shared.toml", cluster + '[pool.p]\nprotocol = "redis"\n' + POOL_ADDRESSES)

        printed = tomllib.loads(self.ok(run(QUORATE, "check", "--print", file("240.0.0.1", HOST, "240.0.0.3"))))
        self.assertEqual((printed["cluster"]["member"], printed["cluster"]["listen"]), ("b", f"{HOST}:7498"))
        self.assertIn("several addresses", run(QUORATE, "check", file(HOST, HOST, "240.0.0.3")).stderr)
        done = run(QUORATE, "run", file("240.0.0.1", "240.0.0.2", "240.0.0.3"))
        self.assertIn("no address belongs to this machine", done.stderr)
        self.assertEqual(done.returncode, 1)  # systemd tries again, because the address may come up

    def test_a_new_shard_does_not_start_beside_a_sentinel_or_with_a_replica_first(self):
        primary = self.full()
        replica = self.replica_of(primary)

        def status_with(*shards):
            folder = f"new-{len(self.proxies)}"
            self.ok(self.init(primary, "--consistency", "all", "--dir", folder))
            with open(path := self.path(f"{folder}/quorate.toml")) as file:
                text = file.read().rpartition("backends = ")[0]
            text += f"backends = {[[one.address for one in shard] for shard in shards]}"
            proxy = self.quorate_with(self.write(path, text), ready=False)
            status = lambda: run(QUORATE, "status", "--admin", proxy.admin).stdout
            wait_until(lambda: "remove the cause" in status(), "the refusal")
            return status()

        self.assertIn("List the primary first", status_with([replica, primary]))
        others = [[self.shard_server()] for _ in range(20)]  # more than the start samples keys of
        self.assertIn("List the primary first", status_with(*others, [replica, primary]))
        self.assertEqual(info(replica)["role"], "slave")
        self.run_flags = ["--allow-hidden-keys"]  # it does not allow this
        with Resp(primary.address) as sentinel:
            sentinel.ask("SUBSCRIBE", "__sentinel__:hello")
            self.assertIn("a Sentinel still manages", status_with([primary, replica]))
            self.assertIn("a Sentinel still manages", status_with(*others, [primary, replica]))

    @slow
    def test_the_file_of_a_trial_keeps_its_edits_and_takes_its_secrets_to_all_hosts(self):
        hosts, ca = Hosts(self), Authority(self.folder)
        self.write("word", "my-password\n")
        trial = (
            f'[tls.servers]\nca = "{os.path.relpath(ca.ca, self.folder)}"\n[cluster]\nmember = "a"\n'
            'listen = "127.0.0.1:7400"\ndata_dir = "/srv/trial"\nbootstrap = [\n"a=127.0.0.1:7400",\n]\n'
            f'[pool.p]  # mine\nprotocol = "redis"\npassword = "${{file:{self.folder}/word}}"\n' + POOL_ADDRESSES
        )

        def init(text, *proxies):
            words = f"quorate init --from {self.write('trial.toml', text)} --dir {self.folder}/new --proxy"
            return run(*hosts.shell, words, ",".join(proxies), env=hosts.env)

        self.assertIn("one host must be this one", init(trial, *HOSTS[1:], "10.0.0.4").stderr)
        self.assertIn("cannot reach 127.0.0.1:6379", init(trial.replace("10.0.1.1", "127.0.0.1"), *HOSTS).stderr)
        self.assertIn("only one host can listen", init(trial.replace("127.0.0.1:6380", "10.0.0.1:1"), *HOSTS).stderr)
        self.assertIn("mv -T /srv/trial /var/lib/quorate", self.ok(init(trial, *reversed(HOSTS))))
        for host, member in zip(HOSTS, "acb"):
            words = f"cp {self.folder}/new/* /etc/quorate; quorate check --print; grep mine /etc/quorate/quorate.toml"
            printed = self.ok(run(hosts.shell[0], host, "set -e;", words, env=hosts.env))
            self.assertIn(f'member = "{member}"', printed)
            self.assertNotIn(self.folder, printed)

    @slow
    def test_a_new_file_keeps_the_secret_of_this_host_only_if_the_host_is_one_of_its_proxies(self):
        hosts = Hosts(self)
        hosts.redis("10.0.1.1:6379", 'save ""\n')
        secret = "s" * 64
        self.ok(run(*hosts.shell, f"echo {secret} > /etc/quorate/secret", env=hosts.env))
        for folder, proxies, is_kept in ("own", HOSTS, True), ("other", [*HOSTS[1:], "10.0.0.4"], False):
            words = f"quorate init 10.0.1.1:6379 --consistency all --dir {self.path(folder)} --proxy"
            self.ok(run(*hosts.shell, words, ",".join(proxies), env=hosts.env))
            with open(self.path(f"{folder}/secret")) as file:
                self.assertEqual(file.read().strip() == secret, is_kept)


if __name__ == "__main__":
    harness.main()
