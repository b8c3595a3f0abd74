#include "proxy/redis/quorum/publish_commands.h"

#include <algorithm>

#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "proxy/redis/common/hidden_keys.h"
#include "proxy/redis/quorum/quorum_links.h"

namespace quorate::redis {

DispatchResult PublishCommands::publish(const Command& command) {
  Session& session = command.session;
  const PoolPlan& pool = *relay_.pools[session.pool].plan;
  const Arguments words = command.arguments;
  Call& call = calls_.emplace();
  call.in_flight = writer_.send(pool, words[0], words[1], words[2], *this, call.id);
  if (call.in_flight == 0) {
    calls_.erase(call.id);
    return wait_or_refuse(session, pool);
  }
  call.session = session.id;
  call.slot = relay_.output.open_slot(session, call.is_silent);
  call.missing = majority_of_servers(pool);
  const relay::SubscriberCounts& counts = relay_.facts.subscriber_counts;
  const bool is_shard = command.spec.id == wire::RedisCommand::kSpublish;
  if (counts.any_unseen()) call.unseen = counts.unseen_receivers(pool.id, words[1], is_shard);
  return kDone;
}

DispatchResult PublishCommands::wait_or_refuse(Session& session, const PoolPlan& pool) {
  cluster::BackendId missing = pool.nodes.front();
  link::Link* full = nullptr;
  for (const cluster::BackendId node : pool.nodes) {
    link::Backend& backend = relay_.backends[node];
    if (quorum_link(relay_, backend) != nullptr) continue;
    missing = node;
    link::Link& link = backend.main_link(link::Flavor::kResp3, 0);
    if (!backend.available() || link.state() == link::LinkState::kClosed || link.has_room())
      continue;
    // The link of a frozen server stays full.
    if (full == nullptr || link.times.last_received > full->times.last_received) full = &link;
  }
  if (full != nullptr && relay_.links.waits_for(session, *full)) return Wait::kBackend;
  return replies_.refuse_unavailable(session, relay_.backends[missing]);
}

void PublishCommands::on_reply(link::Link& link, link::Pending& pending,
                               const link::ReplyPiece& piece) {
  Call* call = calls_.find(pending.owner);
  if (call == nullptr || !piece.last) return;
  const std::string_view reply = piece.whole() ? piece.view() : std::string_view();
  if (reply.starts_with('-')) {
    call->failed = link.backend();
    return on_copy_ended(*call, reply);
  }
  call->may_be_published = true;
  call->receivers = std::max(call->receivers, count_in_reply(reply));
  --call->missing;
  on_copy_ended(*call, {});
}

void PublishCommands::on_no_reply(link::Backend& backend, const link::Pending& pending,
                                  RequestEnd end) {
  Call* call = calls_.find(pending.owner);
  if (call == nullptr) return;
  call->may_be_published = call->may_be_published || end != RequestEnd::kNotExecuted;
  call->failed = backend.number();
  on_copy_ended(*call, {});
}

void PublishCommands::on_copy_ended(Call& call, std::string_view refusal) {
  if (--call.in_flight != 0 && call.missing != 0) return;
  const Call done = call;
  calls_.erase(done.id);
  Session* session = relay_.clients.find_live(done.session);
  if (session == nullptr) return;
  text_.clear();
  if (done.missing == 0) {
    wire::append_integer(text_, base::saturating_add(static_cast<int64_t>(done.receivers),
                                                     static_cast<int64_t>(done.unseen)));
  } else if (!done.may_be_published && !refusal.empty()) {
    text_ = refusal;
  } else {
    return relay_.closer.end_request(
        relay_.backends[done.failed],
        {.owner = done.session,
         .slot = done.slot,
         .kind = link::PendingKind::kClient,
         .shape = done.is_silent ? relay::kSilent : relay::kAsIs},
        done.may_be_published ? RequestEnd::kUnknown : RequestEnd::kNotExecuted);
  }
  relay_.output.answer(*session, done.slot, text_, done.is_silent);
}

}  // namespace quorate::redis
