"""`quorate playground` loses no write, whichever key is pressed. Every suggested command works as
printed, and the playground leaves nothing behind: no process, and no change of the terminal.
"""

import collections
import fcntl
import json
import os
import pty
import re
import select
import shlex
import signal
import subprocess
import termios

import harness
from harness import QUORATE, run, slow, wait_until

SCORE = r"writes acknowledged ([\d,]+)   lost (\d+)   longest pause [\d,]+ ms"
FOUND = "Every acknowledged write was looked for, and found.\n"
COUNTS = r" +([\d,]+) +([\d,]+) +([\d,]+) +([\d,]+)\n"
Counts = collections.namedtuple("Counts", "reads stale_reads queries errors")


def comparison(shown):
    """Returns the latest counts of the cache-aside load: without leases, and with them."""
    tables = re.findall(rf"without leases{COUNTS}.* with leases{COUNTS}", shown)
    numbers = [int(text.replace(",", "")) for text in tables[-1]] if tables else [0] * 8
    return Counts(*numbers[:4]), Counts(*numbers[4:])


def leases_win(shown):
    """On a slow machine a fill can take longer than lease_wait, and then a few reads are stale."""
    plain, leased = comparison(shown)
    return plain.stale_reads > 5 * leased.stale_reads and plain.queries > leased.queries > 0


def lives(pid):
    """Returns True if the process is running. A zombie counts as ended."""
    try:
        with open(f"/proc/{pid}/stat") as file:
            return file.read().rsplit(") ", 1)[1][0] not in "ZX"
    except (FileNotFoundError, ProcessLookupError):
        return False


def pids(facts):
    kinds = ("proxies", "sessions_servers", "redis_servers", "memcached_servers")
    return [one["pid"] for kind in kinds for one in facts[kind]]


