"""`make soak ONLY=compose`: conf/compose on a real dockerd in a Machine, under load. Grafana's image only sleeps."""

import json
import shutil
import urllib.request

from deployment.machine import Machine, enter_network, image_of, kill, patiently, quorate_image, redis_image
from deployment.packages import PackageTest, read
from deployment.writers import Writer
from harness import REPORTS, SOURCE, docker_compose, listens, main, run
from harness.resp import Resp

ADDRESS = "127.0.0.1:6379"
PROXIES = "quorate-1", "quorate-2", "quorate-3"
SLOW_START = ["bash", "-c", 'sleep 3; exec "$@"', "bash"]  # as on a busy host


class Compose(PackageTest):
    def setUp(self):
        super().setUp()
        shutil.copytree(f"{SOURCE}/conf", self.path("conf"))
        self.machine, self.socket = Machine(self, "machine"), self.path("docker.sock")
        self.start_docker()
        services = json.loads(self.must_compose("config", "--format", "json"))["services"]
        names = {service: one["image"] for service, one in services.items()}
        prometheus = {"folders": {"/prometheus": 65534}, "User": "65534", "Entrypoint": ["prometheus"]}
        for archive in (
            quorate_image(self, names["quorate-1"]),
            redis_image(self, names["redis-1a"]),
            image_of(self, names["redis"], ["haproxy", "bash", "sleep"], User="99", Entrypoint=SLOW_START),
            image_of(self, names["prometheus"], ["prometheus"], **prometheus),
            image_of(self, names["grafana"], ["sleep", "cat"], User="472", Cmd=["sleep", "infinity"]),
        ):
            self.ask_docker("images/load", "--request", "POST", "--upload-file", archive)

    def start_docker(self):
        enter_network(self.machine.process)
        self.machine.start_containerd()
        self.machine.start(
            "dockerd",
            f"--host=unix://{self.socket}",
            "--containerd=/run/containerd/containerd.sock",
            "--exec-opt=native.cgroupdriver=cgroupfs",
        )
        patiently(lambda: listens(f"unix:{self.socket}"), "dockerd")

    def ask_docker(self, path, *options):
        return self.must("curl", "-fsS", "--noproxy", "*", "--unix-socket", self.socket, *options, f"http://d/{path}")

    def compose(self, *words):
        env = {"HOME": self.folder, "DOCKER_HOST": f"unix://{self.socket}"}
        return run(docker_compose(), "-f", self.path("conf/compose/compose.yaml"), *words, env=env, timeout=900)

    def must_compose(self, *words):
        if (done := self.compose(*words)).returncode != 0:
            self.fail(f"{words}\n{done.stdout}{done.stderr}{self.compose('logs', '--tail=20').stdout}")
        return done.stdout

    def connect(self):
        enter_network(self.machine.process)  # a new one after each boot
        client = Resp(ADDRESS)
        try:
            client.ask("AUTH", self.password)
        except (OSError, EOFError):
            client.close()
            raise
        return client

    def await_replicas(self):
        def count():
            return self.compose("exec", "-T", "quorate-2", "quorate", "backend", "list").stdout.count("in-sync")

        patiently(lambda: count() == 2, "both replicas")

    def check_keys(self, allows_errors=True):
        goal = self.writer.count + 300
        patiently(lambda: self.writer.count > goal, "more writes")
        with self.writer.lock, self.connect() as client:
            self.assertEqual(self.writer.wrong_keys()[:5], [])
            self.assertEqual(client.ask("DBSIZE"), self.writer.count)
        if not allows_errors:
            self.assertEqual(self.writer.errors, [])
        self.writer.errors.clear()
        self.assertNotRegex(self.must_compose("logs", *PROXIES), REPORTS)

    def prometheus(self, path):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with opener.open(f"http://127.0.0.1:9090/api/v1/{path}", timeout=30) as page:
            return json.load(page)["data"]

    def kill_process(self, service):
        """Docker applies a restart policy only if it has not sent the signal itself."""
        pid = json.loads(self.ask_docker(f"containers/quorate-{service}-1/json"))["State"]["Pid"]
        kill(f"{self.machine.process}/root/proc/{pid}")

    def test_the_keys_survive_a_change_and_kills_and_a_restart_and_a_power_failure(self):
        self.must_compose("up", "--wait")
        self.password = self.must_compose("run", "--rm", "-T", "secrets", "cat", "/secrets/password")
        with Resp(ADDRESS) as client:  # at once, as in the guide
            self.assertIn(b"NOAUTH", client.ask("GET", "0"))
            self.assertEqual(client.ask("AUTH", self.password), b"OK")
            self.assertIn(b" addr=172.30.63.1:", client.ask("CLIENT", "INFO"))
        self.writer = Writer(self.connect)
        self.addCleanup(self.writer.stop)
        self.assertNotEqual(self.compose("exec", "-T", "redis-1a", "cat", "/secrets/cluster").returncode, 0)
        self.assertTrue(self.must_compose("exec", "-T", "grafana", "cat", "/secrets/grafana"))
        self.assertTrue(all(listens(f"127.0.0.1:{port}") for port in (9180, 9181, 9182)))
        self.await_replicas()
        patiently(lambda: len(self.prometheus("query?query=quorate_build_info")["result"]) == 3, "the metrics")
        self.assertTrue(self.prometheus("rules")["groups"])

        file = "conf/compose/quorate/quorate.toml"
        self.write(
            file, read(self.path(file)).replace('consistency = "all"', 'consistency = "all"\nbusy_timeout = "9s"')
        )
        self.must_compose("up", "--wait")
        for proxy in PROXIES:
            self.must_compose("exec", "-T", proxy, "quorate", "reload")
        self.must_compose("exec", "-T", "quorate-1", "quorate", "apply", "--yes")
        self.must_compose("exec", "-T", "quorate-1", "quorate", "diff")
        self.check_keys(allows_errors=False)

        self.must_compose("kill", "redis-1a", "quorate-1")
        self.check_keys()
        self.must_compose("up", "--wait")
        self.await_replicas()

        for service in "redis", "redis-1b", "quorate-2":
            self.kill_process(service)
        self.check_keys()
        self.await_replicas()

        self.must_compose("down")
        self.must_compose("up", "--wait")
        self.check_keys()
        self.await_replicas()

        self.machine.power_off()
        self.machine.boot()
        self.start_docker()
        self.check_keys()
        self.await_replicas()


if __name__ == "__main__":
    main()
