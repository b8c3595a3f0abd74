#include "backends/io/handshakes.h"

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
/// If no more handshakes may begin, one that has lasted this long gives its place to a newcomer.
/// Few places must change hands faster, or a trickle of strangers would keep them all.
constexpr base::Duration grace_with(size_t places) {
  return std::clamp<base::Duration>(static_cast<int64_t>(places) * 500us, 250ms, 1s);
}

/// A guest that has waited longer is part of a crowd. It only takes a free place, so that a crowd
/// of honest but slow clients does not push itself out.
constexpr base::Duration kNewcomer = 2s;
constexpr base::Duration kLongestWork = 5ms;
constexpr uint64_t kTickMs = 100;

base::Instant handshakes_now() {
  return base::Instant(base::Duration(static_cast<int64_t>(uv_hrtime())));
}

std::atomic<uint32_t>& guests_of(tls::Party party) {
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

struct Handshakes::Guest {
  Guest(Handshakes& host, Stream& stream, const tls::Choice& choice)
      : shaker(
            stream, [&host, this] { host.on_event(*this); }, choice, host.party_) {}

  Handshaker shaker;
  std::string_view plain_refusal;
  Done done;
  const base::Instant accepted = handshakes_now();
  std::list<Guest>::iterator self;
  Line* line = nullptr;  // new_ or ready_
  Line::iterator place;
  Line::iterator place_in_begun;
  base::Instant since{};  // the arrival of the first record, and later the first step
  bool has_begun = false;
  size_t input = 0;  // as counted in input_
};

Handshakes::Handshakes(uv_loop_t* loop, tls::Party party, HandshakeLimits limits)
    : loop_(loop), party_(party), limits_(limits) {}

Handshakes::~Handshakes() = default;

void Handshakes::set_limits(HandshakeLimits limits) { limits_ = limits; }

void Handshakes::accept(Stream& stream, const tls::Choice& choice, std::string_view plain_refusal,
                        Done done) {
  if (is_closed_) return stream.close();
  if (timer_ == nullptr) {
    uv_timer_init(loop_, timer_ = new uv_timer_t);
    uv_idle_init(loop_, idle_ = new uv_idle_t);
    timer_->data = idle_->data = this;
  }
  make_room(stream);
  ++guests_of(party_);
  Guest& guest = guests_.emplace_back(*this, stream, choice);
  guest.plain_refusal = plain_refusal;
  guest.done = std::move(done);
  guest.self = std::prev(guests_.end());
  if (uv_is_active(reinterpret_cast<uv_handle_t*>(timer_)) != 0) return;
  uv_timer_start(
      timer_, [](uv_timer_t* timer) { static_cast<Handshakes*>(timer->data)->tick(); }, kTickMs,
      kTickMs);
}

void Handshakes::make_room(Stream& newcomer) {
  // The kernel gives the lowest free number, so the number says how many descriptors are in use.
  uv_os_fd_t number = -1;
  uv_fileno(reinterpret_cast<uv_handle_t*>(newcomer.handle()), &number);
  const base::Instant now = handshakes_now();
  if (number >= limits_.high_descriptor) {
    const auto excess = static_cast<size_t>(number - limits_.high_descriptor);
    scarce_most_ = guests_.size() - std::min(guests_.size(), excess);
    scarce_until_ = now + limits_.timeout;
  }
  const auto is_full = [&] {
    return guests_of(party_) >= limits_.most ||
           (now < scarce_until_ && guests_.size() >= scarce_most_);
  };
  // A loop keeps a few guests, also if others have used up a limit.
  const size_t kept = std::min(limits_.most / 16, 64U);
  while (guests_.size() > kept && is_full()) fail(guests_.front(), overload());
}

void Handshakes::close() {
  is_closed_ = true;
  while (!guests_.empty()) remove(guests_.front());
  if (timer_ == nullptr) return;
  close_handle(timer_);
  close_handle(idle_);
}

void Handshakes::on_event(Guest& guest) {
  if (guest.shaker.is_lost()) {
    // A load balancer that only tests the port is no failure.
    if (guest.shaker.has_heard()) guest.shaker.step();
    return remove(guest);
  }
  line_up(guest);
  count_input(guest);
  while (input_ > limits_.bytes / 4 && guests_.size() > 1) {
    const auto large =
        std::ranges::find_if(guests_, [](const Guest& one) { return one.input > kUsualInput; });
    fail(large != guests_.end() ? *large : guests_.front(), overload());
  }
}

void Handshakes::count_input(Guest& guest) {
  const size_t size = guest.shaker.handshake().input().capacity();
  input_ += size - std::exchange(guest.input, size);
}

void Handshakes::line_up(Guest& guest) {
  if (guest.line != nullptr || !guest.shaker.can_step()) return;
  guest.line = guest.has_begun ? &ready_ : &new_;
  guest.place = guest.line->insert(guest.line->end(), &guest);
  if (!guest.has_begun) guest.since = handshakes_now();
  wake();
}

void Handshakes::leave_line(Guest& guest) {
  if (guest.line != nullptr) std::exchange(guest.line, nullptr)->erase(guest.place);
}

void Handshakes::fail(Guest& guest, const tls::Failure& failure) {
  guest.shaker.give_up(failure);
  remove(guest);
}

void Handshakes::remove(Guest& guest) {
  leave_line(guest);
  if (guest.has_begun) begun_.erase(guest.place_in_begun);
  input_ -= guest.input;
  --guests_of(party_);
  guests_.erase(guest.self);
}

void Handshakes::tick() {
  const base::Instant now = handshakes_now();
  while (!guests_.empty() && now - guests_.front().accepted >= limits_.timeout) {
    fail(guests_.front(), {tls::Reason::kTimeout, "the handshake did not end in time"});
  }
  if (guests_.empty()) uv_timer_stop(timer_);
  if (!new_.empty()) wake();
}

void Handshakes::wake() {
  uv_idle_start(idle_, [](uv_idle_t* idle) { static_cast<Handshakes*>(idle->data)->work(); });
}

/// Runs once in each turn of the loop, which does not sleep meanwhile.
void Handshakes::work() {
  base::Instant now = handshakes_now();
  const base::Duration others_took =
      worked_until_ == base::Instant{} ? base::Duration{} : now - worked_until_;
  const base::Instant until = now + std::min(others_took, kLongestWork);
  do {
    Guest* const guest = next_to_step(now);
    if (guest == nullptr) break;
    step(*guest);
    now = handshakes_now();
  } while (now < until);
  if (is_closed_) return;
  const bool has_work = next_to_step(now) != nullptr;
  worked_until_ = has_work ? now : base::Instant{};
  if (!has_work) uv_idle_stop(idle_);
}

Handshakes::Guest* Handshakes::next_to_step(base::Instant now) {
  if (!ready_.empty()) return ready_.front();
  if (new_.empty()) return nullptr;
  if (begun_.size() > limits_.bytes / 4 * 3 / kStateBytes) {
    Guest& slowest = *begun_.front();
    if (now - slowest.since < grace_with(begun_.size()) || now - new_.back()->since > kNewcomer)
      return nullptr;
    fail(slowest, overload());
  }
  return new_.back();
}

void Handshakes::step(Guest& guest) {
  leave_line(guest);
  if (!std::exchange(guest.has_begun, true)) {
    guest.place_in_begun = begun_.insert(begun_.end(), &guest);
    guest.since = handshakes_now();
  }
  const Handshaker::Outcome outcome = guest.shaker.step(guest.plain_refusal);
  if (outcome == Handshaker::Outcome::kFailed) return remove(guest);
  if (outcome == Handshaker::Outcome::kGoesOn) {
    count_input(guest);
    return line_up(guest);
  }
  const Handshaker::Secured secured = guest.shaker.finish();
  const Done done = std::move(guest.done);
  remove(guest);
  done(secured.stream, secured.peer);
  secured.stream.deliver(secured.early);
}

}  // namespace quorate::io
