// FaultyAnswers: turns a replica's answers into those of a faulty server, for a drill's --corrupt
// and --rollback. It changes only answers to reads of canary keys, and never a request. Pure;
// called by ReplicaRequests.
//
//   corrupt    each string has a flipped bit
//   rollback   each key keeps the first state that this worker has read from the server
//
// A rollback harms a quorum pool only while other replicas lag. So there, as many further replicas
// as may miss a write show the old state, too. Only direct reads see that: an owner could build a
// write on it. A byzantine pool gets no such lag, because a real one would then be one too many.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "backends/link/injected_fault.h"
#include "backends/redis/quorum/acceptor.h"
#include "consensus/cluster/consistency.h"
#include "consensus/cluster/replica_table.h"

namespace quorate::redis {

/// The servers of one pool that a drill makes faulty.
using FaultyServers = std::map<cluster::BackendSerial, link::InjectedFault::Kind>;

class FaultyAnswers {
 public:
  static constexpr size_t kMaxKeys = 4096;  ///< at this bound, all states are forgotten
  static constexpr size_t kLargestState = 1024;

  struct Source {
    const cluster::ReplicaTable& table;
    cluster::Consistency consistency;
    const FaultyServers& faulty;
    cluster::BackendSerial server;  ///< the replica that has answered
  };

  /// Returns the answer for the coordinator. Its views are valid until the next call.
  /// REQUIRES: `request` is a Read.
  acceptor::Answer apply(const Source& source, const acceptor::Request& request,
                         acceptor::Answer answer);

 private:
  struct State {
    acceptor::ReadForm form{};
    bool is_blank = false;
    acceptor::Meta meta;  ///< without its reply
    std::string recorded;
    std::string reply;
  };

  acceptor::Answer corrupt(acceptor::Answer answer);
  void remember(std::string_view key, acceptor::ReadForm form, const acceptor::Answer& answer);
  acceptor::Answer roll_back(std::string_view key, acceptor::ReadForm form,
                             acceptor::Answer answer) const;

  std::map<std::string, State, std::less<>> old_states_;
  std::string corrupted_;
};

}  // namespace quorate::redis
