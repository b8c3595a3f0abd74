// CacheWarmer: warms one memcached replica with keys from its primary. Nobody waits for a copy. A
// batch of keys passes these steps together, and each step is one pipeline:
//
//   measure  primary   mg k s             only if no write has stated the size
//   read     primary   mg k v c f t       the value and its token p; none: done
//   store    replica   ms k ME T3 c       a copy that dies in 3 s, and its token f; refused: done
//   check    primary   mg k c t           still p? If not, the copy is deleted and k waits again
//   confirm  replica   ms k C<f> T<ttl>   refused if a writer has deleted the copy meanwhile
//
// A writer deletes k at the replica after the primary's answer (shard_invalidator.h). So either the
// check sees the write, or the confirmation fails, or the delete comes last.
//
// Invariants: a copy outlives 3 s only after its check; a copy never outlives its original; a copy
// replaces no item; the replica shows the term mark (marks.h) before and after the store, so
// nothing from a former primary is confirmed. The class does no I/O. In a migration, the source
// stands for the primary, and the target for the replica.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/memcached/shards/copy_queue.h"
#include "proxy/memcached/shards/marks.h"
#include "proxy/memcached/shards/outbox.h"

namespace quorate::memcached {

class CacheWarmer {
 public:
  /// A larger value is not copied, because it would delay the clients that share the connection.
  static constexpr size_t kLargestValue = size_t{1} << 20;
  /// A step that takes longer ends its batch, so that no unchecked copy lies about for long.
  static constexpr base::Duration kStepTimeout = std::chrono::milliseconds(200);

  struct Route {
    CacheServer primary;
    CacheServer replica;
    uint32_t since = 0;
    std::string_view mark = kTermMark;  ///< the item that must have the value `since` at `replica`

    bool operator==(const Route&) const = default;
  };

  /// `number` is the Tag::owner of all requests, which go to `out`.
  CacheWarmer(uint32_t number, const Route& route, Outbox& out)
      : number_(number), route_(route), out_(out) {}

  uint32_t number() const { return number_; }
  const Route& route() const { return route_; }
  /// Bounds the memory for keys and values together.
  void set_bound(size_t bytes);

  /// Queues the key. `size` is the size of its value, if that is known.
  void add(std::string_view key, std::optional<size_t> size, base::Instant now);
  /// Takes the end of a request. `reply` is empty if the request got none.
  void on_reply(const Tag& tag, std::string_view reply, base::Instant now, base::WallTime wall);
  /// Deletes the unchecked copies, and queues their keys again.
  void abandon(base::Instant now);
  void on_time(base::Instant now);
  base::Instant next_deadline() const;

  size_t queued() const { return queue_.size(); }
  /// Returns how many copies were sent with their real lifetime.
  uint64_t confirmed() const { return confirmed_; }
  /// Returns how many batches have ended early.
  uint64_t abandoned() const { return abandoned_; }

 private:
  enum class Step : uint8_t { kNone, kMeasure, kRead, kStore, kCheck };
  struct Item {
    std::string key;
    std::optional<size_t> size;
    bool is_open = true;  ///< false once the item has left the batch
    std::string value{};
    uint64_t flags = 0;
    int64_t seconds = 0;
    uint64_t original = 0;  ///< the token at the primary
    uint64_t copy = 0;      ///< the token at the replica
  };

  void begin_batch(base::Instant now);
  void begin(Step step, base::Instant now);
  void read(base::Instant now);
  void store(base::Instant now);
  void check(base::Instant now);
  void confirm(base::WallTime wall);
  void end_batch(base::Instant next);

  void on_look(Item& item, const MetaReply& reply);
  void on_stored(Item& item, const MetaReply& reply);

  void look(const Item& item, std::string_view flags);
  void ask_for_term();
  void undo(const Item& item);
  void postpone(Item& item);
  void send(const CacheServer& server, Purpose purpose, const Item* item = nullptr);

  const uint32_t number_;
  const Route route_;
  Outbox& out_;
  CopyQueue queue_;
  size_t room_ = 0;  // for the values of one batch

  std::vector<Item> batch_;
  Step step_ = Step::kNone;
  uint32_t unanswered_ = 0;  // no step and no batch begins before this is 0
  size_t held_ = 0;          // the bytes of the batch's values
  uint32_t looks_ = 0;
  uint64_t confirmed_ = 0;
  uint64_t abandoned_ = 0;
  base::Instant due_{};  // the end of the step's time, or the start of the next batch
};

}  // namespace quorate::memcached
