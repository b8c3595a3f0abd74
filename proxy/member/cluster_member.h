// ClusterMember: what a Voter and an Observer have in common: a peer port, the last map, and the
// requests that wait for their outcome. Each of the two adds its pure core, and pumps its output.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/cluster/cluster_version.h"
#include "proxy/config/settings.h"
#include "proxy/member/join/joining.h"
#include "proxy/member/membership.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

/// Returns this release, with its cluster version limited by max_cluster_version. A limit
/// below the oldest supported version counts as that version.
cluster::Program own_program(const config::ClusterSettings& settings);

/// Returns the part of a handshake that is the same for each kind of member.
peer::Local local_of(const config::ClusterSettings& settings, const peer::Keyring& keyring);

class ClusterMember : public Membership, public Forwarder {
 public:
  ~ClusterMember() override { ASSERT(timer_.is_closed()); }

  void renew_tls(const tls::Choice& choice) override { port_->renew_tls(choice); }
  void renew_keyring(const peer::Keyring& keyring) override { port_->renew_keyring(keyring); }
  void inject(PeerFaults faults) override { port_->inject(std::move(faults)); }
  PeerPort* peer_port() override { return &*port_; }
  std::shared_ptr<const cluster::ClusterMap> map() const override { return map_; }
  void check_login(const std::string& address, const NewServer& server, OnRefusal answer) override;
  void close() override;
  bool is_closed() const { return timer_.is_closed(); }

  Forwarder& forwarder() override { return *this; }
  Delivery forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) override {
    return port_->outbox().forward_to_member(to, bytes, std::move(more));
  }
  bool reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) override {
    return port_->outbox().reply_forward(reply_to, bytes, std::move(more));
  }
  bool takes_replies(uint64_t reply_to) const override {
    return port_->outbox().takes_replies(reply_to);
  }
  bool is_restricted(uint64_t reply_to) const override { return port_->is_restricted(reply_to); }
  void flush_forwards() override { port_->flush(); }

 protected:
  /// The constructor of the derived class must open `port_`.
  ClusterMember(uv_loop_t* loop, config::ClusterSettings settings, Upcalls upcalls)
      : settings_(std::move(settings)), upcalls_(std::move(upcalls)), timer_(loop) {}

  group::RequestId add_request(Answer answer);
  void end_requests(const std::vector<group::RequestEnd>& ended);
  /// Keeps the reason if `problem`, the end of a connection, is a refusal of this proxy as too old.
  void note_refusal(std::string_view problem);
  /// Tries the addresses from the last to the first, because only the leader returns the table.
  void ask_for_table(std::vector<std::string> addresses, std::function<void(MemberTable)> answer);
  /// Returns the fields that come from the settings.
  MemberStatus status_as(Role role) const;

  const config::ClusterSettings settings_;
  Upcalls upcalls_;
  std::optional<PeerPort> port_;
  std::shared_ptr<const cluster::ClusterMap> map_ = std::make_shared<const cluster::ClusterMap>();
  std::map<group::RequestId, Answer> requests_;
  std::string refused_;  ///< why a member has refused this proxy as too old, or empty
  /// Tells a callback that others keep whether it may still use this object.
  std::shared_ptr<void> until_close_ = std::make_shared<bool>();
  bool pumping_ = false;
  bool again_ = false;   ///< the core may have more output
  common::Timer timer_;  ///< the core's deadline

 private:
  uint64_t last_request_ = 0;
};

}  // namespace quorate::member
