#include "proxy/control/fleet/io/fleet_monitor.h"

#include <algorithm>

#include "consensus/base/format.h"
#include "proxy/common/clock.h"
#include "proxy/control/timeline/io/cluster_time.h"

namespace quorate::control {

namespace {

using PeerRole = member::StatsPeer::Role;

/// Ranking the keys takes milliseconds under load.
constexpr uint32_t kSecondsBetweenKeys = 3;
// What a voter does for the readers of all its observers in one second. Its thread also runs Raft.
constexpr size_t kMaxDifferentAnswers = 32;
constexpr size_t kMaxAnsweredBytes = size_t{16} << 20;

/// A voter does not count an observer that has just come, and tells no keys to a restricted one.
void add_what_voter_lacks(const FleetStats& own, const Traffic& own_keys, FleetStats& fleet) {
  if (own.proxies.empty()) return;
  const ProxyStats& self = own.proxies.front();
  const auto place = std::ranges::lower_bound(fleet.proxies, self.name, {}, &ProxyStats::name);
  if (place == fleet.proxies.end() || place->name != self.name) {
    std::erase_if(fleet.missing,
                  [&self](const MissingProxy& one) { return one.name == self.name; });
    fleet.proxies.insert(place, self);
    fleet.traffic.add(own.traffic);
  } else if (fleet.traffic.all(Traffic::Kind::kAllKeys).empty()) {
    fleet.traffic.add(own_keys);
  }
}

}  // namespace

void FleetMonitor::on_tick(const Tick& tick) {
  if (from_voter_ && tick.now - voter_heard_ >= kStatsExpiry) {
    from_voter_.reset();
    differences_ = {};
  }
  answers_.on_time(tick.now);
}

void FleetMonitor::close() {
  servers_.close();
  answer_timer_.close();
  if (const auto link = link_to_voter()) {
    const std::string nothing = encode_traffic({});
    membership_->send_stats(*link,
                            encode_stats(StatsReport{{.has_ended = true}, nothing, nothing}));
  }
  membership_ = nullptr;
}

// ---- Each second.

void FleetMonitor::on_second(const std::vector<relay::WorkerReport>& reports) {
  if (membership_ == nullptr) return;
  const base::Instant now = common::monotonic_now();
  const std::vector<member::StatsPeer> peers = membership_->stats_peers();
  if (++age_of_keys_ >= kSecondsBetweenKeys && !peers.empty()) read_keys();
  const FleetStats part = add_up();
  const ProxyStats& self = own_.proxies.front();
  slow_pools_ = self.slow_pool.empty() ? std::vector<SlowPool>() : slow_pools(own_.traffic);
  history_.add(sum_, now);
  servers_.on_second(topology_.plan(), sum_, !self.is_observer);
  is_comparison_due_ = !self.is_observer;
  given_answers_.clear();
  answered_bytes_ = 0;
  const CopyProgress copied = own_copy_progress(reports);
  copies_.add(copied, now);
  copies_.expire(now);

  std::string encoded;
  for (const member::StatsPeer& peer : peers) {
    if (peer.role == PeerRole::kMember) {
      if (encoded.empty()) encoded = encode_for_members(part);
      membership_->send_stats(peer.link, encoded);
      if (!copied.entries.empty()) membership_->send_stats(peer.link, encode_stats(copied));
    } else if (peer.role == PeerRole::kVoter) {
      if (auto report = reporter_.report(peer.link, self, own_.traffic, now))
        membership_->send_stats(peer.link, encode_stats(std::move(*report)));
    }
  }
}

CopyProgress FleetMonitor::own_copy_progress(
    const std::vector<relay::WorkerReport>& reports) const {
  CopyProgress progress;
  for (const auto& pool : topology_.plan().pools) {
    if (pool == nullptr || pool->replica_table == nullptr) continue;
    uint32_t moving = 0;
    double copied = 0;
    for (const relay::WorkerReport& report : reports) {
      for (const auto& one : report.pools) {
        if (one.id != pool->id) continue;
        moving += one.sweep.slots_joint;
        copied += one.sweep.slots_copied;
      }
    }
    if (moving == 0) continue;
    progress.entries.push_back({pool->replica_table->pool(), membership_->session(),
                                static_cast<uint32_t>(copied / moving * CopyProgress::kWhole)});
  }
  return progress;
}

void FleetMonitor::renew_differences() {
  if (std::exchange(is_comparison_due_, false))
    differences_ = servers_.differences(topology_.plan());
}

void FleetMonitor::read_keys() {
  age_of_keys_ = 0;
  keys_ = {};
  for (const auto& pool : topology_.plan().pools) {
    if (pool != nullptr) stats_.top().add_keys(pool->id, pool->name, keys_);
  }
}

FleetStats FleetMonitor::add_up() {
  const base::Instant now = common::monotonic_now();
  const member::MemberStatus status = membership_->member_status();
  own_.traffic = stats_.recent().traffic(topology_.plan());
  own_.traffic.add(keys_);
  for (const auto& pool : topology_.plan().pools) {
    if (pool != nullptr) stats_.top().add_commands(pool->id, pool->name, own_.traffic);
  }
  own_.proxies = {proxy_stats_of(status.member, own_.traffic)};
  own_.proxies.front().is_observer = status.role == member::Role::kObserver;
  if (status.role == member::Role::kAlone) return sum_ = own_;

  table_.expire(now);
  FleetStats part = table_.with_observers(own_);
  // An observer misses all other proxies, so only a new map changes that long list.
  if (status.role == member::Role::kObserver && named_map_ == topology_.shared_map()) {
    sum_.proxies = part.proxies;
    sum_.traffic = part.traffic;
    return part;
  }
  named_map_ = topology_.shared_map();
  sum_ = table_.with_members(part, topology_.map(), now);
  return part;
}

// ---- Messages.

void FleetMonitor::on_message(const member::StatsPeer& from, std::string_view bytes) {
  if (membership_ == nullptr) return;
  if (from.role == PeerRole::kObserver && bytes.size() > StatsReport::kMaxBytes) return;
  auto message = decode_stats(bytes);
  if (!message) return;
  if (const auto* report = std::get_if<WorkloadReport>(&*message))
    return workload_.on_report(from, *report);
  if (from.role == PeerRole::kObserver) return on_observer_message(from, std::move(*message));
  if (const auto* copied = std::get_if<CopyProgress>(&*message))
    return copies_.add(*copied, common::monotonic_now());
  if (from.role == PeerRole::kVoter) return on_voter_message(std::move(*message));
  if (auto* part = std::get_if<FleetStats>(&*message))
    table_.on_member(from.name, std::move(*part), common::monotonic_now());
}

void FleetMonitor::on_observer_message(const member::StatsPeer& from, StatsMessage message) {
  if (auto* report = std::get_if<StatsReport>(&message)) {
    const bool has_details = report->details.has_value();
    report->proxy.name = base::printable(from.name, from.name.size());
    if (from.credential && !restrict_report(*report, topology_.map(), *from.credential)) return;
    table_.on_report(from.link, std::move(*report), common::monotonic_now());
    if (const auto count = has_details ? table_.take_count_for(from.link) : std::nullopt)
      membership_->send_stats(from.link, encode_stats(*count));
  } else if (const auto* question = std::get_if<StatsQuestion>(&message)) {
    const std::pair key(*question, from.credential ? from.credential->name : std::string());
    if (answered_bytes_ >= kMaxAnsweredBytes) return;
    if (given_answers_.size() >= kMaxDifferentAnswers && !given_answers_.contains(key)) return;
    std::string& answer = given_answers_[key];
    if (answer.empty()) answer = encode_stats(StatsAnswer{*question, answer_to(*question, from)});
    answered_bytes_ += answer.size();
    if (question->topic == StatsQuestion::Topic::kFleet) {
      renew_differences();
      PoolDifferences shown = differences_;
      std::erase_if(shown.pools, [&from](const PoolDifferences::Entry& one) {
        return from.credential && !from.credential->has_pool(one.pool);
      });
      const std::string differences = encode_stats(std::move(shown));
      answered_bytes_ += differences.size();
      membership_->send_stats(from.link, differences);
      CopyProgress copied = copies_.all();
      std::erase_if(copied.entries, [&](const CopyProgress::Entry& one) {
        const auto pool = topology_.map().pools.find(one.pool);
        return pool == topology_.map().pools.end() ||
               (from.credential && !from.credential->has_pool(pool->second.spec.name));
      });
      if (!copied.entries.empty())
        membership_->send_stats(from.link, encode_stats(std::move(copied)));
    }
    membership_->send_stats(from.link, answer);
  }
}

void FleetMonitor::on_voter_message(StatsMessage message) {
  if (const auto* count = std::get_if<ObserverCount>(&message)) reporter_.on_count(*count);
  if (auto* found = std::get_if<PoolDifferences>(&message)) differences_ = std::move(*found);
  auto* answer = std::get_if<StatsAnswer>(&message);
  if (answer == nullptr) return;
  const base::Instant now = common::monotonic_now();
  if (answer->question.topic == StatsQuestion::Topic::kFleet) {
    auto body = decode_stats(std::exchange(answer->body, {}));
    auto* whole = body ? std::get_if<FleetStats>(&*body) : nullptr;
    if (whole == nullptr) return;
    add_what_voter_lacks(own_, keys_, *whole);
    from_voter_ = std::move(*whole);
    voter_heard_ = now;
  }
  answers_.on_answer(std::move(*answer), now);
}

std::string FleetMonitor::answer_to(const StatsQuestion& question, bool with_keys) {
  if (question.topic == StatsQuestion::Topic::kHistory)
    return history_.json(common::monotonic_now(), cluster_time_ms(facts_));
  if (question.topic == StatsQuestion::Topic::kServer)
    return servers_.json(topology_.plan(), question.pool, question.backend);
  if (question.topic == StatsQuestion::Topic::kWorkload) return with_keys ? workload_.encode() : "";
  return encode_stats(sum_);
}

/// An observer that gets no answer shows what it knows itself.
std::string FleetMonitor::answer_to(const StatsQuestion& question, const member::StatsPeer& asker) {
  if (!asker.credential) return answer_to(question, true);
  const cluster::ObserverCredential& credential = *asker.credential;
  if (question.topic == StatsQuestion::Topic::kFleet) {
    FleetStats part = sum_;
    restrict_answer(part, topology_.map(), credential);
    return encode_stats(std::move(part));
  }
  const auto is_own = [&](const auto& one) { return credential.has_pool(one.second.spec.name); };
  const bool may_read = question.topic == StatsQuestion::Topic::kServer
                            ? credential.has_pool(question.pool)
                            : std::ranges::all_of(topology_.map().pools, is_own);
  return may_read ? answer_to(question, false) : "";
}

// ---- Readers.

std::optional<uint64_t> FleetMonitor::link_to_voter() const {
  if (membership_ == nullptr) return std::nullopt;
  for (const member::StatsPeer& peer : membership_->stats_peers()) {
    if (peer.role == PeerRole::kVoter) return peer.link;
  }
  return std::nullopt;
}

void FleetMonitor::ask_voter(const StatsQuestion& question, VoterAnswers::Reader reader) {
  const auto link = link_to_voter();
  if (!link) return reader({});
  if (answers_.ask(question, std::move(reader), common::monotonic_now()))
    membership_->send_stats(*link, encode_stats(question));
  if (answer_timer_.is_active()) return;
  answer_timer_.start(VoterAnswers::kTimeout + std::chrono::milliseconds(2),
                      [this] { answers_.on_time(common::monotonic_now()); });
}

void FleetMonitor::refresh(std::function<void()> done) {
  if (membership_ != nullptr && own_.proxies.empty()) add_up();
  renew_differences();
  ask_voter({StatsQuestion::Topic::kFleet},
            [done = std::move(done)](const std::string&) { done(); });
}

void FleetMonitor::refresh_keys() {
  if (membership_ == nullptr || age_of_keys_ == 0) return;
  read_keys();
  add_up();
}

void FleetMonitor::page(const StatsQuestion& question, VoterAnswers::Reader reader) {
  ask_voter(question, [this, question, reader = std::move(reader)](const std::string& body) {
    reader(body.empty() && membership_ != nullptr ? answer_to(question, false) : body);
  });
}

std::optional<SlowProxy> FleetMonitor::slow_proxy() const {
  for (const ProxyStats& proxy : fleet().proxies) {
    if (!proxy.slow_pool.empty()) return SlowProxy{proxy.name, proxy.slow_pool};
  }
  return std::nullopt;
}

}  // namespace quorate::control
