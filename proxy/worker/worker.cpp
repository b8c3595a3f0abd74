#include "proxy/worker/worker.h"

#include <pthread.h>

#include <algorithm>
#include <cstring>
#include <string>

#include "consensus/base/release.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/clock.h"
#include "proxy/common/heap.h"
#include "proxy/memcached/binary_dialect.h"
#include "proxy/memcached/text_dialect.h"
#include "proxy/redis/dialect.h"

namespace quorate::worker {

using relay::BorrowedBytes;
using relay::LinkLoss;
using relay::Session;

namespace {

constexpr unsigned kMaxBuffers = 64;  // the most buffers in one write
/// While memory is tight but not full, the heap is trimmed at most this often.
constexpr base::Duration kTrimPause = std::chrono::milliseconds(10);
/// No event tells that a client has received what the kernel holds for it.
constexpr base::Duration kDeliveryPoll = std::chrono::milliseconds(50);

uv_buf_t buffer_of(const char* bytes, size_t size) {
  return uv_buf_init(const_cast<char*>(bytes), static_cast<unsigned>(size));
}

/// The pieces of one write.
class Gather {
 public:
  bool add(const char* bytes, size_t size) {
    buffers_[count_++] = buffer_of(bytes, size);
    size_ += size;
    return count_ < kMaxBuffers;
  }
  void add(const base::ByteChain& chain) {
    for (const base::Chunk* c = chain.head(); c != nullptr && count_ < kMaxBuffers; c = c->next) {
      add(c->data() + c->begin, c->size());
    }
  }
  void add(const link::Link& link) {
    link.visit_unsent([this](const char* bytes, size_t size) { return add(bytes, size); });
  }
  void add_first(const link::Link& link) {
    link.visit_unsent([this](const char* bytes, size_t size) {
      add(bytes, size);
      return false;
    });
  }
  bool is_full() const { return count_ == kMaxBuffers; }
  const uv_buf_t* buffers() const { return buffers_; }
  unsigned count() const { return count_; }
  size_t size() const { return size_; }

