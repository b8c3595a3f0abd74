"""Random pairs of files (applying.py) on clusters of three proxies. QUORATE_SEED is the first seed, and
QUORATE_SEEDS their number."""

import os

import harness
from config import applying

FIRST = int(os.environ.get("QUORATE_SEED", "100"))


class Soak(applying.RandomFiles):
    pass


for number in range(FIRST, FIRST + int(os.environ.get("QUORATE_SEEDS", "20"))):
    setattr(
        Soak, f"test_ten_files_of_seed_{number}", lambda self, seed=number: print(dict(self.run_seed(seed, 10, "abc")))
    )

if __name__ == "__main__":
    harness.main()
