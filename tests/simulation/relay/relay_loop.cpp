#include "tests/simulation/relay/relay_loop.h"

#include <algorithm>
#include <cstring>

#include "proxy/memcached/binary_dialect.h"
#include "proxy/memcached/text_dialect.h"
#include "proxy/redis/dialect.h"

namespace quorate::simulation {

using link::LinkKind;
using link::LinkState;
using relay::LinkLoss;
using relay::Session;

namespace {

constexpr size_t kReadAtOnce = limits::kReadBytes;
constexpr size_t kRoomForCarry = limits::kReadBytes;

size_t size_of(const std::vector<Socket::Span>& spans) {
  size_t size = 0;
  for (const auto& span : spans) size += span.size;
  return size;
}

std::vector<Socket::Span> spans_of(const base::ByteChain& chain, size_t max) {
  std::vector<Socket::Span> spans;
  for (const base::Chunk* c = chain.head(); c != nullptr && spans.size() < max; c = c->next) {
    spans.push_back({c->data() + c->begin, c->size()});
  }
  return spans;
}

std::vector<Socket::Span> spans_of(const link::Link& link, size_t max) {
  std::vector<Socket::Span> spans;
  link.visit_unsent([&](const char* bytes, size_t size) {
    spans.push_back({bytes, size});
    return spans.size() < max;
  });
  return spans;
}

std::shared_ptr<relay::ProcessFacts> with_fixed_nonces(std::shared_ptr<relay::ProcessFacts> facts) {
  facts->nonces = [](std::span<char> bytes) { std::ranges::fill(bytes, 'n'); };
  return facts;
}

}  // namespace

struct RelayLoop::Dialects {
  relay::Core& core;
  redis::RedisDialect redis{core};
  memcached::CacheReplicas replicas{core};
  memcached::DeleteFilter deletes{core, replicas};
  memcached::TextDialect text{core, replicas, deletes};
  memcached::BinaryDialect binary{core, replicas, deletes};

