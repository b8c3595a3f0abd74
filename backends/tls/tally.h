// Tally: counts the handshakes and the failures of all threads, for the metrics and the log.
#pragma once

#include <array>
#include <cstdint>
#include <mutex>
#include <string>
#include <string_view>

#include "backends/tls/choice.h"
#include "backends/tls/failure.h"

namespace quorate::tls {

/// The labels of the metrics, by Party.
inline constexpr std::array<std::string_view, 4> kPartyNames{"client", "backend", "member",
                                                             "admin"};

class Tally {
 public:
  struct Failures {
    uint64_t total = 0;
    std::string last_address;  ///< the other end; may be empty
    std::string last_why;
  };
  struct OfParty {
    uint64_t full = 0;  ///< handshakes that have succeeded without a ticket
    uint64_t resumed = 0;
    std::array<Failures, kReasonNames.size()> failures;  ///< by Reason
  };
  using Counts = std::array<OfParty, kPartyNames.size()>;  ///< by Party

  static Tally& of_process();

  void add_handshake(Party party, bool is_resumed);
  void add_failure(Party party, const Failure& failure, std::string_view address);
  Counts counts() const;

 private:
  mutable std::mutex mutex_;
  Counts counts_;
};

}  // namespace quorate::tls