 private:
  uv_buf_t buffers_[kMaxBuffers];
  unsigned count_ = 0;
  size_t size_ = 0;
};

io::Stream& stream_of(link::Channel& channel) { return *static_cast<io::Stream*>(channel.io); }

/// `get` is uv_tcp_getpeername or uv_tcp_getsockname.
session::PeerAddress socket_address(io::Stream& stream, decltype(uv_tcp_getpeername)* get) {
  session::PeerAddress peer;
  if (!stream.is_tcp()) return peer;
  sockaddr_storage address{};
  int size = sizeof address;
  const auto* handle = reinterpret_cast<const uv_tcp_t*>(stream.handle());
  if (get(handle, reinterpret_cast<sockaddr*>(&address), &size) != 0) return peer;
  if (address.ss_family == AF_INET6) {
    const auto& v6 = reinterpret_cast<const sockaddr_in6&>(address);
    peer.ip_bytes = 16;
    std::memcpy(peer.ip.data(), &v6.sin6_addr, 16);
    peer.port = ntohs(v6.sin6_port);
  } else {
    const auto& v4 = reinterpret_cast<const sockaddr_in&>(address);
    peer.ip_bytes = 4;
    std::memcpy(peer.ip.data(), &v4.sin_addr, 4);
    peer.port = ntohs(v4.sin_port);
  }
  return peer;
}

}  // namespace

struct Worker::Dialects {
  relay::Core& core;
  redis::RedisDialect redis{core};
  redis::QuorumDriver& quorum = redis.quorum_driver();
  memcached::CacheReplicas replicas{core};
  memcached::DeleteFilter deletes{core, replicas};
  memcached::TextDialect text{core, replicas, deletes};
  memcached::BinaryDialect binary{core, replicas, deletes};
};

void Worker::read_clocks() {
  now_ = common::monotonic_now();
  now_is_known_ = true;
  core_.turn.set_wall_time(common::wall_now());
}

Worker::Worker(uint32_t number, uint64_t seed, relay::ProcessFacts& facts, Upcalls upcalls)
    : number_(number),
      facts_(facts),
      upcalls_(std::move(upcalls)),
      client_side_(*this),
      backend_side_(*this),
      dialer_(&loop_, backend_side_, buffer_),
      relay_(number, seed, facts),
      dialects_(new Dialects{core_}) {
  relay_.set_dialects({dialects_->redis, dialects_->text, dialects_->binary});
  core_.local_ip_of = [](const Session& session) {
    auto* stream = static_cast<io::Stream*>(session.io);
    return stream != nullptr ? socket_address(*stream, uv_tcp_getsockname).ip_text() : "";
  };
  ASSERT(uv_loop_init(&loop_) == 0);
  uv_prepare_init(&loop_, &prepare_);
  uv_timer_init(&loop_, &timer_);
  prepare_.data = timer_.data = this;
  mailbox_.open(&loop_);
}

Worker::~Worker() {
  join();
  if (!stopping_) {  // the worker was never started
    close_everything();
    run();
  }
  ASSERT(uv_loop_close(&loop_) == 0);
}

void Worker::start(std::shared_ptr<const relay::ServingPlan> plan,
                   const std::vector<ListenerConfig>& orders) {
  relay_.adopt(std::move(plan), common::monotonic_now());
  listeners_.set(orders);
  uv_prepare_start(&prepare_,
                   [](uv_prepare_t* handle) { static_cast<Worker*>(handle->data)->flush(); });
  thread_ = std::thread([this] {
    common::charge_allocations_to(&core_.memory.allowance());
    run();
    common::charge_allocations_to(nullptr);
  });
}

void Worker::run() {
  // `top -H` and debuggers show this name.
  ::pthread_setname_np(::pthread_self(), ("worker-" + std::to_string(number_)).c_str());
  uv_run(&loop_, UV_RUN_DEFAULT);
}

// --- from other threads ---

void Worker::adopt(std::shared_ptr<const relay::ServingPlan> plan,
                   std::vector<ListenerConfig> orders) {
  mailbox_.post([this, plan = std::move(plan), orders = std::move(orders)] {
    listeners_.set(orders);
    if (stopping_) return;
    relay_.adopt(plan, now());
    faults_.on_plan();
    flush();
  });
}

void Worker::inject(std::shared_ptr<const link::FaultTable> faults) {
  post_event([this, faults = std::move(faults)] { faults_.set_table(faults); });
}

void Worker::set_drain_stage(quorum::DrainStage drain_stage) {
  post_event([this, drain_stage] { dialects_->quorum.pools().set_drain_stage(drain_stage); });
}

void Worker::report_quiescence(quorum::OwnerWork work, std::function<void(bool)> answer) {
  mailbox_.post([this, work, answer = std::move(answer)] {
    answer(dialects_->quorum.pools().is_quiescent(work));
  });
}

void Worker::drain() {
  mailbox_.post([this] {
    draining_ = true;
    listeners_.close();
    proxy_headers_.close();
    handshakes_.close();
    relay_.drain(now());
  });
}

void Worker::stop() {
  mailbox_.post([this] { close_everything(); });
}

void Worker::close_everything() {
  if (std::exchange(stopping_, true)) return;
  listeners_.close();
  uv_close(reinterpret_cast<uv_handle_t*>(&timer_), nullptr);
  uv_prepare_stop(&prepare_);
  uv_close(reinterpret_cast<uv_handle_t*>(&prepare_), nullptr);
  mailbox_.close();
  dialer_.close();
  proxy_headers_.close();
  handshakes_.close();
  // Only streams are left, and a stream frees itself when it is closed.
  uv_walk(
      &loop_,
      [](uv_handle_t* handle, void*) {
        if (uv_is_closing(handle) == 0 &&
            (handle->type == UV_TCP || handle->type == UV_NAMED_PIPE)) {
          static_cast<io::Stream*>(handle->data)->close();
        }
      },
      nullptr);
}

void Worker::join() {
  if (thread_.joinable()) thread_.join();
}

void Worker::answer(session::ClientQuestion question,
                    std::function<void(session::ClientAnswer)> then) {
  mailbox_.post([this, question = std::move(question), then = std::move(then)] {
    session::ClientAnswer own;
    relay_.handle(now(), [&] { own = dialects_->redis.client_questions().answer(question); });
    then(std::move(own));
  });
}

void Worker::gathered(relay::Gathering gathering, std::vector<session::ClientAnswer> answers) {
  post_event([this, gathering = std::move(gathering), answers = std::move(answers)] {
    dialects_->redis.client_questions().on_gathered(gathering, answers);
  });
}

void Worker::take_forwards(std::vector<relay::Forward> forwards) {
  post_event([this, forwards = std::move(forwards)]() mutable {
    for (relay::Forward& forward : forwards) {
      relay::join(forward);
      dialects_->quorum.forwards().on_forward(forward);
      base::release(forward.bytes);
      forward.room.reset();
    }
  });
}

void Worker::take_invalidations(std::vector<relay::RemoteInvalidation> invalidations) {
  post_event([this, invalidations = std::move(invalidations)] {
    for (const relay::RemoteInvalidation& remote : invalidations)
      dialects_->redis.invalidation_queue().on_remote(remote);
  });
}

void Worker::lose_peer(cluster::SessionId session) {
  post_event([this, session] { dialects_->quorum.forwards().on_peer_lost(session); });
}

void Worker::avoid_peer(cluster::SessionId session) {
  post_event([this, session] { dialects_->quorum.forwards().on_peer_absent(session); });
}

void Worker::note_leaver(cluster::SessionId session) {
  mailbox_.post([this, session] { dialects_->quorum.pools().note_leaver(session); });
}

void Worker::take_backend_news(cluster::BackendId backend, relay::BackendNews news) {
  mailbox_.post([this, backend, news] { relay_.on_backend_news(backend, news, now()); });
}

void Worker::measure_memory() {
  mailbox_.post([this] { core_.memory.measure_soon(); });
}

void Worker::report(bool with_clients, std::function<void(relay::WorkerReport)> answer) {
  mailbox_.post([this, with_clients, answer = std::move(answer)] {
    relay::WorkerReport report;
    report.worker = number_;
    report.has_old_policies = relay_.has_old_policies();
    report.writes = relay_.writes();
    report.buffered_bytes = core_.chunks.bytes_in_use();
    const relay::ServingPlan& plan = core_.pools.plan();
    for (cluster::PoolId id = 0; id < plan.pools.size(); ++id) {
      if (plan.pools[id] == nullptr || plan.pools[id]->presence != relay::Presence::kServed)
        continue;
      relay::WorkerReport::Pool& pool = report.pools.emplace_back();
      pool.id = id;
      pool.counters = core_.pools[id].counters;
      if (const redis::QuorumPool* quorum_pool = dialects_->quorum.pools().find(id)) {
        const quorum::Coordinator& coordinator = quorum_pool->coordinator;
        pool.replication = coordinator.counters();
        pool.alarms = coordinator.alarms();
        pool.owned_slots = coordinator.owned_slots();
        pool.sweep = coordinator.sweep_progress();
      }
      if (number_ == 0 && plan.pools[id]->replays_deletes())
        pool.counters.kept_deletes = facts_.kept_deletes->count_keys(id);
    }
    if (with_clients) {
      core_.clients.for_each([&report](const Session& session) { report.add_client(session); });
    }
    for (cluster::BackendId id = 0; id < plan.backends.size(); ++id) {
      const link::Backend* backend = core_.backends.find(id);
      if (plan.backends[id] == nullptr || backend == nullptr) continue;
      report.backends.push_back({.id = id,
                                 .down = backend->down(),
                                 .counters = backend->counters,
                                 .server_version = backend->server_version,
                                 .last_refusal = backend->last_refusal});
    }
    answer(std::move(report));
  });
}

void Worker::report_samples(std::function<void(std::vector<relay::Sample>)> answer) {
  post_event([this, answer = std::move(answer)] { answer(core_.meter.take_samples()); });
}

void Worker::report_workloads(std::function<void(relay::Workloads)> answer) {
  post_event([this, answer = std::move(answer)] { answer(core_.meter.take_workloads()); });
}

void Worker::report_recorded(uint64_t drill, std::function<void(relay::RecordedPools)> answer) {
  mailbox_.post(
      [this, drill, answer = std::move(answer)] { answer(relay_.record_traffic(drill, now())); });
}

// --- clients ---

void Worker::accept(io::Stream& stream, const ListenHandle& listener) {
  facts_.connections_received.fetch_add(1, std::memory_order_relaxed);
  if (listener.config.is_load_balancer && listener.config.is_load_balancer(stream.peer_ip()))
    return read_proxy_header(stream, listener);
  if (listener.config.tls)
    return shake_hands(stream, {*core_.pools[listener.config.pool].plan, listener});
  Session* session = admit(stream, listener.config.pool, listener.address);
  if (session != nullptr && listener.config.is_sentinel_port) session->limit_to_sentinel();
}

session::PeerAddress Worker::peer_of(io::Stream& stream) {
  return socket_address(stream, uv_tcp_getpeername);
}

Session* Worker::admit(io::Stream& stream, cluster::PoolId pool, const std::string* address) {
  const relay::PoolPlan& plan = *core_.pools[pool].plan;
  if (facts_.memory.is_exhausted()) {
    refuse(stream, pool, "-OOM the proxy is at max_memory\r\n",
           "SERVER_ERROR out of memory: the proxy is at max_memory\r\n");
    return nullptr;
  }
  auto& clients = facts_.pool_clients[pool];
  if (clients.fetch_add(1, std::memory_order_relaxed) >= plan.limits.max_clients) {
    clients.fetch_sub(1, std::memory_order_relaxed);
    refuse(stream, pool, "-ERR max number of clients reached\r\n",
           "ERROR Too many open connections\r\n");
    return nullptr;
  }
  const uint64_t id = facts_.next_client_id.fetch_add(1, std::memory_order_relaxed);
  return &open_session(stream, pool, id, address);
}

Session& Worker::open_session(io::Stream& stream, cluster::PoolId pool, uint64_t client_id,
                              const std::string* address) {
  const auto keepalive =
      std::chrono::duration_cast<std::chrono::seconds>(core_.pools[pool].plan->limits.keepalive);
  stream.tune(static_cast<unsigned>(keepalive.count()));
  Session& session = relay_.open_session(pool, client_id, now());
  session.listener = address;
  session.peer = peer_of(stream);
  session.io = &stream;
  stream.owner = &session;
  faults_.on_client(session);
  stream.want_reading(true);
  return session;
}

void Worker::refuse(io::Stream& stream, cluster::PoolId pool, std::string_view redis_error,
                    std::string_view memcached_error) {
  relay::PoolRuntime& runtime = core_.pools[pool];
  ++runtime.counters.clients_refused;
  const std::string_view text =
      runtime.plan->protocol == cluster::Protocol::kRedis ? redis_error : memcached_error;
  const uv_buf_t buffer = buffer_of(text.data(), text.size());
  stream.try_write(&buffer, 1);
  stream.close();
}

void Worker::close_session(Session& session) {
  if (session.io == nullptr) return relay_.on_unread(session, now());
  if (session.is_expected) forget_expected(session);
  io::Stream& stream = stream_of(session);
  facts_.pool_clients[session.listener_pool].fetch_sub(1, std::memory_order_relaxed);
  relay_.on_client_closed(session, now());
  stream.close();
}

void Worker::close_when_delivered(Session& session) {
  io::Stream& stream = stream_of(session);
  if (!stream.is_delivering()) return close_session(session);
  stream.want_reading(false);
  delivering_.emplace(session.client_id, session.id);
  core_.turn.wake_in(kDeliveryPoll);
}

void Worker::poll_deliveries() {
  if (delivering_.empty()) return;
  if (now() < next_delivery_poll_) return core_.turn.wake_at(next_delivery_poll_);
  next_delivery_poll_ = now() + kDeliveryPoll;
  for (const auto& [client, id] : std::exchange(delivering_, {})) {
    if (Session* session = core_.clients.find(id)) core_.turn.attend(*session);
  }
}

void Worker::ClientSide::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& session = *static_cast<Session*>(stream.owner);
  worker_.relay_.on_client_bytes(session, session.carry.put_before(bytes), bytes + count,
                                 worker_.now());
  // Reading stops at once, because libuv would read again before the flush.
  if (!session.wants_reading) [[unlikely]]
    stream.want_reading(false);
  stream.read_in_bulk(session.large != nullptr);
  if (worker_.core_.turn.has_borrowed()) [[unlikely]] {
    worker_.write_borrowed(worker_.core_.turn.take_borrowed());
  }
  if (worker_.core_.memory.must_measure()) [[unlikely]]
    worker_.flush();
}

