#include "proxy/control/incidents/backend_book.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "consensus/cluster/cluster_change.h"
#include "proxy/control/incidents/wording.h"
#include "proxy/quorum/repair/copy_problems.h"

namespace quorate::control {

namespace {

/// A shorter silence is a long command, or a busy machine.
constexpr uint64_t kSilenceMs = 1000;
/// The second answer on a connection is the first that names the server's process.
constexpr uint32_t kAnswersForIdentity = 2;
/// A server that still fails this long after the end of a drill's fault has a real fault.
constexpr uint64_t kAfterImitationMs = 5000;
constexpr size_t kFailureBytes = 200;
constexpr std::string_view kLoginRefused = "wrong password or user: ";

/// A refused login also ends connections in other ways, which say less.
void note_failure(BackendSight& sight, std::string_view failure) {
  const bool says_less = failure.starts_with("closed") || failure.starts_with("does not speak") ||
                         failure.starts_with("connection reset");
  if (!says_less || !is_about_login(sight.failure)) sight.failure = failure_text(failure);
}

Duty duty_in_shard(const cluster::Pool& pool, const cluster::Shard& shard,
                   const cluster::Backend& backend) {
  if (shard.primary.backend == backend.serial) {
    return backend.state == cluster::BackendState::kJoining ? Duty::kWaits : Duty::kServes;
  }
  if (const cluster::Follower* follower = shard.find_follower(backend.serial)) {
    return follower->stage == cluster::FollowerStage::kCounts ? Duty::kServes : Duty::kFills;
  }
  const bool is_wanted =
      has_followers(pool.rules.consistency) && backend.state != cluster::BackendState::kDraining;
  return is_wanted ? Duty::kWaits : Duty::kRests;
}

Duty duty_of(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  const cluster::Pool& pool = map.pools.at(backend.pool);
  if (backend.state == cluster::BackendState::kEjected) return Duty::kEjected;
  if (const cluster::Shard* shard = shard_of(map, backend)) {
    return duty_in_shard(pool, *shard, backend);
  }
  const bool is_admitted = pool.rules.versioned() && backend.incarnation;
  if (backend.state == cluster::BackendState::kDraining) {
    return is_admitted && holds_slots(pool, backend.serial) ? Duty::kServes : Duty::kRests;
  }
  if (backend.state == cluster::BackendState::kJoining) {
    return is_admitted ? Duty::kFills : Duty::kWaits;
  }
  if (backend.rules.spare && backend.stands_in_for == cluster::BackendSerial{}) return Duty::kSpare;
  return pool.rules.versioned() && !is_admitted ? Duty::kWaits : Duty::kServes;
}

bool is_barred(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  if (backend.obstacle.foreign.origin) return true;
  const cluster::Shard* shard = shard_of(map, backend);
  if (shard == nullptr || !shard->is_new || !leads(map, backend)) return false;
  return std::ranges::any_of(
      servers_of(map, map.pools.at(backend.pool), *shard),
      [](const cluster::Backend* one) { return !one->obstacle.text.empty(); });
}

/// Returns why no slot of the pool is copied, or "". A slot moves only to a complete set of
/// servers.
std::string_view obstacle_to_resync(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  if (std::ranges::any_of(pool.slots, [&pool](const auto& run) { return is_frozen(pool, run); })) {
    return "cannot be filled, because slots have lost their majority";
  }
  const auto is_missing = [&](const auto& one) {
    const cluster::Backend& backend = one.second;
    if (backend.pool != pool.serial || backend.state == cluster::BackendState::kRemoved)
      return false;
    const Duty duty = duty_of(map, backend);
    return (duty == Duty::kWaits || duty == Duty::kEjected) && !holds_slots(pool, backend.serial);
  };
  const bool waits =
      pool.rules.versioned() && std::ranges::any_of(map.backends, is_missing) &&
      std::ranges::count(pool.slots, cluster::SlotPhase::kJoint, &cluster::SlotRun::phase) == 0;
  return waits ? "its resync waits until the missing servers are back or replaced" : "";
}

std::string drill_field(const BackendSight& sight) {
  return sight.drill != 0 ? std::to_string(sight.drill) : std::string();
}

void add_event(News& news, const BackendSight& sight, EventKind kind, uint64_t time_ms,
               std::string_view words) {
  news.events.push_back(
      {.time_ms = time_ms,
       .kind = kind,
       .level = kind == EventKind::kNoticed ? EventLevel::kWarn : EventLevel::kInfo,
       .pool = sight.pool,
       .backend = sight.address,
       .text = fmt::format("{} of {} {}", sight.address, sight.pool, words)});
}

void add_line(News& news, const BackendSight& sight, std::string_view event, uint64_t since_ms,
              uint64_t now_ms) {
  news.lines.push_back({EventLevel::kInfo,
                        event,
                        {{"pool", sight.pool},
                         {"backend", sight.address},
                         {"after", sight.is_away ? length_word(elapsed_ms(since_ms, now_ms)) : ""},
                         {"drill", drill_field(sight)}}});
}

}  // namespace

bool is_drained(const cluster::ClusterMap& map, const cluster::Backend& backend) {
  return backend.state == cluster::BackendState::kDraining &&
         duty_of(map, backend) == Duty::kRests &&
         !cluster::objection_to(map, cluster::RemoveBackend{backend.serial});
}

std::string failure_text(std::string_view failure) {
  constexpr std::string_view kCannotConnect = "cannot connect: ";
  if (failure == "cannot connect: connection refused") failure.remove_prefix(kCannotConnect.size());
  if (failure.starts_with('-')) failure.remove_prefix(1);
  const auto is_said = [failure](std::string_view words) {
    return failure.find(words) != std::string_view::npos;
  };
  const bool is_login = is_said("WRONGPASS") || is_said("NOAUTH") || is_said("ERR AUTH") ||
                        is_said("invalid password") || is_said("authenticat") ||
                        is_said("Auth failure");
  return std::string(is_login ? kLoginRefused : "") + quorum::printable(failure, kFailureBytes);
}

bool is_about_login(std::string_view failure) { return failure.starts_with(kLoginRefused); }

bool is_mismatch(std::string_view failure) {
  return is_about_login(failure) || failure.starts_with("does not speak") ||
         (failure.find("TLS: ") != failure.npos && failure.find("certificate") != failure.npos);
}

bool BackendSight::is_troubled() const {
  if (duty == Duty::kRests || in_use) return false;
  return is_away || is_unable() || !objection.empty();
}

std::string BackendSight::reason() const {
  if (is_missing()) return failure;
  if (in_use) return {};
  if (!objection.empty()) return objection;
  if (is_barred) return "is empty, and waits because another server of its shard has keys";
  switch (duty) {
    case Duty::kEjected:
      return by_operator                ? "ejected by an operator"
             : reach == Reach::kAnswers ? "answers this proxy, but is still ejected"
                                        : "ejected after health checks";
    case Duty::kWaits: return "waits to be admitted";
    case Duty::kFills:
      return resync_obstacle.empty() ? "is being filled (resync)" : std::string(resync_obstacle);
    case Duty::kSpare: return "stands by";
    case Duty::kRests: return "has no keys to serve";
    case Duty::kServes: break;
  }
  return is_stranger ? "has restarted, and waits to be admitted" : "waits for the next check";
}

void BackendBook::on_plan(const cluster::ClusterMap& map, const relay::ServingPlan& plan,
                          bool is_news, uint64_t now_ms, News& news) {
  std::erase_if(entries_, [&](const auto& one) {
    return one.first >= plan.backends.size() || plan.backends[one.first] == nullptr;
  });
  for (const auto& backend : plan.backends) {
    if (backend == nullptr || backend->is_nobody()) continue;
    const relay::PoolPlan& pool = *plan.pools[backend->pool];
    const auto [place, is_new] = entries_.try_emplace(backend->id);
    Entry& entry = place->second;
    BackendSight& sight = entry.sight;
    const auto agreed = map.backends.find(backend->serial);
    const bool is_agreed = agreed != map.backends.end();
    const Duty duty = is_agreed ? duty_of(map, agreed->second) : Duty::kServes;
    if (is_new) {
      sight.pool_id = pool.id;
      sight.pool = pool.name;
      sight.address = is_agreed ? agreed->second.rules.address : backend->label;
      sight.duty = duty;
      sight.since_ms = sight.checked_ms = now_ms;
    }
    sight.serial = backend->serial;
    sight.by_operator = is_agreed && agreed->second.by_operator;
    sight.is_barred = is_agreed && is_barred(map, agreed->second);
    sight.resync_obstacle =
        duty == Duty::kFills ? obstacle_to_resync(map, map.pools.at(agreed->second.pool)) : "";
    entry.agreed_run_id = backend->run_id;
    entry.needs_same_process =
        pool.protocol == cluster::Protocol::kRedis && (pool.versioned() || pool.has_followers());
    set_duty(entry, duty, is_news, now_ms, news);
    settle(entry, now_ms, news);
  }
}

void BackendBook::set_duty(Entry& entry, Duty duty, bool is_news, uint64_t now_ms, News& news) {
  BackendSight& sight = entry.sight;
  const Duty before = std::exchange(sight.duty, duty);
  if (duty == before) return;
  const bool is_wanted = duty == Duty::kEjected || duty == Duty::kWaits || duty == Duty::kFills;
  if (is_news && is_wanted && (before == Duty::kServes || duty == Duty::kEjected)) {
    if (entry.has_missed && sight.reach != Reach::kFails) lose(entry, Reach::kFails, news);
    begin_outage(entry, now_ms);
  }
  entry.is_arriving = is_news && duty == Duty::kServes;
  if (duty == Duty::kRests) sight.is_away = false;
  if (!sight.is_away) sight.since_ms = now_ms;
  if (duty != Duty::kFills || !is_news) return;
  add_event(news, sight, EventKind::kFilling, now_ms, "is being filled");
  if (sight.is_away) add_line(news, sight, "backend resyncing", sight.since_ms, now_ms);
}

void BackendBook::begin_outage(Entry& entry, uint64_t began_ms) {
  BackendSight& sight = entry.sight;
  if (std::exchange(sight.is_away, true)) return;
  sight.since_ms = began_ms;
  sight.drill = imitated_.backends.contains(sight.address) ? imitated_.drill : 0;
  entry.imitated_at_ms = began_ms;
}

void BackendBook::on_check(cluster::BackendId id, const Check& check, uint64_t now_ms, News& news) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  entry.run_id = check.run_id;
  entry.sight.checked_ms = now_ms;
  entry.sight.since_ms = std::min(entry.sight.since_ms, now_ms);  // the clock may be set back
  if (check.end == Check::End::kAnswered) {
    regain(entry, now_ms, news);
  } else {
    entry.answers = 0;
    entry.has_missed = true;
    if (entry.first_sign_ms == 0) entry.first_sign_ms = now_ms;
    note_failure(entry.sight, check.failure);
    if (check.end == Check::End::kFailed || entry.lacks_connection) {
      lose(entry, Reach::kFails, news);
    } else if (entry.sight.reach != Reach::kFails &&
               elapsed_ms(entry.first_sign_ms, now_ms) >= kSilenceMs) {
      lose(entry, Reach::kSilent, news);
    }
    if (imitated_.backends.contains(entry.sight.address)) entry.imitated_at_ms = now_ms;
    if (elapsed_ms(entry.imitated_at_ms, now_ms) > kAfterImitationMs) entry.sight.drill = 0;
  }
  settle(entry, now_ms, news);
}

