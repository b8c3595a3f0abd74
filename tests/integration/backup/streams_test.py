"""`backup -` and `restore -`."""

import array
import fcntl
import os
import pty
import signal
import subprocess
import termios
import time
from pathlib import Path

import harness
from backup.backups import BackupTest, fill, must, picture
from harness import QUORATE, TIME_FACTOR, slow, wait_until


class Streams(BackupTest):
    def setUp(self):
        super().setUp()
        self.scratch = self.path("scratch")
        os.mkdir(self.scratch)

    def start(self, proxy, *words, prefix=(), **streams):
        streams = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **streams}
        command = [*prefix, QUORATE, *words, "-", "--admin", proxy.admin]
        child = subprocess.Popen(command, env={**self.env, "TMPDIR": self.scratch}, cwd=self.scratch, **streams)
        self.addCleanup(child.__exit__, None, None, None)
        self.addCleanup(child.kill)
        return child

    def end(self, child, data=None):
        output, errors = child.communicate(data, 120 * TIME_FACTOR)
        self.assertEqual(os.listdir(self.scratch), [])
        return subprocess.CompletedProcess([], child.returncode, output, errors.decode())

    def backup(self, proxy):
        done = self.end(self.start(proxy, "backup"))
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertRegex(done.stderr, "(?s)saved .* in standard output.*not verified")
        return done.stdout

    def restore(self, proxy, data, **how):
        done = self.end(self.start(proxy, "restore", **how), data)
        done.stdout = done.stdout.decode()
        return done

    def random_keys(self, proxy, count, size):
        keys = {b"k%d" % number: os.urandom(size) for number in range(count)}
        must(self.client(proxy.address()), [("SET", *pair) for pair in keys.items()])
        return {key: (b"string", -1, value) for key, value in keys.items()}

    def await_full_pipe(self, child):
        def is_full(unread=array.array("i", [0])):
            fcntl.ioctl(child.stdout, termios.FIONREAD, unread)
            return unread[0] > fcntl.fcntl(child.stdout, fcntl.F_GETPIPE_SZ) // 2

        wait_until(is_full, "a full pipe")

    @slow
    def test_a_pipe_carries_every_key_to_another_pool(self):
        (source, _), (target, _) = self.redis_pool(2), self.redis_pool(1)
        fill(self.client(source.address()))
        self.assertRegex(self.ok(self.restore(target, self.backup(source))), "(?s)standard input is intact.*verified")
        self.same(picture(self.client(target.address())), picture(self.client(source.address())))

    def test_a_pipe_carries_the_items_of_memcached(self):
        (source, _), (target, _) = self.memcached_pool(1), self.memcached_pool(1)
        with harness.connect(source.address()) as client:
            client.sendall(b"set k 7 0 1\r\nv\r\n")
            self.assertEqual(client.recv(100), b"STORED\r\n")
        self.assertIn("restored 1 key", self.ok(self.restore(target, self.backup(source))))

    @slow
    def test_a_stream_that_is_cut_or_damaged_at_any_byte_writes_nothing(self):
        proxy, _ = self.redis_pool(1)
        self.random_keys(proxy, 1, 1)
        whole, client = self.backup(proxy), self.client(proxy.address())
        client.ask("FLUSHALL")
        streams = [whole[:end] for end in range(len(whole))] + [whole + b"\n", whole + whole]
        streams += [whole[:at] + bytes([whole[at] ^ 1]) + whole[at + 1 :] for at in range(len(whole))]
        for stream in streams:
            self.refused(self.restore(proxy, stream), "standard input is ", "nothing was written")
        self.assertEqual(client.ask("DBSIZE"), 0)

    def test_the_stream_of_a_backup_that_fails_at_its_last_check_is_refused(self):
        proxy, (server,) = self.redis_pool(1)
        self.random_keys(proxy, 4, 300_000)

        def run_id():
            return proxy.status()["pools"][0]["backends"][0].get("run_id")

        first = wait_until(run_id, "the proxy to know the server")
        child = self.start(proxy, "backup")
        self.await_full_pipe(child)
        server.kill()
        server.start()
        wait_until(lambda: run_id() not in (None, first), "the proxy to see the restart")
        done = self.end(child)
        self.assertRegex(done.stderr, "discard it\n$")
        self.assertEqual(done.returncode, 1)
        self.refused(self.restore(proxy, done.stdout), "truncated", "nothing was written")

    def test_a_closed_pipe_a_full_disk_and_a_terminal_are_errors(self):
        proxy, _ = self.redis_pool(1)
        reading, closed = os.pipe()
        os.close(reading)
        master, terminal = pty.openpty()
        full = os.open("/dev/full", os.O_WRONLY)
        for descriptor in closed, master, terminal, full:
            self.addCleanup(os.close, descriptor)
        for words in ["backup"], ["debug", "zip"]:
            for output, code, text in (closed, 1, "Broken pipe"), (full, 1, "No space"), (terminal, 2, "a terminal"):
                done = self.end(self.start(proxy, *words, stdout=output))
                self.assertEqual((done.returncode, text in done.stderr), (code, True), done.stderr)
            done = self.end(self.start(proxy, *words, prefix=["sh", "-c", 'exec "$@" >&-', "sh"]))
            self.assertEqual((done.returncode, "Bad file descriptor" in done.stderr), (1, True), done.stderr)
        self.assertEqual(self.end(self.start(proxy, "restore", stdin=terminal)).returncode, 2)
        self.assertEqual(subprocess.run([QUORATE, "version"], stdout=full, stderr=full).returncode, 1)
        done = self.restore(proxy, self.backup(proxy), prefix=["prlimit", "--fsize=20"])
        self.refused(done, "TMPDIR", "nothing was written")

    def test_a_signal_ends_the_wait_for_a_pipe(self):
        proxy, _ = self.redis_pool(1)
        self.random_keys(proxy, 4, 300_000)
        backup, restore = self.start(proxy, "backup"), self.start(proxy, "restore")
        self.await_full_pipe(backup)
        restore.stdin.write(bytes(1 << 20))  # more than a pipe holds, so the command has begun
        for child in backup, restore:
            child.send_signal(signal.SIGTERM)
            self.assertEqual(child.wait(60 * TIME_FACTOR), 1)
            self.assertIn(b"stopped by SIGTERM", child.stderr.read())

    @slow
    def test_a_stream_does_not_stay_in_memory(self):
        proxy, _ = self.redis_pool(1)

        def peak_at_end(*words, **streams):
            child, peak = self.start(proxy, *words, **streams), 0
            while child.poll() is None:
                status = Path(f"/proc/{child.pid}/status").read_text().partition("VmHWM:")[2].split()
                peak = int(status[0]) << 10 if status else peak
                time.sleep(0.01)
            self.assertEqual(child.returncode, 0, child.stderr.read())
            return peak

        def peaks(count):
            self.random_keys(proxy, count, 10_000)
            with open(self.path("file"), "wb") as output, open(self.path("file"), "rb") as saved:
                return peak_at_end("backup", stdout=output), peak_at_end("restore", "--dry-run", stdin=saved)

        for small, large in zip(peaks(2000), peaks(10_000)):
            self.assertLess(large - small, 40 << 20)

    @slow
    def test_the_stream_of_a_quorum_pool_has_each_key_if_its_scan_begins_again(self):
        servers = [self.redis() for _ in range(3)]
        proxy = self.found("a", {"consistency": "quorum", "backends": [one.address for one in servers]})[0].proxy
        wanted = self.random_keys(proxy, 4000, 500)
        child = self.start(proxy, "backup")
        self.await_full_pipe(child)
        servers[2].kill()
        done = self.end(child)
        self.assertEqual(done.returncode, 0, done.stderr)
        target, _ = self.redis_pool(1)
        self.assertIn("restored 4,000 keys", self.ok(self.restore(target, done.stdout)))
        self.same(picture(self.client(target.address())), wanted)


if __name__ == "__main__":
    harness.main()
