// The program `messages_mutations` plants each fault of the feed merger. See
// tests/simulation/kit/planted_faults.h for the options.
#include <array>

#include "proxy/redis/messages/mutation.h"
#include "tests/simulation/kit/planted_faults.h"

namespace quorate::mutations {
namespace {

using enum redis::MessageMutation;

constexpr auto kFaults = std::to_array<kit::Fault>({
    {kPrimaryIsEnough, "resent-publish-arrives-twice", "a message leaves without the replicas"},
    {kOneReplicaIsEnough, "one-replica-is-enough", "a message waits for one of two replicas"},
    {kJoinWithoutMarker, "join-without-marker", "a new feed is a source at once"},
    {kJoinAtOtherMarker, "join-at-other-marker", "a joiner becomes a source at another marker"},
    {kOnlyPrimaryAdvances, "only-primary-advances", "replicas keep messages that have left"},
    {kAnyMessagesMatch, "any-messages-match", "messages are counted, and not compared"},
    {kPromotionDropsQueue, "promotion-drops-queue", "what only the new primary has sent is lost"},
    {kFormerSourcesStay, "former-sources-stay", "the other feeds still count after a failover"},
    {kIgnoreMissedViews, "ignore-missed-views", "a worker that has missed views trusts its feed"},
    {kSilentGap, "silent-gap", "subscribers stay when the last source is lost"},
    {kFeedSurvivesResync, "feed-survives-resync", "the leader leaves a joining replica's feeds"},
    {kPrimaryShowsOldView, "join-in-old-view", "a feed joins although the worker has an old map"},
});
static_assert(kFaults.size() + 1 == static_cast<size_t>(kEnd) - static_cast<size_t>(kNone));

kit::Failures with_fault(const kit::Options& options, const kit::Fault& fault) {
  return kit::search_worlds(options.folder + "messages_simulation_mutant --allow-zero", options,
                            fault);
}

}  // namespace
}  // namespace quorate::mutations

int main(int argc, char** argv) {
  using namespace quorate::mutations;  // NOLINT
  return quorate::kit::plant_faults({{kFaults.begin(), kFaults.end()}, 5000, {}, with_fault}, argc,
                                    argv);
}
