"""A new login, new certificates and other settings close no client, and lose nothing."""

import os
import re

from config.reload_clients import EVENTS, Clients
from harness import main, slow, toml, wait_until
from harness.certificates import Authority, read
from harness.quorum import QuorumTest
from harness.resp import Resp
from harness.shards import ShardsTest
from harness.threads import Background

EVERYBODY = "user default on nopass ~* &* +@all\n"  # MONITOR needs a listed user


class UnnoticedReloads(ShardsTest, QuorumTest):
    def log_in_as(self, number, servers):
        """Returns the backends' tables. Their files now name a new user, whom the servers know."""
        for server in servers:
            with Resp(server.address) as direct:
                direct.ask("ACL", "SETUSER", f"u{number}", "on", f">token{number}", "~*", "&*", "+@all")
        self.write("user", f"u{number}")
        self.write("password", f"token{number}")
        login = {key: "${file:%s}" % self.path(key) for key in ("user", "password")}
        return [{"address": server.address, **login} for server in servers]

    def rotate(self, proxy, servers, clients, times):
        """Each old user is deleted, which ends its connections, as the end of a token does."""

        def ids(server, pattern):
            with Resp(server.address) as direct:
                return set(re.findall(rf"^id=(\d+) .*{pattern}", direct.ask("CLIENT", "LIST").decode(), re.M))

        def holds_state(server, user):
            return ids(server, f" user={user} ") & (ids(server, r"flags=\w*[PbOt]") | watching[server])

        watching = {server: ids(server, "cmd=watch") for server in servers}
        for number in range(times):
            self.log_in_as(number + 1, servers)
            self.ok(proxy.reload())
            for server in servers:
                wait_until(lambda: not holds_state(server, f"u{number}"), "the new login")
                clients.go_on()
                with Resp(server.address) as direct:
                    direct.ask("ACL", "DELUSER", f"u{number}")
        clients.judge()

    def test_a_new_login_reaches_every_connection(self):
        servers = [self.redis(*EVENTS)]
        proxy = self.quorate({"p": {"users": EVERYBODY, "backends": self.log_in_as(0, servers)}})
        self.rotate(proxy, servers, Clients(self, proxy.address()), 3)

    def rotate_in_shard(self, consistency):
        (servers,) = self.shard_servers(options=EVENTS)
        pool = {"consistency": consistency, "users": EVERYBODY, "backends": [self.log_in_as(0, servers)]}
        (member,) = self.found("a", pool)
        self.wait_for_copies(member, [servers])
        self.rotate(member.proxy, servers, Clients(self, member.proxy.address()), 8)

    @slow
    def test_a_new_login_is_no_failover_in_all(self):
        self.rotate_in_shard("all")

    @slow
    def test_a_new_login_is_no_failover_in_async(self):
        self.rotate_in_shard("async")

    @slow
    def test_a_new_login_loses_nothing_in_quorum(self):
        servers = [self.redis() for _ in range(3)]
        (member,) = self.found("a", {"consistency": "quorum", "replicas": 3, "backends": self.log_in_as(0, servers)})
        wait_until(lambda: self.serves(member), "the pool to serve", 30)
        self.wait_for_transactions([member])
        self.rotate(member.proxy, servers, Clients(self, member.proxy.address(), is_quorum=True), 3)

    def change_settings(self, proxy, config):
        clients = Clients(self, proxy.address())
        queuing = clients.client(("MULTI",), ("INCR", "n"))
        text = read(config).replace(f"users = {toml(EVERYBODY)}\n", "")
        for settings in (
            {"connections": 3, "keepalive": "5s", "preconnect": False, "max_pipeline": 16},
            {"users": EVERYBODY + "user other on >word ~* +@all", "side_connections": 2, "pinned_connections": 99},
            {"users": EVERYBODY.replace("nopass", ">next")},
            {"request_timeout": "20s", "busy_timeout": "9s", "probe_interval": "300ms"},
            {"emulate_sentinel": True, "check_script_keys": False, "slowlog_max_len": 0, "max_value": "1MiB"},
            {"password_hosts": ["10.0.0.0/8"], "backlog": 99, "max_clients": 99, "client_idle_timeout": "1h"},
            {},
        ):
            lines = "".join(f"{key} = {toml(value)}\n" for key, value in {"users": EVERYBODY, **settings}.items())
            self.write(config, text.replace("[pool.p]\n", "[pool.p]\n" + lines))
            self.ok(proxy.reload())
            clients.go_on()
        self.assertEqual(queuing.ask("EXEC"), [1])
        clients.judge()

    def test_other_settings_lose_nothing(self):
        proxy = self.quorate({"p": {"users": EVERYBODY, "backends": [self.redis(*EVENTS).address]}})
        self.change_settings(proxy, proxy.config)

    @slow
    def test_other_settings_lose_nothing_in_all(self):
        (member,) = self.found_with_shards(self.shard_servers(options=EVENTS), users=EVERYBODY)
        self.change_settings(member.proxy, member.config)

    def behind_tls(self, *options):
        """Returns a proxy whose server has a certificate of the CA in the file "ca"."""
        self.ca = Authority(self.folder)
        server = self.redis(*options, tls=self.ca.issue())
        profile = {"ca": self.write("ca", read(self.ca.issue().ca))}
        pool = {"users": EVERYBODY, "backend_tls": "one", "backends": [{"address": server.address, "name": "first"}]}
        return self.quorate({"p": pool}, tls={"one": profile, "two": profile})

    def test_another_ca_profile_or_name_loses_nothing(self):
        proxy = self.behind_tls(*EVENTS)
        clients = Clients(self, proxy.address())
        other = read(Authority(self.folder, "next CA").issue().ca)
        for file, old, new in (
            (self.path("ca"), "-----BEGIN", other + "-----BEGIN"),
            (proxy.config, '"one"', '"two"'),
            (proxy.config, '"first"', '"second"'),
        ):
            os.replace(self.write("next", read(file).replace(old, new, 1)), file)
            self.ok(proxy.reload())
            clients.go_on()
        clients.judge(invalidated=None)  # a new name makes a new ring

    def test_a_server_whose_ca_is_removed_loses_its_connections(self):
        proxy = self.behind_tls()
        subscriber, client = (self.enterContext(Resp(proxy.address())) for _ in range(2))
        subscriber.ask("SUBSCRIBE", "news")
        self.assertEqual(client.ask("SET", "k", "v"), b"OK")
        self.write("ca", read(Authority(self.folder).issue().ca))
        self.ok(proxy.reload())
        self.assertIn(b"unavailable", client.ask("GET", "k"))
        self.assertTrue(subscriber.at_end())

    def test_memcached_clients_miss_nothing_while_the_password_changes(self):
        server = self.memcached("-Y", self.write("logins", "u0:token0\nu1:token1\n"))
        backend = {"address": server.address, "user": "u0", "password": "token0"}
        proxy = self.quorate({"p": {"protocol": "memcached", "backends": [backend]}})

        class Counter(Background):
            count = 0

            def loop(self):
                while not self.stopping.is_set():
                    client.send_raw(b"incr n 1\r\n" * 20)
                    for _ in range(20):
                        self.count += 1
                        assert int(client.file.readline()) == self.count

        client = self.enterContext(Resp(proxy.address()))
        wait_until(lambda: client.send_raw(b"set n 0 0 1\r\n0\r\n") or b"STORED" in client.file.readline(), "a login")
        with Counter() as counter:
            for old, new in ("01", "10", "01"):
                text = read(proxy.config).replace(f'"u{old}"', f'"u{new}"').replace(f"token{old}", f"token{new}")
                self.write(proxy.config, text)
                self.ok(proxy.reload())
                wanted = counter.count + 100
                wait_until(lambda: counter.count >= wanted or counter.failure, "more commands")


if __name__ == "__main__":
    main()
