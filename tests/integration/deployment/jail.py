"""Runs a program as a container engine would: in a read-only root, without root's rights, with its
own /dev/shm. The network stays the host's. As a program:  jail.py ROOT USER [HOST:INSIDE …] -- COMMAND …"""

import ctypes
import os
import signal
import subprocess
import sys

USER = 65532
NEW_MOUNTS = 0x20000
PR_SET_PDEATHSIG = 1


def jailed(root, *command, binds=None, user=USER):
    """Returns the command line. `binds` is {path inside: path of the host}. Skips the test if this
    machine does not permit a jail."""
    if subprocess.call(["unshare", "-m", "true"], stderr=subprocess.DEVNULL) != 0:
        import unittest  # at the top, it would slow the start of each jail

        raise unittest.SkipTest("needs the rights of root")
    pairs = [f"{outside}:{inside}" for inside, outside in (binds or {}).items()]
    for inside, outside in {"/proc": "/", "/dev/shm": "/", "/dev/null": "/dev/null", **(binds or {})}.items():
        os.makedirs(root + (inside if os.path.isdir(outside) else os.path.dirname(inside)), exist_ok=True)
        if not os.path.exists(root + inside):
            os.mknod(root + inside)
    return [sys.executable, "-BS", __file__, root, str(user), *pairs, "--", *command]


def in_jail_of(child, *command):
    """Returns the command line that does what `docker exec` does."""
    return ["/usr/bin/nsenter", "-t", child.pid, "-m", "-r", "-S", USER, "-G", USER, *command]


def enter(root, user, pairs, command):
    def mount(*words):
        subprocess.run(["/bin/mount", *words], check=True)

    if ctypes.CDLL(None).unshare(NEW_MOUNTS) != 0:
        sys.exit("cannot unshare")
    mount("--make-rprivate", "/")
    mount("--bind", "-o", "ro", root, root)
    mount("-t", "tmpfs", "shm", root + "/dev/shm")
    for pair in ["/proc:/proc", "/dev/null:/dev/null", *pairs]:
        outside, inside = pair.split(":")
        mount("--rbind", outside, root + inside)
    os.chroot(root)
    os.chdir("/")
    os.setgroups([])
    os.setgid(user)
    os.setuid(user)
    ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)  # a change of the user has cleared it
    os.execv(command[0], command)


if __name__ == "__main__":
    end = sys.argv.index("--")
    enter(sys.argv[1], int(sys.argv[2]), sys.argv[3:end], sys.argv[end + 1 :])
