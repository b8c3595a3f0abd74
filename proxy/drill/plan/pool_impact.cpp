#include "proxy/drill/plan/pool_impact.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <optional>
#include <string_view>

#include "consensus/base/format.h"

namespace quorate::drill {

namespace {

/// A delay has up to this many round trips: a handshake, a read and a write, each with jitter.
constexpr int kDelaysInAPause = 6;

std::string share_of_keys(double share) {
  if (share > 0.9999) return "all keys";
  return fmt::format("{:.{}f} % of the keys", share * 100, share < 0.01 ? 2 : share < 0.1 ? 1 : 0);
}

/// Returns " of 5% of the clients", or an empty string for a fault that hits all clients.
std::string of_some_clients(const control::Fault& fault) {
  return fault.clients < 1 ? " of " + written_share(fault.clients) + " of the clients" : "";
}

void expect_outage_in(PoolImpact& impact) {
  impact.hypothesis.longest_pause.reset();
  impact.hypothesis.errors.reset();
}

/// Returns true if some keys of the pool fail without any drill.
bool fails_already(const FleetPool& pool, const std::set<std::string_view>& down) {
  if (pool.consistency == "none") return true;
  return std::ranges::any_of(pool.groups, [&](const KeyGroup& group) {
    if (!pool.is_quorum()) return down.contains(group.holders.front());
    const auto copies =
        std::ranges::count_if(group.holders, [&](const auto& one) { return !down.contains(one); });
    return static_cast<size_t>(copies) <= pool.replicas / 2;
  });
}

void note_servers(PoolImpact& impact, const char* state, const std::set<std::string_view>& all) {
  if (all.empty()) return;
  std::vector<std::string_view> named(all.begin(), all.end());
  named.resize(std::min<size_t>(named.size(), 3));
  std::string note = fmt::format("{} already: {}", state, fmt::join(named, ", "));
  if (all.size() > named.size()) note += fmt::format(" and {} more", all.size() - named.size());
  impact.notes.push_back(note);
  if (!impact.refusal.empty()) impact.refusal += " (" + note + ")";
}

void note_what_is_down(PoolImpact& impact, const FleetPool& pool) {
  std::set<std::string_view> down;
  std::set<std::string_view> faulty;
  for (const FleetBackend& backend : pool.backends) {
    if (!backend.in_use) down.insert(backend.address);
    if (backend.is_faulty) faulty.insert(backend.address);
  }
  note_servers(impact, "not in use", down);
  note_servers(impact, "faulty", faulty);
  down.merge(faulty);
  if (!down.empty() && fails_already(pool, down)) expect_outage_in(impact);
}

/// One step against the servers of one pool.
class ServerHit {
 public:
  ServerHit(const FleetPool& pool, const Step& step, const std::set<std::string>& addresses)
      : pool_(pool), step_(step), fault_(step.fault), addresses_(addresses) {
    for (const FleetBackend& backend : pool.backends) backends_[backend.address] = &backend;
    impact_.pool = pool.name;
    impact_.hypothesis = {.lost_writes = 0,
                          .longest_pause = kPauseMargin,
                          .errors = kErrorMargin,
                          .healthy_within = kDefaultHealthyWithin};
    for (const KeyGroup& group : pool.groups) {
      if (is_hit(group)) impact_.keys_hit = std::min(1.0, impact_.keys_hit + group.share);
    }
  }

  PoolImpact impact() && {
    if (fault_.changes_answers()) {
      change_answers();
    } else if (fault_.kind == control::FaultKind::kSlow && !is_silent()) {
      delay_replies();
    } else if (fault_.clients < 1) {
      fail_some_clients();
    } else {
      if (pool_.is_quorum()) {
        lose_quorum_replicas();
      } else if (pool_.consistency != "none") {
        lose_shard_servers();
      } else {
        lose_owners();
      }
      if (fault_.kind == control::FaultKind::kFlaky) fail_by_chance();
    }
    if (is_hit(pool_.default_server))
      impact_.notes.emplace_back(
          "the default shard is hit, and so are all keys outside sharded_prefixes");
    note_what_is_down(impact_, pool_);
    return std::move(impact_);
  }

