"""A healthy first start logs no warning and no error, in whichever order its parts come up. The proxies have
the default settings."""

import base64
import os
import re
import tempfile

from harness import HOST, Server, free_port, main, slow, wait_until
from harness.cluster import ClusterTest

USER = ["-u", "root"] if os.geteuid() == 0 else []
OF_BUSY_HOST = re.compile("overloaded|has a slow")
MODES = {
    "none": ("redis", "none", 2),
    "async": ("redis", "async", 2),
    "all": ("redis", "all", 3),
    "quorum": ("redis", "quorum", 3),
    "byzantine": ("redis", "byzantine", 4),
    "cache": ("memcached", "none", 2),
    "copied_cache": ("memcached", "async", 2),
}


def complaints(proxy):
    lines = proxy.log().splitlines()
    return [line for line in lines if re.search(" level=(warn|error) ", line) and not OF_BUSY_HOST.search(line)]


class FirstStart(ClusterTest):
    TIMES = {}

    def setUp(self):
        super().setUp()
        self.servers = []
        self.write("hosts", "")
        self.preload("fake_dns", FAKE_DNS_FILE=self.path("hosts"))

    def publish_names(self):
        os.replace(self.write("hosts.new", HOST), self.path("hosts"))

    def server(self, protocol):
        """Returns the name of a server that does not run yet."""
        port = str(free_port())
        if protocol == "redis":
            command = ["redis-server", "--bind", HOST, "--port", port, "--appendonly", "yes", "--save", ""]
            command += ["--dir", tempfile.mkdtemp(dir=self.folder), "--repl-diskless-sync-delay", "0"]
        else:
            command = ["memcached", "-l", HOST, "-p", port, "-t", "1", *USER]
        self.servers.append(Server(self, command, f"{HOST}:{port}"))
        return f"server-{len(self.servers)}.invalid:{port}"

    def pool(self, protocol, consistency, count):
        names = [self.server(protocol) for _ in range(count)]
        backends = [names] if consistency in ("async", "all") else names
        settings = {"mac_key": base64.b64encode(bytes(range(32))).decode()} if consistency == "byzantine" else {}
        return {"protocol": protocol, "consistency": consistency, "backends": backends, **settings}

    def use_modes(self, *names):
        self.other_pools = {name: self.pool(*MODES[name]) for name in names}

    def voters(self, names):
        ports = {name: free_port() for name in names}
        bootstrap = [f"{name}={name}.invalid:{port}" for name, port in ports.items()]
        return [self.member(name, listen=f"{HOST}:{ports[name]}", bootstrap=bootstrap) for name in names]

    def sidecar(self, voters):
        join = [one.split("=")[1] for one in voters[0].cluster["bootstrap"]]
        return self.member("sidecar", role="observer", join=join)

    def wait_for_event(self, members, event):
        wait_until(lambda: all(one.proxy.events(event) for one in members), event, 40)

    def check_quiet(self, proxies):
        def is_well(proxy):
            status = proxy.status()
            incidents = [one for one in status["incidents"]["active"] if not OF_BUSY_HOST.search(str(one))]
            return not incidents and all(pool["healthy"] for pool in status["pools"])

        for proxy in proxies:
            wait_until(lambda: is_well(proxy), "all to be well", 80)
        self.assertEqual([line for proxy in proxies for line in complaints(proxy)], [])

    def start_servers(self):
        for server in self.servers:
            server.start()

    @slow
    def test_one_proxy_in_front_of_running_servers_is_quiet(self):
        self.use_modes(*MODES)
        self.start_servers()
        self.publish_names()
        self.check_quiet([self.voters("a")[0].start().proxy])

    @slow
    def test_three_proxies_that_start_one_after_the_other_are_quiet(self):
        self.use_modes("none", "all")
        self.start_servers()
        self.publish_names()
        voters = self.voters("abc")
        for voter in voters[:-1]:
            self.wait_for_event([voter.start()], "no cluster is founded yet")
        voters[-1].start()
        self.check_quiet([one.proxy for one in voters])

    @slow
    def test_proxies_are_quiet_if_names_and_servers_come_later(self):
        self.use_modes("async", "quorum", "cache")
        voters = self.voters("abc")
        members = [one.start() for one in [self.sidecar(voters), *voters]]
        self.wait_for_event(members[:1], "no connection to voter")
        self.publish_names()
        self.wait_for_event(voters, "pool refuses writes")
        self.start_servers()
        self.check_quiet([one.proxy for one in members])

    @slow
    def test_a_wrong_password_and_a_failure_after_the_start_are_warnings_at_once(self):
        self.publish_names()
        server = self.redis("--requirepass", "other")
        self.other_pools = {"p": {"backends": [{"address": server.address, "password": "wrong"}]}}
        (voter,) = self.voters("a")
        voter.start()
        wait_until(lambda: any("backend down" in one for one in complaints(voter.proxy)), "a warning")

        server = self.redis()
        self.other_pools = {"p": {"backends": [server.address]}}
        (voter,) = self.voters("b")
        self.wait_for_event([voter.start()], "first start ended")
        server.kill()
        wait_until(lambda: any("pool refuses writes" in one for one in complaints(voter.proxy)), "an error")

    @slow
    def test_a_new_sidecar_logs_an_outage_as_an_error_although_an_older_incident_lasts(self):
        self.publish_names()
        primary, replica = self.redis(), self.redis()
        self.other_pools = {"p": {"consistency": "async", "backends": [[primary.address, replica.address]]}}
        voters = self.voters("a")
        self.wait_for_event([voters[0].start()], "first start ended")
        replica.kill()
        sidecar = self.sidecar(voters).start()
        sidecar.proxy.wait_until_ready()
        wait_until(lambda: "one_copy:p" in sidecar.proxy.log(), "the older incident")
        primary.kill()
        wait_until(lambda: any("pool refuses writes" in one for one in complaints(sidecar.proxy)), "an error")


if __name__ == "__main__":
    main()
