"""Checks a suite's differences against the expected differences.

NAME_expected.txt, beside NAME.py, lists one difference per line. "*" matches any text, and a line
that begins with "#" gives the reason."""

import fnmatch
import os


def judge(script, differences):
    """Returns the exit code: 0 if all differences are expected. Prints unexpected differences."""
    with open(os.path.splitext(os.path.abspath(script))[0] + "_expected.txt") as file:
        expected = [line.strip() for line in file if line.strip() and not line.startswith("#")]

    def known(difference):
        return any(fnmatch.fnmatchcase(difference, line.replace("[", "[[]")) for line in expected)

    new = [one for one in differences if not known(one)]
    print(f"{len(differences)} differ, {len(new)} of them unexpectedly", *new, sep="\n  ")
    return 1 if new else 0
