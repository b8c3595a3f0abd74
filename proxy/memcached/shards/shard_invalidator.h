// ShardInvalidator: keeps the replicas of one memcached shard free of old values, for one worker.
//
//   a write is sent      the key is deleted at every other server of the shard
//   the write has ended  it is deleted again, before the client's reply leaves. A CacheWarmer then
//                        copies the new value
//
// A server that has missed a delete may keep an old value. The worker then owes it a flush_all, and
// leaves a report at the primary (marks.h), so that the group's leader flushes the server even if
// this worker never reaches it. A worker that writes also reads the view at the primary, and
// reports all replicas if its own map is too old to name them.
//
// The class does no I/O. Its owner empties out() after each call.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/memcached/shards/cache_warmer.h"
#include "proxy/memcached/shards/outbox.h"

namespace quorate::memcached {

/// A client's command that may change an item.
struct Write {
  enum class Kind : uint8_t {
    kChange,  ///< the key is worth a copy afterwards
    kRemove,  ///< the key is gone or stale afterwards
    kFlush,
  };

  Kind kind{};
  std::string key{};
  std::optional<size_t> size{};  ///< kChange: the size of the new value, if the command tells it
  int64_t delay = 0;             ///< kFlush: as the client gave it
};

/// Adds the delete or the flush that makes `server` forget what the write has replaced.
void append_forget(Outbox& out, CacheServer server, const Write& write, Tag tag);

class ShardInvalidator {
 public:
  /// A server that owes an answer and is silent for this long counts as having missed the write.
  static constexpr base::Duration kSilence = std::chrono::seconds(1);

  struct Config {
    CacheServer primary;
    std::vector<CacheServer> replicas;
    uint32_t view = 0;
    uint32_t since = 0;
    size_t max_bytes = 0;  ///< for each replica's keys and values
  };

  /// `seed` makes the reports differ from those of other workers, and the tags from those of an
  /// earlier object for this shard, whose replies may still arrive.
  explicit ShardInvalidator(uint64_t seed)
      : last_number_(static_cast<uint32_t>(seed >> 33)), last_report_(seed) {}
  ShardInvalidator(const ShardInvalidator&) = delete;
  ShardInvalidator& operator=(const ShardInvalidator&) = delete;

  /// REQUIRES: the first call comes before any other event.
  void adopt(const Config& config, base::Instant now);

  void on_sent(const Write& write, cluster::BackendId server, base::Instant now);
  /// `server` has answered the write, or will never answer it.
  void on_ended(const Write& write, cluster::BackendId server, base::Instant now);
  /// A client reads the key, and the replicas should have it too.
  void warm(std::string_view key, base::Instant now);
  /// Takes the end of a request from out(). `reply` is empty if the request got none.
  void on_reply(const Tag& tag, std::string_view reply, base::Instant now, base::WallTime wall);
  /// A new connection to `server` is ready. It may lead to a new process, with tokens of its own.
  void on_connected(cluster::BackendId server, base::Instant now);
  void on_time(base::Instant now);
  base::Instant next_deadline() const;

  const CacheServer& primary() const { return servers_.front().node; }
  Outbox& out() { return out_; }

 private:
  static constexpr uint32_t kNoView = UINT32_MAX;

  struct Server {
    CacheServer node;
    uint32_t number = 0;  ///< the Tag::owner of its requests
    std::unique_ptr<CacheWarmer> warmer{};
    uint32_t unanswered = 0;  ///< deletes and flushes
    base::Instant silent_since{};
    bool has_new_requests = false;  ///< deletes, since the last report of its silence
    bool is_owed_flush = false;
    bool needs_report = false;
  };

  void adopt_warmer(Server& server, const Config& config, base::Instant now);
  void forget(const Write& write, cluster::BackendId except, base::Instant now);
  void on_own_reply(const Tag& tag, std::string_view reply, base::Instant now);
  static void note_missed_write(Server& server);
  void send_owed_flush(Server& server);
  void report(cluster::BackendSerial replica, uint32_t owner);
  void do_maintenance(base::Instant now);
  bool has_maintenance() const;
  bool needs_view() const { return unchecked_view_ != kNoView && checking_view_ == kNoView; }

  Outbox out_;
  std::vector<Server> servers_;  // the primary first
  uint32_t view_ = 0;
  uint32_t last_number_;
  uint64_t last_report_;
  // The oldest view under which a write has ended that still needs a look at the view mark, and
  // the same for the look in progress. A newer map does not cover these writes.
  uint32_t unchecked_view_ = kNoView;
  uint32_t checking_view_ = kNoView;
  bool needs_report_of_all_ = false;
  base::Instant next_maintenance_{};
};

}  // namespace quorate::memcached
