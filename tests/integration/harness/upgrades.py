"""Helpers for tests of `quorate upgrade`: a proxy whose program can be replaced, and which is
followed from process to process."""

import ctypes
import json
import os
import signal
import subprocess

import harness
from harness import QUORATE, run, wait_until

# A new process is the child of the old one. This process inherits it, as systemd does.
ctypes.CDLL(None).prctl(36, 1)  # PR_SET_CHILD_SUBREAPER


class NewProcess:
    """A process that an upgrade has started, with the methods of subprocess.Popen."""

    def __init__(self, pid):
        self.pid = pid
        self.returncode = None
        # The process has no signal for its parent's death. This shell kills it when the test dies.
        self.guard = subprocess.Popen(["sh", "-c", f"read line; kill -KILL {pid}"], stdin=subprocess.PIPE)

    def poll(self):
        if self.returncode is None:
            try:
                pid, status = os.waitpid(self.pid, os.WNOHANG)
            except ChildProcessError:  # its parent still runs
                return None
            if pid:
                self.returncode = os.waitstatus_to_exitcode(status)
                with self.guard:
                    self.guard.kill()
        return self.returncode

    def wait(self, timeout=60):
        wait_until(lambda: self.poll() is not None, f"process {self.pid} to end", timeout)
        return self.returncode

    def send_signal(self, number):
        if self.poll() is None:
            os.kill(self.pid, number)

    def kill(self):
        self.send_signal(signal.SIGKILL)


def follow(test, proxy):
    """Returns the old process, after making `proxy` stand for the process in its ready file."""
    old = proxy.process
    with open(proxy.ready_file) as file:
        proxy.facts = json.load(file)
    proxy.pid = proxy.facts["pid"]
    proxy.process = NewProcess(proxy.pid)
    test.addCleanup(old.wait, 60)
    test.addCleanup(old.send_signal, signal.SIGTERM)
    return old


def try_upgrade(proxy, *options):
    """Returns the result of running `quorate upgrade`."""
    return run(QUORATE, "upgrade", "--admin", proxy.admin, *options, env=proxy.env, timeout=120)


def upgrade(test, proxy):
    """Returns the result of a successful `quorate upgrade`, with the old process in `.old`."""
    done = try_upgrade(proxy)
    test.assertEqual(done.returncode, 0, done.stderr + proxy.log()[-3000:])
    done.old = follow(test, proxy)
    test.assertNotEqual(proxy.pid, done.old.pid)
    return done


class UpgradeTest(harness.Test):
    """The proxies of these tests run from a symbolic link, `self.program`."""

    def setUp(self):
        super().setUp()
        self.program = self.path("program")
        self.install(QUORATE)

    def install(self, program):
        os.symlink(program, self.program + ".new")
        os.replace(self.program + ".new", self.program)

    def install_script(self, text):
        """Installs a program that is a shell script."""
        path = self.write(f"script-{len(os.listdir(self.folder))}", f"#!/bin/bash\n{text}\n")
        os.chmod(path, 0o755)
        self.install(path)

    def quorate_with(self, config, ready=True):
        number = len(self.proxies)
        proxy = harness.Quorate(
            config, self.path(f"ready-{number}"), self.path(f"quorate-{number}.log"), self.env, self.program
        )
        self.proxies.append(proxy)
        proxy.wait_for_start()
        if ready:
            proxy.wait_until_ready()
        return proxy

    def rewrite(self, proxy, old, new):
        with open(proxy.config) as file:
            text = file.read()
        self.assertIn(old, text)
        with open(proxy.config, "w") as file:
            file.write(text.replace(old, new))
