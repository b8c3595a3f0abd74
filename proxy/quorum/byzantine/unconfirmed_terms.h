// UnconfirmedTerms: the higher terms that only one server of a byzantine pool has reported. The
// owner believes a term when a second server reports one, too. Otherwise one false STALE could stop
// every owner.
//
// But the term may be true: a proxy that tried to take the slot may have reached only this server.
// So the owner outbids it once in each configuration, and again, after growing pauses, whenever
// there is no quorum without that server.
#pragma once

#include <map>

#include "proxy/quorum/context.h"

namespace quorate::quorum {

class SlotOwnership;
class SuspectServers;

class UnconfirmedTerms {
 public:
  UnconfirmedTerms(const Context& context, SlotOwnership& slots, SuspectServers& suspects);

  /// Returns true if the term that the server reports is known, or confirmed by now.
  bool is_believed(uint16_t slot, cluster::BackendSerial backend, base::Term term);
  /// Installs a higher term, if the slot has an unconfirmed one and its pause is over.
  void outbid(uint16_t slot, bool lacks_quorum);

 private:
  struct Entry {
    base::Term term;  // the highest since the last bid, or zero
    base::Instant not_before{};
    uint32_t configuration = 0;
    uint8_t bids = 0;  // in that configuration
  };

  const Context& context_;
  SlotOwnership& slots_;
  SuspectServers& suspects_;
  std::map<uint16_t, Entry> entries_;  // by slot
};

}  // namespace quorate::quorum
