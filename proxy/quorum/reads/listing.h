// Listing: lists the keys of a quorum pool for one SCAN, KEYS, DBSIZE, RANDOMKEY or FLUSHDB.
//
// Any N-q+1 replicas of a slot together hold every chosen key. So that many replicas are scanned,
// one after the other in the order of the table. A key from an earlier replica is listed only if
// the last of them does not list it. So every key that exists throughout is listed, and a key
// that all replicas have is listed once. (During a repair a key may be listed twice, which SCAN
// allows.) KEYS and DBSIZE instead keep the newest version of each key.
//
// A transaction may be answered while its keys are still locked, so the meta of a locked key says
// nothing. The caller reads the TYPE of such a key, and that read waits for the lock.
//
// For FLUSHDB the caller deletes each key that any scanned replica has, one part after the other.
// If a server fails or slots move, the scan begins again.
//
// With WITHTYPES, the reply of SCAN has a third element: for each key its type, or nil if the value
// is large or its size is not known. That is one replica's word, and only saves a backup two reads.
//
// A cursor has 53 bits, because some clients store cursors as floating point numbers. A SCAN can
// skip one server that is unavailable at its start; any other unavailable server is an error. A
// listing begins again if the replicas of any slot have changed: it could miss keys that have moved
// to a server that is already scanned. WITHTYPES gets TRYAGAIN instead, as a backup must know that.
//
//   bits 46..52  1 + the server's index          bits 39..45  1 + the skipped server's index
//   bits 29..38  a hash of the slots' replicas   bits 0..28   the server's own cursor
//
// Pure. redis::KeyListings creates one object for each command.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/glob.h"
#include "consensus/base/random.h"
#include "consensus/base/version.h"
#include "consensus/cluster/replica_table.h"

namespace quorate::quorum {

/// What redis::KeyListings needs of a Listing, or of a ByzantineListing.
class AbstractListing {
 public:
  enum class Kind : uint8_t { kScan, kKeys, kSize, kRandomKey, kFlush };
  struct Wanted {
    Kind kind = Kind::kScan;
    uint64_t cursor = 0;
    std::optional<std::string> pattern;  ///< no pattern matches every key
    std::optional<redis::acceptor::Type> type;
    uint32_t count = 10;
    bool with_types = false;
  };
  /// A request to send. Its views point into the listing.
  struct Asked {
    uint32_t tag = 0;
    cluster::BackendSerial backend{};
    redis::acceptor::Request request;
  };
  /// A key whose TYPE the caller must read. For kFlush, the caller must delete the key.
  struct Unconfirmed {
    uint32_t tag = 0;
    std::string key;
  };

  virtual ~AbstractListing() = default;

  /// Notes the pool's current table.
  void adopt(const std::shared_ptr<const cluster::ReplicaTable>& table) { now_ = table; }
  /// Returns the requests that the caller must send now.
  std::vector<Asked> take_asked() { return std::exchange(asked_, {}); }
  /// `answer` is nullptr if the request was lost.
  virtual void on_answer(uint32_t tag, const redis::acceptor::Answer* answer) = 0;
  std::vector<Unconfirmed> take_unconfirmed() { return std::exchange(unconfirmed_, {}); }
  /// Takes the reply to the TYPE or DEL of such a key.
  virtual void on_type(uint32_t tag, std::string_view reply) = 0;

  /// Returns the number of keys that the listing holds in memory.
  virtual size_t remembered() const = 0;
  /// Returns the approximate size of these keys.
  size_t held_bytes() const { return held_bytes_; }
  /// Ends the listing with an error, because the worker's listings hold too many keys.
  virtual void give_up() = 0;

  virtual bool is_done() const = 0;
  /// Appends the client's RESP3 reply. `now` is the current table. REQUIRES: is_done().
  virtual void append_reply(const cluster::ReplicaTable& now, std::string& out) const = 0;

 protected:
  static constexpr std::string_view kNoMemoryForFlush =
      "TRYAGAIN the proxy has no memory for the names of the keys";

