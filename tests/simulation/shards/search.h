// `shards_simulation --search`: bounded model checking of the production failover, in the worlds of
// this simulation. docs/internals/model-checking.md states the bound.
//
// The search is breadth first. The runs without a fault show the first states. Then each fault
// (placement.h) strikes in each new state (state_digest.cpp), in a run of its own (path_run.h), and
// these runs show the states for the next fault. Each run goes on to the end of its calm.
//
//   --search [--faults N]      at most N faults in a run; the default is 2
//       [--seconds N]          stops after that time, and prints the share that it has covered
//       [--runs N]             likewise, after N runs with the most faults
//       [--only KIND,KIND]     of the runs with the most faults, only those with no other kind
//   --search --path PATH [--verbose]      one run
//
// The order of the runs, and so every count, is the same with any number of cores.
#pragma once

#include <span>

namespace quorate::shard_simulation {

/// Takes the words behind --search, and returns the exit code.
int search(std::span<char*> words);

}  // namespace quorate::shard_simulation
