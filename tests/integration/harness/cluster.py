"""Helpers for cluster tests: found a cluster, and add, kill and restart members. Each member has
its own configuration and data directory. All members serve a pool "p" with the same servers."""

import contextlib
import json
import os
import shutil
import time
import urllib.error
import urllib.request

from harness import HOST, QUORATE, TIME_FACTOR, Quorate, Test, free_port, run, toml, wait_until
from harness.links import Links

SECRET = "a secret that all members have"
OWN_PORT = "each member gets a free port"  # a value for sentinel_listen


class Member:
    """A proxy of the cluster. A test may start and stop the proxy repeatedly."""

    def __init__(self, test, name, cluster, pools):
        self.test = test
        self.name = name
        self.peer = cluster.get("listen")
        self.admin = f"{HOST}:{free_port()}"
        self.data_dir = cluster.get("data_dir")
        self.cluster = cluster
        self.pools = {
            pool: {"protocol": "redis", "listen": f"{HOST}:{free_port()}", **settings}
            for pool, settings in pools.items()
        }
        for settings in self.pools.values():
            if test.reads_failures and settings["protocol"] == "redis":
                settings.setdefault("close_on_failure", False)
        self.program = test.program
        self.tls = test.profiles_of(name)
        self.proxy = None
        self.config = test.path(f"{name}.toml")
        self.write_config()

    def write_config(self):
        top = {"workers": self.test.workers, **self.test.top}
        text = "".join(f"{key} = {toml(value)}\n" for key, value in top.items())
        text += f'[admin]\nlisten = "{self.admin}"\n'
        text += "".join(f"{key} = {toml(value)}\n" for key, value in self.test.admin_keys.items()) + "[cluster]\n"
        own = {**self.cluster, "credentials": None}
        text += "".join(f"{key} = {toml(value)}\n" for key, value in own.items() if value is not None)
        for name, settings in self.cluster.get("credentials", {}).items():
            text += f"[observer.{name}]\n" + "".join(f"{key} = {toml(value)}\n" for key, value in settings.items())
        for profile, settings in self.tls.items():
            text += f"[tls.{profile}]\n" + "".join(f"{key} = {toml(value)}\n" for key, value in settings.items())
        for pool, settings in self.pools.items():
            text += f"[pool.{pool}]\n"
            text += "".join(f"{key} = {toml(value)}\n" for key, value in settings.items())
        with open(self.config, "w") as file:
            file.write(text)

    def start(self):
        number = len(self.test.proxies)
        self.proxy = Quorate(
            self.config,
            self.test.path(f"ready-{number}"),
            self.test.path(f"{self.name}-{number}.log"),
            self.test.env,
            self.program,
            self.test.run_flags,
        )
        self.test.proxies.append(self.proxy)
        self.proxy.wait_for_start()
        return self

    def wait_until_caught_up(self):
        """Until then, a restarted proxy shows its saved map, which may be a second old."""
        wait_until(lambda: self.proxy.events("caught up"), "the start to end")

    def kill(self):
        """Kills the proxy with SIGKILL."""
        self.proxy.expects_end = True
        self.proxy.kill()

    def end(self):
        self.proxy.end()

    def runs(self):
        return self.proxy is not None and self.proxy.runs()

    def lose_disk(self):
        shutil.rmtree(self.data_dir)

    @contextlib.contextmanager
    def stalled_disk(self):
        """The test must have called preload("stalled_disk") before the member started."""
        marker = os.path.realpath(self.data_dir) + ".stalled"
        open(marker, "w").close()
        try:
            yield
        finally:
            os.remove(marker)

    def get(self, path):
        return self.proxy.get(path)

    def member_status(self):
        return json.loads(self.get("/api/v1/status")[1])["cluster"]

    def has_newest_version(self):
        member_status = self.member_status()
        return member_status["cluster_version"] == member_status["known_cluster_version"]

    def epoch(self, pool="p"):
        for one in json.loads(self.get("/api/v1/status")[1])["pools"]:
            if one["name"] == pool:
                return one["epoch"]
        return None

    def state(self, address, pool="p"):
        return self.proxy.backend_state(address, pool)

    def members(self):
        """Returns the leader's member list as {name: row}; empty if no leader answers."""
        return {row["name"]: row for row in json.loads(self.get("/api/v1/members")[1])["members"]}

    def cli(self, *words):
        return run(QUORATE, *words, "--admin", self.admin, env=self.test.env)

    def change(self, timeout=10, **body):
        """Returns (status, reply) for a change sent to the admin port. The status is 0 if no reply
        came, and None if the request was not sent."""
        port = self.admin.rsplit(":", 1)[1]
        try:
            with open(os.path.join(self.test.folder, "quorate", f"admin-{port}.token")) as file:
                token = file.read().strip()
            request = urllib.request.Request(
                f"http://{self.admin}/api/v1/change",
                data=json.dumps(body).encode(),
                headers={"Authorization": f"Bearer {token}"},
                method="POST",
            )
            with urllib.request.urlopen(request, timeout=timeout * TIME_FACTOR) as page:
                return page.status, json.loads(page.read())
        except urllib.error.HTTPError as error:
            try:
                return error.code, json.loads(error.read())
            except (OSError, ValueError):  # the proxy died during the reply
                return 0, {}
        except urllib.error.URLError as error:
            return None if isinstance(error.reason, ConnectionRefusedError) else 0, {}
        except (OSError, ValueError):
            return 0, {}