  AbstractListing(Wanted wanted, std::shared_ptr<const cluster::ReplicaTable> table)
      : wanted_(std::move(wanted)), now_(std::move(table)) {}

  const Wanted wanted_;
  std::shared_ptr<const cluster::ReplicaTable> now_;
  std::string error_;
  size_t held_bytes_ = 0;
  wire::GlobBudget glob_;
  std::vector<Asked> asked_;
  std::vector<Unconfirmed> unconfirmed_;
};

class Listing final : public AbstractListing {
 public:
  using Answers = std::function<bool(cluster::BackendSerial)>;

  /// Returns an error, without the leading '-', unless the arguments are "SCAN cursor [MATCH p]
  /// [COUNT n] [TYPE t] [WITHTYPES]", "KEYS p", "DBSIZE", "RANDOMKEY", or FLUSHDB or FLUSHALL with
  /// their option.
  static std::optional<std::string> parse(std::span<const std::string_view> arguments,
                                          Wanted& wanted);

  /// `answers` returns true for the servers that are available.
  Listing(Wanted wanted, std::shared_ptr<const cluster::ReplicaTable> table, const Answers& answers,
          int64_t now_ms, uint64_t seed);

  void on_answer(uint32_t tag, const redis::acceptor::Answer* answer) override;
  void on_type(uint32_t tag, std::string_view reply) override;

  size_t remembered() const override { return known_.size(); }
  void give_up() override;

  bool is_done() const override { return is_done_; }
  void append_reply(const cluster::ReplicaTable& now, std::string& out) const override;

 private:
  static constexpr cluster::BackendIndex kNone = cluster::kNobody;

  void begin(const Answers& answers);
  /// Returns false, and ends the listing, if too few replicas of a slot can be scanned.
  bool require_replicas();
  /// Begins again, with the current table and without the servers that have failed.
  void scan_again();
  bool have_slots_moved() const;
  void ask_part();
  void go_on();
  void end(std::string_view error);
  void on_part(const redis::acceptor::Answer& answer);
  bool is_whole() const { return wanted_.kind == Kind::kKeys || wanted_.kind == Kind::kSize; }
  bool wants(std::string_view key, const redis::acceptor::Meta& meta);
  bool wants_name(std::string_view key);
  void pass_to_caller(std::string_view key);
  /// Returns the last replica that is scanned for this slot, or kNone if too few replicas are left.
  cluster::BackendIndex last_scanned_of(uint16_t slot, cluster::BackendIndex asker,
                                        bool& is_asked) const;
  /// Return true if the server is scanned for any slot, and if it is the last one of any slot.
  bool is_scanned(cluster::BackendIndex server) const;
  bool is_scanned_last(cluster::BackendIndex server) const;
  cluster::BackendIndex server_from(size_t index) const;
  uint64_t cursor() const;

  std::shared_ptr<const cluster::ReplicaTable> table_;  // when the scan began
  uint64_t layout_;                                     ///< layout_of(*table_)
  const int64_t now_ms_;
  base::Random random_;
  bool is_done_ = false;
  cluster::BackendIndex server_ = kNone;  // the current server; kNone after the last server
  cluster::BackendIndex passed_over_ = kNone;
  std::string place_ = "0";
  uint32_t laps_ = 0;                        // kRandomKey: completed laps over all servers
  uint32_t moves_ = 0;                       // how often slots have moved
  std::set<cluster::BackendSerial> failed_;  // kFlush: the servers that are not scanned
  uint32_t checks_ = 0;
  std::deque<std::string> checking_;  // keys that need one more answer; by tag - 1
  struct Known {
    base::Version version;
    bool wanted = false;
  };
  size_t count_wanted() const;

  struct Listed {
    std::string key;
    redis::acceptor::Type type = redis::acceptor::Type::kNone;  ///< for WITHTYPES
  };
  void append_scan_reply(std::string& out) const;

  std::vector<Listed> listed_;  // kScan, kRandomKey
  // A tree, because clients can choose names that all have the same std::hash.
  std::map<std::string, Known> known_;  // kKeys, kSize
};

}  // namespace quorate::quorum
