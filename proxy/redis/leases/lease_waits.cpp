#include "proxy/redis/leases/lease_waits.h"

#include <algorithm>
#include <array>

#include "backends/redis/lease_script.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/leases/lease_classes.h"

namespace quorate::redis {

namespace {

constexpr base::Duration kLeasePollInterval = std::chrono::milliseconds(2);
/// With many keys the interval grows, so that a worker sends at most one poll in this time.
constexpr base::Duration kLeasePollSpacing = std::chrono::microseconds(50);
/// The waiting readers take about max_memory divided by this. Above half of that, no further reader
/// waits for a fill.
constexpr size_t kLeaseWaitsDivisor = 32;
/// A link with so many unanswered bytes is busy. More scripts would delay the other clients.
constexpr size_t kBusyLeaseLinkBytes = 256 * limits::kKiB;
/// The readers of a backlog that each poll sends to a busy link, so that they cannot starve.
constexpr size_t kDueLeaseReaders = 4;
constexpr size_t kRememberedMisses = 16384;

size_t hash_of_miss(const Session& session, std::string_view key) {
  return std::hash<std::string_view>()(key) + session.client_id;
}

}  // namespace

bool LeaseWaits::take_reply(Session& session, link::Link& link, std::string_view reply) {
  if (!backlogs_.empty()) relay_.receivers.call_after_event(*this);
  const bool is_nil = reply == "$-1\r\n" || reply == "_\r\n";
  const bool is_refusal = refuses_lease_call(reply);
  const bool lacks_script = reply.starts_with("-NOSCRIPT ");
  if (!is_nil && !is_refusal && !lacks_script && !reply.starts_with(':')) return false;

  const link::Pending pending = link.pendings().front();
  std::string request;
  if (link.front_begin() < pending.end) relay_.requests.copy_front(link, pending, request);
  wire::Request framed;
  if (!frame_again(request, framed) || framed.arguments.size() < 2) {
    relay_.output.answer(session, pending.slot, "-ERR the key is too long for a lease\r\n");
    return true;
  }
  const auto call = command_in_lease_call(framed.arguments);
  if (call ? is_nil : !is_nil) return false;

  link::Backend& backend = relay_.backends.of(link);
  const bool is_by_sha = call && framed.arguments[0] == "EVALSHA";
  const bool refuses_evalsha = is_by_sha && is_refusal && base::lower(reply).contains("evalsha");
  if (refuses_evalsha) refuses_evalsha_.insert(backend.number());
  if (is_refusal && !refuses_evalsha) {
    // This is no fault of the client, and the status must show it.
    relay_.output.answer(
        session, pending.slot,
        "-MISCONF backend " + backend.label() +
            " refuses the script of lease_prefixes: " + std::string(reply.substr(1)));
    return true;
  }
  const Name name{backend.pool(), static_cast<link::Selection>(pending.detail),
                  std::string((call ? *call : Arguments(framed.arguments))[1])};
  Reader reader{
      session.id, pending.slot, link.flavor(),
      relay_.turn.now() + std::min(backend.limits().lease_wait, backend.limits().wait_limit())};
  if (!call) {
    const size_t hash = hash_of_miss(session, name.key);
    misses_.resize(kRememberedMisses);
    misses_[hash % kRememberedMisses] = hash;
    // The script reads the key on a link that tracks nothing.
    if (session.tracking != nullptr) invalidations_.on_untracked(session, pending.slot, request);
    ask(name, reader);
    return true;
  }
  // The deadline travels with the request, so a request that is lost leaves nothing here.
  if (call->front() == "miss") {
    reader.deadline =
        base::Instant(base::Duration(base::parse_integer<int64_t>(call->back()).value_or(0)));
  } else {
    reader.deadline = relay_.turn.now();
  }
  if (is_by_sha && (lacks_script || refuses_evalsha)) {
    reader.needs_text = true;
    ask(name, reader);
    return true;
  }
  const auto left = base::parse_integer<uint32_t>(reply.substr(1, reply.size() - 3));
  if (call->front() != "miss" || !left) return false;  // a server that is not Redis
  wait(name, reader, std::chrono::milliseconds(*left));
  return true;
}

bool LeaseWaits::has_missed(const Session& session, std::string_view key) const {
  const size_t hash = hash_of_miss(session, key);
  return !misses_.empty() && misses_[hash % kRememberedMisses] == hash;
}

void LeaseWaits::forget_miss(const Session& session, std::string_view key) {
  if (has_missed(session, key)) misses_[hash_of_miss(session, key) % kRememberedMisses] = 0;
}

bool LeaseWaits::may_wait(const Reader& reader) {
  const Session* session = relay_.clients.find_live(reader.session);
  return session != nullptr && !session->has_write_after(reader.slot) &&
         relay_.turn.now() < reader.deadline;
}

bool LeaseWaits::is_full() const { return bytes_ > relay_.memory.share(kLeaseWaitsDivisor); }

void LeaseWaits::ask(const Name& name, const Reader& reader) {
  const cluster::BackendId owner =
      relay_.backends.for_only_key(relay_.pools[name.pool], name.key).number();
  if (!backlogs_.contains(owner) && try_to_send(name, reader, false)) return;
  backlogs_[owner].emplace_back(name, reader);
  bytes_ += bytes_of(name);
  arm_timer();
}

void LeaseWaits::send_backlogs(size_t due) {
  for (auto& [id, backlog] : backlogs_) {
    for (size_t sent = 0; !backlog.empty(); ++sent, backlog.pop_front()) {
      const auto& [name, reader] = backlog.front();
      if (!try_to_send(name, reader, sent < due)) break;
      bytes_ -= bytes_of(name);
    }
  }
  std::erase_if(backlogs_, [](const auto& entry) { return entry.second.empty(); });
}

bool LeaseWaits::after_event() {
  send_backlogs(0);
  return false;
}

bool LeaseWaits::try_to_send(const Name& name, const Reader& reader, bool is_due) {
  Session* session = relay_.clients.find_live(reader.session);
  if (session == nullptr) return true;
  PoolRuntime& pool = relay_.pools[name.pool];
  request_.clear();
  if (!pool.plan->has_lease(name.key)) {  // the list has changed since the GET
    wire::append_null(request_, reader.flavor == link::Flavor::kResp3);
    relay_.output.answer(*session, reader.slot, request_);
    return true;
  }
  link::Backend& backend = relay_.backends.for_only_key(pool, name.key);
  if (relay_.primaries.holds_commands(backend)) return false;

  // A repeated call counts a miss twice, which is safe. So the request is no write.
  const link::Pending pending{.owner = reader.session,
                              .slot = reader.slot,
                              .detail = name.database,
                              .arrival = relay_.turn.now(),
                              .kind = link::PendingKind::kClient,
                              .shape = relay::kLeasedGet};
  const bool is_hopeless = backend.counters.failures_in_a_row != 0 &&
                           relay_.turn.now() > reader.deadline + backend.limits().wait_limit();
  link::Link* link = backend.available() && !backend.is_paused() && !is_hopeless
                         ? &relay::main_link_of(*session, backend, reader.flavor)
                         : nullptr;
  if (link != nullptr && !relay_.users.admits(*session, *link)) return false;
  if (link == nullptr || !relay_.backends.ensure_open(*link)) {
    relay_.closer.end_request(backend, pending, RequestEnd::kNotExecuted);
    return true;
  }
  if (!link->has_room() || (!is_due && link->requests().size() > kBusyLeaseLinkBytes)) return false;

  const bool waits = may_wait(reader) && 2 * bytes_ < relay_.memory.share(kLeaseWaitsDivisor);
  const std::string_view without_wait = session->has_write_after(reader.slot) ? "count" : "get";
  const std::string deadline = std::to_string(reader.deadline.time_since_epoch().count());
  const std::array<std::string_view, 3> words{waits ? "miss" : without_wait, name.key, deadline};
  const bool needs_text = reader.needs_text || refuses_evalsha_.contains(backend.number());
  append_lease_call(request_, pool.plan->policies, pool.plan->limits,
                    relay_.pools.plan().cluster_version, std::span(words).first(waits ? 3 : 2),
                    needs_text ? LeaseCall::kMissByText : LeaseCall::kMiss);
  if (session->has_lent || session->bulky > 0) session->keeps_order = true;
  relay_.requests.select_database(*link, name.database);
  relay_.requests.append(*link, request_);
  relay_.requests.expect(*link, pending);
  ++backend.counters.requests;
  backend.counters.request_bytes += request_.size();
  trim_scratch(request_);
  return true;
}

size_t LeaseWaits::bytes_of(const Name& name) { return 2 * sizeof(Awaited) + name.key.size(); }

void LeaseWaits::wait(const Name& name, const Reader& reader, base::Duration left) {
  if (!may_wait(reader)) return ask(name, reader);
  const auto [entry, is_new] = ids_.try_emplace(name);
  if (is_new) {
    entry->second = awaited_.emplace(entry->first).id;
    bytes_ += bytes_of(name);
  }
  Awaited& awaited = *awaited_.find(entry->second);
  awaited.readers.push_back(reader);
  awaited.until = relay_.turn.now() + left;
  bytes_ += sizeof reader;
  ++relay_.pools[name.pool].counters.lease_waits;
  arm_timer();
}

void LeaseWaits::arm_timer() {
  next_poll_ = std::min(next_poll_, relay_.turn.now() + kLeasePollInterval);
  relay_.turn.wake_at(next_poll_);
}

void LeaseWaits::wake(Awaited& awaited, bool all) {
  for (const Reader& reader : std::exchange(awaited.readers, {})) {
    if (!all && may_wait(reader)) {
      awaited.readers.push_back(reader);
      continue;
    }
    bytes_ -= sizeof reader;
    ask(awaited.name, reader);
  }
  if (!awaited.readers.empty()) return;
  bytes_ -= bytes_of(awaited.name);
  ids_.erase(ids_.find(awaited.name));
  awaited_.erase(awaited.id);
}

bool LeaseWaits::poll(Awaited& awaited) {
  if (awaited.is_polled) return true;
  const Name& name = awaited.name;
  const Reader& reader = awaited.readers.front();
  link::Backend& backend = relay_.backends.for_only_key(relay_.pools[name.pool], name.key);
  if (!backend.available() || backend.is_paused()) return false;
  const Session* session = relay_.clients.find_live(reader.session);
  if (session == nullptr) return true;
  link::Link& link = relay::main_link_of(*session, backend, reader.flavor);
  if (!link.takes_requests()) return false;
  if (!link.takes_commands() || !relay_.users.admits(*session, link)) return true;
  request_.clear();
  wire::append_command(request_, {"HGET", std::string(kLeaseRecordPrefix) + name.key, "busy"});
  relay_.requests.select_database(link, name.database);
  relay_.requests.send(
      link, request_, *this,
      {.owner = awaited.id, .detail = name.database, .arrival = relay_.turn.now()});
  trim_scratch(request_);
  awaited.is_polled = true;
  return true;
}

void LeaseWaits::on_reply(link::Link&, link::Pending& poll, const link::ReplyPiece& piece) {
  Awaited* awaited = awaited_.find(poll.owner);
  if (awaited == nullptr || !piece.last) return;
  awaited->is_polled = false;
  if (piece.view() != "$1\r\n1\r\n") wake(*awaited, true);
}

void LeaseWaits::on_no_reply(link::Backend&, const link::Pending& poll, RequestEnd) {
  if (Awaited* awaited = awaited_.find(poll.owner)) awaited->is_polled = false;
}

void LeaseWaits::on_time() {
  const base::Instant now = relay_.turn.now();
  if (next_poll_ <= now) {
    awaited_.for_each(
        [&](Awaited& awaited) { wake(awaited, awaited.until <= now || !poll(awaited)); });
    send_backlogs(kDueLeaseReaders);
    next_poll_ = ids_.empty() && backlogs_.empty()
                     ? base::kNever
                     : now + std::max(kLeasePollInterval, kLeasePollSpacing * awaited_.size());
  }
  if (next_poll_ != base::kNever) relay_.turn.wake_at(next_poll_);
}

void LeaseWaits::on_plan() {
  refuses_evalsha_.clear();
  relay_.pools.for_each([](PoolRuntime& pool) {
    std::erase_if(pool.counters.lease_fills, [&](const auto& entry) {
      return !std::ranges::contains(pool.plan->policies.lease_prefixes, entry.first);
    });
  });
}

bool LeaseWaits::needs(uint32_t pool) {
  const auto first = ids_.lower_bound({.pool = pool, .key = {}});
  return (first != ids_.end() && first->first.pool == pool) ||
         std::ranges::any_of(backlogs_, [pool](const auto& entry) {
           return entry.second.front().first.pool == pool;
         });
}

}  // namespace quorate::redis
