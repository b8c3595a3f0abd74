"""Three nodes in three zones, without a kubelet. Each container of a scheduled pod runs in a jail, as
process 1, with the command, variables, files and probes of its manifest. A container that ends is
not restarted, and a failed liveness probe kills nothing: the test finds both in `problems`."""

import base64
import http.client
import os
import re
import shutil
import signal
import subprocess
import tempfile
import threading
import time
import traceback

from deployment.jail import USER, in_jail_of, jailed
from deployment.packages import read
from deployment.pod_network import PodNetwork
from harness import listens, run, wait_until


class Image:
    def __init__(self, root, entrypoint=(), arguments=(), env=None):
        self.root, self.entrypoint, self.arguments, self.env = root, entrypoint, arguments, env or {}
        os.makedirs(f"{root}/etc", exist_ok=True)
        os.symlink("names/hosts", f"{root}/etc/hosts")

    def add(self, program):
        """Copies a program of this machine with its libraries, and links to it in /usr/bin."""
        for file in [program, *re.findall(r"(/\S+) \(0x", run("ldd", program).stdout)]:
            os.makedirs(os.path.dirname(self.root + file), exist_ok=True)
            shutil.copy(file, self.root + file)
        os.makedirs(f"{self.root}/usr/bin", exist_ok=True)
        if not program.startswith("/usr/bin/"):
            os.symlink(program, f"{self.root}/usr/bin/{os.path.basename(program)}")
        return self


class Container:
    preparing = threading.Lock()  # containers share the root of their image

    def __init__(self, pod, spec):
        self.pod, self.spec, self.probed = pod, spec, {}
        nodes = pod.nodes
        image = nodes.images[spec["image"].split(":")[0]]
        self.env = {"PATH": "/usr/bin", **image.env}
        for one in spec.get("env", []):
            self.env[one["name"]] = self.expand(one["value"]) if "value" in one else self.value_from(one["valueFrom"])
        program, *words = map(
            self.expand,
            [*spec.get("command", image.entrypoint), *spec.get("args", [] if "command" in spec else image.arguments)],
        )
        binds = {one["mountPath"]: pod.volumes[one["name"]] for one in spec.get("volumeMounts", [])}
        binds.update({"/etc/names": nodes.test.path("names"), "/dev/urandom": "/dev/urandom"})
        with self.preparing:
            command = jailed(image.root, os.path.join("/usr/bin", program), *words, binds=binds)
        self.child = nodes.test.spawn(
            [*pod.in_network, "unshare", "--pid", "--kill-child", *command],
            nodes.test.path(f"logs/{pod.name}.{spec['name']}"),
            env=self.env,
        )

    def expand(self, text):
        return re.sub(r"\$\((\w+)\)", lambda found: self.env[found[1]], text)

    def value_from(self, source):
        if "fieldRef" in source:
            return self.pod.object["metadata"][source["fieldRef"]["fieldPath"].removeprefix("metadata.")]
        return self.pod.nodes.files_of({"secret": source["secretKeyRef"]})[source["secretKeyRef"]["key"]].decode()

    @property
    def pid(self):
        return read(f"/proc/{self.child.pid}/task/{self.child.pid}/children").strip() if self.child.runs() else ""

    def has_started(self):
        """Returns True once the process is in its jail."""
        return bool(self.pid) and os.path.isdir(f"/proc/{self.pid}/root/etc/names")

    def exec(self, *command):
        return subprocess.run(
            [*self.pod.in_network, *map(str, in_jail_of(self, *command))],
            env=self.env,
            capture_output=True,
            text=True,
            check=False,
        )

    def passes(self, kind):
        """A probe that fails is repeated sooner than its period says, to save time."""
        probe = self.spec.get(kind)
        if probe and self.probed.get(kind, (0,))[0] < time.monotonic():
            began, passed = time.monotonic(), self.try_probe(probe)
            pause = (
                probe["periodSeconds"] if passed else min(0.3 + 5 * (time.monotonic() - began), probe["periodSeconds"])
            )
            self.probed[kind] = time.monotonic() + pause, passed
        return not probe or self.probed[kind][1]

    def try_probe(self, probe):
        if "exec" in probe:
            return self.exec(*probe["exec"]["command"]).returncode == 0
        port = (probe.get("httpGet") or probe["tcpSocket"])["port"]
        port = {one["name"]: one["containerPort"] for one in self.spec["ports"]}.get(port, port)
        if "tcpSocket" in probe:
            return listens(f"{self.pod.address}:{port}")
        connection = http.client.HTTPConnection(self.pod.address, port, timeout=30)
        try:
            connection.request("GET", probe["httpGet"]["path"])
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()

    def stop(self):
        if self.child.runs():
            time.sleep(self.spec.get("lifecycle", {}).get("preStop", {}).get("sleep", {}).get("seconds", 0))
            os.kill(int(self.pid), signal.SIGTERM)
            wait_until(
                lambda: time.sleep(0.05) or not self.child.runs(),
                f"{self.pod.name} to stop",
                self.pod.spec["terminationGracePeriodSeconds"],
            )


