"""Clients that connect at once are spread over the workers, also if these share one listening socket."""

import os
import threading

import harness
from harness import HOST, QUORATE, Quorate, free_port, slow, wait_until
from harness.resp import Resp
from harness.threads import Threads
from harness.upgrades import UpgradeTest, upgrade
from harness.workers import clients_of_workers

WORKERS = 8
CLIENTS = 64


class Spreading(UpgradeTest):
    def connect(self, address):
        clients = [Resp(address) for _ in range(CLIENTS)]
        for client in clients:
            self.addCleanup(client.close)
        return clients

    def assert_spread(self, proxy, address, clients):
        self.assertEqual({client.ask("PING") for client in clients}, {b"PONG"})
        each = len(clients) // WORKERS
        wait_until(lambda: sum(clients_of_workers(proxy.pid, address)) == len(clients), "all clients to be watched")
        self.assertEqual(clients_of_workers(proxy.pid, address), [each] * WORKERS)

    def at_unix_socket(self):
        address = "unix:" + self.path("p.sock")
        return self.redis_pool(1, WORKERS, listen=address)[0], address

    def test_a_unix_socket_before_and_after_an_upgrade(self):
        proxy, address = self.at_unix_socket()
        clients = self.connect(address)
        self.assert_spread(proxy, address, clients)
        self.assertEqual(upgrade(self, proxy).old.wait(), 0)
        self.assert_spread(proxy, address, clients + self.connect(address))

    def test_the_clients_that_wait_at_the_sockets_of_the_service_manager(self):
        path, port = self.path("p.sock"), free_port()
        addresses = [f"{HOST}:{port}", f"unix:{path}"]
        config = self.config({"p": {"backends": [self.redis().address], "listen": addresses}}, top={"workers": WORKERS})
        go = self.path("go")
        activate = self.write(
            "activate.py",
            f"""#!/usr/bin/python3
import os, socket, sys, time
sockets = [socket.create_server(("{HOST}", {port})), socket.create_server("{path}", family=socket.AF_UNIX)]
assert [one.fileno() for one in sockets] == [3, 4]
for one in sockets:
    one.set_inheritable(True)
print("listening", flush=True, file=sys.stderr)
while not os.path.exists("{go}"):
    time.sleep(0.01)
os.execve("{QUORATE}", sys.argv, dict(os.environ, LISTEN_FDS="2", LISTEN_PID=str(os.getpid())))
""",
        )
        os.chmod(activate, 0o755)
        proxy = Quorate(config, self.path("ready"), self.path("quorate.log"), self.env, activate)
        self.proxies.append(proxy)
        wait_until(lambda: "listening" in proxy.log(), "the sockets")
        waiting = {address: self.connect(address) for address in addresses}
        self.write("go", "")
        proxy.wait_for_start()
        proxy.wait_until_ready()
        for address, clients in waiting.items():
            self.assert_spread(proxy, address, clients)

    @slow
    def test_no_connection_is_lost_between_two_workers_during_upgrades(self):
        proxy, address = self.at_unix_socket()
        stopping = threading.Event()

        def connect_again_and_again(_):
            while not stopping.is_set():
                with Resp(address) as client:
                    self.assertEqual(client.ask("PING"), b"PONG")

        with Threads(connect_again_and_again, range(8), stopping):
            for _ in range(5):
                self.assertEqual(upgrade(self, proxy).old.wait(), 0)


if __name__ == "__main__":
    harness.main()
