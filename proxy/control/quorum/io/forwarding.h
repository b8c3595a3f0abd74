// Forwarding: carries commands of quorum pools (relay/shared/forward.h) to a slot's owner.
// Commands go directly to another worker, and over the peer connections to another process.
//
// A request that cannot be delivered fails as "certainly not executed". A reply waits for room on
// its connection, and new requests on that connection are refused meanwhile. If the connection is
// gone, the requester has already been notified of the loss. This class queues nothing for long.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/common/mailbox.h"
#include "proxy/member/membership.h"
#include "proxy/worker/worker.h"

namespace quorate::control {

class Forwarding {
 public:
  using Workers = std::vector<std::unique_ptr<worker::Worker>>;

  /// `mailbox` belongs to the control loop. All arguments must outlive this object.
  Forwarding(const Workers& workers, common::Mailbox& mailbox, relay::MemoryBudget& budget)
      : workers_(workers), mailbox_(mailbox), budget_(budget) {}
  /// The membership is used on the control loop only.
  void set_membership(member::Membership* membership) { membership_ = membership; }

  /// A forward for no pool is a call between the members themselves
  /// (process/upgrade/quiesce_calls.h).
  struct Calls {
    std::function<void(uint64_t reply_to, const relay::ForwardHeader&)> on_question;
    std::function<void(raft::MemberId from, const relay::ForwardHeader&)> on_answer;
  };
  void set_calls(Calls calls) { calls_ = std::move(calls); }

  /// Workers call these two methods on their own threads.
  void deliver(std::vector<relay::Forward> forwards);
  void deliver_invalidations(std::vector<relay::RemoteInvalidation> invalidations);

  // Input from other members, on the control loop. on_request() and on_reply() return false for an
  // invalid message. Messages wait for deliver_incoming(), so that a batch wakes a worker once.
  bool on_request(uint64_t reply_to, std::string_view bytes, member::Pieces more);
  bool on_reply(raft::MemberId from, std::string_view bytes, member::Pieces more);
  void deliver_incoming();
  void on_member_lost(raft::MemberId member);
  void on_group_events(const std::vector<group::Event>& events);

 private:
  void send(std::vector<relay::Forward>& forwards);
  void reply(const relay::ForwardHeader& to, uint64_t reply_to, std::string how);
  void give_back(const relay::Forward& forward, std::string why);
  bool put(uint32_t worker, relay::Forward forward);
  std::optional<std::string> refusal_for_observer(const relay::Forward& forward);
  /// Reserves room for a reply to a worker of this process, or replaces the reply by an error.
  void admit_reply(relay::Forward& forward);

  const Workers& workers_;
  common::Mailbox& mailbox_;
  relay::MemoryBudget& budget_;
  member::Membership* membership_ = nullptr;
  Calls calls_;
  std::vector<std::vector<relay::Forward>> incoming_;  ///< by worker
  std::string encoded_;                                ///< scratch buffer
};

}  // namespace quorate::control
