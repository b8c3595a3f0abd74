// CacheReplicas: connects one worker's memcached dialects and links to the ShardInvalidator of each
// shard of its `async` pools.
//
// A write is not changed on its way, and neither is its reply. The class notes the write's place on
// its link, and looks after each event whether the link has passed that place. So it also sees the
// end of a write whose reply nobody gets, and acts before the turn's replies leave.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_text.h"
#include "proxy/memcached/shards/shard_invalidator.h"
#include "proxy/relay/core.h"

namespace quorate::memcached {

class CacheReplicas final : public relay::Receiver {
 public:
  explicit CacheReplicas(relay::Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// Returns true if any pool has replicas.
  bool are_used() const { return !shards_.empty(); }
  /// Returns true if on_request() must see the request. Of the plain reads, it sees one in 64.
  [[gnu::always_inline]] bool wants(bool is_plain_read) {
    return are_used() && (!is_plain_read || --until_sample_ == 0);
  }
  /// The request was just queued on `link`. REQUIRES: wants() has returned true for it.
  void on_request(link::Link& link, const wire::TextRequest& request);
  void on_request(link::Link& link, const wire::BinaryRequest& request);
  /// Likewise for one key of a retrieval of several keys.
  void on_retrieval(link::Link& link, std::string_view key, bool touches);
  /// Likewise for a write of the proxy itself.
  void on_write(link::Link& link, Write write);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending,
                   relay::RequestEnd end) override;
  void on_backend_ready(link::Backend& backend, const link::Link& link) override;
  void on_plan() override;
  void on_time() override;
  bool after_event() override;

 private:
  struct Server {
    std::shared_ptr<ShardInvalidator> shard;  ///< stays when the server has lost its role
    std::optional<CommandSet> command_set;
  };
  /// The writes that one connection has not answered, each with Link::pushed() behind it.
  struct OpenWrites {
    cluster::BackendId server{};
    const link::Link* link = nullptr;  ///< only compared: the link may have been freed
    uint64_t opening = 0;
    std::deque<std::pair<uint32_t, Write>> writes{};
  };

  void adopt_shards();
  ShardInvalidator* shard_of(cluster::BackendId server) const;
  CacheServer server_of(cluster::BackendId id, bool counts) const;
  void sample(const link::Link& link, std::string_view key);
  /// Reports the writes that have ended, and removes them.
  void look_at(OpenWrites& open);
  void end_request(cluster::BackendId server, const link::Pending& pending, std::string_view reply);
  /// Sends the shard's requests, and sets its timer.
  void carry_out(ShardInvalidator& shard);
  link::Link* link_for(const Outbox::Request& request);

  relay::Core& relay_;
  std::map<std::pair<cluster::PoolId, std::string>, std::shared_ptr<ShardInvalidator>> shards_;
  uint32_t until_sample_ = 1;
  std::vector<Server> servers_;  // by BackendId
  std::vector<OpenWrites> open_;
  size_t open_bytes_ = 0;
  std::map<std::pair<cluster::BackendId, uint32_t>, std::string> pieces_;  // by server, Tag::owner
  Outbox sending_;
};

}  // namespace quorate::memcached
