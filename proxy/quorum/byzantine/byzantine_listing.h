// ByzantineListing: lists the keys of a byzantine pool for one SCAN, KEYS, DBSIZE or FLUSHDB.
//
// All servers list their names at once. A chosen key is on two correct servers, so the lists of any
// three replicas of each slot are enough, and nothing waits for the fourth. A name proves nothing:
// the caller reads its TYPE through the coordinator.
//
// One server may invent names, or never end its list. So every bound is derived from the second
// largest of the servers' numbers, which a correct server has reached. A server that has sent a
// multiple of that must wait.
//
// A server's cursor cannot be given to the client, because the server could hide names behind it.
// Names are divided into kBuckets by their hash instead, and the cursor of SCAN is the next bucket.
// Each page lists all names again, and confirms those of its buckets. So no key is listed twice,
// and a cursor stays valid when slots move. COUNT is ignored, and WITHTYPES gives no types.
// FLUSHDB goes through all pages, and the caller deletes each name.
//
// Pure. redis::KeyListings creates one object for each command.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/quorum/reads/listing.h"

namespace quorate::quorum {

class ByzantineListing final : public AbstractListing {
 public:
  static constexpr uint32_t kBuckets = 32;

  /// REQUIRES: `wanted` is no kRandomKey.
  ByzantineListing(Wanted wanted, std::shared_ptr<const cluster::ReplicaTable> table);

  void on_answer(uint32_t tag, const redis::acceptor::Answer* answer) override;
  void on_type(uint32_t tag, std::string_view reply) override;

  size_t remembered() const override;
  void give_up() override;

  bool is_done() const override { return stage_ == Stage::kDone; }
  void append_reply(const cluster::ReplicaTable& now, std::string& out) const override;

 private:
  enum class Stage : uint8_t { kListing, kConfirming, kDone };
  struct Server {
    enum class State : uint8_t { kWaiting, kAsked, kListed, kFailed };
    State state = State::kWaiting;
    std::string cursor = "0";
    uint64_t cost = 0;                       ///< of its answers so far, in bytes
    std::array<uint32_t, kBuckets> names{};  ///< how many of its names were wanted
  };
  /// Each name has the only server that has listed it, or kNobody. A tree, because a server can
  /// choose names that all have the same std::hash.
  using Names = std::map<std::string, cluster::BackendIndex, std::less<>>;

  void begin();
  void ask_servers();
  void take_names(cluster::BackendIndex server, std::string_view names);
  /// Leaves the last buckets to the next page while this page has too many names.
  void shorten_page();
  /// Returns true if three replicas of each slot have ended their lists, and still have the slot.
  bool has_enough_lists() const;
  void begin_confirming();
  void confirm_more();
  void begin_next_page();
  void end(std::string_view error);

  std::shared_ptr<const cluster::ReplicaTable> table_;  // when the servers began their lists
  Stage stage_ = Stage::kListing;
  uint32_t attempts_ = 0;
  uint32_t earlier_attempts_ = 0;  // kFlush: those of the earlier pages
  std::vector<Server> servers_;    // by BackendIndex
  uint64_t first_bucket_ = wanted_.cursor;
  uint32_t end_bucket_ = kBuckets;
  std::array<Names, kBuckets> buckets_;

  struct Candidate {
    std::string name;
    bool exists = false;
  };
  std::deque<Candidate> candidates_;  // by tag
  uint32_t next_candidate_ = 0;
  uint32_t open_reads_ = 0;
};

}  // namespace quorate::quorum