class ClusterTest(Test):
    # Election times scale with TIME_FACTOR, because sanitizer builds are slow.
    TIMES = {
        "election_timeout": f"{int(250 * TIME_FACTOR)}ms",
        "heartbeat_interval": f"{int(50 * TIME_FACTOR)}ms",
        "probe_timeout": f"{int(250 * TIME_FACTOR)}ms",
    }
    other_pools = {}  # pools that every member has besides "p"
    workers = 1  # workers per member
    program = QUORATE  # the program that a new member runs
    top = {}  # other keys at the top of each member's file
    admin_keys = {}  # other keys of [admin]
    # Most tests must tell a failed command from an unknown one, so their pools have
    # close_on_failure = false. Without this, the pools have their default.
    reads_failures = True

    def profiles_of(self, _member_name):
        """Returns the [tls.NAME] tables of a new member, as {name: {key: value}}."""
        return {}

    def member(self, member_name, pool=None, **cluster):
        """Returns a member that is not started yet. `pool` has the settings of the pool "p"."""
        if pool and pool.get("sentinel_listen") == OWN_PORT:
            pool = {**pool, "sentinel_listen": f"{HOST}:{free_port()}"}
        observer = cluster.get("role") == "observer"
        settings = {"member": member_name, "secret": SECRET, **self.TIMES, **cluster}
        if not observer:
            settings = {"listen": f"{HOST}:{free_port()}", "data_dir": self.path(f"data-{member_name}"), **settings}
        return Member(
            self, member_name, settings, self.other_pools if pool is None else {"p": pool, **self.other_pools}
        )

    def founders(self, names, pool, links, **cluster):
        listen = {name: f"{HOST}:{free_port()}" for name in names}
        known = {name: links.front(name, address) if links else address for name, address in listen.items()}
        members = [
            self.member(
                name,
                pool,
                listen=listen[name],
                bootstrap=[f"{one}={address}" for one, address in known.items()],
                **cluster,
            )
            for name in names
        ]
        return [member.start() for member in members]

    def found(self, names, pool, links=None, **cluster):
        """Returns the founders of a new cluster, running and ready. If `links` is given, all
        traffic between members goes through `links`."""
        members = self.founders(names, pool, links, **cluster)
        for member in members:
            member.proxy.wait_until_ready()
            wait_until(member.has_newest_version, "the version to rise")
        return members

    def found_at_version_1(self, pool, **cluster):
        """Returns the founders a, b and c. The last one has ended before it had a log, so the
        cluster has version 1 until the test starts c again."""
        links = Links()
        self.addCleanup(links.close)
        links.cut_dialer("c")
        a, b, c = self.founders("abc", pool, links, **cluster)
        a.proxy.wait_until_ready()
        b.proxy.wait_until_ready()
        c.end()
        links.heal()
        return a, b, c

    def join(self, member_name, to, pool, **cluster):
        member = self.member(member_name, pool, join=[one.peer for one in to if one.peer], **cluster)
        member.start()
        return member

    def leader(self, members):
        """Returns the leader, once all running members agree on it."""

        def agreed():
            running = [one for one in members if one.runs()]
            statuses = {one.name: one.member_status() for one in running}
            leaders = [name for name, one in statuses.items() if one["is_leader"] and one["has_leader"]]
            if len(leaders) != 1:
                return None
            if any(one["leader"] != leaders[0] for one in statuses.values() if one["role"] == "voter"):
                return None
            return next(one for one in running if one.name == leaders[0])

        return wait_until(agreed, "one leader that all know")

    def wait_for_voters(self, members, names):
        def voters():
            rows = {}
            for one in members:
                if one.runs():
                    rows = one.members()
                    if rows:
                        break
            return sorted(name for name, row in rows.items() if row["state"] in ("voter", "leader")) == sorted(names)

        wait_until(voters, f"the voters to be {names}")

    def wait_until_noted(self, members):
        """Waits until each member's file has a poll from after this call."""
        files = [os.path.join(one.data_dir, "progress") for one in members]
        for _ in range(2):
            now = time.time()
            wait_until(lambda: all(os.path.exists(one) and os.path.getmtime(one) > now for one in files), "the file")

    def acknowledge_loss(self, member, pool="p"):
        """Waits for the incident of a loss, and ends it. Returns the incident."""

        def found():
            active = member.proxy.status()["incidents"]["active"]
            return next((one for one in active if one["id"] == f"loss:{pool}" and one.get("command")), None)

        incident = wait_until(found, "the incident of a loss", 40)
        self.ok(member.cli("pool", "acknowledge", incident["command"].split()[3], "-p", pool, "--yes"))
        return incident

    def ok(self, done):
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout
