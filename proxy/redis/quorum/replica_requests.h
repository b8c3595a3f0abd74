// ReplicaRequests: sends acceptor requests to the replicas and returns their answers to the
// coordinator or listing that asked.
//
// The requests of one turn of the loop collect in one batch per replica. Writes of strings, and
// locks, are merged into one command, and reads may overtake them.
//
// Invariant: each request is either answered or reported as lost, once. For a lost request, the
// report states whether the request was certainly not sent.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/acceptor.h"
#include "consensus/base/slab.h"
#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/quorum_pools.h"

namespace quorate::redis {

class ReplicaRequests final : public Receiver {
 public:
  /// Receives the answer to a listing's request, or nullptr if the request was lost.
  using OnListed = std::function<void(base::SlabId listing, uint32_t tag, const acceptor::Answer*)>;

  ReplicaRequests(Core& relay, QuorumPools& pools, ScriptGate& gate, OnListed on_listed)
      : Receiver(relay.receivers),
        relay_(relay),
        pools_(pools),
        gate_(gate),
        on_listed_(std::move(on_listed)) {}

  /// Prepares the batches of a new pool, or drops the empty batches of its removed backends.
  void adopt(const QuorumPool& pool);
  /// Adds a request to the backend's batch. If `listing` is set, the answer goes to OnListed with
  /// `tag`. Otherwise it goes to the pool's coordinator with `id`.
  void add(QuorumPool& pool, cluster::BackendSerial backend, const acceptor::Request& request,
           quorum::RequestId id, base::SlabId listing = {}, uint32_t tag = 0);
  /// Closes the links that gave an unusable answer. Call this before send().
  void renew_broken_links();
  /// Queues the pool's batches on their links.
  void send(QuorumPool& pool);
  /// Reports the requests that no link could take as lost, and answers the scripts that were
  /// stopped.
  void report_unsent();

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd end) override {
    on_lost(pending.owner, end == RequestEnd::kNotExecuted);
  }
  /// Drops the requests of a pool whose coordinator goes.
  void forget(cluster::PoolId pool);

 private:
  /// A request that is not answered yet.
  struct AcceptorRequest {
    AcceptorRequest(base::SlabId own_id, cluster::PoolId pool_id) : id(own_id), pool(pool_id) {}

    const base::SlabId id;
    const cluster::PoolId pool;
    quorum::RequestId request{};
    std::vector<quorum::RequestId> writes{};  ///< replaces `request` for merged writes
    base::SlabId listing{};                   ///< not set for a coordinator's request
    uint32_t tag = 0;
    acceptor::Expected expected;
    uint8_t replies_left = 1;
    std::string replies;  ///< the bytes so far; unused for a single, whole reply
    base::Reservation reservation{};
  };
  struct BatchedRequest {
    base::SlabId id{};  ///< the AcceptorRequest
    uint32_t replies = 1;
    size_t size = 0;        ///< its share of Batch::bytes
    bool is_alone = false;  ///< gets its own fences, so a wrong reply fails no other request
    std::optional<ScriptCall> script{};
  };
  /// The requests for one replica in this turn of the loop.
  struct Batch {
    cluster::BackendSerial backend{};
    std::optional<bool> has_room;  ///< the link's state, checked once per turn
    std::vector<BatchedRequest> requests;
    std::string bytes;                              ///< the encoded `requests`
    acceptor::Writes writes;                        ///< the writes that will follow `requests`
    std::vector<quorum::RequestId> write_requests;  ///< the id of each write
  };

  Batch& batch_for(QuorumPool& pool, cluster::BackendSerial backend);
  /// Encodes the batch's collected writes as one request.
  void close_writes(QuorumPool& pool, Batch& batch);
  void on_writes_answered(link::Link& link, AcceptorRequest& open, std::string_view reply);
  /// Returns false if the script must not be sent. report_unsent() then answers in the server's
  /// place.
  bool admits_script(const QuorumPool& pool, link::Link& link, const BatchedRequest& request);
  void on_lost(base::SlabId id, bool certainly_not_sent);
  std::vector<quorum::RequestId> take_list();
  void recycle_list(std::vector<quorum::RequestId> list);

  Core& relay_;
  QuorumPools& pools_;
  ScriptGate& gate_;
  const OnListed on_listed_;
  std::vector<std::vector<Batch>> batches_;  // by PoolId
  base::Slab<AcceptorRequest> open_;
  std::vector<base::SlabId> unsent_;
  std::vector<std::pair<base::SlabId, std::string>> stopped_;    // with the refusal, if any
  std::vector<std::pair<cluster::BackendId, uint64_t>> broken_;  // backend and Link::opening()
  std::vector<std::vector<quorum::RequestId>> spare_lists_;      // reused to avoid allocations
};

}  // namespace quorate::redis
