#include "proxy/relay/backends/request_faults.h"

#include <algorithm>

#include "consensus/base/random.h"

namespace quorate::relay {

namespace {

uint64_t draw_for(const session::Session& session, uint64_t occasion) {
  return base::Random(base::Random(session.client_id).next() + occasion).next();
}

/// A failed noreply command takes no slot. Without the count, all later commands would fail too.
uint64_t number_of_command(const session::Session& session, const link::Backend& backend) {
  const bool may_lack_slot = session.flavor == link::Flavor::kMemcachedText;
  return session.slots.next() + (may_lack_slot ? backend.counters.unavailable : 0);
}

/// A waiting session is not read, so all commands of one read share one delay.
base::Instant end_of_delay(const session::Session& session, const link::InjectedFault& fault) {
  const base::Duration arrival = session.last_input.time_since_epoch();
  const base::Duration due =
      arrival + fault.delay_for(draw_for(session, static_cast<uint64_t>(arrival.count())));
  // Each wake-up dispatches all waiting sessions, so the ends share a few instants.
  return base::Instant(due - due % std::max<base::Duration>(fault.delay / 16, base::Duration(1)));
}

}  // namespace

RequestFate fate_of_request(const session::Session& session, const link::Backend& backend,
                            base::Instant now) {
  using Kind = link::InjectedFault::Kind;
  const link::InjectedFault& fault = backend.request_fault();
  // A transaction that has begun on the server must not lose one of its commands.
  if (!fault.hits_client(session.client_id) || session.holds_pin) return {};
  if (fault.resets() || fault.fails(draw_for(session, number_of_command(session, backend)))) {
    return {Pick::kUnavailable};
  }
  if (fault.kind != Kind::kFrozen && fault.kind != Kind::kSlow) return {};
  const base::Instant limit = session.last_input + backend.limits().wait_limit();
  const base::Instant due = fault.kind == Kind::kSlow ? end_of_delay(session, fault) : base::kNever;
  if (now < std::min(due, limit)) return {Pick::kWait, std::min(due, limit)};
  return {due <= limit ? Pick::kLink : Pick::kUnavailable};
}

}  // namespace quorate::relay