void Worker::ClientSide::on_end(io::Stream& stream, int status) {
  auto& session = *static_cast<Session*>(stream.owner);
  if (status == UV_EOF) return worker_.relay_.on_client_end(session, worker_.now());
  worker_.close_session(session);
}

void Worker::ClientSide::on_written(io::Stream& stream, size_t count) {
  auto& session = *static_cast<Session*>(stream.owner);
  session.is_flushing = false;
  worker_.relay_.on_client_sent(session, count, worker_.now());
  worker_.core_.turn.attend(session);
}

// --- backends ---

void Worker::open_link(link::Link& link) {
  const relay::BackendPlan& backend = core_.backends.plan_of(link.backend());
  const relay::PoolPlan& pool = *core_.backends.pool_of(link).plan;
  dialer_.dial_backend(
      client::endpoint_of(backend), pool.limits.connect_timeout,
      [this, id = backend.id, opening = link.opening()](
          io::Stream* stream, const base::Error& why) { on_dialed(id, opening, stream, why); },
      // The attempt of a closed link must not keep its socket for so long.
      [this, id = backend.id, opening = link.opening()] {
        const link::Link* waiting = core_.backends.find_opening(id, opening);
        if (waiting == nullptr) return base::Duration::zero();
        return waiting->times.opened + core_.backends.of(*waiting).limits().busy_timeout -
               common::monotonic_now();
      });
}

