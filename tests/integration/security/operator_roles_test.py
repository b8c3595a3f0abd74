"""What the roles read and drain cannot do, and what the admin token of a sidecar cannot do."""

import http.client
import json
import os
import re
import secrets
import signal
from pathlib import Path

from harness import HOST, QUORATE, SOURCE, TIME_FACTOR, free_port, main, run, slow, wait_until
from harness.certificates import Authority
from harness.cluster import OWN_PORT
from harness.peer import Peer
from harness.resp import Error, Resp
from harness.shards import ShardsTest
from harness.tcp import TcpRelay
from security.peer_sessions import OBSERVER_SECRET, RESTRICTED

ROLES = ("read", "drain", "all")
# Each route, by who may use it with a body that asks for nothing.
ROUTES = {
    "anybody": "/livez /readyz /metrics status members timeline ring where shares server history top slowlog export "
    "drill/observations drills drills/* /drills/*",
    "read": "config limits",
    "all": "map workload +change +drill +drills +orphans +reload +reload/check +apply/check +upgrade +unpause",
}


def route_of(word):
    """Returns (method, path). A "+" stands for POST."""
    path = word.lstrip("+")
    return "POST" if word[0] == "+" else "GET", path if path[0] == "/" else f"/api/v1/{path}"


def routes_in_source():
    table = Path(SOURCE, "proxy/process/admin_api.cpp").read_text().split("kRoutes[] = {")[1].split("\n};")[0]
    table = table.replace("admin::kApplyCheckPath", '"/api/v1/apply/check"')
    return {(method, path.strip('"')) for method, path in re.findall(r'\{"(\w+)",\s+([^,]+),', table)}


def commands():
    """Returns the commands that --help lists, and those that only the sources name."""
    found = set()
    for noun in "backend", "pool", "member", "script":
        found.update(
            f"{noun} {verb}" for verb in re.findall(r"(?m)^  ([a-z][a-z-]+)  ", run(QUORATE, noun, "-h").stdout)
        )
    for file in Path(SOURCE, "proxy/control").rglob("*.*"):
        found.update(re.findall(r'(?:==|Action =) "((?:backend|pool|member|script) [a-z -]+)"', file.read_text()))
    assert {"backend eject", "backend ramp", "member remove", "pool rule add", "script allow"} < found
    return sorted(found)


def ask(member, method, path, token=None, body="", **options):
    """Returns (status, text)."""
    kind = http.client.HTTPSConnection if "context" in options else http.client.HTTPConnection
    connection = kind(member.admin, timeout=30 * TIME_FACTOR, **options)
    try:
        connection.request(method, path, body, {"Authorization": token} if token else {})
        response = connection.getresponse()
        return response.status, response.read().decode(errors="replace")
    finally:
        connection.close()


class RolesTest(ShardsTest):
    def setUp(self):
        super().setUp()
        self.tokens = {role: secrets.token_hex(16) for role in ROLES}
        self.admin_keys = {
            "operator": [
                {"name": f"{role}-bot", "role": role, "token": "${file:%s}" % self.write(role, token + "\n")}
                for role, token in self.tokens.items()
            ]
        }

    def start(self, copies=2, **pool):
        (self.servers,) = self.shard_servers(copies=copies)
        (self.voter,) = self.found_with_shards([self.servers], **pool)
        self.primary, self.replica = (one.address for one in self.servers[:2])

    def bearer(self, role):
        return role and f"Bearer {self.tokens[role]}"

    def change(self, role, action, **fields):
        return ask(self.voter, "POST", "/api/v1/change", self.bearer(role), json.dumps({"do": action, **fields}))

    def env_with(self, token_file):
        """The command does not find the proxy's own token."""
        return dict(self.env, XDG_RUNTIME_DIR=self.path("elsewhere"), QUORATE_TOKEN_FILE=self.path(token_file))

    def cli(self, token_file, *words, admin=None):
        return run(QUORATE, *words, "--admin", admin or self.voter.admin, env=self.env_with(token_file))

    def refused(self, done, words):
        self.assertEqual(done.returncode, 1, done.stderr)
        self.assertIn(words, done.stderr)


