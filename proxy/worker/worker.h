// Worker: one thread with one libuv loop, one relay and its dialects. The worker moves bytes
// between sockets and the relay; the relay makes all decisions.
//
// In one turn of the loop, each readable socket is read into the worker's one buffer and passed to
// the relay. At the end of the turn, flush() does the work that the relay has left in its Turn, and
// writes each socket once. A turn ends early if the relay must measure the process' memory.
//
// Calls from other threads go through the worker's mailbox.
#pragma once

#include <uv.h>

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <thread>
#include <vector>

#include "backends/io/dialer.h"
#include "backends/io/proxy_header_reader.h"
#include "backends/io/stream.h"
#include "backends/io/tls_acceptor.h"
#include "consensus/base/error.h"
#include "proxy/common/mailbox.h"
#include "proxy/common/refusals.h"
#include "proxy/quorum/ownership/drain_stage.h"
#include "proxy/relay/clients/session_transfer.h"
#include "proxy/relay/relay.h"
#include "proxy/relay/shared/forward.h"
#include "proxy/relay/shared/remote_invalidation.h"
#include "proxy/relay/shared/worker_report.h"
#include "proxy/worker/facts_publisher.h"
#include "proxy/worker/transfer_batch.h"
#include "proxy/worker/worker_faults.h"
#include "proxy/worker/worker_listeners.h"

namespace quorate::worker {

class Worker {
 public:
  /// The worker's messages to the control thread. The functions run on the worker's thread.
  struct Upcalls {
    std::function<void(uint32_t worker, std::vector<relay::LinkEvent>)> on_link_events;
    std::function<void(std::vector<relay::LimitReport>)> on_limit_reports;
    std::function<void(uint32_t worker)> on_drained;
    /// Sends the question to all workers, including this worker. The answers go to gathered().
    std::function<void(uint32_t worker, relay::Gathering)> on_gathering;
    /// Delivers messages to other workers and proxies.
    std::function<void(std::vector<relay::Forward>)> on_forwards;
    /// Delivers messages to other workers of this process.
    std::function<void(std::vector<relay::RemoteInvalidation>)> on_invalidations;
    std::function<void(std::vector<relay::PoolSlotRequest>)> on_slot_requests;
    /// Calls measure_memory() of every other worker.
    std::function<void(uint32_t worker)> on_tight_memory;
    std::function<void(relay::FinishedExit)> on_exit_finished;
  };

  Worker(uint32_t number, uint64_t seed, relay::ProcessFacts& facts, Upcalls upcalls);
  ~Worker();

  void start(std::shared_ptr<const relay::ServingPlan> plan,
             const std::vector<ListenerConfig>& orders);

