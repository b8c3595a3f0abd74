#include "proxy/control/workload/io/workload_monitor.h"

#include <utility>

#include "proxy/common/log.h"
#include "proxy/control/timeline/io/cluster_time.h"

namespace quorate::control {

WorkloadMonitor::WorkloadMonitor(const WorkloadMonitorDependencies& dependencies, uv_loop_t* loop,
                                 std::function<bool()> owns_data_dir)
    : WorkloadMonitorDependencies(dependencies),
      file_(loop, [this] { return encode_workload(sum()); }, std::move(owns_data_dir)) {}

void WorkloadMonitor::set_membership(member::Membership& membership) {
  membership_ = &membership;
  fleet_.set_workload_upcalls({std::bind_front(&WorkloadMonitor::on_report, this),
                               [this] { return encode_workload(with_gaps()); }});
  const auto why = file_.read(settings_.cluster.data_dir, "workload");
  if (!why && (file_.saved().empty() || inherit(file_.saved()))) return;
  common::log_warn("the saved workload is ignored",
                   {{"why", why.value_or(file_.path() + " is damaged")}});
}

bool WorkloadMonitor::inherit(std::string_view encoded) {
  const auto earlier = decode_workload(encoded);
  if (!earlier) return false;
  for (const auto& [name, pool] : earlier->pools)
    has_unsaved_rows_ |= gossip_.add_sum(name, pool, cluster_time_ms(facts_));
  return true;
}

void WorkloadMonitor::on_tick(const Tick& tick) {
  using namespace std::chrono_literals;
  if (tick.now >= next_second_ && !std::exchange(is_asking_, true)) {
    next_second_ = (tick.now - next_second_ < 1s ? next_second_ : tick.now) + 1s;
    tick.is_idle ? share() : collect([this] { share(); });
  }
  const base::Duration age = tick.now - saved_at_;
  if ((has_unsaved_rows_ && age >= 5s) || (has_unsaved_counts_ && age >= 10min)) {
    has_unsaved_rows_ = has_unsaved_counts_ = false;
    saved_at_ = tick.now;
    file_.note_change();
  }
  file_.on_tick(tick);
}

void WorkloadMonitor::close() {
  if (membership_ == nullptr) return;
  for (const auto& worker : workers_) add_own(worker->take_last_workloads());
  send(gossip_.take_news(links()));
  membership_ = nullptr;
  if (has_unsaved_rows_ || has_unsaved_counts_) file_.note_change();
  file_.close();
}

void WorkloadMonitor::collect(std::function<void()> then) {
  queries_.gather_workloads([this, then = std::move(then)](const auto& of_workers) {
    if (membership_ == nullptr) return;
    for (const relay::Workloads& pools : of_workers) add_own(pools);
    then();
  });
}

void WorkloadMonitor::add_own(const relay::Workloads& pools) {
  for (const auto& [name, news] : pools) {
    add_news(name, news, true);
    log_first_refusals(name, news);
  }
}

void WorkloadMonitor::add_news(const std::string& pool, const relay::Workload& news,
                               bool passes_on) {
  const uint64_t now_ms = cluster_time_ms(facts_);
  if (gossip_.add_news(pool, news, passes_on, now_ms)) has_unsaved_rows_ = true;
  has_unsaved_counts_ = true;
  refusals_[pool].add(news, accepted_in(pool), now_ms);
}

void WorkloadMonitor::log_first_refusals(const std::string& pool, const relay::Workload& news) {
  // A client chooses the prefixes. So they may use only a part of the room.
  constexpr size_t kMaxLoggedPrefixes = 64;
  constexpr size_t kMaxLoggedKinds = 256;
  std::set<std::string>& logged = logged_[pool];
  for (const CommandUse& one : refusals_in(news)) {
    const std::string reason(link::name_of(*one.refusal));
    // The rest of a key may be a secret.
    const auto prefixes = natural_prefixes(one.keys.view());
    std::string keys(prefixes.empty() ? "" : prefixes.front());
    if (one.has_keys()) keys += '*';
    std::string kind = reason + " " + one.command;
    if (logged.size() < kMaxLoggedPrefixes) kind.append(" ").append(keys);
    if (logged.size() >= kMaxLoggedKinds || !logged.insert(kind).second) continue;
    const bool warns = is_unexpected(one, accepted_in(pool));
    common::log_at(warns ? config::LogLevel::kWarn : config::LogLevel::kInfo, "command refused",
                   std::initializer_list<common::LogField>{
                       {"pool", pool},
                       {"reason", reason},
                       {"command", command_text(one.command)},
                       {"keys", keys},
                       {"hint", warns ? remedy_for(*one.refusal) : "this refusal is expected"}});
  }
}

void WorkloadMonitor::share() {
  is_asking_ = false;
  std::vector<std::string> gone;
  for (const auto& [name, pool] : sum().pools) {
    if (!has_pool(name)) gone.push_back(name);
  }
  for (const std::string& name : gone) {
    gossip_.forget(name);
    refusals_.erase(name);
    logged_.erase(name);
  }
  for (const config::PoolSettings& pool : settings_.pools) gossip_.count_second(pool.name);
  send(gossip_.on_second(links(), cluster_time_ms(facts_)));
}

std::vector<uint64_t> WorkloadMonitor::links() const {
  std::vector<uint64_t> links;
  for (const member::StatsPeer& peer : membership_->stats_peers()) {
    if (peer.role != member::StatsPeer::Role::kObserver) links.push_back(peer.link);
  }
  return links;
}

void WorkloadMonitor::send(const std::vector<WorkloadGossip::Message>& messages) {
  for (const auto& [link, report] : messages) membership_->send_stats(link, encode_stats(report));
}

void WorkloadMonitor::on_report(const member::StatsPeer& from, const WorkloadReport& report) {
  const bool is_of_observer = from.role == member::StatsPeer::Role::kObserver;
  if (membership_ == nullptr) return;
  if (is_of_observer && !gossip_.admits(from.link, report.workload.size())) return;
  auto decoded = decode_workload(report.workload);
  if (!decoded) return;
  for (auto& [name, pool] : decoded->pools) {
    if (!has_pool(name) || (from.credential && !from.credential->has_pool(name))) continue;
    if (is_of_observer) pool.watched_ms = 0;  // it would never expire
    if (!report.is_sum) {
      add_news(name, pool, is_of_observer);
    } else if (gossip_.add_sum(name, pool, cluster_time_ms(facts_))) {
      has_unsaved_rows_ = true;
    }
  }
}

FleetWorkload WorkloadMonitor::with_gaps() const {
  FleetWorkload known = sum();
  known.now_ms = cluster_time_ms(facts_);
  if (settings_.cluster.grouped() && topology_.map().cluster_version < 4)
    known.gaps.emplace_back("the proxies of release 0.3.0");
  if (gossip_.lacks_reports())
    known.gaps.emplace_back("observers that have reported too much at once");
  for (const MissingProxy& proxy : fleet_.fleet().missing)
    known.gaps.push_back("proxy " + proxy.name);
  return known;
}

void WorkloadMonitor::fetch(std::function<void(const FleetWorkload&)> answer) {
  collect([this, answer = std::move(answer)] {
    if (membership_->member_status().role != member::Role::kObserver) return answer(with_gaps());
    fleet_.ask_voter({StatsQuestion::Topic::kWorkload}, [this, answer](const std::string& body) {
      FleetWorkload known = decode_workload(body).value_or(
          FleetWorkload{.gaps = {"all other proxies, because no voter tells it to this one"}});
      known.now_ms = cluster_time_ms(facts_);
      for (const auto& [name, own] : sum().pools)
        known.pools[name].merge(own, relay::Workload::Merge::kMaximum, known.now_ms);
      answer(known);
    });
  });
}

std::map<std::string, std::vector<CommandUse>> WorkloadMonitor::repeated_refusals() const {
  std::map<std::string, std::vector<CommandUse>> by_pool;
  for (const auto& [pool, history] : refusals_) {
    auto repeated = history.repeated(accepted_in(pool), cluster_time_ms(facts_));
    if (!repeated.empty()) by_pool[pool] = std::move(repeated);
  }
  return by_pool;
}

bool WorkloadMonitor::has_pool(const std::string& name) const {
  return settings_.find_pool(name) != nullptr || topology_.map().find_pool(name) != nullptr;
}

std::span<const std::string> WorkloadMonitor::accepted_in(const std::string& pool) const {
  const config::PoolSettings* found = settings_.find_pool(pool);
  return found != nullptr ? found->accept_refusals : std::span<const std::string>();
}

}  // namespace quorate::control
