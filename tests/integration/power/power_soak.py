"""The whole matrix of power failures.

    tests/run_integration power_soak                  all cells
    tests/run_integration power_soak quorum always    the cells with all of these words; the others keep their results

A word such as `async,all` means either. QUORATE_CELLS is the number of cells that run side by side, QUORATE_PROXIES the
number of proxies, and QUORATE_SEED chooses the moments. QUORATE_RESUME=1 leaves out the cells that have passed.
The results, their page, and the logs of failed cells are in the folder `power` beside the program.
"""

import json
import multiprocessing
import os
import sys
from concurrent.futures import ProcessPoolExecutor, as_completed
from pathlib import Path

from harness import QUORATE, run
from power.cells import matrix
from power.measuring import measure
from power.power_page import page

KEPT = Path(QUORATE).with_name("power")


def file_of(cell):
    return KEPT / ("-".join(cell[:4]) + ".json")


def main():
    cells = list(matrix(int(os.environ.get("QUORATE_SEED", "0"))))
    chosen = [cell for cell in cells if all(set(word.split(",")) & set(cell) for word in sys.argv[1:])]
    if os.environ.get("QUORATE_RESUME"):
        chosen = [
            cell for cell in chosen if not file_of(cell).exists() or json.loads(file_of(cell).read_text())["broken"]
        ]
    elif not chosen:
        sys.exit(f"no cell has these words\n\n{__doc__}")
    for reason in sorted({cell.why_impossible() for cell in chosen} - {None}):
        print(f"{sum(cell.why_impossible() == reason for cell in chosen)} cells do not exist: {reason}")
    KEPT.mkdir(exist_ok=True)
    proxies = int(os.environ.get("QUORATE_PROXIES", "1"))
    setup = {"program": run(QUORATE, "--version").stdout.splitlines()[0], "proxies": proxies}
    failed = []
    # A process that is not forked draws a loopback address of its own.
    with ProcessPoolExecutor(int(os.environ.get("QUORATE_CELLS", "4")), multiprocessing.get_context("spawn")) as pool:
        running = {pool.submit(measure, cell, proxies, KEPT): cell for cell in chosen if not cell.why_impossible()}
        for done in as_completed(running):
            cell, outcome = running[done], done.result()
            file_of(cell).write_text(json.dumps({**outcome, **setup}))
            broken = outcome.pop("broken")
            print(f"{'FAIL' if broken else 'ok':5} {cell}: {outcome}", *broken, sep="\n      ", flush=True)
            failed += [str(cell)] if broken else []
    outcomes = {cell: json.loads(file_of(cell).read_text()) for cell in cells if file_of(cell).exists()}
    (KEPT / "power_failure.md").write_text(page(cells, outcomes))
    sys.exit(f"these cells have failed; see {KEPT}: {', '.join(failed)}" if failed else 0)


if __name__ == "__main__":
    main()
