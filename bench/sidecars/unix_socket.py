"""How 64 clients that connect at once to a unix socket are spread over 8 workers."""
import harness
from harness.resp import Resp
from harness.workers import clients_of_workers

CLIENTS = 64
WORKERS = 8


class Stage(harness.Test):
    def runTest(self):
        """Does nothing: only the harness's setup and cleanup are used."""

    def start(self, program, pool, workers):
        config = self.config({"p": pool}, top={"workers": workers})
        proxy = harness.Quorate(config, self.path("ready"), self.path("quorate.log"), self.env, program)
        self.proxies.append(proxy)
        proxy.wait_for_start()
        proxy.wait_until_ready()
        return proxy

    def __enter__(self):
        self.setUp()
        return self

    def __exit__(self, *_):
        self.doCleanups()


def measure(program, bursts=10):
    """Returns the clients of the busiest worker, in the best and in the worst of several bursts."""
    with Stage() as stage:
        address = "unix:" + stage.path("p.sock")
        proxy = stage.start(program, {"listen": address, "backends": [stage.redis().address]}, WORKERS)
        busiest = []
        for _ in range(bursts):
            clients = [Resp(address) for _ in range(CLIENTS)]
            assert all(client.ask("PING") == b"PONG" for client in clients)
            harness.wait_until(lambda: sum(clients_of_workers(proxy.pid, address)) == CLIENTS, "all clients")
            busiest.append(clients_of_workers(proxy.pid, address)[0])
            for client in clients:
                client.close()
            harness.wait_until(lambda: not clients_of_workers(proxy.pid, address), "the clients to leave")
    return {"least": min(busiest), "most": max(busiest)}
