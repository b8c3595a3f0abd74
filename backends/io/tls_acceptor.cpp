#include "backends/io/tls_acceptor.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <utility>

#include "backends/io/handshaker.h"
#include "backends/tls/tally.h"
#include "consensus/base/limits.h"

namespace quorate::io {

namespace {

using namespace std::chrono_literals;

/// OpenSSL's state takes about this much, and for a hostile client up to twice as much.
constexpr size_t kStateBytes = 48 * limits::kKiB;
/// An honest client seldom holds more input.
constexpr size_t kUsualInput = 8 * limits::kKiB;
/// An honest handshake seldom takes more steps. A hostile one can take thousands.
constexpr uint32_t kUsualSteps = 16;
/// If no more handshakes may begin, one that has lasted this long gives its place to a newcomer.
/// With few places, the wait must be shorter, or a trickle of connections would keep them all.
constexpr base::Duration grace_with(size_t places) {
  return std::clamp<base::Duration>(static_cast<int64_t>(places) * 500us, 250ms, 1s);
}

/// A connection that has waited longer is part of a crowd. It only takes a free place, so that a
/// crowd of honest but slow clients does not push itself out.
constexpr base::Duration kNewcomer = 2s;
constexpr base::Duration kLongestWork = 5ms;
constexpr uint64_t kTickMs = 100;

base::Instant handshakes_now() {
  return base::Instant(base::Duration(static_cast<int64_t>(uv_hrtime())));
}

std::atomic<uint32_t>& connections_of(tls::Party party) {
  static std::array<std::atomic<uint32_t>, tls::kPartyNames.size()> counts;
  return counts[static_cast<size_t>(party)];
}

tls::Failure overload() {
  return {tls::Reason::kOverload, "too many handshakes at once: the slowest was closed"};
}

template <class Handle>
void close_handle(Handle*& handle) {
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(handle, nullptr)),
           [](uv_handle_t* gone) { delete reinterpret_cast<Handle*>(gone); });
}

}  // namespace

struct TlsAcceptor::Connection {
  Connection(TlsAcceptor& host, Stream& stream, const tls::Choice& choice)
      : shaker(stream, [&host, this] { host.on_event(*this); }, choice, host.party_) {}

  Handshaker shaker;
  std::string_view plain_refusal;
  Done done;
  const base::Instant accepted = handshakes_now();
  std::list<Connection>::iterator self;
  Queue* line = nullptr;  // new_, ready_ or slow_
  Queue::iterator place;
  Queue::iterator place_in_begun;
  base::Instant since{};  // the arrival of the first record, and later the first step
  uint32_t steps = 0;
  size_t input = 0;  // as counted in input_
};

TlsAcceptor::TlsAcceptor(uv_loop_t* loop, tls::Party party, HandshakeLimits limits)
    : loop_(loop), party_(party), limits_(limits) {}

TlsAcceptor::~TlsAcceptor() = default;

void TlsAcceptor::set_limits(HandshakeLimits limits) { limits_ = limits; }

void TlsAcceptor::accept(Stream& stream, const tls::Choice& choice, std::string_view plain_refusal,
                         Done done) {
  if (is_closed_) return stream.close();
  if (timer_ == nullptr) {
    uv_timer_init(loop_, timer_ = new uv_timer_t);
    uv_idle_init(loop_, idle_ = new uv_idle_t);
    timer_->data = idle_->data = this;
  }
  make_room(stream);
  ++connections_of(party_);
  Connection& connection = connections_.emplace_back(*this, stream, choice);
  connection.plain_refusal = plain_refusal;
  connection.done = std::move(done);
  connection.self = std::prev(connections_.end());
  if (uv_is_active(reinterpret_cast<uv_handle_t*>(timer_)) != 0) return;
  uv_timer_start(
      timer_, [](uv_timer_t* timer) { static_cast<TlsAcceptor*>(timer->data)->tick(); }, kTickMs,
      kTickMs);
}

void TlsAcceptor::make_room(Stream& newcomer) {
  // The kernel gives the lowest free number, so the number says how many descriptors are in use.
  const int number = newcomer.descriptor();
  const base::Instant now = handshakes_now();
  if (number >= limits_.high_descriptor) {
    const auto excess = static_cast<size_t>(number - limits_.high_descriptor);
    scarce_max_ = connections_.size() - std::min(connections_.size(), excess);
    scarce_until_ = now + limits_.timeout;
  }
  const auto is_full = [&] {
    return connections_of(party_) >= limits_.max ||
           (now < scarce_until_ && connections_.size() >= scarce_max_);
  };
  // A loop keeps a few connections, also if others have used up a limit.
  const size_t kept = std::min(limits_.max / 16, 64U);
  while (connections_.size() > kept && is_full()) fail(connections_.front(), overload());
}