class Requests(RolesTest):
    def test_each_route_needs_its_role(self):
        self.start()
        needs = {route_of(word): who for who, words in ROUTES.items() for word in words.split()}
        self.assertEqual(set(needs), routes_in_source())
        for (method, path), needed in needs.items():
            for role in (None, *ROLES):
                if role == "all" and path == "/api/v1/upgrade":
                    continue  # it would take seconds
                status, text = ask(self.voter, method, path.replace("*", "1"), self.bearer(role))
                if needed in ("anybody", role) or role == "all":
                    self.assertNotIn(status, (401, 403), (method, path, role))
                elif role:
                    self.assertEqual(status, 403, (method, path, role))
                    self.assertRegex(text, f"{role}-bot has the role {role}, but .* needs the role {needed}")
                else:
                    self.assertEqual(status, 401, (method, path))
        self.assertEqual(ask(self.voter, "HEAD", "/api/v1/map", self.bearer("read"))[0], 403)

    def test_each_command_but_drain_and_ready_needs_the_role_all(self):
        self.start()
        count = 0
        for action in *commands(), "a new command", "backend drain ", "backend drain\0":
            for role in "read", "drain":
                if role == "drain" and action in ("backend drain", "backend ready"):
                    continue
                for dry_run in False, True:
                    status, text = self.change(role, action, pool="p", name=self.replica, dry_run=dry_run)
                    self.assertEqual(status, 403, (role, action, text))
                    count += 1
        self.assertEqual(self.voter.proxy.metric("quorate_admin_refused_total", reason="role"), count)
        self.assertRegex(
            self.voter.proxy.events("admin request refused")[0],
            f"from=127.* reason=role .*read-bot has the role read.* role all: backend add {self.replica} -p p",
        )
        self.assertEqual(self.voter.proxy.events("operator's change"), [])

    def test_a_drain_takes_no_option_and_hides_no_second_command(self):
        self.start()
        for option in "--force", "--no-migrate":
            done = self.cli("drain", "backend", "drain", self.replica, "--yes", option)
            self.refused(done, "drain-bot has the role drain, but an option such as --force needs the role all")
        self.refused(self.cli("drain", "backend", "drain", self.replica, "--yes", "--delete-orphans"), "role all")
        for fields in {"no_save": True}, {"skip_check": True}, {"force": "true"}, {"force": 1}, {"whole_shard": True}:
            for action in "backend drain", "backend ready":
                self.assertEqual(self.change("drain", action, name=self.replica, **fields)[0], 403, fields)
        for twice in '"backend drain","do":"backend eject"', '"backend eject","do":"backend drain"':
            body = '{"name":"%s","do":%s}' % (self.replica, twice)
            ask(self.voter, "POST", "/api/v1/change", self.bearer("drain"), body)
            self.assertNotEqual(self.voter.state(self.replica), "ejected")

    def test_only_the_roles_read_and_all_see_client_data_and_nobody_sees_a_token(self):
        self.start(slowlog_log_slower_than="1ms")
        with Resp(self.voter.proxy.address()) as client:
            client.ask("EVAL", "for i = 1, 3e6 do end", 1, "n33dle")
        slowlog = lambda role: ask(self.voter, "GET", "/api/v1/slowlog", self.bearer(role))[1]
        wait_until(lambda: "n33dle" in slowlog("all"), "the slow command")
        self.assertIn("n33dle", slowlog("read"))
        for method, path in routes_in_source():
            if method == "GET":
                self.assertNotIn("n33dle", ask(self.voter, method, path, self.bearer("drain"))[1], path)
                text = ask(self.voter, method, path, self.bearer("all"))[1] + self.voter.proxy.log()
                self.assertNotRegex(text, "|".join(self.tokens.values()), path)

    def test_a_token_opens_no_other_port_and_no_client_moves_a_primary(self):
        self.start(password="hush", sentinel_listen=OWN_PORT)
        self.assertRaises(PermissionError, Peer, self.voter.peer, self.tokens["all"])
        with Resp(self.voter.proxy.address()) as client, Resp(self.voter.pools["p"]["sentinel_listen"]) as sentinel:
            for login in ("AUTH",), ("AUTH", "all-bot"):
                self.assertIsInstance(client.ask(*login, self.tokens["all"]), Error)
            self.assertEqual(client.ask("AUTH", "hush"), b"OK")
            for command in "FAILOVER", "REPLICAOF NO ONE", "CLUSTER FAILOVER", "SENTINEL FAILOVER p", "QUORATE DRAIN":
                for port in client, sentinel:
                    self.assertIsInstance(port.ask(*command.split()), Error, command)
        self.assertEqual(self.shards(self.voter)[0]["primary"], self.primary)


