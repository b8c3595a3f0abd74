#include "proxy/drill/canary/workload.h"

#include <algorithm>
#include <array>
#include <string>

#include "consensus/base/text.h"

namespace quorate::canary {

namespace {

using std::chrono::milliseconds;

constexpr uint32_t kFewestLanes = 12;
constexpr base::Duration kRetryAfter = milliseconds(5);
/// Turns that are late by up to this time are made up for.
constexpr base::Duration kSlack = milliseconds(20);
constexpr base::Duration kLastChecksInterval = std::chrono::microseconds(500);

/// Returns the same number of lanes for each member.
size_t lanes_for(uint32_t members) {
  const uint32_t count = std::max(members, 1u);
  return size_t{count} * ((kFewestLanes + count - 1) / count);
}

/// A long run is slowed down, so that the archive has room for all of its keys.
base::Duration interval_for(const Rules& rules) {
  constexpr int64_t kCommandsPerKey = int64_t{2} * kWritesPerKey;  // at least
  return std::max(base::Duration(std::chrono::seconds(1)) / std::max(rules.rate, 1u),
                  base::Duration(rules.watch_for) / (int64_t{kMostKeys} * kCommandsPerKey));
}

}  // namespace

Workload::Workload(Rules rules, uint64_t seed, base::Instant now, int64_t now_ms)
    : rules_(std::move(rules)),
      random_(seed),
      tally_(now, now_ms),
      lanes_(lanes_for(rules_.members)),
      archive_(rules_, tally_, lanes_.size()),
      interval_(interval_for(rules_)),
      next_turn_(now) {
  base::append_number(rules_.key_prefix, random_.next() >> 24, 36);
}

Key Workload::make_key(uint32_t lane) {
  constexpr auto kWords = std::to_array({":register:", ":counter:", ":set:"});
  const uint32_t members = std::max(rules_.members, 1u);
  // Lanes of one member begin with different shapes.
  const uint64_t shape = keys_made_ < lanes_.size() ? (lane + lane / members) % kWords.size()
                                                    : random_.below(kWords.size());
  Key key{++keys_made_, {}, static_cast<Shape>(shape)};
  const std::string stem = rules_.key_prefix + kWords[shape] + std::to_string(key.number) + ":";
  // A member without keys, or with very few, cannot be hit. Then any key will do.
  for (uint32_t tries = 0; tries < 30 * members + 1000; ++tries) {
    key.name = stem;
    base::append_number(key.name, random_.next() >> 40, 36);
    if (!rules_.member_of || rules_.member_of(key.name) == lane % members) break;
  }
  return key;
}

void Workload::close_key(uint32_t lane, base::Instant now) {
  if (auto closed = lanes_[lane].close()) archive_.add(std::move(*closed), lane, now);
}

Order Workload::order_of(uint32_t lane, bool is_retry, base::Instant now) {
  Lane& one = lanes_[lane];
  if (one.is_idle() && one.needs_key(rules_, now)) {
    close_key(lane, now);
    Key key = make_key(lane);
    KeyBook book(key.shape, rules_.is_cache);
    one.open({std::move(key), now, std::move(book)});
  }
  Order order = one.next(is_retry, rules_, random_, now);
  order.lane = lane;
  if (one.is_in_a_hurry()) hurried_.push_back(lane);
  return order;
}

std::optional<Order> Workload::retry(base::Instant now) {
  while (!retries_.empty() && retries_.front().first <= now) {
    const uint32_t lane = retries_.front().second;
    retries_.pop_front();
    if (lanes_[lane].is_idle() && lanes_[lane].waiting_since()) return order_of(lane, true, now);
  }
  return std::nullopt;
}

std::optional<Order> Workload::choose(base::Instant now) {
  while (!hurried_.empty()) {
    const uint32_t lane = hurried_.front();
    hurried_.pop_front();
    if (lanes_[lane].is_in_a_hurry()) return order_of(lane, false, now);
  }
  if (now < next_turn_) return std::nullopt;
  if (finished_ != base::kNever) return archive_.next(now);
  ++turns_;
  if (auto order = turns_ % 2 == 1 ? retry(now) : std::nullopt) return order;
  if (auto order = turns_ % 4 == 0 ? archive_.next(now) : std::nullopt) return order;
  for (size_t tried = 0; tried < lanes_.size(); ++tried) {
    const auto lane = static_cast<uint32_t>(next_lane_++ % lanes_.size());
    if (lanes_[lane].is_idle()) return order_of(lane, false, now);
  }
  return std::nullopt;
}

std::optional<Order> Workload::next(base::Instant now) {
  std::optional<Order> order = choose(now);
  if (!order) return order;
  const bool is_two = order->action == Action::kWrite && order->key.shape != Shape::kRegister;
  next_turn_ = std::max(next_turn_, now - kSlack) + (is_two ? 2 : 1) * interval_;
  return order;
}

base::Instant Workload::next_deadline(base::Instant now) const {
  return next_turn_ > now ? next_turn_ : now + kRetryAfter;
}

void Workload::on_reply(const Order& order, const Reply& reply, base::Instant now) {
  if (order.is_check) return archive_.on_reply(order, reply, now);
  Lane& lane = lanes_[order.lane];
  lane.on_reply(order, reply, rules_, tally_, now);
  if (!lane.is_idle()) return;
  if (finished_ != base::kNever) return close_key(order.lane, now);
  if (lane.is_in_a_hurry()) {
    hurried_.push_back(order.lane);
  } else if (lane.waiting_since() &&
             std::ranges::none_of(retries_, [&](auto one) { return one.second == order.lane; })) {
    retries_.emplace_back(now + kRetryAfter, order.lane);
  }
}

void Workload::finish(base::Duration patience, base::Instant now) {
  finished_ = now;
  patience_ = patience;
  interval_ = std::min(interval_, kLastChecksInterval);
  next_turn_ = now;
  hurried_.clear();
  archive_.finish(now);
  for (uint32_t lane = 0; lane < lanes_.size(); ++lane) {
    if (lanes_[lane].is_idle()) close_key(lane, now);
  }
}

bool Workload::is_over(base::Instant now) const {
  if (finished_ == base::kNever || !std::ranges::all_of(lanes_, &Lane::is_idle)) return false;
  return archive_.empty() ||
         (now - finished_ >= patience_ && now - archive_.last_progress() > 2 * kProofTime);
}

drill::Findings Workload::findings(bool is_final, base::Instant now) const {
  Verdicts verdicts = archive_.verdicts(is_final);
  for (const Lane& lane : lanes_) {
    if (const auto& key = lane.key()) verdicts.add(*key, !is_final, rules_, tally_);
  }
  drill::Findings findings = verdicts.findings();
  findings.checks_linearizability = rules_.checks_linearizability;
  tally_.add_to(findings);
  for (const Lane& lane : lanes_) {
    const std::optional<base::Instant> since = lane.waiting_since();
    if (!since || std::min(now, finished_) - *since <= findings.longest_pause) continue;
    findings.longest_pause = std::min(now, finished_) - *since;
    findings.longest_pause_began_ms = tally_.wall_ms(*since);
  }
  return findings;
}

}  // namespace quorate::canary