void Worker::on_dialed(cluster::BackendId backend, uint64_t opening, io::Stream* stream,
                       const base::Error& why) {
  // The link may have been closed during the attempt, or even opened again.
  link::Link* link = core_.backends.find_opening(backend, opening);
  if (link == nullptr) {
    if (stream != nullptr) stream->close();
    return;
  }
  if (stream == nullptr) return lose_link(*link, LinkLoss::kRefused, why);
  const auto keepalive = std::chrono::duration_cast<std::chrono::seconds>(
      core_.backends.pool_of(*link).plan->limits.keepalive);
  stream->tune(static_cast<unsigned>(keepalive.count()));
  link->io = stream;
  link->bind_socket = [](link::Link& owner) { stream_of(owner).owner = &owner; };
  link->bind_socket(*link);
  relay_.on_link_connected(*link, now());
  stream->want_reading(true);
}

void Worker::lose_link(link::Link& link, LinkLoss loss, const base::Error& why) {
  // In TLS 1.3, a server refuses our certificate only when the greeting is under way.
  if (why.kind == base::ErrorKind::kTls &&
      (link.io == nullptr || link.state() == link::LinkState::kHandshake)) {
    core_.backends.of(link).last_refusal = why.text;
    loss = LinkLoss::kGreeting;
  }
  if (link.io != nullptr) {
    stream_of(link).close();
    link.io = nullptr;
  }
  relay_.on_link_closed(link, loss, now());
}