class Pod(threading.Thread):
    def __init__(self, nodes, created):
        super().__init__(name=created["metadata"]["name"], daemon=True)
        self.nodes, self.object, self.spec, self.uid = nodes, created, created["spec"], created["metadata"]["uid"]
        self.containers, self.volumes, self.files = [], {}, {}
        self.is_ready, self.has_crashed, self.reported = False, False, None
        self.address = self.in_network = None
        nodes.pods[self.name] = self
        self.start()

    def current(self):
        """Returns the pod's object, or None once it is being deleted."""
        now = self.nodes.pod_objects.get(self.name)
        exists = now and now["metadata"]["uid"] == self.uid and "deletionTimestamp" not in now["metadata"]
        return now if exists and not self.nodes.has_ended else None

    def wait(self, condition):
        """Returns False if the pod is deleted first."""
        while self.current():
            if condition():
                return True
            time.sleep(0.2)
        return False

    def run(self):
        try:
            if self.wait(lambda: "nodeName" in (self.current() or self.object)["spec"] and self.mount_volumes()):
                self.address, holder = self.nodes.network.attach(self)
                self.in_network = ["/usr/bin/nsenter", "-t", str(holder.pid), "-n"]
                self.run_containers()
                self.is_ready = False
                for container in reversed(self.containers):
                    container.stop()
                del self.nodes.network.pods[self.address]
                holder.kill()
                if self.spec["restartPolicy"] == "Never":
                    self.report(
                        "Failed" if any(one.child.process.returncode for one in self.containers) else "Succeeded"
                    )
                self.wait(lambda: False)
            self.nodes.api.delete(f"pods/{self.name}", gracePeriodSeconds=0, preconditions={"uid": self.uid})
        except Exception:  # the test's thread reports it
            self.nodes.problems.append(traceback.format_exc())

    def run_containers(self):
        for spec in self.spec.get("initContainers", []):
            self.containers.append(one := Container(self, spec))
            is_sidecar = spec.get("restartPolicy") == "Always"
            has_started = self.wait(lambda: not one.child.runs() or is_sidecar and one.passes("startupProbe"))
            if not has_started or one.child.process.returncode:
                return
        self.containers += [Container(self, spec) for spec in self.spec["containers"]]
        self.wait(self.supervise)

    def supervise(self):
        """Returns True when the pod has ended."""
        self.mount_volumes()
        if self.spec["restartPolicy"] == "Never":
            self.report("Running")
            return not any(one.child.runs() for one in self.containers)
        self.is_ready = all(one.has_started() and one.passes("readinessProbe") for one in self.containers)
        self.report("Running")
        is_alive = all(
            one.child.runs() and (not self.is_ready or one.passes("livenessProbe")) for one in self.containers
        )
        if not is_alive and not self.has_crashed:
            self.nodes.problems.append(f"a container of {self.name} has ended, or has failed its liveness probe")
        return not is_alive

    def report(self, phase):
        if self.reported != (phase, self.is_ready):
            self.reported = phase, self.is_ready
            ready = {
                "type": "Ready",
                "status": str(self.is_ready),
                "lastTransitionTime": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime()),
            }
            self.nodes.api.patch(
                f"pods/{self.name}/status",
                {
                    "metadata": {"uid": self.uid},
                    "status": {"phase": phase, "podIP": self.address, "conditions": [ready]},
                },
            )

    def mount_volumes(self):
        """Also renews their files. Returns False while a source is missing."""
        try:
            for volume in self.spec.get("volumes", []):
                name, claim = volume["name"], volume.get("persistentVolumeClaim")
                if name not in self.volumes:
                    owner = self.nodes.claims[claim["claimName"]]["metadata"]["uid"] if claim else self.uid
                    folder = self.volumes[name] = self.nodes.test.path(f"volumes/{owner}-{name}")
                    os.makedirs(folder, exist_ok=True)
                    os.chown(folder, 0, USER if "fsGroup" in self.spec["securityContext"] else 0)
                    os.chmod(folder, 0o2775 if claim else 0o2777 if "emptyDir" in volume else 0o2755)
                source = volume.get("configMap") or volume.get("secret") or volume.get("projected")
                if source and (name not in self.files or self.nodes.renews_files):
                    self.swap_files(name, self.nodes.files_of(volume), source["defaultMode"])
        except KeyError:
            return False
        return True

    def swap_files(self, volume, files, mode):
        """Each file is a link through `..data`, which changes in one step."""
        if self.files.get(volume) == files:
            return
        self.files[volume], folder = files, self.volumes[volume]
        fresh = tempfile.mkdtemp(prefix="..", dir=folder)
        os.chmod(fresh, 0o2755)
        for name, content in files.items():
            with open(os.open(f"{fresh}/{name}", os.O_CREAT | os.O_WRONLY, mode), "wb") as file:
                file.write(content)
            if not os.path.islink(f"{folder}/{name}"):
                os.symlink(f"..data/{name}", f"{folder}/{name}")
        os.symlink(os.path.basename(fresh), f"{folder}/..data_tmp")
        os.replace(f"{folder}/..data_tmp", f"{folder}/..data")

    def crash(self):
        """Kills the containers. The pod stays down until it is deleted."""
        self.has_crashed = True
        for container in self.containers:
            container.child.kill()


