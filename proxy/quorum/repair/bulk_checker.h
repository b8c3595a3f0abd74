// BulkChecker: checks and repairs the keys of a sweep in batches, without an operation for each
// key. It handles the two common cases, and leaves all others to CheckQueue:
//
//   all replicas agree                        nothing is written
//   a majority agrees, and the rest is older  the state is copied under its own version
//
//   ReadMetas at all replicas ─► DumpKeys at one of the majority ─► CopyKeys at the rest
//
// A state that a majority holds is chosen, so a copy of it changes no decision and needs neither a
// new version nor the key's queue. In a joint phase, a majority of the old replicas is enough: it
// overlaps every quorum, so each later proposal has built on that state or has replaced it.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/quorum/acceptor_requests.h"
#include "proxy/quorum/context.h"
#include "proxy/quorum/output.h"
#include "proxy/quorum/parts.h"
#include "proxy/quorum/replica_set.h"
#include "proxy/quorum/vote.h"

namespace quorate::quorum {

struct BulkCheckerDependencies {
  const Context& context_;
  Counters& counters_;
  AcceptorRequests& requests_;
  Servers& servers_;
  SweepSchedule& schedule_;
  SweepState& sweep_state_;
  CheckQueue& checks_;
  Expirer& expirer_;
  Tombstones& tombstones_;
  CopyErrorTracker& copy_errors_;
};

class BulkChecker : BulkCheckerDependencies {
 public:
  explicit BulkChecker(const BulkCheckerDependencies& dependencies)
      : BulkCheckerDependencies(dependencies) {}

  void add(std::string_view key) { waiting_.emplace_back(key); }
  /// Returns false if so many keys wait that no more should be listed.
  bool has_room() const;
  /// Returns true once all keys are dealt with. Otherwise starts more batches. A batch that is not
  /// full starts only if `is_last`.
  bool advance(bool is_last);
  void on_answer(const AcceptorRequest& request, const acceptor::Answer* answer);

 private:
  struct Entry {
    std::string key;
    uint16_t slot = 0;
    bool is_left = false;  // the key is left to CheckQueue, or to the next pass
    uint8_t source = 0;    // a replica that has the chosen state
    ReplicaMask lagging = 0;
    ReplicaSet set;
    std::array<Vote, kMaxSetSize> votes;
  };
  struct Batch {
    std::vector<Entry> entries;
    size_t comparing = 0;  // unanswered ReadMetas
  };
  /// The share of one server in one step of a batch.
  struct Request {
    enum class Step : uint8_t { kCompare, kDump, kCopy };
    struct Item {
      Entry* entry = nullptr;
      uint8_t replica = 0;
    };
    Step step{};
    std::shared_ptr<Batch> batch;
    std::vector<Item> items;
    BulkList list;
  };
  using Requests = std::map<cluster::BackendSerial, Request>;

  void begin_batch();
  /// Returns the replicas that have not failed in this pass.
  ReplicaMask answering_of(const ReplicaSet& set) const;
  /// Returns the list of the replica's request, to which the caller adds the key.
  static BulkList& add_item(Requests& requests, Entry& entry, uint8_t replica);
  void send(Requests requests, Request::Step step, const std::shared_ptr<Batch>& batch);

  void on_metas(const Request& request, std::string_view metas);
  void judge(const std::shared_ptr<Batch>& batch);
  /// Returns false if the key needs a check of its own. Otherwise sets `source` and `lagging`.
  bool find_chosen(Entry& entry, uint32_t turn) const;
  void on_dumps(const Request& request, std::string_view dumps);
  void on_copies(const Request& request, std::string_view results);
  void conclude(Entry& entry);
  void leave_to_check(Entry& entry);

  std::deque<std::string> waiting_;
  std::vector<std::weak_ptr<Batch>> batches_;  // a batch ends with its last request
  std::map<uint32_t, Request> under_way_;      // by AcceptorRequest::step
  uint32_t next_request_ = 0;
};

}  // namespace quorate::quorum