  // --- calls from other threads ---
  /// Changes the plan and the addresses in one step, so that no client meets a pool that leaves.
  void adopt(std::shared_ptr<const relay::ServingPlan> plan, std::vector<ListenerConfig> orders);
  /// Injects the faults of a drill from now on.
  void inject(std::shared_ptr<const link::FaultTable> faults);
  void set_drain_stage(quorum::DrainStage drain_stage);
  /// Calls `answer` on the worker's thread, with Coordinator::is_quiescent() of all quorum pools.
  void report_quiescence(quorum::OwnerWork work, std::function<void(bool)> answer);
  /// Stops accepting, and passes each client to `take` when it can move to another process. `take`
  /// runs on the worker's thread. A client leaves only within the sum of allow_transfers().
  void give_clients(relay::SessionTransfer::Options options,
                    std::function<void(TransferBatch)> take);
  void allow_transfers(uint32_t count);
  /// See relay::SessionTransfer::on_answer().
  void on_announced(uint64_t client_id, bool is_subscribed);
  /// Serves a client of another process, or closes it if this process has no place for it.
  void take_client(TransferredClient transferred);
  /// Forgets an announced client that will not come; without an id, all of them.
  void stop_expecting(std::optional<uint64_t> client_id);
  void drain();
  void stop();
  void answer(session::ClientQuestion question, std::function<void(session::ClientAnswer)> then);
  void gathered(relay::Gathering gathering, std::vector<session::ClientAnswer> answers);
  /// `with_clients` adds the memory of the clients, which takes a visit to each of them.
  void report(bool with_clients, std::function<void(relay::WorkerReport)> answer);
  /// Gives away the samples since the previous call.
  void report_samples(std::function<void(std::vector<relay::Sample>)> answer);
  void report_workloads(std::function<void(relay::Workloads)> answer);
  /// REQUIRES: join() has returned.
  relay::Workloads take_last_workloads() { return core_.meter.take_workloads(); }
  /// Tells what the real clients have seen since the first call with this drill's number.
  void report_recorded(uint64_t drill, std::function<void(relay::RecordedPools)> answer);
  void take_forwards(std::vector<relay::Forward> forwards);
  void take_invalidations(std::vector<relay::RemoteInvalidation> invalidations);
  /// Ends the unanswered commands that were forwarded to this proxy: the connection is lost.
  void lose_peer(cluster::SessionId session);
  /// Stops forwarding to this proxy, because it is not connected.
  void avoid_peer(cluster::SessionId session);
  /// See QuorumPools::note_leaver().
  void note_leaver(cluster::SessionId session);
  void take_backend_news(cluster::BackendId backend, relay::BackendNews news);
  /// Makes the worker compare the process with max_memory, and shed its clients if necessary.
  void measure_memory();
  void join();
  /// Returns WorkerReport::writes. REQUIRES: join() was called.
  std::vector<relay::WorkerReport::Writes> final_writes() const { return relay_.writes(); }

 private:
  struct Dialects;  // hidden, so that the control thread's code does not compile their headers
  struct Export {
    Export(relay::Core& core, const relay::SessionTransfer::Options& options,
           std::function<void(TransferBatch)> taker)
        : transfer(core, options), take(std::move(taker)) {}

    relay::SessionTransfer transfer;
    std::function<void(TransferBatch)> take;
    size_t allowed = 0;
    std::optional<uint32_t> reported;  // the last TransferBatch::staying
  };
  /// A subscriber that the old process has announced.
  struct Expected {
    base::SlabId session;
    session::MovedClient::TopicCounts topics;
    std::function<void(bool)> answer;  // empty once it was called
    bool has_commands = false;         // the session has got all commands that subscribe
  };
  /// A connection that is no client yet. Its listener may close meanwhile.
  struct Arrival {
    Arrival(const relay::PoolPlan& plan, const ListenHandle& listener)
        : pool(plan.name),
          protocol(plan.protocol),
          address(*listener.address),
          tls(listener.config.tls),
          handshakes(listener.config.handshakes),
          is_at_sentinel_port(listener.config.is_sentinel_port) {}

    std::string pool;
    cluster::Protocol protocol;
    std::string address;
    tls::Choice tls;
    io::HandshakeLimits handshakes;
    bool is_at_sentinel_port;
    std::optional<session::PeerAddress> peer;  // from a header of the PROXY protocol
  };
  class ClientSide : public io::Stream::Listener {
   public:
    explicit ClientSide(Worker& worker) : worker_(worker) {}
    void on_read(io::Stream& stream, const char* bytes, size_t count) override;
    void on_end(io::Stream& stream, int status) override;
    void on_written(io::Stream& stream, size_t count) override;

   private:
    Worker& worker_;
  };
  class BackendSide : public io::Stream::Listener {
   public:
    explicit BackendSide(Worker& worker) : worker_(worker) {}
    void on_read(io::Stream& stream, const char* bytes, size_t count) override;
    void on_end(io::Stream& stream, int status) override;
    void on_written(io::Stream& stream, size_t count) override;

   private:
    Worker& worker_;
  };

  /// Returns the time of this turn. The clock is read once per turn, at the first event.
  base::Instant now() {
    if (!now_is_known_) read_clocks();
    return now_;
  }
  void read_clocks();
  /// Runs `event()` on the worker's thread, as an event of the relay.
  template <class Event>
  void post_event(Event event) {
    mailbox_.post([this, held = std::move(event)]() mutable { relay_.handle(now(), held); });
  }

