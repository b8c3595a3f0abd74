#include "proxy/control/loss_report.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "consensus/base/format.h"
#include "consensus/cluster/shard_name.h"

namespace quorate::control {

namespace {

std::string date_of_second(uint64_t unix_seconds) {
  return base::format_date(std::chrono::sys_seconds(std::chrono::seconds(unix_seconds)));
}

/// Returns "the writes from … to …", or "" if neither time is known.
std::string span_text(const cluster::LossBounds& bounds) {
  if (bounds.since == 0)
    return bounds.until == 0 ? "" : "the writes before " + date_of_second(bounds.until);
  const std::string since = "the writes from " + date_of_second(bounds.since);
  return bounds.until == 0 ? since + " on" : since + " to " + date_of_second(bounds.until);
}

/// Returns "120 writes (5,400 bytes)", or "100 keys" if only that is known.
std::string size_text(const cluster::LossFindings& found) {
  if (found.keys != 0 && found.bytes == 0) return base::counted(found.keys, "key");
  return fmt::format(
      "{} ({})",
      found.keys > 0 ? base::counted(found.keys, "key") : base::counted(found.writes, "write"),
      base::counted(found.bytes, "byte"));
}

std::string amount_text(const cluster::LossFindings& found) {
  if (found.stage == cluster::LossStage::kCounted) return size_text(found);
  const std::string span = span_text(found.bounds);
  if (found.has_size || found.writes != 0) {
    return (found.has_size ? "about " : "at least about ") + size_text(found) +
           (span.empty() ? "" : " of " + span);
  }
  if (!span.empty()) return "possibly some of " + span;
  return found.bounds.keys_before ? "possibly some writes" : "an unknown amount";
}

/// Returns "; 500 keys at …, and 100 keys afterwards", as far as that is known.
std::string keys_around_text(const cluster::Loss& loss) {
  const cluster::LossBounds& bounds = loss.findings.bounds;
  if (!bounds.keys_after) return {};
  const std::string start = loss.cause == cluster::LossCause::kLostQuorum ? "; about " : "; ";
  const std::string after = base::counted(*bounds.keys_after, "key") + " afterwards";
  if (!bounds.keys_before) return start + after;
  return fmt::format("{}{} at {}, and {}", start, base::counted(*bounds.keys_before, "key"),
                     date_of_second(bounds.counted_at), after);
}

}  // namespace

const char* cause_text(cluster::LossCause cause) {
  switch (cause) {
    case cluster::LossCause::kTakeover: return "takeover";
    case cluster::LossCause::kRestart: return "restart";
    case cluster::LossCause::kGivenUp: return "given up";
    case cluster::LossCause::kDemotion: return "demotion";
    case cluster::LossCause::kRejoin: return "rejoin";
    case cluster::LossCause::kLostQuorum: return "lost quorum";
    case cluster::LossCause::kMigration: return "migration";
    case cluster::LossCause::kMemberRecovery: return "member recover";
  }
  return "?";
}

std::string loss_text(const cluster::Pool& pool, const cluster::Loss& loss) {
  const cluster::LossFindings& found = loss.findings;
  if (found.stage == cluster::LossStage::kNew) return "not known yet";
  if (found.stage == cluster::LossStage::kHarmless) {
    return pool.spec.protocol == cluster::Protocol::kMemcached
               ? "the items that the new primary lacks are misses"
               : "no acknowledged write";
  }
  std::string text = amount_text(found);
  // A replica that was in sync has about as many keys, whatever it lacks.
  if (loss.cause != cluster::LossCause::kTakeover) text += keys_around_text(loss);
  if (found.stage == cluster::LossStage::kUnread) {
    text += "; counted if the former primary answers again without a restart";
  }
  if (!found.file.empty()) {
    text += fmt::format("; kept in {}/{} in the data_dir of member {}", kLostFolder, found.file,
                        found.member);
  }
  return found.remark.empty() ? text : text + "; " + found.remark;
}

std::vector<std::string> unacknowledged_loss_lines(const cluster::Pool& pool, uint64_t last) {
  const cluster::Losses& losses = pool.losses;
  std::vector<std::string> lines;
  if (std::min(losses.dropped, last) > losses.acknowledged) {
    lines.push_back(fmt::format("losses up to number {}: their records are no longer kept",
                                std::min(losses.dropped, last)));
  }
  for (const cluster::Loss& loss : losses.records) {
    if (loss.number > last || !losses.is_unacknowledged(loss)) continue;
    lines.push_back(fmt::format(
        "loss {} ({}{}): {}", loss.number, cause_text(loss.cause),
        loss.shard.empty() ? "" : ", shard " + cluster::shown_shard_name(pool, loss.shard),
        loss_text(pool, loss)));
  }
  std::ranges::reverse(lines);
  return lines;
}

uint64_t count_unacknowledged_losses(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  if (newest_unacknowledged_loss(map, pool) == 0) return 0;
  const cluster::Losses& losses = pool.losses;
  const auto listed = std::ranges::count_if(losses.records, [&](const cluster::Loss& loss) {
    return losses.is_unacknowledged(loss) && loss.findings.stage != cluster::LossStage::kNew;
  });
  return static_cast<uint64_t>(listed) + (losses.dropped > losses.acknowledged ? 1 : 0);
}

}  // namespace quorate::control