  explicit Dialects(relay::Core& of_relay) : core(of_relay) {}
};

RelayLoop::RelayLoop(uint64_t seed, std::shared_ptr<const relay::ServingPlan> plan,
                     std::shared_ptr<relay::ProcessFacts> facts, uint32_t worker)
    : shared_facts_(with_fixed_nonces(std::move(facts))),
      relay_(worker, seed, facts_),
      dialects_(std::make_unique<Dialects>(core_)),
      redis_(dialects_->redis) {
  facts_.version = "0.0.0";
  facts_.run_id = std::string(40, 'f');
  facts_.os = "none";
  facts_.process_id = 1;
  relay_.set_dialects({redis_, dialects_->text, dialects_->binary});
  core_.turn.set_wall_time(std::chrono::seconds(1'700'000'000));
  relay_.adopt(std::move(plan), now_);
  flush();
}

RelayLoop::~RelayLoop() = default;

void RelayLoop::advance_to(base::Instant now) {
  ASSERT(now >= now_);
  // The worker's timer counts whole milliseconds and waits at least 1 ms.
  while (core_.turn.next_deadline() <= now) {
    const auto due = std::max(core_.turn.next_deadline(), now_) + std::chrono::milliseconds(1);
    if (due > now) break;
    now_ = due;
    core_.turn.set_wall_time(core_.turn.wall_time() +
                             std::chrono::duration_cast<base::WallTime>(due - core_.turn.now()));
    relay_.on_time(now_);
    flush();
  }
  now_ = now;
}

Socket& RelayLoop::add_socket() {
  auto socket = std::make_unique<Socket>();
  socket->number = ++last_number_;
  return *sockets_.emplace(socket->number, std::move(socket)).first->second;
}

Socket* RelayLoop::socket(uint64_t number) {
  const auto found = sockets_.find(number);
  return found != sockets_.end() ? found->second.get() : nullptr;
}

void RelayLoop::forget(Socket& socket) {
  ASSERT(!socket.open);
  sockets_.erase(socket.number);
}

Socket& RelayLoop::accept(uint32_t pool) {
  Socket& socket = add_socket();
  Session& session = relay_.open_session(pool, ++last_client_id_, now_);
  socket.is_client = true;
  socket.session = session.id;
  socket.reading = true;
  session.io = &socket;
  return socket;
}

Socket* RelayLoop::connected(const Dial& dial) {
  link::Link* link = core_.backends.find_opening(dial.backend, dial.opening);
  if (link == nullptr) return nullptr;
  Socket& socket = add_socket();
  socket.link = link;
  link->bind_socket = [](link::Link& owner) { socket_of(owner).link = &owner; };
  socket.backend = dial.backend;
  socket.opening = dial.opening;
  link->io = &socket;
  relay_.on_link_connected(*link, now_);
  socket.reading = true;
  return &socket;
}

void RelayLoop::refused(const Dial& dial) {
  link::Link* link = core_.backends.find_opening(dial.backend, dial.opening);
  if (link != nullptr) relay_.on_link_closed(*link, LinkLoss::kRefused, now_);
}

// --- reading ---

bool RelayLoop::read(Socket& socket, size_t capped) {
  if (!socket.readable()) return false;
  if (!socket.to_relay.empty() && !socket.broken) {
    const size_t count = std::min({capped, kReadAtOnce, socket.to_relay.size()});
    std::string bytes = socket.to_relay.substr(0, count);
    socket.to_relay.erase(0, count);
    on_read(socket, std::move(bytes));
    return true;
  }
  socket.reading = false;
  if (!socket.is_client) {
    if (!socket.link->wants_close) lose_link(socket, LinkLoss::kClosed);
  } else {
    Session& session = *core_.clients.find(socket.session);
    if (socket.broken) {
      close_session(session);
    } else {
      relay_.on_client_end(session, now_);
    }
  }
  return true;
}

void RelayLoop::on_read(Socket& socket, std::string bytes) {
  Session* session = socket.is_client ? core_.clients.find(socket.session) : nullptr;
  link::Channel& channel =
      session != nullptr ? static_cast<link::Channel&>(*session) : *socket.link;
  if (session == nullptr && channel.wants_close) return;
  const size_t carried = channel.carry.size();
  ASSERT(carried <= kRoomForCarry);
  counters.carried += carried > 0 ? 1 : 0;
  // The block has its exact size and is freed after the read, so that ASan catches dangling views.
  const auto buffer = std::make_unique<char[]>(carried + bytes.size());
  if (carried > 0) std::memcpy(buffer.get(), channel.carry.data(), carried);
  std::memcpy(buffer.get() + carried, bytes.data(), bytes.size());
  const char* end = buffer.get() + carried + bytes.size();
  if (session != nullptr) {
    relay_.on_client_bytes(*session, buffer.get(), end, now_);
    if (!session->wants_reading) socket.reading = false;
  } else {
    link::Link& link = *socket.link;
    relay_.on_link_bytes(link, buffer.get(), end, now_);
    if (!link.wants_reading || link.wants_close) socket.reading = false;
  }
  if (core_.turn.has_borrowed()) write_borrowed();
}

void RelayLoop::write_borrowed() {
  const relay::BorrowedBytes borrowed = core_.turn.take_borrowed();
  link::Channel& channel =
      borrowed.session != nullptr ? static_cast<link::Channel&>(*borrowed.session) : *borrowed.link;
  ++counters.borrowed;
  if (channel.io == nullptr || socket_of(channel).is_writing()) {
    return core_.clients.keep_rest(borrowed, 0);
  }
  Socket& socket = socket_of(channel);
  std::vector<Socket::Span> spans;
  if (borrowed.session != nullptr) spans = spans_of(borrowed.session->output, kMaxBuffers);
  if (spans.size() == kMaxBuffers) return core_.clients.keep_rest(borrowed, 0);
  const size_t queued = size_of(spans);
  spans.push_back({borrowed.bytes, borrowed.size});
  if (socket.broken) return core_.clients.keep_rest(borrowed, 0);
  const size_t taken = try_write(socket, spans);
  const size_t of_borrowed = taken > queued ? taken - queued : 0;
  counters.through_kept += of_borrowed < borrowed.size ? 1 : 0;
  core_.clients.keep_rest(borrowed, of_borrowed);
  if (borrowed.session != nullptr && taken > 0) {
    relay_.on_client_sent(*borrowed.session, std::min(taken, queued), now_);
  }
}

// --- writing ---

size_t RelayLoop::try_write(Socket& socket, const std::vector<Socket::Span>& spans) {
  ASSERT(!socket.is_writing());
  size_t taken = 0;
  for (const auto& span : spans) {
    const size_t part = std::min(span.size, socket.room);
    socket.from_relay.append(span.bytes, part);
    if (socket.room != SIZE_MAX) socket.room -= part;
    taken += part;
    if (part < span.size) break;
  }
  return taken;
}

void RelayLoop::start_write(Socket& socket, const std::vector<Socket::Span>& spans, bool copy) {
  ASSERT(!socket.is_writing() && size_of(spans) > 0);
  socket.writing = spans;
  for (const auto& span : spans) socket.writing_copy.append(span.bytes, span.size);
  if (copy) {
    socket.owned = socket.writing_copy;
    socket.writing = {{socket.owned.data(), socket.owned.size()}};
  }
  socket.written = 0;
}

void RelayLoop::make_room(Socket& socket, size_t bytes) {
  socket.room = bytes > SIZE_MAX - socket.room ? SIZE_MAX : socket.room + bytes;
  if (socket.open && socket.is_writing()) go_on_writing(socket);
}

// Reads the bytes from their original addresses only now, as the kernel would.
void RelayLoop::go_on_writing(Socket& socket) {
  std::string bytes;
  for (const auto& span : socket.writing) bytes.append(span.bytes, span.size);
  ASSERT(bytes == socket.writing_copy);
  const size_t part = std::min(bytes.size() - socket.written, socket.room);
  socket.from_relay.append(bytes, socket.written, part);
  socket.written += part;
  if (socket.room != SIZE_MAX) socket.room -= part;
  if (socket.written < bytes.size()) return;
  socket.writing.clear();
  socket.writing_copy.clear();
  socket.owned.clear();
  if (socket.is_client) {
    Session& session = *core_.clients.find(socket.session);
    relay_.on_client_sent(session, bytes.size(), now_);
    core_.turn.attend(session);
  } else {
    core_.turn.attend(*socket.link);
  }
}

// --- the end of a turn ---

void RelayLoop::flush() {
  ++counters.flushes;
  do {
    while (redis_.quorum_driver().has_output()) {
      relay_.handle(core_.turn.now(), [this] { redis_.quorum_driver().pump(); });
    }
    relay_.before_writing();
    flush_links();
    std::vector<link::Link*> opening;
    opening.swap(core_.turn.links_to_open);
    for (link::Link* link : opening) {
      if (link->state() != LinkState::kConnecting) continue;
      dials_.push_back({link->backend(), link->opening(), link});
    }
    flush_sessions();
    if (core_.memory.must_measure()) keep_memory_bound();
  } while (core_.memory.must_measure() || !core_.turn.attention_links.empty() ||
           !core_.turn.attention_sessions.empty() || !core_.turn.links_to_open.empty() ||
           redis_.quorum_driver().has_output());
  for (const relay::LinkEvent& event : core_.turn.events) events.push_back(event);
  core_.turn.events.clear();
  // The only worker's answer is the complete answer.
  std::vector<relay::Gathering> gatherings;
  gatherings.swap(core_.turn.gatherings);
  for (const auto& gathering : gatherings) {
    session::ClientAnswer answer;
    relay_.handle(now_, [&] { answer = redis_.client_questions().answer(gathering.question); });
    relay_.handle(now_, [&] { redis_.client_questions().on_gathered(gathering, {answer}); });
  }
  if (!gatherings.empty()) flush();
}

void RelayLoop::keep_memory_bound() {
  facts_.memory.resident = std::exchange(next_resident_, 0);
  if (facts_.memory.is_tight() && relay_.on_memory_measured(now_)) flush_sessions();
  facts_.memory.resident = 0;
  relay_.renew_memory(now_);
}

void RelayLoop::measure(size_t resident) {
  next_resident_ = resident;
  core_.memory.measure_soon();
}

void RelayLoop::flush_links() {
  std::vector<link::Link*> links;
  links.swap(core_.turn.attention_links);
  for (link::Link* link : links) {
    link->listed = false;
    flush_link(*link);
  }
}

void RelayLoop::flush_sessions() {
  auto& attended = core_.turn.attention_sessions;
  for (uint32_t left = attended.size(); left > 0; --left) {
    Session* session = core_.clients.find(attended.front());
    attended.pop_front();
    if (session == nullptr) continue;
    session->listed = false;
    flush_session(*session);
  }
}

void RelayLoop::flush_link(link::Link& link) {
  if (link.io == nullptr) return;
  Socket& socket = socket_of(link);
  if (link.wants_close) {
    link.wants_close = false;
    link.io = nullptr;
    return close(socket);
  }
  if (link.state() == LinkState::kConnecting) return;
  while (!socket.is_writing() && link.unsent() > 0) {
    if (socket.broken) return lose_link(socket, LinkLoss::kClosed);
    const auto spans = spans_of(link, kMaxBuffers);
    const size_t offered = size_of(spans);
    const size_t taken = try_write(socket, spans);
    if (taken > 0) relay_.on_link_sent(link, taken, now_);
    if (taken == offered) continue;
    const auto rest = spans_of(link, kMaxBuffers);
    start_write(socket, rest, true);
    ++counters.link_writes;
    relay_.on_link_sent(link, size_of(rest), now_);
  }
  socket.reading = link.wants_reading;
}

void RelayLoop::flush_session(Session& session) {
  if (session.wants_close) return close_session(session);
  Socket& socket = socket_of(session);
  while (!socket.is_writing() && !session.output.empty()) {
    if (socket.broken) return close_session(session);
    const auto spans = spans_of(session.output, kMaxBuffers);
    const size_t offered = size_of(spans);
    const size_t taken = try_write(socket, spans);
    if (taken < offered) {
      if (taken > 0) relay_.on_client_sent(session, taken, now_);
      start_write(socket, spans_of(session.output, kMaxBuffers), false);
      ++counters.session_writes;
    } else {
      relay_.on_client_sent(session, taken, now_);
    }
  }
  if (session.must_close_now()) return close_session(session);
  socket.reading = session.wants_reading && !session.input_ended;
}

void RelayLoop::close(Socket& socket) {
  ASSERT(socket.open);
  socket.open = false;
  socket.reading = false;
  socket.link = nullptr;
  socket.writing.clear();
  socket.writing_copy.clear();
}

void RelayLoop::lose_link(Socket& socket, LinkLoss loss) {
  link::Link& link = *socket.link;
  link.io = nullptr;
  close(socket);
  relay_.on_link_closed(link, loss, now_);
}

void RelayLoop::close_session(Session& session) {
  if (session.io == nullptr) return relay_.on_unread(session, now_);
  Socket& socket = socket_of(session);
  relay_.on_client_closed(session, now_);
  close(socket);
}

// --- the whole relay ---

void RelayLoop::adopt(std::shared_ptr<const relay::ServingPlan> plan) {
  relay_.adopt(std::move(plan), now_);
}

void RelayLoop::drain() { relay_.drain(now_); }

// --- invariants between turns ---

void RelayLoop::check_invariants() {
  using session::Wait;
  std::map<const link::Link*, const Session*> lent;
  std::map<uint32_t, uint64_t> blocked;
  core_.clients.for_each([&](Session& session) {
    if (session.counts_as_blocked) ++blocked[session.pool];
    ASSERT(session.is_blocked() || !session.counts_as_blocked);
    if (session.dead) return;
    const uint32_t in_flight = session.slots.in_flight();
    const bool uploads =
        session.large != nullptr && session.large->sink == session::LargeInput::Sink::kLink;
    ASSERT(!session.runnable);
    const bool quietly = session.pin != nullptr && !session.pin->pendings().empty();
    ASSERT(session.wait != Wait::kAnswered || in_flight > 0 || quietly);
    ASSERT(session.wait != Wait::kPipeline || in_flight > 0);
    ASSERT(session.wait != Wait::kOutput || !session.output.empty());
    ASSERT(session.dump == nullptr || session.wait == Wait::kAnswered);
    ASSERT(session.wait == Wait::kNone || session.wait == Wait::kBlocked || session.closing ||
           !session.carry.empty() || session.large != nullptr || session.backlog != nullptr ||
           session.dump != nullptr || (session.wait == Wait::kAnswered && in_flight > 0));
    ASSERT(session.postponed == nullptr || session.wait == Wait::kAnswered);
    if (session.backlog != nullptr) {
      ASSERT(!session.backlog->empty() && session.carry.empty());
      ASSERT(session.wait != Wait::kNone || session.closing);
    }
    ASSERT(session.has_lent == (session.pin != nullptr || session.side != nullptr ||
                                session.tracking != nullptr || session.monitor != nullptr));
    session.for_each_lent([&](link::Link& own) {
      ASSERT(own.owner == session.id);
      if (&own != session.pin && &own != session.side) {
        ASSERT(own.kind() == LinkKind::kPinned);
        ASSERT(lent.emplace(&own, &session).second);
      }
    });
    if (session.monitor != nullptr) {
      for (const auto& feed : session.monitor->feeds) {
        ASSERT(feed.link->owner == session.id && lent.emplace(feed.link, &session).second);
      }
    }
    ASSERT(session.wait != Wait::kBlocked || in_flight > 0);
    ASSERT(session.blocked == nullptr || session.wait == Wait::kBlocked);
    const bool is_redis =
        session.flavor == link::Flavor::kResp2 || session.flavor == link::Flavor::kResp3;
    ASSERT(!is_redis ||
           session.restricted == (session.is_quorum() || !session.authenticated ||
                                  session.user != nullptr || session.transaction != nullptr ||
                                  session.in_subscriber_mode() || session.reads_replicas ||
                                  session.routes_keys || session.has_policies));
    ASSERT(!session.uses_other_pool() || session.blocked != nullptr);
    if (in_flight == 0) ASSERT(!session.slots.holds_any() && session.deferred == 0);
    if (session.side != nullptr) {
      ASSERT(session.side->owner == session.id && session.side->kind() == LinkKind::kSide);
      ASSERT(lent.emplace(session.side, &session).second);
      ASSERT(!session.side->pendings().empty() || uploads || session.wait == Wait::kQuestion ||
             session.wait == Wait::kBackend);
    }
    ASSERT(!session.holds_pin || session.pin != nullptr);
    if (session.pin != nullptr) {
      ASSERT(session.pin->owner == session.id && session.pin->kind() == LinkKind::kPinned);
      ASSERT(lent.emplace(session.pin, &session).second);
      ASSERT(!session.pin->pendings().empty() || uploads || session.holds_pin);
    }
    if (uploads) {
      ASSERT(session.large->link == session.side || session.large->link == session.pin ||
             session.tracking->find(*session.large->link) != nullptr);
    }
  });
  ASSERT(core_.pools[0].counters.blocked == blocked[0]);
  constexpr uint32_t kMaxBackends = 32;
  for (uint32_t id = 0; id < kMaxBackends; ++id) {
    link::Backend* backend = core_.backends.find(id);
    if (backend == nullptr) continue;
    uint64_t pendings = 0;
    uint64_t connected = 0;
    backend->for_each_link([&](link::Link& link) {
      pendings += link.pendings().size();
      if (link.is_for_busy_server()) return;
      connected += link.state() == LinkState::kReady || link.state() == LinkState::kRetiring;
      if (link.state() == LinkState::kClosed) ASSERT(link.pendings().empty());
      if (!link.is_lent()) {
        // The feed of a new primary may wait for the feed of the former one.
        ASSERT(link.wants_reading || (link.is_feed() && core_.primaries.is_in_shard(*backend)));
      } else if (!lent.contains(&link)) {
        ASSERT(link.owner == base::SlabId{} && link.wants_reading);
        ASSERT(link.carry.empty() || !link.sync.in_flight.empty() ||
               link.state() == LinkState::kHandshake);
        ASSERT(link.pendings().empty());
      }
    });
    ASSERT(backend->counters.in_flight == pendings);
    ASSERT(backend->counters.connected == connected);
  }
}

}  // namespace quorate::simulation