class Playground(harness.Test):
    def playground(self, *options):
        ready = self.path("ready.json")
        child = self.spawn(
            [QUORATE, "playground", "--ready-file", ready, *options], self.path("playground.log"), env=self.env
        )
        wait_until(lambda: os.path.exists(ready) or not child.runs(), "the playground", 120)
        self.assertTrue(os.path.exists(ready), child.log())
        with open(ready) as file:
            return child, json.load(file)

    @slow
    def test_what_it_says_to_type_next_works_and_control_c_ends_all_of_it(self):
        child, facts = self.playground()
        lines = child.log().split("Try next:\n")[1].split("\n\n")[0].splitlines()
        said = []
        for line in lines:
            words = shlex.split(line, comments=True)
            done = run(*words, *(["--dry-run"] if "drill" in words else []), env=self.env)
            self.assertEqual(done.returncode, 0, f"{line}\n{done.stdout}{done.stderr}")
            said.append(done.stdout)
        self.assertEqual(said[:2], ["1\n", "OK\n"])
        self.assertIn("curr_items", said[2])
        self.assertIn("sessions", said[3])
        self.assertIn("2 of 3 copies", said[4])
        child.signal(signal.SIGINT)
        self.assertEqual(child.process.wait(60 * harness.TIME_FACTOR), 0)
        self.assertEqual([pid for pid in pids(facts) if lives(pid)], [])
        self.assertFalse(os.path.exists(facts["config"]))

    @slow
    def test_the_tour_kills_and_cuts_and_loses_nothing(self):
        child, _ = self.playground("--tour")
        self.assertEqual(child.process.wait(600 * harness.TIME_FACTOR), 0, child.log())
        shown = child.log()
        for told in (r"server \d is out", r"server \d is in use again", r"k: ", r"p: ", r"z: ", r"l: ", r"n: "):
            self.assertRegex(shown, told)
        acknowledged, lost = re.findall(SCORE, shown)[-1]
        self.assertGreater(int(acknowledged.replace(",", "")), 0)
        self.assertEqual(lost, "0")
        self.assertTrue(shown.endswith(FOUND), shown)
        self.assertTrue(all(counts.reads for counts in comparison(shown)), shown)

    @slow
    def test_leases_save_stale_reads_and_queries_and_dead_servers_count_as_errors(self):
        child, facts = self.playground("--leases")
        wait_until(lambda: leases_win(child.log()), "the difference", 60)
        for server in facts["redis_servers"]:
            os.kill(server["pid"], signal.SIGKILL)
        wait_until(lambda: all(counts.errors > 20 for counts in comparison(child.log())), "errors")
        before = comparison(child.log())
        wait_until(
            lambda: all(now.reads > then.reads for now, then in zip(comparison(child.log()), before)), "more reads"
        )
        for now, then in zip(comparison(child.log()), before):
            self.assertEqual(now.stale_reads, then.stale_reads)
            self.assertGreater(now.queries, then.queries)
        child.signal(signal.SIGINT)
        self.assertEqual(child.process.wait(60 * harness.TIME_FACTOR), 0)

    @slow
    def test_it_ends_by_itself(self):
        child, facts = self.playground("--for", "1s")
        self.assertEqual(child.process.wait(60 * harness.TIME_FACTOR), 0, child.log())
        self.assertNotIn("\x1b", child.log())
        self.assertEqual([pid for pid in pids(facts) if lives(pid)], [])

    def test_a_second_playground_does_not_take_the_port_of_a_killed_server(self):
        _, first = self.playground("--json")
        killed = first["sessions_servers"][0]
        os.kill(killed["pid"], signal.SIGKILL)
        wait_until(lambda: not lives(killed["pid"]), "the server to end")
        os.unlink(self.path("ready.json"))
        _, second = self.playground("--json")
        self.assertNotIn(killed["address"], json.dumps(second))

    def test_killed_it_leaves_no_orphan(self):
        child, facts = self.playground("--json")
        self.assertEqual(json.loads(child.log()), facts)
        self.assertEqual(len(pids(facts)), 12)
        child.kill()
        wait_until(lambda: not any(lives(pid) for pid in pids(facts)), "its children to end")

    @slow
    def test_a_terminal_gets_a_screen_with_keys_and_is_restored(self):
        ours, its = pty.openpty()
        self.addCleanup(os.close, ours)
        self.addCleanup(os.close, its)
        before = termios.tcgetattr(its)

        def take_terminal():
            harness.die_with_parent()
            fcntl.ioctl(0, termios.TIOCSCTTY, 0)

        process = subprocess.Popen(
            [QUORATE, "playground"],
            stdin=its,
            stdout=its,
            stderr=its,
            start_new_session=True,
            preexec_fn=take_terminal,
            env={**self.env, "TERM": "xterm"},
        )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        shown = bytearray()

        def shows(pattern):
            while select.select([ours], [], [], 0)[0]:
                shown.extend(os.read(ours, 65536))
            return re.search(pattern, shown.decode(errors="replace"))

        def press_until(key, pattern):
            """On a slow machine a server may be out for a moment, and then a key is refused."""
            is_unread = any(fcntl.ioctl(its, termios.FIONREAD, bytes(4)))
            if not shows(pattern) and not is_unread:
                os.write(ours, key)
            return shows(pattern)

        wait_until(lambda: shows(SCORE) and shows("k kill a server"), "the screen", 120)
        os.write(ours, b"l")
        wait_until(lambda: shows(r"with leases +[1-9]"), "the cache-aside load", 60)
        wait_until(lambda: press_until(b"k", r"\d dead"), "a dead server", 60)
        wait_until(lambda: press_until(b"k", "a majority must stay"), "a refused key", 60)
        os.write(ours, b"q")
        wait_until(lambda: shows(r"(?s)\x1b\[\?1049l.*" + SCORE), "the result", 60)
        self.assertEqual(process.wait(60 * harness.TIME_FACTOR), 0, shown)
        self.assertEqual(termios.tcgetattr(its), before)


if __name__ == "__main__":
    harness.main()
