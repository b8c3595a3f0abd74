#include "proxy/process/audit_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "proxy/common/json_fields.h"
#include "proxy/common/log.h"
#include "proxy/config/utf8.h"
#include "proxy/control/timeline/io/cluster_time.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::process {

namespace {

constexpr size_t kLongestAuditText = 1024;
constexpr cluster::ClusterVersion kVersionOfAuditNotes = 3;
/// An older member would show the user of a command to everybody.
constexpr cluster::ClusterVersion kVersionOfCommandNotes = 4;

/// One record, as the members send it to each other. It is an operator's change, or else a client's
/// `command`. A note from another member may be damaged.
struct AuditNote {
  uint64_t time_ms = 0;
  std::string member{};
  std::string by{};
  std::string pool{};
  std::string command{};
  std::string user{};
  std::string from{};
  std::string what{};
  std::string outcome{};
  std::string detail{};
  uint64_t times = 0;

  JSON_FIELDS(time_ms, member, only_if(command.empty(), by), omit_empty(pool), omit_empty(command),
              only_if(!command.empty(), user), from, only_if(command.empty(), what),
              omit_empty(outcome), detail, omit_empty(times))
};

/// The word stands where a note of CopyAlarms has a serial, and is larger than any.
const std::string& audit_note_prefix() {
  static const std::string prefix = std::string(relay::kForwardHeaderBytes, '\0') + "audit";
  return prefix;
}

}  // namespace

void AuditLog::add(const admin::AuditRecord& record) {
  const std::string json = common::write_json(
      AuditNote{.time_ms = control::cluster_time_ms(facts_),
                .member = settings_.cluster.member,
                .by = record.by,
                .from = record.from,
                .what = admin::without_logins(record.what).substr(0, kLongestAuditText),
                .outcome = record.outcome,
                .detail = admin::without_logins(record.detail).substr(0, kLongestAuditText)});
  // A drill has events of its own at every proxy, which name the operator.
  write(json, !record.is_of_drill);
  if (!record.is_of_drill) share(json, kVersionOfAuditNotes);
}

void AuditLog::add_commands(base::Instant now) {
  for (const relay::AuditedCommands::Record& record : facts_.audited_commands.take(now)) {
    const std::string json =
        common::write_json(AuditNote{.time_ms = control::cluster_time_ms(facts_),
                                     .member = settings_.cluster.member,
                                     .pool = record.pool,
                                     .command = record.command,
                                     .user = record.user,
                                     .from = record.address,
                                     .detail = record.detail,
                                     .times = record.count});
    write(json, true);
    share(json, kVersionOfCommandNotes);
  }
}

void AuditLog::share(const std::string& json, cluster::ClusterVersion version) {
  if (!settings_.cluster.grouped() || topology_.map().cluster_version < version) return;
  // The members do not believe an observer that has only observer_secret.
  if (settings_.cluster.secret.empty() && !settings_.cluster.observer_secret.empty()) return;
  Unsent unsent{audit_note_prefix() + json, {}, version == kVersionOfCommandNotes};
  for (const auto& [id, member] : topology_.map().members) {
    if (member.name != settings_.cluster.member) unsent.members.insert(id);
  }
  unsent_.push_back(std::move(unsent));
  if (unsent_.size() <= kMaxUnsent) return;
  const auto of_client = std::ranges::find(unsent_, true, &Unsent::is_of_client);
  unsent_.erase(of_client != unsent_.end() ? of_client : unsent_.begin());
}

void AuditLog::add_signal(const std::string& what, bool has_succeeded) {
  add({.by = "signal", .what = what, .outcome = has_succeeded ? "succeeded" : "failed"});
}

bool AuditLog::take_note(std::string_view bytes) {
  if (!bytes.starts_with(audit_note_prefix())) return false;
  write(bytes.substr(audit_note_prefix().size()), true);
  return true;
}

void AuditLog::on_tick(const control::Tick& tick) {
  add_commands(tick.now);
  if (unsent_.empty()) return;
  for (Unsent& unsent : unsent_) {
    std::erase_if(unsent.members, [&](raft::MemberId id) {
      return !topology_.map().members.contains(id) ||
             tick.membership.forwarder().forward_to_member(id, unsent.note, {}) ==
                 member::Delivery::kOnItsWay;
    });
  }
  std::erase_if(unsent_, [](const Unsent& unsent) { return unsent.members.empty(); });
  tick.membership.forwarder().flush_forwards();
}

void AuditLog::write(std::string_view json, bool enters_timeline) {
  auto note = common::read_json_loosely<AuditNote>(json);
  std::vector<common::LogField> fields;
  for (const auto& [name, text] : {std::pair{"pool", &note.pool},
                                   {"command", &note.command},
                                   {"user", &note.user},
                                   {"by", &note.by},
                                   {"from", &note.from},
                                   {"member", &note.member},
                                   {"outcome", &note.outcome},
                                   {"what", &note.what},
                                   {"detail", &note.detail}}) {
    *text = config::printable(text->substr(0, kLongestAuditText));
    if (!text->empty()) fields.emplace_back(name, *text);
  }
  const bool is_command = !note.command.empty();
  const uint64_t times = note.times;
  if (is_command) fields.emplace_back("times", times);
  common::log_always(is_command ? "client's command" : "operator's change", fields);
  if (!enters_timeline) return;
  // Everybody may read the text, so it has no address, no line of the file and no client data.
  control::TimelineEvent event{
      .time_ms = std::min(note.time_ms, control::cluster_time_ms(facts_)),
      .kind = is_command ? control::EventKind::kClientCommand : control::EventKind::kOperatorChange,
      .level =
          note.outcome == "succeeded" ? control::EventLevel::kInfo : control::EventLevel::kWarn,
      .pool = note.pool,
      .member = note.member,
      .count = times,
      .client_user = note.user,
      .client_address = is_command ? note.from : ""};
  const std::string place = event.member.empty() ? "" : " at " + event.member;
  event.text =
      is_command ? fmt::format("a client{} has sent {} to {}{}", place, note.command, event.pool,
                               times > 1 ? fmt::format(" ({} times)", times) : "")
                 : fmt::format("change by {}{} ({}): {}", note.by, place, note.outcome, note.what);
  timeline_.add(std::move(event));
}

}  // namespace quorate::process
