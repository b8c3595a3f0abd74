// RefusalHistory: the latest refusals of one pool. It decides which of them repeat, and so are an
// incident. Pure.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "proxy/admin/status_reply.h"
#include "proxy/control/workload/conflicts.h"

namespace quorate::control {

/// Returns true if the refusal is no probe, and `accepted` (`accept_refusals`) does not have it.
bool is_unexpected(const CommandUse& refusal, std::span<const std::string> accepted);
/// Returns what the operator can do against such refusals.
const char* remedy_for(link::RefusalReason reason);
/// Returns the latest kinds of refusals, for the status. Their prefixes are client data.
std::vector<admin::RefusalReply> refusal_replies(const relay::Workload& workload,
                                                 bool with_prefixes);

class RefusalHistory {
 public:
  /// A command repeats if it is refused so often for one reason, within three days. So a nightly
  /// job counts, too.
  static constexpr uint64_t kRepeatedCount = 3;
  /// It goes on for twice the time between its refusals, within these bounds.
  static constexpr uint64_t kShortestMs = 30'000;
  static constexpr uint64_t kLongestMs = uint64_t{2} * 3'600'000;

  /// `news` has only commands that no earlier call had.
  void add(const relay::Workload& news, std::span<const std::string> accepted, uint64_t now_ms);
  /// Returns the result of summarize() for the latest refusals of the commands that repeat.
  std::vector<CommandUse> repeated(std::span<const std::string> accepted, uint64_t now_ms) const;

 private:
  static constexpr size_t kMaxKinds = 64;
  static constexpr size_t kMaxOfKind = 16;

  std::map<std::pair<link::RefusalReason, std::string>, std::deque<CommandUse>> latest_;
};

}  // namespace quorate::control