void BackendBook::on_no_connection(cluster::BackendId id, std::string_view refusal, uint64_t now_ms,
                                   News& news) {
  const auto found = entries_.find(id);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  entry.lacks_connection = true;
  if (entry.first_sign_ms == 0) entry.first_sign_ms = now_ms;
  if (!refusal.empty()) note_failure(entry.sight, refusal);
  if (!entry.has_missed) return;
  lose(entry, Reach::kFails, news);
  settle(entry, now_ms, news);
}

void BackendBook::lose(Entry& entry, Reach reach, News& news) {
  BackendSight& sight = entry.sight;
  const Reach before = std::exchange(sight.reach, reach);
  if (before == Reach::kFails || before == Reach::kSilent) return;
  sight.missing_since_ms = entry.first_sign_ms;
  begin_outage(entry, entry.first_sign_ms);
  add_event(news, sight, EventKind::kNoticed, entry.first_sign_ms, "fails: " + sight.failure);
  news.lines.push_back({EventLevel::kWarn,
                        "backend down",
                        {{"pool", sight.pool},
                         {"backend", sight.address},
                         {"why", sight.failure},
                         {"drill", drill_field(sight)}}});
}

void BackendBook::regain(Entry& entry, uint64_t now_ms, News& news) {
  BackendSight& sight = entry.sight;
  entry.answers = std::min(entry.answers + 1, kAnswersForIdentity);
  entry.first_sign_ms = 0;
  entry.has_missed = entry.lacks_connection = false;
  sight.failure.clear();
  const Reach before = std::exchange(sight.reach, Reach::kAnswers);
  if (before != Reach::kFails && before != Reach::kSilent) return;
  add_event(news, sight, EventKind::kConnected, now_ms, "is connected again");
  add_line(news, sight, "backend connected", sight.missing_since_ms, now_ms);
}

