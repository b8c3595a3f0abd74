"""Three hosts with quorate's package, 10.0.0.1 to 10.0.0.3. Each has a network, /etc, /run and /var/lib of
its own. The test itself has the other addresses of 10.0.0.0/16, for its servers. Needs root.

The programs of modules/hosts stand for ssh, sudo and systemctl. The service runs as the unit says: with
its command, its user and its folders. `make soak ONLY=debian` has the real systemd.
"""

import ctypes
import os
import shutil
import subprocess
import unittest
from pathlib import Path

from harness import NEEDS_ROOT, QUORATE, REPORTS, SOURCE, Server, wait_until
from harness.firewall import NEW_NETWORK

HOSTS = "10.0.0.1", "10.0.0.2", "10.0.0.3"
PROGRAMS = os.path.join(os.path.dirname(__file__), "modules", "hosts")

INSTALL = """
ip link set lo up
ip link add name eth0 up type veth peer name "host$3" netns "$2"
ip address add "10.0.0.$3/16" dev eth0
mount -t tmpfs tmpfs /run
mount -t tmpfs tmpfs /var/lib
mkdir /run/bin /run/etc /run/work
mount -t overlay -o lowerdir=/etc,upperdir=/run/etc,workdir=/run/work overlay /etc
touch /run/bin/quorate
mount --bind "$1" /run/bin/quorate
rm -rf /etc/quorate
sed -i /^quorate:/d /etc/passwd /etc/group
echo "quorate:x:6100$3:6100$3::/var/lib/quorate:/usr/sbin/nologin" >> /etc/passwd
echo "quorate:x:6100$3:" >> /etc/group
install -D -g quorate -m 640 "$SOURCE/conf/packaging/quorate.toml" /etc/quorate/quorate.toml
echo $$ > "$HOSTS/10.0.0.$3"
exec sleep infinity
"""


def ip(*commands):
    subprocess.run(["ip", "-batch", "-"], input="\n".join(commands), text=True, check=True)


class Hosts:
    """Moves the calling thread, and all threads and children that it starts later, into a new network."""

    def __init__(self, test):
        if os.geteuid() != 0 or ctypes.CDLL(None).unshare(NEW_NETWORK) != 0:
            raise unittest.SkipTest(NEEDS_ROOT)
        self.test, self.folder = test, Path(test.path("hosts"))
        self.folder.mkdir()
        self.env = dict(os.environ, PATH=f"{PROGRAMS}:/run/bin:{os.environ['PATH']}")
        self.env.update(SOURCE=SOURCE, HOSTS=str(self.folder))
        self.env.pop("XDG_RUNTIME_DIR", None)
        self.shell = [os.path.join(PROGRAMS, "ssh"), HOSTS[0], "exec"]
        ip("link set lo up", "link add name site up type bridge", "address add 10.0.255.1/16 dev site")
        for number, host in enumerate(HOSTS, 1):
            words = "unshare", "--net", "--mount", "sh", "-ec", INSTALL, "sh", QUORATE, str(os.getpid()), str(number)
            holder = test.spawn(words, self.folder / f"{host}.log", env=self.env)
            wait_until(lambda: (self.folder / host).exists() or not holder.runs(), host)
            test.assertTrue(holder.runs(), holder.log())
            ip(f"link set host{number} up master site")
        test.addCleanup(lambda: test.assertNotRegex("".join(map(self.log, HOSTS)), REPORTS))

    def log(self, host):
        return (self.folder / f"{host}.log").read_text(errors="replace")

    def serving(self):
        """Returns the first host, and those whose service has started."""
        return [host for host in HOSTS if host == HOSTS[0] or self.log(host)]

    def redis(self, address, text, *options):
        """Returns a running server, or Sentinel, with a file of its own that has this text."""
        host, port = address.split(":")
        ip(f"address replace {host}/16 dev site")
        (folder := self.folder / address).mkdir()
        file = folder / "redis.conf"
        file.write_text(f"bind {host}\nbind-source-addr {host}\nport {port}\nprotected-mode no\ndir {folder}\n{text}")
        return Server(self.test, [shutil.which("redis-server"), str(file), *options], address).start()
