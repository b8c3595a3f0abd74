// CacheReplicas: connects one worker's memcached dialects and links to the ShardInvalidator of each
// shard of its `async` pools, and to the MigrationInvalidator of each pool whose items migrate.
//
// A write is not changed on its way, and neither is its reply. The class notes the write's place on
// its link, and looks after each event whether the link has passed that place. So it also sees the
// end of a write whose reply nobody gets, and acts before the turn's replies leave. Only the reply
// to a write of a migrating key is taken off its link, and waits for the delete at the other owner.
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
#include "proxy/memcached/shards/migration_invalidator.h"
#include "proxy/memcached/shards/shard_invalidator.h"
#include "proxy/relay/core.h"

namespace quorate::memcached {

class CacheReplicas final : public relay::Receiver {
 public:
  explicit CacheReplicas(relay::Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// Returns true if any pool has replicas, or migrates.
  bool are_used() const { return are_used_; }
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

  bool takes_reply(link::Link& link, const link::ReplyPiece& piece) override;
  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending,
                   relay::RequestEnd end) override;
  void on_backend_ready(link::Backend& backend, const link::Link& link) override;
  void on_keys_moved(uint32_t pool) override;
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

  struct WaitingReply {
    link::Pending pending;
    std::string bytes;
  };
  struct Migration {
    explicit Migration(uint64_t seed) : invalidator(seed) {}

    MigrationInvalidator invalidator;
    std::map<MigrationInvalidator::Ticket, WaitingReply> replies;
  };

  void adopt_shards();
  void adopt_migrations();
  void drop_idle_migrations();
  ShardInvalidator* shard_of(cluster::BackendId server) const;
  Migration* migration_of(cluster::BackendId server);
  bool has_copies(cluster::BackendId server) {
    return shard_of(server) != nullptr || migration_of(server) != nullptr;
  }
  CacheServer server_of(cluster::BackendId id, bool counts) const;
  void sample(const link::Link& link, std::string_view key);
  /// Reports the writes that have ended, and removes them.
  void look_at(OpenWrites& open);
  /// Reports the oldest write, and removes it. Returns what its reply should wait for.
  MigrationInvalidator::Ticket end_write(OpenWrites& open);
  /// Passes the end of an own request to its invalidator, and carries nothing out.
  void end_request(cluster::BackendId server, const link::Pending& pending, std::string_view reply);
  /// Sends the requests, and sets the timer.
  template <class Invalidator>
  void send_requests(Invalidator& invalidator, uint16_t kind);
  void carry_out(ShardInvalidator& shard);
  void carry_out(Migration& migration);
  /// Does so for the shard and the migration of this server.
  void carry_out(cluster::BackendId server);
  link::Link* link_for(const Outbox::Request& request);

  relay::Core& relay_;
  std::map<std::pair<cluster::PoolId, std::string>, std::shared_ptr<ShardInvalidator>> shards_;
  std::map<cluster::PoolId, Migration> migrations_;
  bool are_used_ = false;
  uint32_t until_sample_ = 1;
  std::vector<Server> servers_;  // by BackendId
  std::vector<OpenWrites> open_;
  size_t open_bytes_ = 0;
  std::map<std::pair<cluster::BackendId, uint32_t>, std::string> pieces_;  // by server, Tag::owner
  Outbox sending_;
};

}  // namespace quorate::memcached