/// Derives `is_stranger` and `in_use`, and ends the outage.
void BackendBook::settle(Entry& entry, uint64_t now_ms, News& news) {
  BackendSight& sight = entry.sight;
  sight.is_stranger = entry.needs_same_process && !entry.agreed_run_id.empty() &&
                      !entry.agreed_run_id.starts_with(entry.run_id);
  if (!std::exchange(entry.was_unable, sight.is_unable())) sight.unable_since_ms = now_ms;
  const bool may_be_stranger =
      sight.is_away && entry.needs_same_process && entry.answers < kAnswersForIdentity;
  const bool is_fit = !sight.is_unable() && sight.reach != Reach::kSilent && !may_be_stranger;
  sight.in_use = is_fit && sight.duty == Duty::kServes;
  const bool is_back = is_fit && (sight.duty == Duty::kSpare || sight.duty == Duty::kRests);
  if (sight.in_use && std::exchange(entry.is_arriving, false) && !sight.is_away) {
    add_event(news, sight, EventKind::kInUse, now_ms, "is in use");
    add_line(news, sight, "backend in use", sight.since_ms, now_ms);
  }
  if (!sight.is_away || !(sight.in_use || is_back)) return;
  if (sight.in_use) {
    add_event(news, sight, EventKind::kInUse, now_ms,
              "is in use again, after " + length_text(elapsed_ms(sight.since_ms, now_ms)));
    add_line(news, sight, "backend in use", sight.since_ms, now_ms);
  }
  sight.is_away = false;
  sight.since_ms = now_ms;
  sight.drill = 0;
}

void BackendBook::set_objection(cluster::BackendId id, std::string objection) {
  const auto found = entries_.find(id);
  if (found != entries_.end()) found->second.sight.objection = std::move(objection);
}

const BackendSight* BackendBook::find(cluster::BackendId id) const {
  const auto found = entries_.find(id);
  return found != entries_.end() ? &found->second.sight : nullptr;
}

std::set<cluster::BackendSerial> BackendBook::failing() const {
  std::set<cluster::BackendSerial> serials;
  for (const auto& [id, entry] : entries_) {
    if (entry.sight.reach == Reach::kFails) serials.insert(entry.sight.serial);
  }
  return serials;
}

bool BackendBook::is_whole(cluster::PoolId pool) const {
  return std::ranges::all_of(entries_, [pool](const auto& one) {
    const BackendSight& sight = one.second.sight;
    return sight.pool_id != pool || sight.in_use || sight.duty == Duty::kRests ||
           (sight.duty == Duty::kSpare && !sight.is_troubled());
  });
}

}  // namespace quorate::control