void Worker::BackendSide::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& link = *static_cast<link::Link*>(stream.owner);
  // This socket is closed at the end of the turn, and the link may already have a new owner.
  if (link.wants_close) [[unlikely]]
    return stream.want_reading(false);
  worker_.relay_.on_link_bytes(link, link.carry.put_before(bytes), bytes + count, worker_.now());
  if (!link.wants_reading || link.wants_close) [[unlikely]]
    stream.want_reading(false);
  stream.read_in_bulk(link.framer.in_large_reply());
  if (worker_.core_.turn.has_borrowed()) [[unlikely]] {
    worker_.write_borrowed(worker_.core_.turn.take_borrowed());
  }
  if (worker_.core_.memory.must_measure()) [[unlikely]]
    worker_.flush();
}

void Worker::BackendSide::on_end(io::Stream& stream, int status) {
  auto& link = *static_cast<link::Link*>(stream.owner);
  if (!link.wants_close)
    worker_.lose_link(link, LinkLoss::kClosed, client::why_server_ended(stream, status));
}

void Worker::BackendSide::on_written(io::Stream& stream, size_t) {
  worker_.core_.turn.attend(*static_cast<link::Link*>(stream.owner));
}

// --- the flush: once per turn ---

void Worker::flush() {
  do {
    while (dialects_->quorum.has_output()) {
      relay_.handle(core_.turn.now(), [this] { dialects_->quorum.pump(); });
    }
    relay_.before_writing();
    auto& opening = core_.turn.links_to_open;
    flush_links();  // a link that was given up closes its old socket before it opens a new one
    if (!opening.empty()) [[unlikely]] {
      std::vector<link::Link*> links;
      links.swap(opening);
      for (link::Link* link : links) {
        if (link->state() == link::LinkState::kConnecting) open_link(*link);
      }
    }
    flush_sessions();
    if (core_.memory.must_measure()) [[unlikely]]
      keep_memory_bound();
  } while (core_.memory.must_measure() || !core_.turn.attention_links.empty() ||
           !core_.turn.attention_sessions.empty() || !core_.turn.links_to_open.empty() ||
           dialects_->quorum.has_output());
  if (!core_.turn.events.empty()) [[unlikely]]
    upcalls_.on_link_events(number_, std::exchange(core_.turn.events, {}));
  for (auto& gathering : core_.turn.gatherings) {
    upcalls_.on_gathering(number_, std::move(gathering));
  }
  core_.turn.gatherings.clear();
  if (!core_.turn.forwards.empty()) [[unlikely]] {
    upcalls_.on_forwards(std::exchange(core_.turn.forwards, {}));
    core_.turn.forwards.reserve(relay::kUsualForwards);
  }
  if (!core_.turn.invalidations.empty()) [[unlikely]]
    upcalls_.on_invalidations(std::exchange(core_.turn.invalidations, {}));
  if (!core_.turn.slot_requests.empty()) [[unlikely]]
    upcalls_.on_slot_requests(std::exchange(core_.turn.slot_requests, {}));
  publisher_.publish();
  arm_timer();
  now_is_known_ = false;
  if (draining_ && !told_drained_ && core_.clients.count() == 0) [[unlikely]] {
    told_drained_ = true;
    upcalls_.on_drained(number_);
  }
}

