"""Runs the services of a compose file as processes, where no container engine runs.

Each service gets a jail with its own volumes and user, a network namespace on a bridge, and a name in DNS while it
runs. It gets a new address at each start, unless the file fixes one. The machine's /usr stands in for the images of other projects."""

import itertools
import json
import os
import re
import signal
import socket
import threading
import time

from deployment.jail import USER, jailed
from deployment.packages import read
from harness import docker_compose, run, wait_until
from harness.firewall import Firewall

NETWORK = "172.30.63"
GATEWAY = f"{NETWORK}.1"


class Compose:
    def __init__(self, test, file):
        Firewall(test.folder)  # for its network namespace
        self.test = test
        model = test.must(docker_compose(), "-f", file, "config", "--format", "json", env={"HOME": test.folder})
        self.services = json.loads(model.replace("$$", "$"))["services"]
        (self.context,) = test.pack("container/image")
        self.addresses, self.children, self.numbers = {}, {}, itertools.count(128)
        test.must(
            "ip",
            "-batch",
            "-",
            stdin=f"link add name hub up type bridge\naddr add {GATEWAY}/24 dev hub\n"
            "link set hub address 02:00:00:00:00:01\n",
        )
        self.resolv_conf = test.write("resolv.conf", f"nameserver {GATEWAY}\n")
        server = socket.socket(type=socket.SOCK_DGRAM)
        server.bind((GATEWAY, 53))
        threading.Thread(target=self._answer_dns, args=[server], daemon=True).start()

    def _answer_dns(self, server):
        while True:
            query, sender = server.recvfrom(4096)
            question = query[12 : query.index(0, 12) + 5]
            address = self.addresses.get(question[1:-5].decode())
            has_answer = bool(address) and question[-3] == 1  # of the type A
            answer = bytes.fromhex("c00c 0001 0001 00000258 0004") + socket.inet_aton(address) if has_answer else b""
            header = query[:2] + bytes([0x81, 0x80 if address else 0x83, 0, 1, 0, has_answer, 0, 0, 0, 0])
            server.sendto(header + question + answer, sender)

    def _image(self, name):
        """Returns the root, the entrypoint, the command and the environment of the service's image."""
        image = self.services[name]["image"]
        if image.startswith("quorate:"):
            lines = dict(re.findall(r"^([A-Z]+) (.*)", read(self.context, "Containerfile"), re.M))
            return (
                f"{self.context}/root",
                json.loads(lines["ENTRYPOINT"]),
                json.loads(lines["CMD"]),
                dict(one.split("=") for one in lines["ENV"].split()),
            )
        entrypoint = ["/usr/bin/prometheus" if "prometheus" in image else "/usr/bin/env"]
        return self.test.path(f"root-{name}"), entrypoint, [], {"PATH": "/usr/sbin:/usr/bin"}

    def _user(self, name):
        return int(self.services[name].get("user", str(USER)).split(":")[0])

    def _environment(self, name):
        return {**self._image(name)[3], **self.services[name].get("environment", {})}

    def _jailed(self, name, command):
        service, binds = self.services[name], {"/etc/resolv.conf": self.resolv_conf, "/dev/urandom": "/dev/urandom"}
        root, entrypoint, usual, _ = self._image(name)
        if not root.startswith(self.context):
            binds.update({path: path for path in ("/usr", "/bin", "/lib", "/lib64") if os.path.exists(path)})
        for volume in service["volumes"]:
            source = binds[volume["target"]] = self.test.path(volume["source"])
            if volume["type"] == "volume" and not os.path.exists(source):
                os.mkdir(source)
                os.chown(source, self._user(name), self._user(name))  # as the folder in the image is
        return jailed(root, *entrypoint, *(command or service["command"] or usual), binds=binds, user=self._user(name))

    def run(self, name, *command):
        """Works like `docker compose run`, without a network. Returns the output."""
        return self.test.must(*self._jailed(name, command), env=self._environment(name))

    def exec(self, name, *command):
        """Works like `docker compose exec`."""
        return run(
            "/usr/bin/nsenter",
            "-t",
            self.children[name].pid,
            "-m",
            "-n",
            "-r",
            "-S",
            self._user(name),
            "-G",
            self._user(name),
            *command,
            env=self._environment(name),
        )

    def up(self, *names):
        """Works like `docker compose up --wait`."""
        names = [name for name in names if name not in self.children]
        if needed := {one for name in names for one in self.services[name].get("depends_on", ())}:
            self.up(*sorted(needed))
        for name in names:
            if self.services[name].get("network_mode") == "none":
                self.run(name)
            else:
                self._start(name)
        for name in names:
            if check := self.services[name].get("healthcheck"):
                words = {"CMD": [], "CMD-SHELL": ["/bin/sh", "-c"]}[check["test"][0]] + check["test"][1:]
                wait_until(lambda: self._passes(name, words), f"a healthy {name}", 60)

    def _passes(self, name, check):
        time.sleep(0.05)  # each check starts processes
        self.test.assertTrue(self.children[name].runs(), self.children[name].log())
        return self.exec(name, *check).returncode == 0

    def _start(self, name):
        number = next(self.numbers)
        network = self.services[name].get("networks", {}).get("default") or {}
        self.addresses[name] = network.get("ipv4_address", f"{NETWORK}.{number}")
        script = f"""ip link add name eth0 type veth peer name v{number} netns {os.getpid()}
            nsenter -t {os.getpid()} -n ip link set v{number} master hub up
            ip addr add {self.addresses[name]}/24 dev eth0; ip link set eth0 up; ip link set lo up; exec "$@" """
        self.children[name] = self.test.spawn(
            ["/usr/bin/unshare", "-n", "sh", "-ec", script, "sh", *self._jailed(name, ())],
            self.test.path(f"{name}.log"),
            env=self._environment(name),
        )

    def stop(self, *names, number=signal.SIGTERM):
        for name in names:
            self.children[name].signal(number)
        for name in names:
            wait_until(lambda: not self.children[name].runs(), f"the end of {name}", 60)
            del self.children[name], self.addresses[name]
