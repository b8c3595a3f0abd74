"""What quorate tells systemd (sd_notify), and a container's probe (`quorate health`)."""

import ctypes
import os
import signal
import socket
import time

from harness import HOST, QUORATE, Test, free_port, main, run, slow, wait_until
from harness.upgrades import UpgradeTest, try_upgrade, upgrade

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT = 17, 0x4206, 0x4207
WAIT_FOR_THREADS = 0x40000000


class Notifications(UpgradeTest):
    def setUp(self):
        super().setUp()
        self.manager = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK)
        self.addCleanup(self.manager.close)
        self.heard = []

    def listen(self, name=None, **variables):
        name = name or self.path("notify")
        self.manager.bind(name.replace("@", "\0"))
        self.env.update(NOTIFY_SOCKET=name, **variables)

    def lines(self):
        try:
            while True:
                self.heard += self.manager.recv(4096).decode().split("\n")
        except BlockingIOError:
            return self.heard

    def states(self):
        return [line for line in self.lines() if line.startswith(("READY", "RELOADING", "STOPPING"))]

    def wait_for(self, beginning):
        return wait_until(lambda: [line for line in self.lines() if line.startswith(beginning)], beginning)[-1]

    def test_systemd_hears_of_the_start_of_each_reload_and_of_the_end(self):
        self.listen("@" + self.folder)
        proxy, _ = self.redis_pool(1)
        before = time.monotonic_ns() // 1000
        self.assertEqual(proxy.reload().returncode, 0)
        said = int(self.wait_for("MONOTONIC_USEC=").split("=")[1])
        self.assertTrue(before <= said <= time.monotonic_ns() // 1000)
        self.write(proxy.config, "wrong")
        self.assertNotEqual(proxy.reload().returncode, 0)
        self.lines()
        self.assertEqual(proxy.end(), 0)
        self.assertEqual(self.states(), ["READY=1", *["RELOADING=1", "READY=1"] * 2, "STOPPING=1"])
        self.assertNotIn("WATCHDOG=1", self.heard)

    def test_a_proxy_that_cannot_start_says_nothing(self):
        self.listen()
        server = self.redis()
        config = self.config({"p": {"listen": server.address, "backends": [f"{HOST}:{free_port()}"]}})
        self.assertNotEqual(run(QUORATE, "run", "--config", config, env=self.env).returncode, 0)
        self.assertEqual(self.lines(), [])

    def test_an_upgrade_names_the_new_main_process_and_never_says_that_the_service_stops(self):
        self.listen()
        proxy, _ = self.redis_pool(1)
        self.install_script("exit 1")
        self.assertNotEqual(try_upgrade(proxy).returncode, 0)
        self.install(QUORATE)
        self.assertEqual(upgrade(self, proxy).old.wait(), 0)
        self.assertEqual([line for line in self.lines() if line.startswith("MAINPID")], [f"MAINPID={proxy.pid}"])
        self.assertEqual(set(self.states()), {"READY=1"})
        self.assertEqual(proxy.end(), 0)
        self.assertEqual(self.states()[-1], "STOPPING=1")

    def test_the_status_line_names_the_worst_incident(self):
        self.listen()
        _, servers = self.redis_pool(1)
        self.wait_for("STATUS=All is well")
        servers[0].kill()
        self.assertIn("refuses", self.wait_for("STATUS=p "))

    @slow
    def test_the_watchdog_is_not_fed_while_one_worker_hangs(self):
        self.listen(WATCHDOG_USEC="200000")
        proxy, servers = self.redis_pool(1)
        wait_until(lambda: self.lines().count("WATCHDOG=1") > 3, "feedings")
        thread = self.a_worker_of(proxy)
        ptrace = ctypes.CDLL(None).ptrace
        if ptrace(PTRACE_SEIZE, thread, None, None) != 0:
            self.skipTest("needs the permission to use ptrace")
        try:
            ptrace(PTRACE_INTERRUPT, thread, None, None)
            os.waitpid(thread, WAIT_FOR_THREADS)
            fed = self.lines().count("WATCHDOG=1")
            # The control thread goes on: it notices this death, and tells of it, many ticks later.
            servers[0].kill()
            self.wait_for("STATUS=p ")
            time.sleep(1)
            self.assertLessEqual(self.lines().count("WATCHDOG=1"), fed + 1)
        finally:
            ptrace(PTRACE_DETACH, thread, None, None)
        wait_until(lambda: self.lines().count("WATCHDOG=1") > fed + 3, "feedings after the hang")

    @staticmethod
    def a_worker_of(proxy):
        for thread in os.listdir(f"/proc/{proxy.pid}/task"):
            with open(f"/proc/{proxy.pid}/task/{thread}/comm") as name:
                if "worker" in name.read():
                    return int(thread)
        raise AssertionError("no thread is named as a worker")


class Token(Test):
    def test_token_prints_only_a_token_that_the_proxy_accepts(self):
        proxy, _ = self.redis_pool(1)

        def printed(**variables):
            done = run(QUORATE, "token", "--admin", proxy.admin, env={**self.env, **variables})
            return done.returncode, done.stdout

        self.assertEqual(printed(), (0, proxy.token() + "\n"))
        self.assertEqual(printed(XDG_RUNTIME_DIR=self.path("elsewhere")), (1, ""))
        self.write(f"quorate/admin-{proxy.facts['admin']}.token", "0" * len(proxy.token()))
        self.assertEqual(printed(), (1, ""))

    def test_proxies_with_one_admin_port_number_do_not_lock_each_other_out(self):
        port, server = free_port(), self.redis()

        def start(number, listen):
            admin = f"{HOST.rpartition('.')[0]}.{number}:{port}"
            pool = f'protocol = "redis"\nlisten = "{listen}"\nbackends = ["{server.address}"]'
            path = self.write(f"{number}.toml", f'[admin]\nlisten = "{admin}"\n[pool.p]\n{pool}')
            child = self.spawn([QUORATE, "run", path], self.path(f"{number}.log"), env=self.env)
            wait_until(lambda: not child.runs() or run(QUORATE, "health", "--admin", admin).returncode == 0, "a start")
            return child, lambda: run(QUORATE, "reload", "--admin", admin, env=self.env)

        (first, reload_first), (second, reload_second) = (start(n, f"{HOST}:{free_port()}") for n in (1, 2))
        self.assertFalse(start(3, server.address)[0].runs())
        self.assertEqual(reload_first().returncode, 0)
        first.signal(signal.SIGTERM)
        first.process.wait()
        self.assertEqual(reload_second().returncode, 0)
        second.signal(signal.SIGTERM)
        second.process.wait()
        self.assertEqual(os.listdir(self.path("quorate")), [])


class Health(Test):
    def test_health_tells_a_ready_proxy_from_one_that_only_lives_and_from_none(self):
        proxy, _ = self.redis_pool(1)
        done = run(QUORATE, "health", "--admin", proxy.admin)
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (0, "ready"))
        proxy.end(signal.SIGTERM)
        self.assertEqual(run(QUORATE, "health", "--live", "--admin", proxy.admin).returncode, 4)

        lonely = self.quorate(
            {"p": {"backends": [f"{HOST}:{free_port()}"]}},
            ready=False,
            top={"cluster": {"member": "a", "role": "observer", "join": [f"{HOST}:{free_port()}"]}},
        )
        done = run(QUORATE, "health", "--admin", lonely.admin)
        self.assertEqual((done.returncode, done.stdout.splitlines()[-1]), (1, "not ready"))
        self.assertEqual(run(QUORATE, "health", "--live", "--admin", lonely.admin).returncode, 0)


if __name__ == "__main__":
    main()