 private:
  bool is_hit(const std::string& address) const { return addresses_.contains(address); }
  bool is_hit(const KeyGroup& group) const {
    return std::ranges::any_of(group.holders, [&](const auto& one) { return is_hit(one); });
  }
  bool is_left(const std::string& address) const {
    const auto found = backends_.find(address);
    return found != backends_.end() && found->second->in_use && !found->second->is_faulty &&
           !is_hit(address);
  }
  size_t copies_left(const KeyGroup& group) const {
    return static_cast<size_t>(
        std::ranges::count_if(group.holders, [&](const auto& one) { return is_left(one); }));
  }
  bool is_real() const { return step_.kind == Step::Kind::kCommand; }
  /// With its jitter, a long delay looks like a frozen server.
  bool is_silent() const {
    return fault_.kind == control::FaultKind::kFrozen ||
           (fault_.kind == control::FaultKind::kSlow && fault_.delay * 3 / 2 >= pool_.busy_timeout);
  }
  base::Duration time_to_eject() const {
    return pool_.detection + (is_silent() ? pool_.busy_timeout : base::Duration{});
  }

  /// The commands on `share` of the keys wait for the ejection. With `fail`, they get errors.
  void expect_gap(double share, bool fail) {
    const base::Duration gap = time_to_eject() + kPauseMargin;
    impact_.hypothesis.longest_pause = gap;
    if (!fail && pool_.command_timeout > gap) return;
    // The canaries ask every server alike, whatever its weight.
    const auto hit =
        std::ranges::count_if(pool_.groups, [&](auto& group) { return is_hit(group); });
    if (share > 0) {
      share = std::max(share, static_cast<double>(hit) / static_cast<double>(pool_.groups.size()));
    }
    const double part = std::min(1.0, std::chrono::duration<double>(gap) / fault_.length);
    const double errors = kErrorMargin + std::ceil(share * part * 100) / 100;
    impact_.hypothesis.errors = errors < 1 ? std::optional(errors) : std::nullopt;
  }

  void delay_replies() {
    // Commands queue up behind late replies, and may time out there.
    const bool may_time_out = kDelaysInAPause * fault_.delay >= pool_.command_timeout;
    impact_.expected = fmt::format("commands{} on {} may take {} longer{}", of_some_clients(fault_),
                                   share_of_keys(impact_.keys_hit), written_time(fault_.delay),
                                   may_time_out ? ", and may time out" : "; none fails");
    impact_.hypothesis.longest_pause = kDelaysInAPause * fault_.delay + kPauseMargin;
    if (may_time_out) impact_.hypothesis.errors.reset();
  }

  std::string failing_requests() const {
    return fault_.kind == control::FaultKind::kFlaky
               ? "about " + written_share(fault_.failing) + " of the requests"
               : "the requests";
  }

  /// The pool always survives this, because its servers stay in use.
  void fail_some_clients() {
    impact_.expected = fmt::format("{}{} to a server with {} {}", failing_requests(),
                                   of_some_clients(fault_), share_of_keys(impact_.keys_hit),
                                   is_silent() ? "wait, and may time out" : "fail");
    impact_.notes = {"the health checks do not see this fault, so no backend is ejected"};
    expect_outage_in(impact_);
  }

  /// The health checks fail only by chance, so what a dead server causes is the worst case.
  void fail_by_chance() {
    const std::string condition = "if health checks fail too: ";
    const bool is_outvoted = pool_.is_quorum() && impact_.refusal.empty();
    if (!impact_.refusal.empty()) impact_.refusal.insert(0, condition);
    impact_.notes.insert(impact_.notes.begin(), condition + impact_.expected);
    impact_.expected =
        fmt::format("{} to a server with {} fail{}", failing_requests(),
                    share_of_keys(impact_.keys_hit), is_outvoted ? "; other copies answer" : "");
    if (!is_outvoted) expect_outage_in(impact_);
  }