  void run();
  void flush();
  void flush_links();
  void flush_sessions();
  void flush_link(link::Link& link);
  void flush_session(relay::Session& session);
  void write_borrowed(relay::BorrowedBytes borrowed);
  /// Measures the process, lets the relay shed clients, and renews its allowance (relay/memory.h).
  void keep_memory_bound();
  void arm_timer();

  void accept(io::Stream& stream, const ListenHandle& listener);
  void read_proxy_header(io::Stream& stream, const ListenHandle& listener);
  void shake_hands(io::Stream& stream, Arrival arrival);
  /// Returns nullptr if a reload has removed the pool since the client has arrived.
  const relay::PoolPlan* served_pool(const std::string& name) const;
  /// Like admit(), after a header or a handshake.
  relay::Session* admit_arrival(io::Stream& stream, const Arrival& arrival);
  static session::PeerAddress peer_of(io::Stream& stream);
  void bound_partial_records() const;
  /// Opens a session, or refuses the client and returns nullptr.
  relay::Session* admit(io::Stream& stream, cluster::PoolId pool, const std::string* address);
  relay::Session& open_session(io::Stream& stream, cluster::PoolId pool, uint64_t client_id,
                               const std::string* address);
  void import_client(TransferredClient& transferred);
  /// Both return nullptr if the client is closed.
  relay::Session* open_moved(TransferredClient& transferred);
  relay::Session* take_expected(const session::MovedClient& client);
  bool restore_tls(io::Stream& stream, const session::MovedClient& client);
  /// Takes the place of flush_session() while the session is expected.
  void flush_expected(relay::Session& session);
  void forget_expected(const relay::Session& session);
  void export_clients();
  void refuse(io::Stream& stream, cluster::PoolId pool, std::string_view redis_error,
              std::string_view memcached_error);
  void close_session(relay::Session& session);
  /// Closes a session that has no more to send, but not while its Stream::is_delivering().
  void close_when_delivered(relay::Session& session);
  void poll_deliveries();
  void open_link(link::Link& link);
  void on_dialed(cluster::BackendId backend, uint64_t opening, io::Stream* stream,
                 const base::Error& why);
  void lose_link(link::Link& link, relay::LinkLoss loss, const base::Error& why = {});
  void close_everything();

  const uint32_t number_;
  relay::ProcessFacts& facts_;
  Upcalls upcalls_;
  uv_loop_t loop_{};
  uv_prepare_t prepare_{};
  uv_timer_t timer_{};
  common::Mailbox mailbox_;
  io::ReadBuffer buffer_;
  ClientSide client_side_;
  BackendSide backend_side_;
  io::Dialer dialer_;
  relay::Relay relay_;
  relay::Core& core_ = relay_.core();
  const std::unique_ptr<Dialects> dialects_;
  FactsPublisher publisher_{core_.pools, core_.clients, facts_};
  WorkerFaults faults_{&loop_, core_};
  WorkerListeners listeners_{
      &loop_,        number_,
      client_side_,  buffer_,
      core_.clients, [this](io::Stream& stream, const ListenHandle& one) { accept(stream, one); }};
  io::TlsAcceptor handshakes_{&loop_, tls::Party::kClient, {}};
  io::ProxyHeaderReader proxy_headers_{&loop_, client_side_};
  common::Refusals refused_headers_{"PROXY protocol failed", {"header"}};
  std::unique_ptr<Export> export_;         // only after give_clients()
  std::map<uint64_t, Expected> expected_;  // by client id
  std::vector<link::Link*> flushing_links_;
  std::map<uint64_t, base::SlabId> delivering_;  // by client id
  std::thread thread_;

  base::Instant now_{};
  bool now_is_known_ = false;
  base::Instant timer_due_ = base::kNever;
  base::Instant next_trim_{};
  base::Instant next_delivery_poll_{};
  bool draining_ = false;
  bool told_drained_ = false;
  bool stopping_ = false;
};

}  // namespace quorate::worker
