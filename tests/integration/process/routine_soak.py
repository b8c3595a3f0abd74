"""`make soak ONLY=routine`: all routine operations of routine.py, in each mode."""

import harness
from process.routine import Routine


class Modes(Routine):
    def test_no_client_notices_an_operation_in_mode_none(self):
        self.run_operations("none", with_long_ones=True)

    def test_no_client_notices_an_operation_in_mode_async(self):
        self.run_operations("async", with_long_ones=True)

    def test_no_client_notices_an_operation_in_mode_all(self):
        self.run_operations("all", with_long_ones=True)

    def test_no_client_notices_an_operation_in_mode_quorum(self):
        self.run_operations("quorum", with_long_ones=True)


if __name__ == "__main__":
    harness.main()