  void lose_quorum_replicas() {
    const size_t majority = pool_.replicas / 2 + 1;
    size_t fewest = pool_.replicas;
    double without_majority = 0;
    for (const KeyGroup& group : pool_.groups) {
      if (!is_hit(group)) continue;
      fewest = std::min(fewest, copies_left(group));
      if (copies_left(group) < majority) without_majority += group.share;
    }
    if (without_majority > 0) {
      impact_.expected = fmt::format("{} refuse commands: as few as {} of {} copies are left",
                                     share_of_keys(without_majority), fewest, pool_.replicas);
      impact_.refusal = fmt::format("{} would keep fewer than {} of {} copies",
                                    share_of_keys(without_majority), majority, pool_.replicas);
      if (is_real()) impact_.hypothesis.lost_writes.reset();
      return expect_outage_in(impact_);
    }
    impact_.expected = fmt::format("every key keeps {} of {} copies; {} lose one or more", fewest,
                                   pool_.replicas, share_of_keys(impact_.keys_hit));
    impact_.notes.emplace_back("afterwards the server really gets the writes that it has missed");
    expect_gap(is_silent() ? 0 : impact_.keys_hit, false);
  }

  void change_answers() {
    for (const FleetBackend& backend : pool_.backends) {
      if (is_hit(backend.address)) impact_.faulty_servers.push_back(backend.address);
    }
    impact_.notes.emplace_back("only the drill's own keys are hit, and the server keeps its data");
    size_t fewest = pool_.replicas;
    for (const KeyGroup& group : pool_.groups) {
      if (is_hit(group)) fewest = std::min(fewest, copies_left(group));
    }
    if (impact_.keys_hit == 0) {
      impact_.refusal = impact_.expected = "no key lives on these servers";
    } else if (fewest <= pool_.replicas / 2) {
      impact_.refusal = impact_.expected = fmt::format(
          "some of the drill's keys would have only {} of {} correct servers, and a quorum is {}",
          fewest, pool_.replicas, pool_.replicas / 2 + 1);
      expect_outage_in(impact_);
    } else if (pool_.is_byzantine()) {
      impact_.expected = "the other servers outvote the faulty one, and the proxies name it";
      impact_.notes.emplace_back("the server is not excluded");
    } else {
      impact_.expected = "the drill will fail: a quorum pool believes its servers";
      if (fault_.kind != control::FaultKind::kRollback) return;
      impact_.notes.push_back(
          fmt::format("meanwhile {} to lag, as after any write",
                      pool_.replicas > 3 ? "two other servers seem" : "another server seems"));
    }
  }

  bool has_failover_target(const KeyGroup& group) const {
    if (!pool_.ejects) return false;
    if (!pool_.memcached) return copies_left(group) > 0;
    const auto primary = backends_.find(group.holders.front());
    return primary != backends_.end() &&
           std::ranges::any_of(pool_.backends, [&](const FleetBackend& other) {
             return other.shard == primary->second->shard && is_left(other.address);
           });
  }

  void lose_shard_servers() {
    double failing_over = 0;
    double unserved = 0;
    double unwritable = 0;
    for (const KeyGroup& group : pool_.groups) {
      const std::string& primary = group.holders.front();
      const auto needed = pool_.min_copies.find(primary);
      if (is_hit(group) && needed != pool_.min_copies.end() && copies_left(group) < needed->second)
        unwritable += group.share;
      if (!is_hit(group) || is_left(primary)) continue;
      (has_failover_target(group) ? failing_over : unserved) += group.share;
    }
    if (failing_over > 0) fail_over(failing_over);
    if (unserved > 0) {
      const char* why = pool_.ejects ? "no replica with a full copy would be left"
                                     : "the pool never ejects a primary (probe_failures = 0)";
      impact_.expected = fmt::format("{} get errors: {}", share_of_keys(unserved), why);
      impact_.refusal = fmt::format("{} would have no server: {}", share_of_keys(unserved), why);
      if (is_real()) impact_.hypothesis.lost_writes.reset();
      expect_outage_in(impact_);
    } else if (unwritable > 0) {
      impact_.refusal =
          fmt::format("{} would take no writes: fewer copies than min_copies are left",
                      share_of_keys(unwritable));
      impact_.expected = fmt::format("writes of {} are refused", share_of_keys(unwritable));
      expect_outage_in(impact_);
    } else if (failing_over == 0) {
      lose_shard_replicas();
    }
  }

