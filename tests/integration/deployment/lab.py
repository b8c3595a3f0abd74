"""A real Kubernetes on this host: a control plane, CoreDNS, and three nodes in three zones. Each node is a
Machine with a kubelet, containerd, runc and kube-proxy. The cases of a file share one lab, which dies with them.

    test, API server, CoreDNS ── router 10.90.0.1 ── node N 10.90.N.2 ── its pods 10.244.N.x

Nothing has a route out. Packets to the address of a former pod vanish. The lab itself does what a cloud would
add: it makes a volume for each claim, which any node can mount, and enforces the NetworkPolicies."""

import atexit
import functools
import glob
import os
import subprocess

import yaml

from deployment.control_plane import ControlPlane
from deployment.machine import (
    PATH,
    PAUSE_IMAGE,
    Machine,
    enter_network,
    image_of,
    patiently,
    quorate_image,
    redis_image,
)
from deployment.network_policies import rules_of
from deployment.packages import PackageTest, read
from harness import SOURCE
from harness.threads import Background

ROUTER = "10.90.0.1"
PODS = "10.244.0.0/16"
# The times are those of kubeadm.
COREFILE = """cluster.local {{
  bind {address}
  kubernetes cluster.local {{
    kubeconfig {kubeconfig} test
    ttl 30
  }}
  cache 30
}}
"""
KUBELET = {
    "apiVersion": "kubelet.config.k8s.io/v1beta1",
    "kind": "KubeletConfiguration",
    "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}},
    "authorization": {"mode": "AlwaysAllow"},
    "cgroupDriver": "cgroupfs",
    "clusterDNS": [ROUTER],
    "clusterDomain": "cluster.local",
    "volumePluginDir": "/run/volume-plugins",
    # The kubelet must change nothing of the host, and must not react to the host's disk and memory.
    "protectKernelDefaults": True,
    "oomScoreAdj": 0,
    "featureGates": {"KubeletInUserNamespace": True},
    "failSwapOn": False,
    "localStorageCapacityIsolation": False,
    "evictionHard": {"memory.available": "1Mi"},
    "imageGCHighThresholdPercent": 100,
}


def configure(machine, *lines):
    machine.must("ip", "-batch", "-", stdin="\n".join(lines) + "\n")


def start_kube_proxy(machine, kubeconfig):
    machine.start(
        "kube-proxy",
        f"--kubeconfig={kubeconfig}",
        f"--hostname-override={machine.name}",
        "--conntrack-max-per-core=0",  # the host's limit stays
        "--oom-score-adj=0",
    )


def is_ready(one):
    """Takes a pod or a node."""
    conditions = {each["type"]: each["status"] for each in one["status"].get("conditions", [])}
    return conditions.get("Ready") == "True" and "deletionTimestamp" not in one["metadata"]


class Node(Machine):
    def __init__(self, lab, number):
        self.lab, self.number, self.address = lab, number, f"10.90.{number}.2"
        super().__init__(lab.owner, f"node-{number}")

    def boot(self):
        super().boot()
        gateway, pods = f"10.90.{self.number}.1", f"10.244.{self.number}.0/24"
        configure(
            self.lab.router,
            f"link add name {self.name} up type veth peer name eth0 netns {self.pid}",
            f"address add {gateway}/24 dev {self.name}",
            f"route add {pods} via {self.address} src {ROUTER}",
        )
        configure(
            self,
            "link set eth0 up",
            f"address add {self.address}/24 dev eth0",
            f"route add default via {gateway}",
            f"route add blackhole {pods}",
        )
        self.must("hostname", self.name)
        plugin = {"type": "ptp", "ipam": {"type": "host-local", "subnet": pods, "routes": [{"dst": "0.0.0.0/0"}]}}
        self.write("pods.conflist", {"cniVersion": "0.4.0", "name": "pods", "plugins": [plugin]})
        self.start_containerd()
        self.start(
            "kubelet",
            f"--config={self.write('kubelet.yaml', KUBELET)}",
            f"--kubeconfig={self.lab.api.kubeconfig}",
            f"--node-ip={self.address}",
            f"--node-labels=topology.kubernetes.io/zone=zone-{self.number}",
            "--housekeeping-interval=60s",
        )
        start_kube_proxy(self, self.lab.api.kubeconfig)

    def cut_power(self):
        """The link goes first, so that no peer learns that its connections have ended."""
        configure(self.lab.router, f"link delete {self.name}")
        self.power_off()

    def process_of(self, container):
        """Takes the status of a container. Returns the folder of its first process in /proc."""
        task = f"run/containerd/io.containerd.runtime.v2.task/k8s.io/{container['containerID'].split('//')[1]}"
        return f"{self.process}/root/proc/{read(self.process, 'root', task, 'init.pid')}"