void TlsAcceptor::close() {
  is_closed_ = true;
  while (!connections_.empty()) remove(connections_.front());
  if (timer_ == nullptr) return;
  close_handle(timer_);
  close_handle(idle_);
}

void TlsAcceptor::on_event(Connection& connection) {
  if (connection.shaker.is_lost()) {
    // A load balancer that only tests the port is no failure.
    if (connection.shaker.has_heard()) connection.shaker.step();
    return remove(connection);
  }
  enqueue(connection);
  count_input(connection);
  while (input_ > limits_.bytes / 4 && connections_.size() > 1) {
    const auto large = std::ranges::find_if(
        connections_, [](const Connection& one) { return one.input > kUsualInput; });
    fail(large != connections_.end() ? *large : connections_.front(), overload());
  }
}

void TlsAcceptor::count_input(Connection& connection) {
  const size_t size = connection.shaker.handshake().input().capacity();
  input_ += size - std::exchange(connection.input, size);
}

void TlsAcceptor::enqueue(Connection& connection) {
  if (connection.line != nullptr || !connection.shaker.can_step()) return;
  connection.line = connection.steps == 0            ? &new_
                    : connection.steps < kUsualSteps ? &ready_
                                                     : &slow_;
  connection.place = connection.line->insert(connection.line->end(), &connection);
  if (connection.steps == 0) connection.since = handshakes_now();
  wake();
}

void TlsAcceptor::dequeue(Connection& connection) {
  if (connection.line != nullptr) std::exchange(connection.line, nullptr)->erase(connection.place);
}

void TlsAcceptor::fail(Connection& connection, const tls::Failure& failure) {
  connection.shaker.give_up(failure);
  remove(connection);
}

void TlsAcceptor::remove(Connection& connection) {
  dequeue(connection);
  if (connection.steps > 0) begun_.erase(connection.place_in_begun);
  input_ -= connection.input;
  --connections_of(party_);
  connections_.erase(connection.self);
}

void TlsAcceptor::tick() {
  const base::Instant now = handshakes_now();
  while (!connections_.empty() && now - connections_.front().accepted >= limits_.timeout) {
    fail(connections_.front(), {tls::Reason::kTimeout, "the handshake did not end in time"});
  }
  if (connections_.empty()) uv_timer_stop(timer_);
  if (!new_.empty()) wake();
}

void TlsAcceptor::wake() {
  uv_idle_start(idle_, [](uv_idle_t* idle) { static_cast<TlsAcceptor*>(idle->data)->work(); });
}

/// Runs once in each turn of the loop, which does not sleep meanwhile.
void TlsAcceptor::work() {
  base::Instant now = handshakes_now();
  const base::Duration others_took =
      worked_until_ == base::Instant{} ? base::Duration{} : now - worked_until_;
  const base::Instant until = now + std::min(others_took, kLongestWork);
  do {
    Connection* const connection = next_to_step(now);
    if (connection == nullptr) break;
    step(*connection);
    now = handshakes_now();
  } while (now < until);
  if (is_closed_) return;
  const bool has_work = next_to_step(now) != nullptr;
  worked_until_ = has_work ? now : base::Instant{};
  if (!has_work) uv_idle_stop(idle_);
}

TlsAcceptor::Connection* TlsAcceptor::next_to_step(base::Instant now) {
  if (!ready_.empty()) return ready_.front();
  if (Connection* const newest = next_to_begin(now)) return newest;
  return slow_.empty() ? nullptr : slow_.front();
}

TlsAcceptor::Connection* TlsAcceptor::next_to_begin(base::Instant now) {
  if (new_.empty()) return nullptr;
  if (begun_.size() > limits_.bytes / 4 * 3 / kStateBytes) {
    Connection& slowest = *begun_.front();
    if (now - slowest.since < grace_with(begun_.size()) || now - new_.back()->since > kNewcomer)
      return nullptr;
    fail(slowest, overload());
  }
  return new_.back();
}

void TlsAcceptor::step(Connection& connection) {
  dequeue(connection);
  if (connection.steps++ == 0) {
    connection.place_in_begun = begun_.insert(begun_.end(), &connection);
    connection.since = handshakes_now();
  }
  const Handshaker::Outcome outcome = connection.shaker.step(connection.plain_refusal);
  if (outcome == Handshaker::Outcome::kFailed) return remove(connection);
  if (outcome == Handshaker::Outcome::kGoesOn) {
    count_input(connection);
    return enqueue(connection);
  }
  const Handshaker::Secured secured = connection.shaker.finish();
  const Done done = std::move(connection.done);
  remove(connection);
  done(secured.stream, secured.peer);
  secured.stream.deliver(secured.early);
}

}  // namespace quorate::io
