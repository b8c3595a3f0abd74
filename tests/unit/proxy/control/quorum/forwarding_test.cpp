// Forwarded commands that arrive while the process has no workers: during a restart or a shutdown.
#include "proxy/control/quorum/io/forwarding.h"

#include <doctest/doctest.h>

#include "proxy/redis/quorum/forwards.h"

namespace quorate::control {
namespace {

class OtherMembers final : public member::Membership, member::Forwarder {
 public:
  void request(group::Request, Answer) override {}
  std::shared_ptr<const cluster::ClusterMap> map() const override {
    return std::make_shared<cluster::ClusterMap>();
  }
  member::MemberStatus member_status() const override { return {}; }
  void list_members(std::function<void(member::MemberTable)>) override {}
  void close() override {}
  member::Forwarder& forwarder() override { return *this; }
  bool reply_forward(uint64_t reply_to, std::string_view bytes, member::Pieces) override {
    replies.emplace_back(reply_to, bytes);
    return true;
  }

  std::vector<std::pair<uint64_t, std::string>> replies;
};

TEST_CASE("what is forwarded to a process without workers is told to be certainly not applied") {
  const Forwarding::Workers nobody;
  common::Mailbox mailbox;
  OtherMembers others;
  relay::MemoryBudget budget;
  Forwarding forwarding(nobody, mailbox, budget);
  forwarding.set_membership(&others);

  relay::Forward forward;
  forward.header = {.from = cluster::SessionId{7}, .worker = 1, .slot = 9, .id = 42};
  std::string bytes;
  relay::encode(forward, bytes);
  CHECK(forwarding.on_request(5, bytes, {}));
  forwarding.deliver_incoming();

  REQUIRE(others.replies.size() == 1);
  CHECK(others.replies[0].first == 5);
  const auto reply = relay::decode_forward(others.replies[0].second);
  REQUIRE(reply);
  CHECK(reply->header == forward.header);
  CHECK(reply->bytes == redis::Forwards::not_delivered());
  CHECK_FALSE(
      forwarding.on_reply(raft::MemberId{1}, bytes, {}));  // no worker can have sent the request
}

}  // namespace
}  // namespace quorate::control