class Drains(RolesTest):
    def test_the_role_drains_a_primary_and_puts_it_back(self):
        self.start()
        self.assertIn("safe to stop", self.cli("drain", "backend", "drain", self.primary, "--yes").stderr)
        self.ok(self.cli("drain", "backend", "ready", self.primary))
        self.assertEqual(self.shards(self.voter)[0]["primary"], self.replica)
        self.assertRegex(self.voter.proxy.log(), "by=drain-bot from=127.*outcome=succeeded.*backend ready")

    def drain_all_at_once(self, copies, order):
        self.start(copies)
        for _ in range(2):
            for number in order:
                self.change("drain", "backend drain", name=self.servers[number].address)
        with Resp(self.voter.proxy.address()) as client:
            wait_until(lambda: client.ask("SET", "k", "v") == b"OK", "a write")
        return [self.voter.state(one.address) for one in self.servers].count("up")

    def test_one_drain_after_the_other_leaves_a_pair_its_primary(self):
        self.assertEqual(self.drain_all_at_once(2, [1, 0]), 1)

    def test_one_drain_after_the_other_leaves_a_pair_a_server_if_the_primary_comes_first(self):
        self.assertEqual(self.drain_all_at_once(2, [0, 1]), 1)

    def test_one_drain_after_the_other_leaves_a_shard_its_min_copies(self):
        self.assertEqual(self.drain_all_at_once(3, [0, 1, 2]), 2)

    def test_the_role_ends_no_ejection_and_moves_no_key(self):
        plain = [self.redis().address for _ in range(2)]
        self.other_pools = {"plain": {"backends": plain}}
        self.start()
        self.ok(self.cli("all", "backend", "eject", self.replica, "--yes"))
        for action in "backend ready", "backend drain":
            for name, words in (self.replica, "neither up nor drained"), (plain[0], "outside a pool of async or all"):
                status, text = self.change("drain", action, name=name)
                self.assertEqual((status, words in text), (403, True), text)
        self.assertEqual((self.voter.state(self.replica), self.voter.state(plain[0], "plain")), ("ejected", "up"))

    def test_it_ends_no_ejection_through_a_proxy_with_an_older_map(self):
        (self.servers,) = self.shard_servers(copies=3)
        voters = self.found_with_shards([self.servers], names="abc")
        self.voter, replica = self.leader(voters), self.servers[1].address
        late = next(one for one in voters if one is not self.voter)
        self.wait_for_copies(late, [self.servers])
        connection = http.client.HTTPConnection(late.admin, timeout=30 * TIME_FACTOR)
        self.addCleanup(connection.close)
        connection.request("GET", "/livez")
        connection.getresponse().read()
        late.proxy.freeze()
        body = json.dumps({"do": "backend drain", "name": replica})
        connection.request("POST", "/api/v1/change", body, {"Authorization": self.bearer("drain")})
        self.assertEqual(self.change("all", "backend eject", name=replica)[0], 200)
        late.proxy.thaw()
        self.assertNotEqual(connection.getresponse().status, 200)
        self.assertEqual(self.voter.state(replica), "ejected")


