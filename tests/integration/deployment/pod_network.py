"""The network of the pods in nodes.py. Each pod has a network namespace, and an address that is never
used again; packets to a former address vanish. The test's own namespace routes between the pods, and
enforces the NetworkPolicies. The file names/hosts replaces DNS; a Service's name gives a ready pod."""

import itertools
import os
import subprocess
import threading

from deployment.control_plane import NAMESPACE, has_labels
from harness import wait_until

GATEWAY = "10.9.0.1"
DOMAIN = f"{NAMESPACE}.svc.cluster.local"


def configure(command, *lines):
    subprocess.run(command.split(), input="\n".join(lines) + "\n", text=True, check=True)


class PodNetwork:
    def __init__(self, test, api):
        self.test = test
        self.services, self.policies = api.watch("services"), api.watch("networkpolicies")
        self.pods = {}  # by address
        self.dns_cache_seconds = 0.1
        self.numbers, self.lock = itertools.count(256), threading.Lock()
        configure("ip -batch -", f"address add {GATEWAY} dev lo", "route add blackhole 10.9.0.0/16")
        # /proc/sys may be read-only, as in a container.
        test.must("unshare", "--mount-proc", "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
        configure("nft -f -", "table ip pods { chain policies { type filter hook forward priority 0; }; }")
        os.mkdir(test.path("names"))
        self.has_ended = threading.Event()
        publisher = threading.Thread(target=self.publish_names)
        publisher.start()
        test.addCleanup(lambda: self.has_ended.set() or publisher.join())

    def attach(self, pod):
        """Returns the pod's address, and the process that holds its namespace."""
        number = next(self.numbers)
        address = f"10.9.{number // 256}.{number % 256}"
        holder = self.test.spawn(["unshare", "-n", "sleep", "infinity"], os.devnull)
        wait_until(
            lambda: not os.path.samefile(f"/proc/{holder.pid}/ns/net", "/proc/thread-self/ns/net"), "a namespace"
        )
        configure(
            "ip -batch -",
            f"link add name pod{number} up type veth peer name eth0 netns {holder.pid}",
            f"route add {address} dev pod{number} src {GATEWAY}",
        )
        configure(
            f"nsenter -t {holder.pid} -n ip -batch -",
            "link set lo up",
            "link set eth0 up",
            f"address add {address} peer {GATEWAY} dev eth0",
            f"route add default via {GATEWAY}",
        )
        self.pods[address] = pod
        self.enforce_policies()
        return address, holder

    def selected(self, labels):
        return {address: pod for address, pod in self.pods.copy().items() if has_labels(pod.object, labels)}

    def enforce_policies(self):
        def addresses(*selectors):  # a set of nftables must not be empty
            found = {address for one in selectors for address in self.selected(one.get("matchLabels", {}))}
            return "{" + ",".join([GATEWAY, *found]) + "}"

        with self.lock:
            accepted, dropped = ["ct state established accept"], []
            for policy in self.policies.copy().values():
                target = f"ip daddr {addresses(policy['spec']['podSelector'])}"
                dropped.append(f"{target} drop")
                for rule in policy["spec"]["ingress"]:
                    sources = addresses(*(one["podSelector"] for one in rule["from"] if "namespaceSelector" not in one))
                    accepted += [f"{target} ip saddr {sources} tcp dport {one['port']} accept" for one in rule["ports"]]
            configure(
                "nft -f -",
                "flush chain ip pods policies",
                *(f"add rule ip pods policies {rule}" for rule in accepted + dropped),
            )

    def resolve(self, service):
        """Returns the addresses of a Service's pods."""
        spec = self.services.get(service, {}).get("spec")
        return [
            address
            for address, pod in (self.selected(spec["selector"]) if spec else {}).items()
            if pod.is_ready or spec.get("publishNotReadyAddresses")
        ]

    def hosts(self):
        names = []
        for service in self.services.copy():
            for address in self.resolve(service):
                names.append((address, service))
                if (pod := self.pods.get(address)) and pod.spec.get("subdomain") == service:
                    names.append((address, f"{pod.name}.{service}"))
        return "".join(f"{address} {name}.{DOMAIN} {name}\n" for address, name in names)

    def publish_names(self):
        published = None
        while not self.has_ended.wait(self.dns_cache_seconds):
            if (text := self.hosts()) != published:
                os.replace(self.test.write("names/new", text), self.test.path("names/hosts"))
                published = text
