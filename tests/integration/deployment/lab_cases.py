"""LabTest: a case that installs the chart in a namespace of its own in lab.py, and checks it under load."""

import base64
import contextlib
import glob
import json
import os
import re
import ssl

from deployment.charts import CHART, FOLDER, ChartTest, manifests
from deployment.lab import is_ready, shared_lab
from deployment.machine import PROGRAMS, in_network, kill, patiently
from deployment.packages import read
from deployment.writers import MemcachedWriter, Writer
from harness import REPORTS, run
from harness.certificates import Authority
from harness.resp import Resp

PROXIES = "quorate-0", "quorate-1", "quorate-2"
ROLL = "servers.podAnnotations.restart=once"


class LabTest(ChartTest):
    tls = None  # the ssl context of clients
    allows_restarts = False  # of containers

    def setUp(self):
        self.lab = shared_lab()
        super().setUp()
        self.api = self.lab.api.in_namespace(f"case-{os.urandom(3).hex()}")
        self.kubeconfig, self.writers = self.api.kubeconfig, []
        self.addCleanup(self.remove_namespace)

    def remove_namespace(self):
        """The last server of a shard would wait ten minutes for another copy."""
        self.kubectl("delete", "statefulsets,deployments,cronjobs,jobs", "--all", "--wait=false")
        self.kubectl("delete", "pods", "--all", "--grace-period=1", "--wait=false")
        self.kubectl("delete", "services", "--all")
        self.api.delete(f"namespaces/{self.api.namespace}")

    # -- Kubernetes ------------------------------------------------------------------------------

    def kubectl(self, *words, **options):
        return run(f"{PROGRAMS}/lab/bin/kubectl", *words, **{"timeout": 1300, **options}, env=self.client_env())

    def must_kubectl(self, *words, **options):
        return self.output_of(self.kubectl(*words, **options))

    def must_helm(self, *words):
        return self.output_of(self.helm(*words, "--timeout=10m"))

    def output_of(self, done):
        if done.returncode != 0:
            self.fail(f"{done.args}\n{done.stdout}{done.stderr}{self.report()}")
        return done.stdout

    def wait(self, condition, what):
        try:
            return patiently(condition, what)
        except AssertionError as error:
            self.fail(f"{error}{self.report()}")

    def named(self, plural):
        return {one["metadata"]["name"]: one for one in self.api.get(plural)["items"]}

    def uids(self):
        return {name: pod["metadata"]["uid"] for name, pod in self.named("pods").items()}

    def address(self, pod):
        return self.api.get(f"pods/{pod}")["status"]["podIP"]

    def processes(self, name):
        """Returns the folders in /proc of the running containers of a pod."""
        pod = self.api.get(f"pods/{name}")
        containers = pod["status"].get("initContainerStatuses", []) + pod["status"]["containerStatuses"]
        node = self.lab.nodes[pod["spec"]["nodeName"]]
        return [node.process_of(one) for one in containers if "running" in one["state"]]

    def secret(self, name):
        return {
            key: base64.b64decode(one).decode() for key, one in self.api.get(f"secrets/{name}").get("data", {}).items()
        }

    def put_secret(self, name, data):
        if name in self.named("secrets"):
            self.api.patch(f"secrets/{name}", {"stringData": data})
        else:
            self.api.create({"kind": "Secret", "metadata": {"name": name}, "stringData": data})

    def await_pods(self):
        def is_complete(one, pods):
            count, status = one["spec"]["replicas"], one["status"]
            own = [pods.get(f"{one['metadata']['name']}-{number}") for number in range(count)]
            return (
                status.get("observedGeneration") == one["metadata"]["generation"]
                and {status.get(key) for key in ("replicas", "updatedReplicas", "availableReplicas")} == {count}
                and all(pod and is_ready(pod) for pod in own)
            )

        def are_complete():
            pods = self.named("pods")
            return all(is_complete(one, pods) for one in self.named("statefulsets").values())

        self.wait(are_complete, "all pods to be ready")

    def crash(self, *names, loses_volumes=False):
        """Kills the containers of these pods, and replaces the pods."""
        for process in [one for name in names for one in self.processes(name)]:
            kill(process)
        self.allows_restarts = True
        for name in names:
            if loses_volumes:
                self.api.delete(f"persistentvolumeclaims/data-{name}")
            self.api.delete(f"pods/{name}", gracePeriodSeconds=1)
        self.await_pods()

    # -- logs ------------------------------------------------------------------------------------

    def log_files(self, pod="*", container="*"):
        self.lab.keep_logs()
        pattern = self.lab.owner.path(f"logs/{self.api.namespace}_{pod}_*_{container}_*.log")
        return sorted(glob.glob(pattern), key=lambda path: read(path)[:30])

    def log(self, pod="*", container="*"):
        """Includes the logs of earlier pods with this name. Both names are patterns."""
        return "".join(re.sub(r"(?m)^\S+ std\w+ \w ", "", read(path)) for path in self.log_files(pod, container))

    def report(self):
        events = self.kubectl("events", "--types=Warning").stdout[-3000:]
        logs = "".join(f"\n--- {os.path.basename(path)}\n{read(path)[-2000:]}" for path in self.log_files())
        return f"\n{self.kubectl('get', 'pods', '-o', 'wide').stdout}{events}{logs}"

    # -- the release -----------------------------------------------------------------------------

    def install(self, *values, chart=CHART):
        self.must_helm("install", "quorate", chart, *(f"--set={one}" for one in values))
        self.await_pods()

    def install_with_tls(self, *values):
        """Issues what the Certificates ask for, as cert-manager would."""
        self.authority, self.issued = Authority(self.folder), {}
        self.api.watch("certificates", self.issue)
        self.tls = self.authority.client(self.authority.issue())
        self.tls.check_hostname = False
        self.install("tls.enabled=true,tls.clients=required", *values)

    def issue(self, certificate):
        if not (spec := certificate["spec"]).get("isCA"):
            one = self.authority.issue(spec["commonName"], spec["dnsNames"])
            self.issued[spec["secretName"]] = ssl.PEM_cert_to_DER_cert(read(one.certificate))
            files = {"tls.crt": read(one.certificate), "tls.key": read(one.key), "ca.crt": read(one.ca)}
            self.put_secret(spec["secretName"], files)

    def upgrade(self, values, *options):
        self.must_helm("upgrade", "quorate", CHART, "--reuse-values", "--set", values, *options)
        self.await_pods()

    def check_refused(self, values, reason):
        def generations():
            return [one["metadata"]["generation"] for one in self.named("statefulsets").values()]

        before, logged = generations(), set(self.log_files())
        done = self.helm("upgrade", "quorate", CHART, "--reuse-values", "--set", values)
        self.assertNotEqual(done.returncode, 0)
        self.assertIn(reason, done.stderr + "".join(map(read, set(self.log_files()) - logged)))
        self.assertEqual(generations(), before)

    def quorate(self, *words, pod="quorate-0", container="quorate"):
        return self.kubectl("exec", pod, "-c", container, "--", "quorate", *words)

    def status(self, pod="quorate-0"):
        return json.loads(self.wait(lambda: self.quorate("status", "-o", "json", pod=pod).stdout, "the status"))

    def pool(self):
        return self.status()["pools"][0]

    def copies(self):
        return [shard["copies"] for shard in self.pool()["shards"]]

    def primary(self):
        return self.pool()["shards"][0]["primary"].split(".")[0]

    def voters(self):
        members = json.loads(self.quorate("member", "list", "-o", "json").stdout or "[]")
        return sum(one["state"] in ("voter", "leader") for one in members)

    def await_all_well(self, *pods):
        def is_well(pod):  # but for a busy machine
            return {one["kind"] for one in self.status(pod)["incidents"]["active"]} <= {"overloaded", "proxy_impaired"}

        for pod in pods or PROXIES:
            self.wait(lambda: is_well(pod), f"all to be well at {pod}")

    def start_sidecars(self, text=None):
        """Returns the names of their pods. The first pod gets a writer. `text` replaces sidecar.yaml."""

        def ready():
            return [name for name, pod in self.named("pods").items() if "application" in name and is_ready(pod)]

        (deployment,) = manifests(text or read(FOLDER, "sidecar.yaml"))
        deployment["spec"]["template"]["spec"]["containers"][0]["imagePullPolicy"] = "Never"
        self.api.create(deployment)
        self.wait(lambda: len(ready()) == 2, "the sidecars")
        self.start_sidecar_writer(ready()[0])
        return ready()

    # -- the load --------------------------------------------------------------------------------

    def start_writer(self, address=None):
        """The writer uses the Service, unless it gets another address."""
        password = self.secret("quorate").get("password")  # no upgrade changes it
        is_redis = 'protocol = "redis"' in self.api.get("configmaps/quorate")["data"]["quorate.toml"]

        def service():
            if not (spec := self.api.get("services/quorate").get("spec")):
                raise OSError("the Service does not exist")
            return f"{spec['clusterIP']}:{spec['ports'][0]['port']}"

        def connect():
            with contextlib.ExitStack() as on_failure:
                client = on_failure.enter_context(Resp(address or service(), tls=self.tls))
                if password and is_redis:
                    client.ask("AUTH", password)
                elif password:
                    MemcachedWriter.store(client, b"login", f"default {password}".encode())
                on_failure.pop_all()
            return client

        return self.add_writer((Writer if is_redis else MemcachedWriter)(connect))

    def start_sidecar_writer(self, pod):
        """The writer runs in the network of the pod, as its application would."""
        process = self.processes(pod)[-1]

        def connect():
            with in_network(process):
                return Resp("127.0.0.1:6380")

        return self.add_writer(Writer(connect, f"{pod}:"))

    def add_writer(self, writer):
        self.writers.append(writer)
        self.addCleanup(writer.stop)
        self.wait(lambda: writer.count > 300, "the first keys")
        return writer

    def check_keys(self, allows_errors=False, stopped_proxies=0, misses_from=None):
        """Checks that the pool has exactly the writers' keys, and that no writer has seen an error. A proxy
        that stops closes its connections, so the Service's writer may see one error for each. memcached
        may have lost the keys from the number `misses_from`, but must return no wrong value."""
        for writer in self.writers:
            goal = writer.count + 10
            self.wait(lambda: writer.count > goal or writer.stopping.is_set(), "more writes")
        if not allows_errors:
            for writer in self.writers:
                closed = [one for one in writer.errors if not writer.prefix and re.search("EOF|Reset|Pipe|b''", one)]
                if errors := [one for one in writer.errors if one not in closed[:stopped_proxies]]:
                    self.fail(f"{len(errors)} errors of the writer {writer.prefix}: {errors[:20]}{self.report()}")
        with contextlib.ExitStack() as pause:
            for writer in self.writers:
                pause.enter_context(writer.lock)
            for writer in self.writers:
                if misses_from is not None:
                    writer.may_miss.update(range(misses_from, writer.count))
                if wrong := writer.wrong_keys():
                    self.fail(f"{len(wrong)} of {writer.count} keys are wrong: {wrong[:5]}{self.report()}")
                writer.errors.clear()
            if not isinstance(self.writers[0], MemcachedWriter):
                with self.writers[0].connect() as client:
                    self.assertEqual(client.ask("DBSIZE"), sum(writer.count for writer in self.writers))
        self.assertNotRegex(self.log(), REPORTS)
        if not self.allows_restarts and any(not path.endswith("_0.log") for path in self.log_files()):
            self.fail(f"a container has restarted{self.report()}")
