"""`make soak ONLY=debian`: the life of the package in a fresh Debian 12 and 13. Each boots its own
systemd in a container without a network. Needs root, and a program that was built on Debian 12.
DEBIAN_MIRROR names the mirror; DEBIAN_ROOT names a folder in which the systems are kept for the next run."""

import os
import re
import shutil

from deployment.packages import PackageTest, read
from harness import SOURCE, main, run, wait_until

MIRROR = os.environ.get("DEBIAN_MIRROR", "http://deb.debian.org/debian")
# The container gets a control group of its own, whatever this machine has mounted.
BOOT = """mount -t cgroup2 none /sys/fs/cgroup && mount -t tmpfs none /run &&
exec systemd-nspawn --quiet --boot --register=no --keep-unit --private-network --console=pipe -D "$0" """


class Debian(PackageTest):
    def bootstrap(self, release, package):
        """Returns the root of a new system that has the dependencies of the package, and Redis."""
        kept = os.path.join(os.environ.get("DEBIAN_ROOT", self.folder), release)
        if not os.path.exists(kept):
            self.must(
                "debootstrap",
                "--variant=minbase",
                "--include=systemd,systemd-sysv,dbus,redis-server",
                release,
                kept,
                MIRROR,
                timeout=1800,
            )
        self.must("chroot", kept, "apt-get", "update", "-qq")
        self.must(
            "chroot", kept, "apt-get", "satisfy", "-y", self.must("dpkg-deb", "--field", package, "Depends").strip()
        )
        self.must("cp", "-a", kept, self.path("root"))
        return self.path("root")

    def own_control_group(self):
        top = self.must("findmnt", "-nf", "-t", "cgroup2", "-o", "TARGET").strip()
        group = top + re.search(r"^0::(.*)", read("/proc/self/cgroup"), re.M)[1] + f"/quorate-{os.getpid()}"
        os.mkdir(group)
        self.addCleanup(run, "find", group, "-depth", "-type", "d", "-delete")
        self.addCleanup(wait_until, lambda: "populated 0" in read(group, "cgroup.events"), "the container to end")
        return group

    def boot(self, root):
        command = [
            "sh",
            "-c",
            'echo $$ > "$0/cgroup.procs" && exec "$@"',
            self.own_control_group(),
            "unshare",
            "--cgroup",
            "--pid",
            "--mount-proc",
            "--kill-child",
            "sh",
            "-c",
            BOOT,
            root,
        ]
        machine = self.spawn(command, self.path("boot.log"))
        self.addCleanup(machine.kill)

        def init():
            self.assertTrue(machine.runs(), machine.log())
            nspawn = run("pgrep", "-P", machine.pid).stdout.strip()
            return run("pgrep", "-P", nspawn, "-x", "systemd").stdout.strip()

        self.init = wait_until(init, "systemd to start", 60)
        wait_until(
            lambda: self.attempt("systemctl is-active multi-user.target redis-server | grep -cx active").stdout
            == "2\n",
            "the system to boot",
            120,
        )

    def attempt(self, line):
        return run("nsenter", "-a", "-t", self.init, "sh", "-ec", line, env={"PATH": "/usr/sbin:/usr/bin"}, timeout=180)

    def inside(self, line):
        done = self.attempt(line)
        if done.returncode != 0:
            self.fail(f"{line}\n{done.stdout}{done.stderr}{self.attempt('journalctl -n 40 -u quorate').stdout}")
        return done.stdout.strip()

    def unit(self, name):
        return self.inside(f"systemctl show --value -p {name} quorate")

    def check_inside_serves(self, port=6380):
        wait_until(lambda: self.attempt(f"redis-cli -p {port} set k v").stdout == "OK\n", "a write", 60)

    def test_on_debian_12_the_package_installs_serves_reloads_upgrades_recovers_and_goes(self):
        self.check_package_on("bookworm")

    def test_on_debian_13_the_same_package_does_the_same(self):
        self.check_package_on("trixie")

    def check_package_on(self, release):
        package, _ = self.pack("packaging/deb")
        root = self.bootstrap(release, package)
        shutil.copy(package, f"{root}/root/quorate.deb")
        shutil.copy(f"{SOURCE}/conf/systemd/quorate.socket", f"{root}/root")
        self.boot(root)
        for step in (
            self.install,
            self.reload,
            self.install_again_and_upgrade,
            self.hang,
            self.hold_the_socket,
            self.found_a_cluster,
            self.grow_a_trial,
            self.purge,
        ):
            step()
            print("     ", step.__name__.replace("_", " "), flush=True)

    def install(self):
        self.inside("dpkg -i /root/quorate.deb")
        self.assertEqual(self.inside("systemd-analyze verify --man=no quorate.service 2>&1"), "")
        self.assertEqual(self.inside("systemctl is-enabled quorate; systemctl is-active quorate"), "enabled\nactive")
        self.check_inside_serves()
        self.assertEqual(self.inside(f"stat -c %U /proc/{self.unit('MainPID')}"), "quorate")
        self.assertRegex(self.inside(f"cat /proc/{self.unit('MainPID')}/status"), r"NoNewPrivs:\s1\nSeccomp:\s2")
        self.assertEqual(self.inside("stat -c '%a %G' /etc/quorate/quorate.toml"), "640 quorate")
        wait_until(lambda: self.unit("StatusText") == "All is well", "the status line")

    def reload(self):
        first = self.unit("MainPID")
        self.inside("cp /etc/quorate/quorate.toml /root; echo wrong >> /etc/quorate/quorate.toml")
        self.assertNotEqual(self.attempt("systemctl reload quorate").returncode, 0)
        self.inside("sed 's/:6380/:6381/' /root/quorate.toml > /etc/quorate/quorate.toml; systemctl reload quorate")
        self.check_inside_serves(6381)
        self.inside("cat /root/quorate.toml > /etc/quorate/quorate.toml; systemctl reload quorate")
        self.assertEqual((self.unit("MainPID"), self.unit("SubState")), (first, "running"))

    def install_again_and_upgrade(self):
        first = self.unit("MainPID")
        self.assertIn("quorate upgrade", self.inside("dpkg -i /root/quorate.deb"))
        self.assertEqual(self.unit("MainPID"), first)
        self.upgrade()

    def upgrade(self):
        first, restarts = self.unit("MainPID"), self.unit("NRestarts")
        self.inside("quorate upgrade")
        wait_until(lambda: self.attempt(f"test -e /proc/{first}").returncode != 0, "the old program to end", 60)
        self.assertEqual(self.inside(f"readlink /proc/{self.unit('MainPID')}/exe"), "/usr/bin/quorate")
        self.inside("systemctl reload quorate")
        self.assertEqual((self.unit("SubState"), self.unit("NRestarts")), ("running", restarts))
        self.check_inside_serves()

    def hang(self):
        """The successor of an upgrade feeds the watchdog, and is restarted when it stops doing so."""
        fed = self.unit("WatchdogTimestampMonotonic")
        wait_until(lambda: self.unit("WatchdogTimestampMonotonic") != fed, "a feeding")
        self.inside(f"kill -STOP {self.unit('MainPID')}")
        wait_until(lambda: self.unit("NRestarts") == "1", "the watchdog", 120)
        self.check_inside_serves()

    def hold_the_socket(self):
        self.inside(
            "cp /root/quorate.socket /etc/systemd/system; systemctl stop quorate\n"
            "systemctl enable --now quorate.socket"
        )
        self.assertEqual(self.unit("SubState"), "dead")
        self.check_inside_serves()
        self.upgrade()
        self.inside("systemctl disable --now quorate.socket; systemctl stop quorate")
        self.assertEqual((self.unit("SubState"), self.unit("Result")), ("dead", "success"))

    def found_a_cluster(self):
        self.inside(
            """printf '%s\\n' '[cluster]' 'member = "a"' 'listen = "127.0.0.1:7400"' \
            'data_dir = "/var/lib/quorate"' 'bootstrap = ["a=127.0.0.1:7400"]' >> /etc/quorate/quorate.toml
            systemctl restart quorate"""
        )
        self.check_inside_serves()
        self.upgrade()
        wait_until(lambda: self.attempt("quorate status --strict").returncode == 0, "all to be well")

    def grow_a_trial(self):
        """The first host of tutorials/three-hosts.md. The other two never start."""
        for host in "10.0.0.1", "10.0.1.1", "10.0.2.1":
            self.must("nsenter", "-n", "-t", self.init, "ip", "address", "add", f"{host}/32", "dev", "lo")
        copy = "tar -C hosts -c --owner=root --group=quorate --mode=g=rX,o= . | tar -C /etc/quorate -x"
        self.inside(
            f"""systemctl stop quorate; rm -r /var/lib/quorate; mkdir /root/trial; cd /root/trial
            for host in 10.0.1.1 10.0.2.1; do
              redis-server --bind $host --protected-mode no --save '' --daemonize yes
              until redis-cli -h $host ping; do sleep 0.1; done
            done
            quorate init 10.0.1.1:6379 10.0.2.1:6379
            quorate run quorate.toml > quorate.log 2>&1 & trial=$!
            until redis-cli -e -p 6380 set kept yes; do sleep 0.1; done
            quorate init --proxy 10.0.0.1,10.0.0.2,10.0.0.3 --listen 0.0.0.0:6380 --dir hosts
            {copy}
            kill $trial; wait $trial
            mv -T data /var/lib/quorate
            systemctl restart quorate"""
        )
        self.check_inside_serves()
        self.assertEqual(self.inside("redis-cli -p 6380 get kept"), "yes")
        self.inside(f"cd /root/trial; sed -i s/:6380/:6381/ hosts/quorate.toml; {copy}; quorate apply --yes")
        self.check_inside_serves(6381)
        self.inside("systemctl reload quorate; quorate upgrade")
        self.check_inside_serves(6381)

    def purge(self):
        self.inside("dpkg --purge quorate")
        self.assertEqual(self.inside("ls -A /etc/quorate"), "secret", "dpkg keeps a file that the operator has added")
        self.assertEqual(self.unit("SubState"), "dead")
        self.inside("test ! -L /etc/systemd/system/multi-user.target.wants/quorate.service")
        self.assertNotEqual(self.inside("ls /var/lib/quorate"), "")


if __name__ == "__main__":
    main()
