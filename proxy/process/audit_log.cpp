#include "proxy/process/audit_log.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "proxy/common/log.h"
#include "proxy/common/loose_json.h"
#include "proxy/config/utf8.h"
#include "proxy/control/incidents/io/cluster_time.h"
#include "proxy/relay/shared/forward.h"

namespace quorate::process {

namespace {

constexpr size_t kLongestAuditText = 1024;
constexpr cluster::ClusterVersion kVersionOfAuditNotes = 3;
/// An older member would show the user of a command to everybody.
constexpr cluster::ClusterVersion kVersionOfCommandNotes = 4;

/// The word stands where a note of CopyAlarms has a serial, and is larger than any.
const std::string& audit_note_prefix() {
  static const std::string prefix = std::string(relay::kForwardHeaderBytes, '\0') + "audit";
  return prefix;
}

}  // namespace

void AuditLog::add(const admin::AuditRecord& record) {
  const std::string json = common::loose::dump(
      {{"time_ms", control::cluster_time_ms(facts_)},
       {"member", settings_.cluster.member},
       {"by", record.by},
       {"from", record.from},
       {"what", admin::without_logins(record.what).substr(0, kLongestAuditText)},
       {"outcome", record.outcome},
       {"detail", admin::without_logins(record.detail).substr(0, kLongestAuditText)}});
  // A drill has events of its own at every proxy, which name the operator.
  write(json, !record.is_of_drill);
  if (!record.is_of_drill) share(json, kVersionOfAuditNotes);
}

void AuditLog::add_commands(base::Instant now) {
  for (const relay::AuditedCommands::Record& record : facts_.audited_commands.take(now)) {
    const std::string json = common::loose::dump({{"time_ms", control::cluster_time_ms(facts_)},
                                                  {"member", settings_.cluster.member},
                                                  {"pool", record.pool},
                                                  {"command", record.command},
                                                  {"user", record.user},
                                                  {"from", record.address},
                                                  {"detail", record.detail},
                                                  {"times", record.count}});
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
             tick.membership.forward_to_member(id, unsent.note, {}) == member::Delivery::kOnItsWay;
    });
  }
  std::erase_if(unsent_, [](const Unsent& unsent) { return unsent.members.empty(); });
  tick.membership.flush_forwards();
}

void AuditLog::write(std::string_view json, bool enters_timeline) {
  const common::loose::Json record = common::loose::parse(json);
  const auto text = [&record](const char* name) {
    return config::printable(common::loose::text(record, name, kLongestAuditText));
  };
  const bool is_command = !text("command").empty();
  const uint64_t times = common::loose::count(record, "times");
  std::vector<common::LogField> fields;
  for (const char* name :
       {"pool", "command", "user", "by", "from", "member", "outcome", "what", "detail"}) {
    if (!text(name).empty()) fields.emplace_back(name, text(name));
  }
  if (is_command) fields.emplace_back("times", times);
  common::log_always(is_command ? "client's command" : "operator's change", fields);
  if (!enters_timeline) return;
  // Everybody may read the text, so it has no address, no line of the file and no client data.
  control::TimelineEvent event{
      .time_ms =
          std::min(common::loose::count(record, "time_ms"), control::cluster_time_ms(facts_)),
      .kind = is_command ? control::EventKind::kClientCommand : control::EventKind::kOperatorChange,
      .level =
          text("outcome") == "succeeded" ? control::EventLevel::kInfo : control::EventLevel::kWarn,
      .pool = text("pool"),
      .member = text("member"),
      .count = times,
      .client_user = text("user"),
      .client_address = is_command ? text("from") : ""};
  const std::string place = event.member.empty() ? "" : " at " + event.member;
  event.text = is_command
                   ? fmt::format("a client{} has sent {} to {}{}", place, text("command"),
                                 event.pool, times > 1 ? fmt::format(" ({} times)", times) : "")
                   : fmt::format("change by {}{} ({}): {}", text("by"), place, text("outcome"),
                                 text("what"));
  timeline_.add(std::move(event));
}

}  // namespace quorate::process