class Lab(Background):
    """Moves the calling thread into the router's network. The lab's own thread keeps the logs of the
    containers, and the rules for the NetworkPolicies."""

    def __init__(self):
        super().__init__()
        owner = self.owner = PackageTest()  # has the folder and the children
        owner.setUp()
        atexit.register(owner.doCleanups)
        self.router = Machine(owner, "router")
        enter_network(self.router.process)
        configure(
            self.router,
            "link add name services up type bridge",
            f"address add {ROUTER}/32 dev services",
            "route add 10.0.0.0/24 dev services",
            f"route add blackhole {PODS}",
        )
        self.api = ControlPlane(owner, ROUTER).in_namespace(None)
        self.api.start_controllers()
        corefile = COREFILE.format(address=ROUTER, kubeconfig=self.api.kubeconfig)
        self.router.start("coredns", "-conf", self.router.write("Corefile", corefile))
        start_kube_proxy(self.router, self.api.kubeconfig)
        self.nodes = {node.name: node for node in (Node(self, number) for number in (1, 2, 3))}
        self.load_usual_images()
        self.api.watch("persistentvolumeclaims", self.provision)
        self.pods, self.policies = self.api.watch("pods"), self.api.watch("networkpolicies")
        os.mkdir(owner.path("logs"))
        self.start()
        owner.addCleanup(self.stop)
        self.await_nodes()

    def await_nodes(self):
        patiently(lambda: sum(map(is_ready, self.api.get("nodes")["items"])) == len(self.nodes), "the nodes")

    def load(self, archive):
        """Gives an image to all nodes. machine.py makes such archives."""
        for node in self.nodes.values():
            node.must("ctr", "--namespace=k8s.io", "images", "import", archive)

    def load_usual_images(self):
        owner, servers = self.owner, yaml.safe_load(read(SOURCE, "conf/kubernetes/chart/values.yaml"))["servers"]
        self.load(image_of(owner, PAUSE_IMAGE, ["sleep"], Cmd=["sleep", "infinity"]))
        self.load(image_of(owner, "your-application:latest", ["sleep"], Cmd=["sleep", "infinity"]))
        self.load(image_of(owner, servers["memcachedImage"], ["memcached"]))
        self.load(redis_image(owner, servers["redisImage"]))
        self.load(quorate_image(owner, f"quorate:{owner.version()}"))

    def provision(self, claim):
        name = claim["metadata"]["uid"]
        os.makedirs(self.owner.path(f"volumes/{name}/lost+found"), 0o700)  # as on a new ext4
        anywhere = {"matchExpressions": [{"key": "kubernetes.io/os", "operator": "Exists"}]}
        spec = {
            "claimRef": {key: claim["metadata"][key] for key in ("namespace", "name", "uid")},
            "capacity": claim["spec"]["resources"]["requests"],
            "accessModes": claim["spec"]["accessModes"],
            "local": {"path": self.owner.path(f"volumes/{name}")},
            "nodeAffinity": {"required": {"nodeSelectorTerms": [anywhere]}},
        }
        self.api.create({"kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec})

    def loop(self):
        enforced = {}
        while not self.stopping.wait(0.5):
            self.keep_logs()
            rules = rules_of(self.policies.copy().values(), self.pods.copy().values(), ROUTER, PODS)
            for node in self.nodes.values():
                if node.runs() and enforced.get(node.pid) != rules:
                    command = ["nsenter", "-t", str(node.pid), "-n", "nft", "-f", "-"]
                    if subprocess.run(command, input=rules, text=True, env={"PATH": PATH}).returncode == 0:
                        enforced[node.pid] = rules

    def keep_logs(self):
        """A kubelet deletes the logs with their pod. The links are named NAMESPACE_POD_UID_CONTAINER_RESTARTS.log."""
        for path in glob.glob(self.owner.path("node-*/log/pods/*/*/*.log")):
            try:
                os.link(path, self.owner.path("logs/" + "_".join(path.split("/")[-3:])))
            except (FileExistsError, FileNotFoundError):
                pass


@functools.cache
def shared_lab():
    return Lab()
