// ReplicaRequests: sends acceptor requests to the replicas and returns their answers to the
// coordinator or listing that asked.
//
// The requests of one turn of the loop collect in one batch per replica. Most writes are merged
// into one command, and so are most reads (backends/redis/quorum/batches.h). Writes keep their
// order, which FenceCache relies on. Reads may overtake them, or fall behind.
//
// Invariant: each request is either answered or reported as lost, once. For a lost request, the
// report states whether the request was certainly not sent.
//
// A server of a byzantine pool may send a reply without an end. Such a reply is kept only up to the
// size of one value or list. The rest is dropped, as far as a correct server could send it; then
// LinkReader closes the link.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/quorum/batches.h"
#include "backends/wire/resp_request.h"
#include "consensus/base/slab.h"
#include "proxy/quorum/fence_cache.h"
#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/quorum_pools.h"

namespace quorate::redis {

class FaultyAnswers;

class ReplicaRequests final : public Receiver {
 public:
  /// Receives the answer to a listing's request, or nullptr if the request was lost.
  using OnListed = std::function<void(base::SlabId listing, uint32_t tag, const acceptor::Answer*)>;

  ReplicaRequests(Core& relay, QuorumPools& pools, ScriptGate& gate, OnListed on_listed);
  ~ReplicaRequests() override;

  /// Prepares the batches of a new pool, or drops the empty batches of its removed backends.
  void adopt(const QuorumPool& pool);
  /// Adds a request to the backend's batch; a write is not merged. If `listing` is set, the answer
  /// goes to OnListed with `tag`. Otherwise it goes to the pool's coordinator with `id`.
  void add(QuorumPool& pool, cluster::BackendSerial backend, const acceptor::Request& request,
           quorum::RequestId id, base::SlabId listing = {}, uint32_t tag = 0);
  /// Adds the requests of the pool's coordinator.
  void add(QuorumPool& pool, std::span<const quorum::Output::Asked> requests);
  /// Closes the links that gave an unusable answer. Call this before send().
  void renew_broken_links();
  /// Queues the pool's batches on their links.
  void send(QuorumPool& pool);
  /// Reports the requests that no link could take as lost, and answers those that were stopped.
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
    enum class Kind : uint8_t { kOne, kWrites, kReads, kRaiseGeneration };

    AcceptorRequest(base::SlabId own_id, cluster::PoolId pool_id, cluster::BackendSerial to,
                    Kind what)
        : id(own_id), pool(pool_id), backend(to), kind(what) {}

    const base::SlabId id;
    const cluster::PoolId pool;
    const cluster::BackendSerial backend;
    const Kind kind;
    acceptor::WriteList writes;
    acceptor::Reads reads;
    quorum::RequestId request{};
    base::SlabId listing{};  ///< not set for a coordinator's request
    uint32_t tag = 0;
    acceptor::Expected expected;
    uint8_t replies_left = 1;
    std::string replies;  ///< the bytes so far; unused for a single, whole reply
    size_t dropped = 0;   ///< the bytes so far, if they are too many to be kept
    base::Reservation reservation{};
  };
  using Kind = AcceptorRequest::Kind;
  struct BatchedRequest {
    base::SlabId id{};  ///< the AcceptorRequest
    uint32_t replies = 1;
    size_t size = 0;    ///< its share of Batch::bytes
    size_t values = 1;  ///< the values that its replies may hold
    bool is_write = false;
    bool is_alone = false;  ///< gets its own sync markers, so a wrong reply fails no other request
    size_t first_script = 0;  ///< its share of Batch::scripts
    size_t scripts = 0;
  };
  /// The unsent requests for one replica, and what is known about its fence.
  struct Batch {
    cluster::BackendSerial backend{};
    std::vector<ScriptCall> scripts;
    std::optional<bool> has_room;  ///< the link's state, checked once per turn
    bool serves_client = false;    ///< otherwise all its requests count as the proxy's own
    std::vector<BatchedRequest> requests;
    std::string bytes;        ///< the encoded `requests`
    acceptor::Writes writes;  ///< these two will follow `requests`
    acceptor::Reads reads;
    uint32_t lone_reads = 0;  ///< so many further reads are not merged, because values are large
    quorum::FenceCache fence;
    /// Set if the generation could not be raised for `requests`: the server's reply, if any.
    std::optional<std::string> refusal;
  };

  Batch& batch_for(QuorumPool& pool, cluster::BackendSerial backend);
  /// Returns true if the request passes a client's command of an unknown form to the server.
  bool has_unknown_form(const acceptor::Request& request);
  void add_read(QuorumPool& pool, Batch& batch, const acceptor::Request& request, uint64_t id,
                bool is_repeated);
  /// These functions encode the collected writes or reads as one request.
  void close_writes(QuorumPool& pool, Batch& batch);
  void close_reads(QuorumPool& pool, Batch& batch);
  /// Returns true if the batch waits for a new generation, and asks the server for that.
  bool waits_for_generation(QuorumPool& pool, Batch& batch, link::Link& link);
  void send_requests(QuorumPool& pool, Batch& batch, link::Link* link);

  /// `link` is nullptr if the replies are not from the server.
  void on_answered(link::Link* link, AcceptorRequest& open, std::string_view replies);
  void on_writes_answered(link::Link* link, AcceptorRequest& open, std::string_view reply);
  void on_reads_answered(link::Link* link, AcceptorRequest& open, std::string_view replies);
  /// `reply` is empty if it was lost.
  void on_generation_answered(link::Link* link, AcceptorRequest& open, std::string_view reply);
  /// Counts the answer's error, and has the link renewed if the answer is unusable.
  void inspect(link::Link* link, const acceptor::Answer& answer);
  /// Returns false if the replies, which have `size` bytes with this piece, cannot be kept.
  bool keeps_large_reply(AcceptorRequest& open, size_t size, bool is_last_piece);
  void drop_piece(AcceptorRequest& open, link::Pending& pending, size_t size, bool is_last_piece);
  /// Returns the most bytes for one value or list of the request, in a byzantine pool.
  static size_t largest_reply(const AcceptorRequest& open);
  bool distrusts(cluster::PoolId pool) const {
    return relay_.pools[pool].plan->distrusts_backends();
  }
  /// Handles a reply for which max_memory has no room.
  void on_too_large(AcceptorRequest& open);
  /// Returns false if the script must not be sent. report_unsent() then answers in the server's
  /// place.
  bool admits_scripts(const QuorumPool& pool, link::Link& link, const Batch& batch,
                      const BatchedRequest& request);
  void on_lost(base::SlabId id, bool certainly_not_sent);

  Core& relay_;
  QuorumPools& pools_;
  ScriptGate& gate_;
  const OnListed on_listed_;
  std::vector<std::vector<std::unique_ptr<Batch>>> batches_;  // by PoolId
  base::Slab<AcceptorRequest> open_;
  std::vector<base::SlabId> unsent_;
  std::vector<std::pair<base::SlabId, std::string>> stopped_;    // with the refusal, if any
  std::vector<std::pair<cluster::BackendId, uint64_t>> broken_;  // backend and Link::opening()
  std::vector<std::pair<base::SlabId, std::string>> refused_;    // with the reply
  std::unique_ptr<FaultyAnswers> faulty_answers_;  // only during a drill that needs it

  // These are reused to avoid allocations.
  std::vector<std::vector<acceptor::BatchedWrite>> spare_writes_;
  std::vector<acceptor::Reads> spare_reads_;
  std::string spare_replies_;
  std::string command_;
  wire::Request framed_;
};

}  // namespace quorate::redis
