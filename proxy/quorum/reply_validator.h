// ReplyValidator: checks every answer of a server before it is used. An answer that no correct
// server can give counts as a refusal, so the other replicas go on, and the server is reported.
//
//   a fence       has a configuration that the group has made, and a bump not near the limit,
//                 unless a second server confirms it
//   a version     is not above its fence; a version of this worker is not above its counter
//   a watermark   obeys the same bounds; in the current term, it is not above the watermark sent
//   a counter     is not above this worker's counter
//
// A false number within these bounds passes here. Other replicas may refute it later (newest.h).
#pragma once

#include <cstdint>
#include <string_view>

#include "consensus/base/version.h"
#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"

namespace quorate::quorum {

struct ReplyValidatorDependencies {
  const Context& context_;
  Output& output_;
  SlotOwnership& slots_;
  const SweepState& sweep_state_;
  SuspectServers& suspects_;
};

class ReplyValidator : ReplyValidatorDependencies {
 public:
  explicit ReplyValidator(const ReplyValidatorDependencies& dependencies)
      : ReplyValidatorDependencies(dependencies) {}

  /// Returns false if the answer must count as a refusal.
  bool is_plausible(const AcceptorRequest& request, const acceptor::Answer& answer);
  /// Reports the server to the operator. `what` must be a string literal.
  void report_damage(const AcceptorRequest& request, std::string_view what);

 private:
  bool is_plausible_fence(const AcceptorRequest& request, base::Term fence);
  bool is_plausible_watermark(const AcceptorRequest& request, const base::Version& watermark,
                              base::Term fence);
  bool is_plausible_read(const AcceptorRequest& request, const acceptor::Answer& answer);
  /// Returns false if a server whose fence holds `fence` cannot have been sent `version`.
  bool is_possible(uint16_t slot, const base::Version& version, base::Term fence) const;
  /// Checks the other fields of a fence that already holds the requested term.
  void check_installed(const AcceptorRequest& request, const acceptor::Answer& answer);
};

}  // namespace quorate::quorum