void Worker::flush_links() {
  flushing_links_.swap(core_.turn.attention_links);
  for (link::Link* link : flushing_links_) {
    link->listed = false;
    flush_link(*link);
  }
  flushing_links_.clear();
}

void Worker::flush_sessions() {
  auto& attended = core_.turn.attention_sessions;
  for (uint32_t left = attended.size(); left > 0; --left) {  // new entries wait for the next pass
    Session* session = core_.clients.find(attended.front());
    attended.pop_front();
    if (session == nullptr) continue;
    session->listed = false;
    flush_session(*session);
  }
}

void Worker::flush_link(link::Link& link) {
  if (link.io == nullptr) return;
  io::Stream& stream = stream_of(link);
  if (link.wants_close) {
    link.wants_close = false;
    if (std::exchange(link.wants_reset, false)) stream.reset_at_close();
    stream.close();
    link.io = nullptr;
    return;
  }
  if (link.state() == link::LinkState::kConnecting) return;
  while (!stream.is_writing() && link.unsent() > 0) {
    Gather gather;
    gather.add(link);
    const ssize_t written = stream.try_write(gather.buffers(), gather.count());
    if (written < 0) return lose_link(link, LinkLoss::kClosed);
    if (written > 0) relay_.on_link_sent(link, static_cast<size_t>(written), now());
    if (static_cast<size_t>(written) == gather.size()) continue;
    // The socket is full. Bytes given to libuv may leave at any time, so they count as sent. libuv
    // gets a copy of only one piece, and the end of that write signals that there is room again.
    Gather rest;
    rest.add_first(link);
    if (stream.start_write(rest.buffers(), rest.count(), true) != 0) {
      return lose_link(link, LinkLoss::kClosed);
    }
    relay_.on_link_sent(link, rest.size(), now());
  }
  stream.want_reading(link.wants_reading);
}

