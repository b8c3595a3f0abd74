"""Runs the routine operations of routine.py in an "all" pool."""

import harness
from harness import slow
from process.routine import Routine


@slow
class AllPool(Routine):
    def test_no_client_of_an_all_pool_notices_a_routine_operation(self):
        self.run_operations("all", with_long_ones=False)


if __name__ == "__main__":
    harness.main()
