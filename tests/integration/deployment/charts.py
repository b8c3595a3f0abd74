"""ChartTest: the real Helm installs the chart into control_plane.py, and nodes.py runs its pods."""

import json
import os
import random
import re
import shutil
import threading
import time

import yaml

from deployment.control_plane import ControlPlane
from deployment.nodes import Image, Nodes
from deployment.packages import PackageTest, read
from harness import REPORTS, SOURCE, kubernetes_program, newer_redis, run, wait_until
from harness.firewall import Firewall
from harness.resp import Resp
from harness.threads import Background

FOLDER = os.path.join(SOURCE, "conf", "kubernetes")
CHART = os.path.join(FOLDER, "chart")
NO_PAUSES = "proxies.minReadySeconds=0,proxies.shutdownDelaySeconds=1,servers.minReadySeconds=0"
BUSY_MACHINE = "pool.connect_timeout=5s,pool.busy_timeout=20s,upgrade.maxPauseMilliseconds=10000"


def manifests(text):
    return [one for one in yaml.load_all(text, yaml.CSafeLoader) if one]


class Writer(Background):
    """Writes the keys 0, 1, 2 … After an error it connects again, and repeats the write."""

    def __init__(self, connect):
        super().__init__()
        self.connect, self.count, self.errors = connect, 0, []
        self.lock = threading.Lock()
        self.start()

    def loop(self):
        while not self.stopping.is_set():
            try:
                with self.connect() as client:
                    while not self.stopping.is_set():
                        with self.lock:
                            if (reply := client.ask("SET", self.count, self.count)) != b"OK":
                                raise OSError(reply)
                            self.count += 1
                        time.sleep(0.05 if self.count > 300 else 0)
            except (OSError, EOFError, IndexError) as error:
                self.errors.append(f"{time.strftime('%T')} {error!r}")
                time.sleep(0.1)