class Credentials(RolesTest):
    def test_a_certificate_has_its_role_and_does_not_replace_a_token(self):
        ca = Authority(self.folder)
        self.admin_keys["operator"] += [{"name": f"{role}@example.com", "role": role} for role in ROLES]
        self.voter = self.quorate(
            {"p": {"backends": [self.redis().address]}},
            ready=False,
            tls={"site": ca.issue().profile(clients="optional", ca=ca.ca)},
            admin={"tls": "site", "operators": ["alice"], **self.admin_keys},
        )
        for name, statuses in {
            "read@example.com": [200, 403, 403],
            "drain@example.com": [403, 409, 403],
            "all@example.com": [200, 409, 200],
            "alice": [200, 409, 200],
            "all-bot": [401, 401, 401],
        }.items():
            context = ca.client(ca.issue(name))
            requests = ("config", ""), ("+change", '{"do":"backend ready","name":"nobody"}'), ("+unpause", "")
            self.assertEqual(
                [ask(self.voter, *route_of(word), "Certificate", body, context=context)[0] for word, body in requests],
                statuses,
                name,
            )

    def test_whoever_reads_a_request_learns_no_token_and_can_send_no_other_request(self):
        self.start()
        seen = []

        class Eavesdropper(TcpRelay):
            def requests(self, pieces, _number):
                return (seen.append(data) or data for data in pieces)

        self.ok(self.cli("all", "pool", "unpause", admin=Eavesdropper(self, self.voter.admin).address))
        text = b"".join(seen).decode()
        self.assertNotIn(self.tokens["all"], text)
        header = re.search(r"Authorization: (.*)\r", text)[1]
        for word, body in ("+unpause", "p"), ("+reload", ""), ("map", ""):
            self.assertEqual(ask(self.voter, *route_of(word), header, body)[0], 401, word)

    @slow
    def test_an_agent_drains_with_a_token_that_has_rotated_and_passes_over_a_proxy_without_it(self):
        self.start()
        self.admin_keys = {}
        other = self.join(
            "o", [self.voter], {**self.voter.pools["p"], "listen": f"{HOST}:{free_port()}"}, role="observer"
        )
        other.proxy.wait_until_ready()
        self.ok(self.cli("drain", "backend", "drain", self.replica, "--yes"))
        old, new = self.tokens["drain"], secrets.token_hex(16)
        command = [QUORATE, "kubernetes", "agent", self.replica, "--admin", f"{other.admin},{self.voter.admin}"]
        self.write("agent", old)
        agent = self.spawn(command, self.path("agent.log"), env=self.env_with("agent"))
        wait_until(lambda: self.voter.state(self.replica) == "up", "the agent to end the drain")
        self.wait_for_copies(self.voter, [self.servers])

        def accepted():
            return {one for one in (old, new) if ask(self.voter, "GET", "/api/v1/status", f"Bearer {one}")[0] == 200}

        for tokens in (old, new), (new,):
            os.replace(self.write("next", "\n".join(tokens)), self.path("drain"))
            wait_until(lambda: accepted() == set(tokens), "the proxy to read its file")
        self.write("agent", f"{new}\n{old}\n")
        agent.signal(signal.SIGTERM)
        self.assertEqual(agent.process.wait(60 * TIME_FACTOR), 0, agent.log())
        self.assertEqual(self.counting(self.voter), {self.primary})

    def test_a_file_with_an_unclear_operator_is_refused(self):
        token = self.tokens["all"]
        for operators, words in (
            ([{"name": "a", "token": token}], 'this operator has no "role"'),
            ([{"name": "a", "role": "admin", "token": token}], "role"),
            ([{"name": "a", "role": "read"}], 'this operator needs a "token"'),
            ([{"name": "a", "role": "read", "token": ""}], "at least 32 characters"),
            ([{"name": "a", "role": "read", "token": f"{token} short"}], "at least 32 characters"),
            ([{"name": role, "role": role, "token": token} for role in ROLES], "another operator has this token"),
            ([{"name": "a", "role": "read", "token": one} for one in self.tokens.values()], "has this name"),
        ):
            done = run(
                QUORATE, "check", self.config({"p": {"backends": ["127.0.0.1:1"]}}, admin={"operator": operators})
            )
            self.assertEqual((done.returncode, words in done.stderr), (3, True), done.stderr)


class Sidecar(RolesTest):
    @slow
    def test_its_admin_token_changes_nothing_in_the_cluster(self):
        (servers,) = self.shard_servers()
        pool = {"consistency": "all", "backends": [[one.address for one in servers]]}
        (voter,) = self.found("a", pool, observer_secret=OBSERVER_SECRET)
        self.wait_for_copies(voter, [servers])
        sidecar = self.join("o", [voter], pool, **RESTRICTED)
        self.wait_for_copies(sidecar, [servers])
        token = f"Bearer {sidecar.proxy.token()}"

        def agreed():
            states = [voter.state(one.address) for one in servers]
            return voter.get("/api/v1/export")[1], states, self.shards(voter)[0]["primary"], sorted(voter.members())

        wait_until(lambda: "o" in voter.members(), "its session")
        before, refused = agreed(), set()
        further = {"address": self.redis().address, "consistency": "async", "weight": 2, "no_migrate": True}
        for action in commands():
            name = "a" if action.startswith("member") else servers[1].address
            status, reply = sidecar.change(do=action, pool="p", name=name, force=True, **further)
            self.assertTrue(status != 200 or not reply.get("index"), (action, reply))
            if "cannot change the cluster" in reply.get("text", ""):
                refused.add(action)
        self.assertLess({"backend drain", "backend eject", "backend remove", "pool set"}, refused)
        self.assertEqual(ask(sidecar, "POST", "/api/v1/drill", token, '{"do":"stop"}')[0], 403)
        sidecar.pools["new"] = {
            "protocol": "redis",
            "listen": f"{HOST}:{free_port()}",
            "backends": [further["address"]],
        }
        sidecar.write_config()
        sidecar.proxy.reload()
        self.assertEqual(ask(voter, "POST", "/api/v1/unpause", token)[0], 401)
        self.assertEqual(agreed(), before)


if __name__ == "__main__":
    main()
