"""The command line of a benchmark that has parts. Each part saves its results in the build folder,
so a run of some parts keeps the results of the others."""
import argparse
import json
import os
import subprocess
import sys
import time
import traceback
from pathlib import Path

BENCH = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def version_of(program):
    """Returns a line such as "quorate 0.3.0 (commit 0123456789ab)", or None without a program."""
    return program and subprocess.check_output([program, "--version"], text=True).splitlines()[0]


class Run:
    """Create it before the harness is imported: the harness reads QUORATE only once."""

    def __init__(self, name, description, uses=()):
        """`name` is the benchmark's folder. It may import from the benchmarks in `uses`."""
        self.arguments = argparse.ArgumentParser(
            description=description, formatter_class=argparse.RawDescriptionHelpFormatter
        )
        self.arguments.add_argument("--build", default="build")
        self.arguments.add_argument("--mode", choices=("full", "quick"), default="full")
        self.arguments.add_argument("parts", nargs="*")
        given = self.arguments.parse_args()
        self.chosen = given.parts
        self.full = given.mode == "full"
        self.build = os.path.abspath(given.build)
        self.kept = os.path.join(self.build, f"bench-{name}" + ("" if self.full else "-quick"))
        self.results = os.path.join(BENCH, "results") if self.full else os.path.join(self.build, "bench-results")
        os.environ["QUORATE"] = os.path.join(self.build, "quorate")
        sys.path[:0] = [
            *(os.path.join(BENCH, one) for one in (name, *uses)),
            os.path.join(BENCH, "..", "tests", "integration"),
        ]

    def measure(self, parts, write):
        """Runs the chosen `parts`, {name: function}, and calls write(results, kept). A part that
        fails does not stop the others, but the exit code is then 1."""
        if set(self.chosen) - set(parts):
            self.arguments.error(f"the parts are: {', '.join(parts)}")
        os.makedirs(self.kept, exist_ok=True)
        os.makedirs(self.results, exist_ok=True)
        failed = []
        for name in self.chosen or parts:
            began, before = time.monotonic(), os.getloadavg()[0]
            try:
                values = parts[name]()
            except (Exception, SystemExit):  # pylint: disable=broad-except
                traceback.print_exc()
                failed.append(name)
                continue
            load = max(before, os.getloadavg()[0])  # includes this benchmark
            with open(os.path.join(self.kept, name + ".json"), "w", encoding="utf-8") as file:
                json.dump(
                    {
                        "load": load,
                        "values": values,
                        "program": version_of(os.environ["QUORATE"]),
                        "reference": version_of(os.environ.get("QUORATE_REFERENCE")),
                    },
                    file,
                )
            print(f"the part {name} took {time.monotonic() - began:.0f} s", flush=True)
        written = {page: page.stat().st_mtime_ns for page in Path(self.results).glob("*.md")}
        write(self.results, self.kept)
        for page in Path(self.results).glob("*.md"):
            if written.get(page) != page.stat().st_mtime_ns:
                title, rest = page.read_text(encoding="utf-8").split("\n", 1)
                page.write_text(f"{title}\n\n{self._provenance(parts)}\n{rest}", encoding="utf-8")
        if failed:
            sys.exit(f"these parts failed, and keep their earlier results: {' '.join(failed)}")

    def _provenance(self, parts):
        """Returns the sentence that names the program and the commit of each part's figures."""
        programs = {}
        for name in parts:
            saved = Path(self.kept, name + ".json")
            program = saved.exists() and json.loads(saved.read_text(encoding="utf-8")).get("program")
            programs.setdefault(program or "an earlier program", []).append(f"`{name}`")
        if len(programs) == 1:
            return f"Measured with {next(iter(programs))}."
        return " ".join(f"Measured with {program}: {', '.join(names)}." for program, names in programs.items())
