#include "proxy/redis/data/forwarder.h"

#include <string>

#include "backends/wire/resp_write.h"
#include "proxy/redis/common/backend_queries.h"
#include "proxy/redis/common/script_probes.h"
#include "proxy/redis/pushes/invalidation_queue.h"

namespace quorate::redis {

namespace {

const link::Link& likely_link(const Session& session, link::Backend& backend) {
  const link::Link* likely = &relay::main_link_of(session, backend, session.flavor);
  session.for_each_lent([&](const link::Link& lent) {
    if (lent.backend() == backend.number()) likely = &lent;
  });
  return *likely;
}

}  // namespace

DispatchResult Forwarder::send(const Command& command, link::Backend& backend) {
  return send_on(command, backend, relay::Links::use_for(command.session, backend, command.raw));
}

DispatchResult Forwarder::send_on(const Command& command, link::Backend& backend, Use use) {
  Session& session = command.session;
  const wire::CommandSpec& spec = command.spec;
  const bool is_script = runs_script(spec);
  const auto call = is_script ? gate_.call_of(command) : std::nullopt;
  if (call) {
    const relay::SendDecision decision =
        gate_.admit(*relay_.pools[session.pool].plan, {&*call, 1}, &likely_link(session, backend));
    if (!decision.refusal.empty()) return replies_.refuse(session, decision.refusal);
    if (!decision.passes()) return gate_.wait(decision);
  }
  link::Link* link = nullptr;
  const Stop stop =
      has_trait(spec.id, wire::CommandTrait::kSkipsSelect)
          ? replies_.check(session, backend, relay_.links.pick(session, backend, use, link))
          : databases_.pick(session, backend, use, link);
  if (stop) return *stop;
  if (spec.id == wire::RedisCommand::kConfigGet) {
    send_config_get(command, *link);
    return kDone;
  }
  const wire::CommandForm form = command.form();
  before_command(relay_, *link, command);
  const relay::SyncScope checked(relay_.sync_markers, *link, !form.is_known);
  if (is_script && !follows_caching(session))
    probe_before_script(relay_, *link, spec, command.arguments);
  if (call) gate_.note_next(*link, {&*call, 1});
  const bool sees_reply = is_script
                              ? is_evalsha(spec.id)
                              : InvalidationQueue::hides_own_writes(session) && may_write(spec);
  relay_.requests.forward(session, *link, command.raw.data(), command.raw.size(),
                          {.is_write = may_write(spec),
                           .shape = sees_reply ? relay::kRepeat : relay::kAsIs,
                           .detail = session.database,
                           .runs_script = is_script,
                           .wrong_types = form.wrong_types});
  if (command.raw.size() > limits::kReadBytes) [[unlikely]] {
    link->pendings().back().needs_no_acks =
        is_exempt_from_acks(*relay_.backends.pool_of(*link).plan, command);
  }
  return kDone;
}

void Forwarder::send_config_get(const Command& command, link::Link& link) {
  Join& join = relay_.joins.open(command.session, JoinKind::kSettings, 1, false);
  relay_.requests.append(link, command.raw);
  relay_.joins.forward_fragment(command.session, link, join, 0, false);
}

void Forwarder::send_quietly(Session& session, std::string_view command) {
  const std::string bytes = wire::encode_command({command});
  relay_.requests.forward_quietly(session, *session.pin, bytes, session.database);
}

}  // namespace quorate::redis
