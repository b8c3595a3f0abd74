// The two parts of a LocalMember, and ForwardRouter, which chooses the part for each forward. A
// forward gets its reply through the part that has sent it, so a part may end only when it is idle.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string_view>

#include "proxy/member/cluster_member.h"

namespace quorate::member {

struct Part {
  /// A closed member stays until the next one starts, because its handles close later.
  std::unique_ptr<ClusterMember> member;
  int64_t forwards = 0;  ///< forwards without a reply; too high after a lost connection
  /// For each open request, the call that ends it if the part closes first.
  std::map<uint64_t, std::function<void()>> open;

  bool runs() const { return member != nullptr && !member->is_closed(); }
};

struct Parts {
  Part voter;
  Part observer;
  bool has_caught_up = false;  ///< the Voter has been alone, or has had a session

  /// Returns true if the Voter speaks for this process.
  bool votes() const {
    return !observer.runs() ? voter.member != nullptr : voter.runs() && has_caught_up;
  }
  Part& front() { return votes() ? voter : observer; }
  const Part& front() const { return votes() ? voter : observer; }
};

class ForwardRouter final : public Forwarder {
 public:
  explicit ForwardRouter(Parts& parts) : parts_(parts) {}

  /// Sends the later forwards through the Observer, or else through the front part.
  void set_through_observer(bool is_on) { is_through_observer_ = is_on; }
  /// Drops all later replies to the forwards that earlier Voters have received.
  void on_new_voter();
  /// Returns the `reply_to` of a forward that the Voter has received on `link`.
  uint64_t on_received(uint64_t link);
  /// Returns true if the Voter has answered every forward, and awaits no reply.
  bool is_voter_idle() const { return parts_.voter.forwards <= 0 && unanswered_ <= 0; }
  bool is_observer_idle() const { return parts_.observer.forwards <= 0; }

  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) override;
  bool reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) override;
  bool takes_replies(uint64_t reply_to) const override;
  bool is_restricted(uint64_t reply_to) const override;
  const char* refusal_for_forward(uint64_t reply_to, const std::string& pool) override;
  void flush_forwards() override;

 private:
  /// Returns the Voter's id of the connection, or 0 if an earlier Voter had the connection.
  uint64_t link_of(uint64_t reply_to) const;

  Parts& parts_;
  bool is_through_observer_ = false;
  uint16_t voters_started_ = 0;  ///< the high bits of each `reply_to`
  int64_t unanswered_ = 0;       ///< received forwards without a reply
};

}  // namespace quorate::member
