// The program `memcached_mutations` plants each fault of memcached's replicas in turn, and shows
// the simulated world that catches it.
//
//   memcached_mutations [NAME...]     the last line: caught N of M
//
// memcached_simulation_mutant must be in this program's directory.
#include <array>
#include <cstdio>
#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/memcached/shards/mutation.h"
#include "tests/mutations/trial.h"

namespace {

using quorate::memcached::Mutation;

struct CopiesFault {
  Mutation mutation;
  std::string_view name;
  std::string_view what;
};

constexpr auto kFaults = std::to_array<CopiesFault>({
    {Mutation::kSkipCheck, "skip-check", "M13: a copy is confirmed without its check"},
    {Mutation::kCopyLivesOn, "copy-lives-on", "M14: an unchecked copy does not die in 3 s"},
    {Mutation::kConfirmByTouch, "confirm-by-touch", "M15: a touch makes any copy permanent"},
    {Mutation::kConfirmBlindly, "confirm-blindly", "a confirmation has no token"},
    {Mutation::kIgnoreTermMark, "ignore-term-mark", "a proxy copies from a former primary"},
    {Mutation::kLeaveUnchecked, "leave-unchecked", "a batch that fails leaves its copies"},
    {Mutation::kUseFirstLifetime, "use-first-lifetime", "a touch during the copy is missed"},
    {Mutation::kSkipDate, "skip-date", "a lifetime above 30 days is not sent as a date"},
    {Mutation::kKeepRecacheToken, "keep-recache-token", "a warmer keeps the right to recache"},
    {Mutation::kDeletesNotSent, "deletes-not-sent", "M16: replicas do not hear of deletes"},
    {Mutation::kForgetOnce, "forget-once", "replicas forget only before the primary's answer"},
    {Mutation::kFlushNotSent, "flush-not-sent", "replicas do not hear of flush_all"},
    {Mutation::kNoReport, "no-report", "a proxy keeps a replica that it cannot reach to itself"},
    {Mutation::kIgnoreSilence, "ignore-silence", "a silent replica is not reported"},
    {Mutation::kNoViewCheck, "no-view-check", "a proxy with an old map does not find that out"},
    {Mutation::kJoinWithoutFlush, "join-without-flush",
     "M17: a server that was away is not flushed"},
    {Mutation::kPromoteWithoutFlush, "promote-without-flush",
     "a server that was not in sync is promoted without a flush"},
    {Mutation::kPromoteWithoutFence, "promote-without-fence",
     "the new primary keeps its term mark"},
    {Mutation::kIgnoreRestart, "ignore-restart", "a new process is taken for the old one"},
});
static_assert(kFaults.size() + 1 ==
              static_cast<size_t>(Mutation::kEnd) - static_cast<size_t>(Mutation::kNone));

}  // namespace

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  const std::vector<std::string> names(argv + 1, argv + argc);
  const auto folder = std::filesystem::absolute(argv[0]).parent_path();
  const std::string command =
      (folder / "memcached_simulation_mutant").string() + " --allow-zero --seeds ";
  if (!run(command + "1000", 0).passed) {
    std::printf("the simulation fails without a fault\n");
    return 1;
  }
  Trial trial(names);
  for (const CopiesFault& fault : kFaults) {
    if (!trial.wants(fault.name)) continue;
    const Run simulation = run(command + "50000", static_cast<int>(fault.mutation));
    std::vector<std::string> by;
    if (!simulation.passed && simulation.has_ended) by.push_back(describe_simulation(simulation));
    trial.planted(fault.name, fault.what, by);
  }
  return trial.end() ? 0 : 1;
}
