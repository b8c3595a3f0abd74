#include "proxy/process/status/incident_pages.h"

#include <algorithm>
#include <utility>

#include "proxy/admin/replies.h"
#include "proxy/control/phrases.h"

namespace quorate::process {

namespace {

admin::IncidentReply incident_reply(const control::Incident& incident, bool shows_client_data) {
  admin::IncidentReply reply{
      .id = incident.id(),
      .kind = std::string(names_of(incident.kind).name),
      .severity = common::OpenEnum<admin::ServiceState>(to_string(incident.severity)),
      .subject = incident.subject(),
      .pool = incident.pool,
      .backend = incident.backend,
      .member = incident.member,
      .what = incident.what,
      .why = incident.why,
      .since_ms = incident.since_ms,
      .next = incident.next(),
      .command = incident.command,
      .details = incident.details,
      .drill = incident.drill};
  set_client_data(reply, incident.client_data, shows_client_data);
  return reply;
}

admin::EventReply event_reply(const control::TimelineEvent& event) {
  admin::EventReply reply{.time_ms = event.time_ms,
                          .kind = to_string(event.kind),
                          .level = to_string(event.level),
                          .pool = event.pool,
                          .backend = event.backend,
                          .member = event.member,
                          .seen_by = event.seen_by,
                          .epoch = event.epoch,
                          .text = event.text};
  if (event.kind == control::EventKind::kClientCommand) {
    reply.count = event.count;
    reply.client = {.user = event.client_user, .address = event.client_address};
  } else if (event.kind == control::EventKind::kWritesLost) {
    reply.count = event.count;
    reply.loss = {
        .number = event.number, .exact = event.is_exact, .keys = event.keys, .file = event.file};
  }
  return reply;
}

}  // namespace

admin::IncidentsReply IncidentPages::list(bool shows_client_data) const {
  admin::IncidentsReply reply{.headline = incidents.headline(now_ms),
                              .now_ms = now_ms,
                              .state = common::OpenEnum<admin::ServiceState>(incidents.state())};
  for (const control::Incident& one : incidents.active)
    reply.active.push_back(incident_reply(one, shows_client_data));
  return reply;
}

bool IncidentPages::is_healthy(const relay::PoolPlan& pool) const {
  // A shard that has only one server is healthy with it. Failed or slow commands, losses, orphaned
  // keys, decode errors, rollouts, leases and the near cache say nothing about copies.
  return backends.is_healthy(pool.id) &&
         std::ranges::all_of(incidents.active, [&pool](const control::Incident& one) {
           return one.pool != pool.name || one.kind == control::IncidentKind::kOneCopy ||
                  one.kind == control::IncidentKind::kCommandsFail ||
                  one.kind == control::IncidentKind::kConnectionLimit ||
                  one.kind == control::IncidentKind::kRefusals ||
                  one.kind == control::IncidentKind::kSlow ||
                  one.kind == control::IncidentKind::kLoss ||
                  one.kind == control::IncidentKind::kOrphans ||
                  one.kind == control::IncidentKind::kDecodeErrors ||
                  one.kind == control::IncidentKind::kEncryptionNotApplied ||
                  one.kind == control::IncidentKind::kRollout ||
                  one.kind == control::IncidentKind::kUnleasedFills ||
                  one.kind == control::IncidentKind::kShortFills ||
                  one.kind == control::IncidentKind::kNearCacheOff ||
                  one.kind == control::IncidentKind::kServerSetup;
         });
}

void IncidentPages::describe(cluster::BackendId backend, admin::BackendReply& reply) const {
  const control::BackendCondition* condition = backends.find(backend);
  if (condition == nullptr) return;
  std::string reason = condition->reason().value_or("");
  uint64_t since_ms = condition->problem_since_ms();
  if (reason.empty()) reason = workers.connection_problem(backend).value_or("");
  if (const auto* damage = workers.damage_at(condition->serial);
      reason.empty() && damage != nullptr)
    reason = control::damage_text(*damage);
  if (const auto* refusal = workers.write_refusal(backend); reason.empty() && refusal != nullptr) {
    reason = refusal->text();
    since_ms = refusal->first_ms;
  }
  const auto* streak = failures.streak_of(condition->pool_id);
  if (reason.empty() && streak != nullptr && streak->backends.contains(backend)) {
    reason = streak->backends.at(backend);
    since_ms = streak->since_ms;
  }
  reply.in_use = condition->in_use;
  reply.connected = condition->reach == control::Reachability::kAnswers;
  reply.reason = std::move(reason);
  reply.since_ms = since_ms;
}

void mark_members_down(const control::IncidentList& incidents, uint64_t now_ms,
                       member::MemberTable& table) {
  for (member::MemberRow& row : table.rows) {
    const auto down = std::ranges::find_if(incidents.active, [&row](const control::Incident& one) {
      return one.kind == control::IncidentKind::kMemberDown && row.id != 0 &&
             (one.member == row.name || one.member == row.address) && !one.member.empty();
    });
    if (down == incidents.active.end()) continue;
    // A new leader does not know when its predecessor has last heard the member.
    row.down_seconds =
        std::max(static_cast<double>(control::elapsed_ms(down->since_ms, now_ms)) / 1000,
                 row.last_contact_seconds.value_or(0));
  }
}

std::string timeline_json(const control::Timeline& timeline, uint64_t since_ms, uint64_t now_ms) {
  admin::TimelineReply reply{.now_ms = now_ms, .forgotten_until_ms = timeline.forgotten_until_ms()};
  for (const auto& event : timeline.since(since_ms)) reply.events.push_back(event_reply(event));
  return common::write_json(reply) + "\n";
}

}  // namespace quorate::process