  void fail_over(double share) {
    const bool keeps_writes = pool_.consistency == "all";
    impact_.expected =
        fmt::format("{} wait about {} until a replica is promoted; {}", share_of_keys(share),
                    base::format_duration(time_to_eject()),
                    keeps_writes      ? "no acknowledged write is lost"
                    : pool_.memcached ? "items that it lacks are misses"
                                      : "the primary's last writes may really be lost");
    impact_.notes.push_back(fmt::format(
        "the failover is real: {}, the primary role does not move back, and the old primary is {}",
        keeps_writes ? "a few writes in flight may get an unknown outcome"
                     : "writes in flight get an unknown outcome",
        pool_.memcached ? "emptied" : "resynced, perhaps in full"));
    for (const FleetPrefix& rule : pool_.prefixes) {
      if (rule.consistency.empty() || rule.consistency == pool_.consistency) continue;
      impact_.notes.push_back(fmt::format(
          "keys that begin with {} are {}: {}; the canaries do not check them",
          written_text(rule.prefix), rule.consistency,
          keeps_writes ? "their last writes may really be lost" : "they lose no write"));
    }
    if (!keeps_writes) impact_.hypothesis.lost_writes.reset();
    expect_gap(share, is_silent());
  }

  void lose_shard_replicas() {
    if (impact_.keys_hit == 0) {
      impact_.expected = "no key has a full copy on these servers";
      return;
    }
    const bool waits =
        pool_.consistency == "all" ||
        std::ranges::find(pool_.prefixes, "all", &FleetPrefix::consistency) != pool_.prefixes.end();
    impact_.expected = fmt::format(
        "{} lose a replica; {}", share_of_keys(impact_.keys_hit),
        waits ? "replies wait until the cluster has dropped it" : "the primary serves on");
    impact_.notes.push_back(fmt::format("the replica is really dropped, and {} afterwards",
                                        pool_.memcached ? "emptied" : "resynced"));
    expect_gap(impact_.keys_hit, waits && is_silent());
  }

  /// Returns why the health checks leave a server that is hit on the ring, or an empty string.
  std::string refusal_for_ejection(size_t left, size_t spares) const {
    if (!pool_.ejects) return "the pool never ejects a backend";
    if (left + (pool_.on_eject == "spare" ? spares : 0) < pool_.min_up) {
      return fmt::format("min_up = {} forbids an ejection", pool_.min_up);
    }
    std::set<std::string_view> zones_left;
    size_t hit = 0;
    for (const FleetBackend& backend : pool_.backends) {
      if (is_left(backend.address)) zones_left.insert(backend.zone);
      hit += is_hit(backend.address) && !backend.spare ? 1 : 0;
    }
    for (const FleetBackend& backend : pool_.backends) {
      if (is_hit(backend.address) && !backend.zone.empty() && !zones_left.contains(backend.zone)) {
        return "the last backend of zone " + backend.zone + " is never ejected";
      }
    }
    return pool_.on_eject == "spare" && spares < hit ? "too few spares are free" : "";
  }