class ChartTest(PackageTest):
    tls = None  # the ssl context of clients

    def helm(self, *words):
        return run(
            kubernetes_program("helm"),
            *words,
            timeout=700,
            env={"HOME": self.folder, "KUBECONFIG": self.path("kubeconfig"), "GOGC": "400"},
        )

    def must_helm(self, *words):
        done = self.helm(*words, "--timeout=10m")
        self.assertEqual(done.returncode, 0, done.stderr + "".join(self.nodes.problems) + self.nodes.logs())

    def start_kubernetes(self):
        Firewall(self.folder)
        self.api = ControlPlane(self)
        self.api.start_controllers()
        context = self.pack("container/image")[0]
        lines = dict(re.findall(r"(?m)^(ENTRYPOINT|CMD|ENV) (.*)", read(context, "Containerfile")))
        others = Image(self.path("others"), ["sleep", "infinity"])
        for program in newer_redis("7.4"), *map(shutil.which, ["redis-cli", "memcached", "sleep"]):
            others.add(program)
        self.nodes = Nodes(
            self,
            self.api,
            {
                "quorate": Image(
                    f"{context}/root",
                    json.loads(lines["ENTRYPOINT"]),
                    json.loads(lines["CMD"]),
                    dict(one.split("=") for one in lines["ENV"].split()),
                ),
                **dict.fromkeys(["redis", "memcached", "your-application"], others),
            },
        )

    def wait(self, condition, what):
        try:
            wait_until(lambda: self.nodes.problems or condition() or time.sleep(0.2), what, 240)
            self.assertFalse(self.nodes.problems, "".join(self.nodes.problems))
        except AssertionError as error:
            self.fail(f"{error}{self.nodes.logs()}")

    def install(self, *values):
        self.must_helm("install", "quorate", CHART, "--set", ",".join([NO_PAUSES, BUSY_MACHINE, *values]))
        self.await_pods()

    def upgrade(self, values, *options):
        self.must_helm("upgrade", "quorate", CHART, "--reuse-values", "--set", values, *options)
        self.await_pods()

    def check_refused(self, values, reason):
        def generations():
            return [one["metadata"]["generation"] for one in self.api.get("statefulsets")["items"]]

        before, logged = generations(), set(os.listdir(self.path("logs")))
        done = self.helm("upgrade", "quorate", CHART, "--reuse-values", "--set", values)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(reason, done.stderr + "".join(map(self.nodes.log, set(os.listdir(self.path("logs"))) - logged)))
        self.assertEqual(generations(), before)

    def await_pods(self):
        def is_complete(one):
            counts = {one["status"].get(key) for key in ("replicas", "updatedReplicas", "readyReplicas")}
            pods = [self.nodes.pods.get(f"{one['metadata']['name']}-{n}") for n in range(one["spec"]["replicas"])]
            return (
                one["status"].get("observedGeneration") == one["metadata"]["generation"]
                and counts == {len(pods)}
                and all(pod and pod.current() and pod.is_ready for pod in pods)
            )

        self.wait(lambda: all(map(is_complete, self.api.get("statefulsets")["items"])), "all pods to be ready")

    def crash(self, *names, loses_volumes=False):
        pods = [self.nodes.pods[name] for name in names]
        for pod in pods:
            pod.crash()
        for name in names:
            if loses_volumes:
                self.api.delete(f"persistentvolumeclaims/data-{name}")
            self.api.delete(f"pods/{name}")
        self.wait(lambda: all(self.nodes.pods[pod.name] is not pod for pod in pods), "new pods")
        self.await_pods()

    def quorate(self, *words, pod="quorate-0"):
        return self.nodes.pods[pod].containers[0].exec("quorate", *words)

    def status(self, pod="quorate-0"):
        return json.loads(self.quorate("status", "-o", "json", pod=pod).stdout)

    def pool(self):
        return self.status()["pools"][0]

    def voters(self):
        members = json.loads(self.quorate("member", "list", "-o", "json").stdout or "[]")
        return sum(one["state"] in ("voter", "leader") for one in members)

    def await_all_well(self, *pods):
        def is_well(pod):  # but for a busy machine
            return {one["kind"] for one in self.status(pod)["incidents"]["active"]} <= {"overloaded", "proxy_impaired"}

        for pod in pods or ("quorate-0", "quorate-1", "quorate-2"):
            self.wait(lambda: is_well(pod), f"all to be well at {pod}")

    def password(self):
        return self.nodes.files_of({"secret": {"name": "quorate"}})["password"]

    def start_writer(self):
        password = self.password()  # an upgrade must keep it

        def connect():
            client = Resp(f"{random.choice(self.nodes.network.resolve('quorate'))}:6379", tls=self.tls)
            client.ask("AUTH", password)
            return client

        self.writer = Writer(connect)
        self.addCleanup(self.writer.stopping.set)
        self.wait(lambda: self.writer.count > 300, "the first keys")

    def check_keys(self, allows_errors=False):
        """Checks that the pool has exactly the writer's keys, and that the writer has seen no error."""
        goal = self.writer.count + 10
        self.wait(lambda: self.writer.count > goal, "more writes")
        with self.writer.lock, self.writer.connect() as client:
            values = client.ask_all([("GET", key) for key in range(self.writer.count)])
            self.assertEqual([(key, value) for key, value in enumerate(values) if value != b"%d" % key][:5], [])
            self.assertEqual(client.ask("DBSIZE"), self.writer.count)
            if not allows_errors:
                self.assertEqual(self.writer.errors, [], self.nodes.logs())
            self.writer.errors.clear()
        self.assertNotRegex(self.nodes.logs(), REPORTS)

    def start_sidecars(self, text=None):
        """Returns the names of their pods. `text` replaces sidecar.yaml."""

        def ready():
            return [
                name for name, pod in self.nodes.pods.copy().items() if name.startswith("application") and pod.is_ready
            ]

        self.api.create(*manifests(text or read(FOLDER, "sidecar.yaml")))
        self.wait(lambda: len(ready()) == 2, "the sidecars")
        return ready()

    def check_sidecars(self, pods):
        for pod in pods:
            application = self.nodes.pods[pod].containers[-1]
            done = application.exec("redis-cli", "-u", application.env["REDIS_URL"], "MGET", *range(30))
            self.assertEqual(done.stdout.split(), list(map(str, range(30))), done.stderr)
        self.await_all_well(*pods)