class Nodes:
    def __init__(self, test, api, images):
        """`images` is {repository: Image}."""
        self.test, self.api, self.images = test, api, images
        self.pods, self.problems = {}, []  # the newest Pod of each name
        self.renews_files, self.has_ended = True, False
        test.addCleanup(setattr, self, "has_ended", True)
        os.mkdir(test.path("logs"))
        for zone in "abc":
            labels = {"kubernetes.io/hostname": zone, "topology.kubernetes.io/zone": zone}
            api.create(
                {
                    "kind": "Node",
                    "metadata": {"name": zone, "labels": labels},
                    "status": {"allocatable": {"cpu": "64", "memory": "256Gi", "pods": "110"}},
                }
            )
        self.network = PodNetwork(test, api)
        self.config_maps, self.secrets = api.watch("configmaps"), api.watch("secrets")
        self.claims = api.watch("persistentvolumeclaims", self.provision)
        self.pod_objects = api.watch("pods", lambda created: Pod(self, created))

    def provision(self, claim):
        name = claim["metadata"]["uid"]
        self.api.create(
            {
                "kind": "PersistentVolume",
                "metadata": {"name": name},
                "spec": {
                    "capacity": claim["spec"]["resources"]["requests"],
                    "accessModes": ["ReadWriteOnce"],
                    "hostPath": {"path": "/"},
                },
            }
        )
        self.api.patch(
            f"persistentvolumeclaims/{claim['metadata']['name']}",
            {"metadata": {"annotations": {"pv.kubernetes.io/bind-completed": "yes"}}, "spec": {"volumeName": name}},
        )
        self.api.patch(f"persistentvolumeclaims/{claim['metadata']['name']}/status", {"status": {"phase": "Bound"}})

    def files_of(self, volume):
        """Returns {name: bytes}. Raises KeyError if the volume names something that does not exist."""
        if "projected" in volume:
            return dict(file for one in volume["projected"]["sources"] for file in self.files_of(one).items())
        source, objects, decode = (
            (volume["secret"], self.secrets, base64.b64decode)
            if "secret" in volume
            else (volume["configMap"], self.config_maps, str.encode)
        )
        name = source.get("name") or source["secretName"]
        is_optional = source.get("optional")
        data = {} if is_optional and name not in objects else objects[name]["data"]
        paths = {one["path"]: one["key"] for one in source.get("items", [])} or {key: key for key in data}
        return {path: decode(data[key]) for path, key in paths.items() if key in data or not is_optional}

    def log(self, name):
        """`name` is "POD.CONTAINER". The log includes that of earlier pods with this name."""
        return read(self.test.path("logs"), name)

    def logs(self):
        return "".join(f"\n--- {name}\n{self.log(name)[-1500:]}" for name in sorted(os.listdir(self.test.path("logs"))))