  void lose_owners() {
    if (impact_.keys_hit == 0) {
      impact_.expected = "no key lives on these servers";
      if (!pool_.discovery.empty()) expect_outage_in(impact_);  // a replica may serve reads
      return;
    }
    size_t left = 0;
    size_t spares = 0;
    for (const KeyGroup& group : pool_.groups) left += copies_left(group);
    for (const FleetBackend& one : pool_.backends) spares += one.spare && is_left(one.address);
    if (is_real()) impact_.hypothesis.lost_writes.reset();
    if (!pool_.discovery.empty()) return lose_discovered(left);
    if (left == 0 && (pool_.on_eject != "spare" || spares == 0)) {
      impact_.refusal = "no backend would be left";
    }
    const std::string keys = share_of_keys(impact_.keys_hit);
    if (pool_.on_eject == "keep") {
      impact_.expected = keys + " get errors until the fault ends: they have no other copy";
      return expect_outage_in(impact_);
    }
    impact_.hypothesis.lost_writes.reset();
    impact_.notes.emplace_back(
        "writes during the drill are really lost when the keys move back, and the old values "
        "return");
    if (const std::string why = refusal_for_ejection(left, spares); !why.empty()) {
      impact_.expected = fmt::format("up to {} get errors until the fault ends: {}", keys, why);
      return expect_outage_in(impact_);
    }
    impact_.expected = fmt::format("{} get errors for up to {}, and are then misses at {}", keys,
                                   base::format_duration(time_to_eject()),
                                   pool_.on_eject == "spare" ? "a spare" : "other backends");
    expect_gap(impact_.keys_hit, true);
  }

  void lose_discovered(size_t left) {
    const char* manager = pool_.discovery == "sentinel" ? "Sentinel" : "Redis Cluster";
    const std::string keys =
        (impact_.keys_hit < 1 ? "about " : "") + share_of_keys(impact_.keys_hit);
    expect_outage_in(impact_);
    if (is_real()) {
      impact_.expected =
          fmt::format("{} get errors until {} fails over; writes may be lost", keys, manager);
      return;
    }
    impact_.expected = fmt::format("{} get errors until the fault ends", keys);
    impact_.notes.push_back(fmt::format(
        "{} does not see an injected fault, and does not fail over; `run` in a drill file can "
        "stop the real server",
        manager));
    if (left == 0) impact_.refusal = "no primary would be left";
  }

  const FleetPool& pool_;
  const Step& step_;
  const control::Fault& fault_;
  const std::set<std::string>& addresses_;
  std::map<std::string_view, const FleetBackend*> backends_;
  PoolImpact impact_;
};

}  // namespace

PoolImpact impact_of_servers(const FleetPool& pool, const Step& step,
                             const std::set<std::string>& addresses) {
  return ServerHit(pool, step, addresses).impact();
}

PoolImpact impact_of_proxies(const FleetPool& pool, const Step& step, bool canaries_move) {
  PoolImpact impact{.pool = pool.name,
                    .hypothesis = {.lost_writes = 0, .healthy_within = kDefaultHealthyWithin}};
  // A new leader may flush a replica of memcached, and a cache guarantees no write anyway.
  if (pool.memcached && pool.consistency != "none") impact.hypothesis.lost_writes.reset();
  if (step.fault.side_a.empty()) {
    impact.expected = "no key loses a copy; clients must move to another proxy";
    if (canaries_move && step.fault.kind == control::FaultKind::kDead) {
      impact.hypothesis.longest_pause = pool.busy_timeout + kPauseMargin;
    }
  } else if (pool.is_quorum()) {
    impact.expected =
        "a proxy without a majority may refuse commands; its keys wait some seconds at the others, "
        "too";
  } else {
    impact.expected = "both sides serve on; a side without a majority hears of no failover";
    impact.hypothesis.longest_pause = kPauseMargin;
    impact.hypothesis.errors = kErrorMargin;
  }
  note_what_is_down(impact, pool);
  return impact;
}

PoolImpact impact_of_commands(const FleetPool& pool) {
  PoolImpact impact{.pool = pool.name,
                    .expected = "not known: the step does not name what its commands hit",
                    .hypothesis = {.healthy_within = kDefaultHealthyWithin}};
  if (pool.is_quorum() || pool.consistency == "all") impact.hypothesis.lost_writes = 0;
  return impact;
}

Hypothesis weaker_of(const Hypothesis& a, const Hypothesis& b) {
  const auto larger = [](const auto& one, const auto& other) {
    return one && other ? std::optional(std::max(*one, *other)) : std::nullopt;
  };
  return {.lost_writes = larger(a.lost_writes, b.lost_writes),
          .longest_pause = larger(a.longest_pause, b.longest_pause),
          .errors = larger(a.errors, b.errors),
          .healthy_within = larger(a.healthy_within, b.healthy_within)};
}

}  // namespace quorate::drill
