"""Machine: namespaces and cgroups in which a real kubelet or dockerd runs (machine.sh), and the images
for them. No registry is in reach, so programs of this host stand in for the images of other projects."""

import contextlib
import ctypes
import hashlib
import io
import json
import os
import platform
import re
import shlex
import shutil
import signal
import subprocess
import tarfile
import tempfile
import time
import unittest

from deployment.packages import read
from harness import NEEDS_ROOT, QUORATE, SOURCE, newer_redis, run, wait_until

PROGRAMS = os.path.realpath(os.path.join(SOURCE, "build-servers"))
FOLDERS = "lab/bin", "engine/usr/bin", "engine/usr/sbin"
PATH = ":".join([*(f"{PROGRAMS}/{one}" for one in FOLDERS), "/usr/sbin:/usr/bin:/sbin:/bin"])
PAUSE_IMAGE = "docker.io/library/pause:lab"
CONTAINERD = """version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "{pause}"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{ bin_dir = "{programs}/engine/usr/lib/cni", conf_dir = "{folder}" }}
"""


def patiently(condition, what, seconds=600):
    """Works like wait_until(), for what takes many seconds."""
    return wait_until(lambda: condition() or time.sleep(0.5), what, seconds)


def kill(process):
    """`process` is a folder of a machine's /proc, whose number means nothing on the host."""
    descriptor = os.open(process, os.O_DIRECTORY)
    signal.pidfd_send_signal(descriptor, signal.SIGKILL)
    os.close(descriptor)


def enter_network(process):
    """Moves the calling thread, and the threads and children that it starts later, into the network of
    `process`, which is a folder of /proc."""
    with open(f"{process}/ns/net") as namespace:
        if ctypes.CDLL(None).setns(namespace.fileno(), 0) != 0:
            raise OSError(f"cannot enter the network of {process}")


@contextlib.contextmanager
def in_network(process):
    with open("/proc/thread-self/ns/net") as before:
        enter_network(process)
        try:
            yield
        finally:
            ctypes.CDLL(None).setns(before.fileno(), 0)


class Machine:
    def __init__(self, test, name):
        if os.geteuid() != 0:
            raise unittest.SkipTest(NEEDS_ROOT)
        if ":memory:" not in read("/proc/self/cgroup"):
            raise unittest.SkipTest("needs cgroup v1: boot with systemd.unified_cgroup_hierarchy=0")
        if not all(shutil.which(one, path=PATH) for one in ("coredns", "containerd")):
            raise unittest.SkipTest("needs the lab: install micromamba, and run `.ci/install lab`")
        self.test, self.name, self.folder = test, name, test.path(name)
        os.makedirs(self.folder, exist_ok=True)
        self.boot()
        test.addCleanup(self.power_off)

    def boot(self):
        # The script has a session of its own, so that it removes its cgroups also after Ctrl-C.
        self.script = subprocess.Popen(
            [os.path.join(os.path.dirname(__file__), "machine.sh"), self.folder],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            env={"PATH": PATH, "HOME": self.folder, "GOGC": "400"},
            start_new_session=True,
        )
        with self.script.stdout as output:
            self.pid = int(output.readline())
        self.process = f"/proc/{self.pid}"

    def runs(self):
        return not self.script.stdin.closed

    def power_off(self):
        self.script.stdin.close()
        self.script.wait()

    def write(self, name, text):
        return self.test.write(f"{self.name}/{name}", text if isinstance(text, str) else json.dumps(text))

    def start(self, *command):
        """Starts a daemon. Its output is in log/PROGRAM.log of the machine's folder."""
        print(f"{shlex.join(command)} &>> /var/log/{command[0]}.log", file=self.script.stdin, flush=True)

    def must(self, *command, **options):
        return self.test.must("nsenter", "-t", self.pid, "-m", "-n", "-u", *command, env={"PATH": PATH}, **options)

    def start_containerd(self):
        text = CONTAINERD.format(pause=PAUSE_IMAGE, programs=PROGRAMS, folder=self.folder)
        self.start("containerd", "--config", self.write("containerd.toml", text))
        patiently(lambda: os.path.exists(f"{self.process}/root/run/containerd/containerd.sock"), "containerd")


def quorate_image(test, name, program=QUORATE):
    """Returns the archive that `make dist` would make."""
    folder = tempfile.mkdtemp(dir=test.folder)
    return test.must(f"{SOURCE}/conf/container/archive", program, folder, env={**os.environ, "IMAGE": name}).strip()


def image_of(test, name, programs, folders=None, files=None, **config):
    """Returns the archive of an image with these programs of this host, and with their libraries. Each
    program is also in /bin. `folders` is {path: owner}, `files` is {path: file of this host}, and `config` has
    keys such as Entrypoint and User."""
    root = tempfile.mkdtemp(dir=test.folder)
    for folder, owner in {"/bin": 0, "/tmp": 0, **(folders or {})}.items():
        os.makedirs(root + folder)
        os.chown(root + folder, owner, owner)
    os.chmod(root, 0o755)
    os.chmod(f"{root}/tmp", 0o1777)
    for program in (shutil.which(one, path=PATH) for one in programs):
        for file in [program, *re.findall(r"(/\S+) \(0x", run("ldd", program).stdout)]:
            os.makedirs(os.path.dirname(root + file), exist_ok=True)
            shutil.copy(file, root + file)
        os.symlink(program, f"{root}/bin/{os.path.basename(program)}")
    # The loader's cache names the libraries outside the standard folders, such as those of a newer GCC.
    for path, file in {"/etc/ld.so.cache": "/etc/ld.so.cache", **(files or {})}.items():
        os.makedirs(os.path.dirname(root + path), exist_ok=True)
        shutil.copy(file, root + path)
    layer = subprocess.check_output(["tar", "-C", root, "--numeric-owner", "-c", "."])
    shutil.rmtree(root)
    description = {
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": {"Env": ["PATH=/bin"], **config},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [name], "Layers": ["layer.tar"]}]
    with tarfile.open(f"{root}.tar", "w") as archive:
        for file, content in ("manifest.json", manifest), ("config.json", description), ("layer.tar", layer):
            content = content if isinstance(content, bytes) else json.dumps(content).encode()
            entry = tarfile.TarInfo(file)
            entry.size = len(content)
            archive.addfile(entry, io.BytesIO(content))
    return f"{root}.tar"


def redis_image(test, name):
    server = newer_redis("7.4")
    programs = server, server.replace("redis-server", "redis-cli"), *"sh cat grep od tr chown sleep".split()
    return image_of(test, name, programs, {"/data": 999}, WorkingDir="/data", Cmd=["redis-server"])
