// UnconfirmedTerms: the higher terms that only one server of a byzantine pool has reported. The
// owner believes a term when a second server reports one, too. Otherwise one false STALE could stop
// every owner.
//
// But the term may be true: a proxy that tried to take the slot may have reached only this server.
// So the owner outbids it once. It bids again, after growing pauses, if there is no quorum without
// that server, or if the server has accepted a term in between. Each replica has its own pauses, so
// a faulty server cannot delay the bid that a correct server needs.
#pragma once

#include <map>
#include <utility>

#include "proxy/quorum/context.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::quorum {

class UnconfirmedTerms {
 public:
  UnconfirmedTerms(const Context& context, SlotOwnership& slots, SuspectServers& suspects)
      : context_(context), slots_(slots), suspects_(suspects) {}

  /// Returns true if the term that the server reports is known, or confirmed by now.
  bool is_believed(uint16_t slot, cluster::BackendSerial backend, base::Term term);
  /// Records that the server has accepted an install of this term.
  void note_installed(uint16_t slot, cluster::BackendSerial backend, base::Term term);
  /// Installs a higher term, if the slot has an unconfirmed one and its pause is over.
  void outbid(uint16_t slot, bool lacks_quorum);

 private:
  struct Entry {
    base::Term term;  // the highest since the last bid, or zero
    base::Instant not_before{};
    uint32_t configuration = 0;
    uint8_t bids = 0;  // in that configuration
    bool has_ignored_bid = false;
  };
  using Replica = std::pair<uint16_t, ReplicaMask>;  // a slot, and a bit of its ReplicaSet

  Replica replica_of(uint16_t slot, cluster::BackendSerial backend) const;

  const Context& context_;
  SlotOwnership& slots_;
  SuspectServers& suspects_;
  std::map<Replica, Entry> entries_;
};

}  // namespace quorate::quorum
