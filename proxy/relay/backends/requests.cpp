#include "proxy/relay/backends/requests.h"

#include <utility>

#include "backends/redis/handshake.h"
#include "backends/wire/resp_write.h"

namespace quorate::relay {

using link::Link;
using link::LinkState;
using link::Pending;
using link::PendingKind;

namespace {

constexpr auto kWrongForSelect = static_cast<wire::ReplyTypes>(~wire::kStatusReply);

}  // namespace

[[gnu::noinline]] void Requests::announce_write(Link& link) {
  receivers_.notify(&Receiver::on_first_write, link);
}

void Requests::forward_blocking(Session& session, std::string_view bytes, RequestTraits traits,
                                base::Instant until) {
  Link& link = *session.pin;
  forward(session, link, bytes.data(), bytes.size(), traits);
  link.pendings().back().is_blocking = true;
  link.pendings().back().arrival = until;
  session.hold_later_commands(Wait::kBlocked);
  // A client that counts as blocked must be served before later clients, so it counts only when its
  // command can reach the server.
  if (link.state() == LinkState::kReady) clients_.count_blocked(session, true);
}

void Requests::forward_quietly(Session& session, Link& link, std::string_view bytes,
                               link::Selection selection) {
  append(link, bytes);
  expect(link, {.owner = session.id,
                .detail = selection,
                .arrival = turn_.now(),
                .kind = PendingKind::kDiscard});
}

void Requests::forward_again(Link& link, Pending pending, std::string_view bytes) {
  const SyncScope checked(sync_markers_, link, pending.needs_sync);
  append(link, bytes);
  pending.is_retry = true;
  expect(link, pending);
}

void Requests::send_probe(Link& link, std::string_view bytes, size_t distance) {
  append(link, bytes);
  expect(link, {.slot = static_cast<uint32_t>(link.pushed() + 1 + distance),
                .detail = link.redis.database,
                .arrival = turn_.now(),
                .kind = PendingKind::kDiscard,
                .runs_script = true});
}

void Requests::select_database(Link& link, link::Selection selection) {
  if (link.redis.database != selection) [[unlikely]]
    change_selection(link, selection);
}

void Requests::change_selection(Link& link, link::Selection selection) {
  const link::Selection before = std::exchange(link.redis.database, selection);
  if (const uint16_t database = link::database_of(selection);
      database != link::database_of(before)) {
    send_select(link, database == 0 ? backends_.plan_of(link.backend()).database : database);
  }
  for (const link::ConnectionMode& mode : link::kConnectionModes) {
    if ((selection & mode.bit) == (before & mode.bit)) continue;
    scratch_.clear();
    wire::append_command(scratch_,
                         {"CLIENT", mode.word, (selection & mode.bit) != 0 ? "ON" : "OFF"});
    send_switch(link);
  }
}

void Requests::send_select(Link& link, uint16_t database) {
  scratch_.clear();
  redis::append_select(scratch_, database);
  send_switch(link);
}

void Requests::send_switch(Link& link) {
  append(link, scratch_);
  expect(link, {.detail = link.redis.database,
                .arrival = turn_.now(),
                .kind = PendingKind::kDiscard,
                .wrong_types = kWrongForSelect});
}

void Requests::copy_front(Link& link, const Pending& pending, std::string& bytes) {
  bytes.resize(static_cast<size_t>(pending.end - link.front_begin()));
  link.requests().copy_out(link.front_begin(), bytes.size(), bytes.data());
}

void Requests::send(Link& link, std::string_view bytes, const Receiver& receiver,
                    const Pending& pending) {
  append(link, bytes);
  backends_.of(link).counters.request_bytes += bytes.size();
  ++backends_.of(link).counters.requests;
  expect(link, receiver, pending);
}

bool Requests::is_refused_select(const Pending& pending, std::string_view reply) {
  return pending.owner == base::SlabId{} && pending.wrong_types == kWrongForSelect &&
         reply.starts_with("-BUSY ");
}

}  // namespace quorate::relay
