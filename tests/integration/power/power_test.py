"""A sample of the matrix of power failures. `make soak ONLY=power` runs all of it, at the default times."""

import harness
from harness import slow
from migration.migrations import MigrationTest
from power.cells import Cell
from power.pools import PoolSite


class Sample(PoolSite):
    TIMES = MigrationTest.TIMES
    gap = 1

    def run_cell(self, words, **expected):
        outcome = self.measure(Cell(*words.split()))
        self.assertEqual(outcome["broken"], [])
        self.assertEqual({name: outcome[name] for name in expected}, expected)

    def test_the_newer_log_wins_although_it_boots_last(self):
        self.run_cell("all everysec older_first", lost=20, protected=0)

    def test_async_protects_a_log_that_it_cannot_compare(self):
        self.run_cell("async everysec proxies_last", protected=2)

    def test_the_files_have_the_new_key_before_the_old_one_goes(self):
        self.run_cell("none snapshots proxies_last rotation ended")

    def test_a_migration_leaves_each_saved_key_in_a_file(self):
        self.run_cell("all snapshots proxies_last migration ended")

    @slow
    def test_the_newer_snapshot_wins_although_it_boots_last(self):
        self.run_cell("all snapshots older_first", lost=20, protected=0)

    @slow
    def test_the_newer_log_wins_if_it_boots_first(self):
        self.run_cell("all everysec newer_first", lost=20, protected=0)

    @slow
    def test_synced_logs_lose_nothing_in_a_move_of_slots(self):
        self.run_cell("quorum always older_first migration midway", lost=0)

    @slow
    def test_a_server_of_a_quorum_that_was_given_up_keeps_its_newer_file(self):
        self.run_cell("quorum snapshots newer_given_up", protected=1)

    @slow
    def test_a_byzantine_pool_recovers_the_newest_snapshot(self):
        self.run_cell("byzantine snapshots older_first", lost=20)


if __name__ == "__main__":
    harness.main()