[[gnu::always_inline]] inline void Worker::flush_session(Session& session) {
  if (session.wants_close) return close_session(session);
  if (session.is_expected) [[unlikely]]
    return flush_expected(session);
  io::Stream& stream = stream_of(session);
  while (!stream.is_writing() && !session.output.empty()) {
    Gather gather;
    gather.add(session.output);
    const ssize_t written = stream.try_write(gather.buffers(), gather.count());
    if (written < 0) return close_session(session);
    if (static_cast<size_t>(written) < gather.size()) {
      if (written > 0) relay_.on_client_sent(session, static_cast<size_t>(written), now());
      Gather rest;
      rest.add(session.output);
      if (stream.start_write(rest.buffers(), rest.count(), false) != 0) {
        return close_session(session);
      }
    } else {
      relay_.on_client_sent(session, static_cast<size_t>(written), now());
    }
  }
  if (stream.is_writing()) [[unlikely]]
    session.is_flushing = true;
  if (session.must_close_now()) return close_when_delivered(session);
  stream.want_reading(session.wants_reading && !session.input_ended);
}

// Writes a large piece straight from the read buffer, behind the unsent bytes of its target. The
// bytes that the socket does not take are copied to the target's queue.
void Worker::write_borrowed(BorrowedBytes borrowed) {
  link::Channel& channel = borrowed.session != nullptr
                               ? static_cast<link::Channel&>(*borrowed.session)
                               : static_cast<link::Channel&>(*borrowed.link);
  io::Stream* stream = static_cast<io::Stream*>(channel.io);
  if (stream == nullptr || stream->is_writing()) return core_.clients.keep_rest(borrowed, 0);
  Gather gather;
  if (borrowed.session != nullptr) gather.add(borrowed.session->output);
  if (gather.is_full()) return core_.clients.keep_rest(borrowed, 0);
  const size_t queued = gather.size();
  gather.add(borrowed.bytes, borrowed.size);
  const ssize_t result = stream->try_write(gather.buffers(), gather.count());
  if (result < 0)
    return core_.clients.keep_rest(borrowed, 0);  // the flush fails too, and closes the socket
  const size_t written = static_cast<size_t>(result);
  core_.clients.keep_rest(borrowed, written > queued ? written - queued : 0);
  if (borrowed.session != nullptr && written > 0) {
    relay_.on_client_sent(*borrowed.session, std::min(written, queued), now());
  }
}

void Worker::keep_memory_bound() {
  relay::MemoryBudget& budget = facts_.memory;
  const auto trim_and_measure = [&] {
    core_.chunks.release_free();
    core_.joins.release_unused();
    common::trim_heap();
    budget.resident = common::resident_bytes();
    next_trim_ = common::monotonic_now() + kTrimPause;
  };
  read_clocks();
  budget.resident = common::resident_bytes();
  if (budget.is_tight()) {
    // Free memory is resident too, and no client must be shed for that.
    if (now() >= next_trim_ || budget.use() > budget.full_mark()) {
      trim_and_measure();
      if (relay_.on_memory_measured(now())) {
        flush_sessions();
        trim_and_measure();
      }
    } else {
      core_.memory.measure_at(next_trim_);
    }
  }
  if (std::exchange(core_.turn.wants_others_to_measure, false)) upcalls_.on_tight_memory(number_);
  // A worker that stands still does not grow, and leaves its core to the worker that has to shed.
  const base::Instant until = std::exchange(core_.turn.stands_still_until, {});
  if (until > now()) return std::this_thread::sleep_for(until - now());
  relay_.renew_memory(now());
}

void Worker::arm_timer() {
  const base::Instant due = core_.turn.next_deadline();
  if (due >= timer_due_) return;  // the timer fires earlier, and is set again then
  timer_due_ = due;
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(due - common::monotonic_now());
  uv_update_time(&loop_);
  uv_timer_start(
      &timer_,
      [](uv_timer_t* handle) {
        auto& worker = *static_cast<Worker*>(handle->data);
        worker.timer_due_ = base::kNever;
        worker.relay_.on_time(worker.now());
        worker.poll_deliveries();
        auto reports = std::exchange(worker.core_.turn.limit_reports, {});
        if (!reports.empty()) worker.upcalls_.on_limit_reports(std::move(reports));
        for (const relay::FinishedExit& exit : worker.relay_.take_finished_exits()) {
          worker.upcalls_.on_exit_finished(exit);
        }
      },
      static_cast<uint64_t>(std::max<int64_t>(wait.count(), 1)), 0);
}

}  // namespace quorate::worker
