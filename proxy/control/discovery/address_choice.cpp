#include "proxy/control/discovery/address_choice.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "consensus/base/pacing.h"

namespace quorate::control {

namespace {

constexpr base::Duration kLookupIntervalInDoubt = std::chrono::milliseconds(200);
/// Many names lengthen their interval, so that there are at most 100 routine lookups a second.
constexpr base::Duration kTimePerLookup = std::chrono::milliseconds(10);
/// The voters need a moment to agree.
constexpr base::Duration kLastingDnsProblem = std::chrono::seconds(3);

bool is_loopback_ip(const std::string& ip) { return ip.starts_with("127.") || ip == "::1"; }
bool is_ipv6(const std::string& ip) { return ip.contains(':'); }

}  // namespace

void AddressChoice::set_agreed(const AgreedAddress& agreed) {
  const AgreedAddress before = std::exchange(agreed_, agreed);
  if (agreed.votes > before.votes) on_hint();
  if (agreed.ip == before.ip) return;
  run_id_before_move_ = before.ip.empty() ? "" : before.run_id;
  awaits_comparison_ = may_be_other_server_ = false;
  if (!is_bound_by_agreement() || agreed.ip == address_) return;
  on_hint();
  // With split DNS, the first agreement must not take a working address away.
  awaits_comparison_ = !address_.empty() && agreed.former_ip.empty() && !lists(agreed.ip);
  if (!awaits_comparison_) move_to(agreed.ip);
}

void AddressChoice::on_connected(const std::string& ip) {
  if (!address_.empty() || ip.empty()) return;
  move_to(ip);
  was_listed_ = true;
}

base::Instant AddressChoice::next_lookup(base::Duration interval, size_t names) const {
  if (is_looking_up_) return base::kNever;
  if (!lookup_began_) return {};
  interval = base::paced(interval, names, kTimePerLookup);
  return *lookup_began_ + (is_in_doubt() ? std::min(interval, kLookupIntervalInDoubt) : interval);
}

void AddressChoice::begin_lookup(base::Instant now) {
  is_looking_up_ = true;
  lookup_began_ = now;
}

void AddressChoice::on_lookup(const Lookup& lookup) {
  is_looking_up_ = false;
  was_looked_up_ = true;
  hurried_lookups_ -= std::min<size_t>(hurried_lookups_, 1);
  if (!lookup.ok() || lookup.value().size() > NameHistory::kMaxAddresses) return;
  const bool had_agreed = lists(agreed_.ip);
  listed_ = lookup.value();
  if (!had_agreed && lists(agreed_.ip) && address_ != agreed_.ip) move_to(agreed_.ip);
  if (lists(address_)) {
    was_listed_ = true;
    absences_ = 0;
    has_missed_ = false;
  } else if (!listed_.empty() && !is_gone()) {
    ++absences_;
  }
  if (!wants_to_leave() || !lists(successor_)) successor_.clear();
}

void AddressChoice::on_probe(Probe probe) {
  probe_ = probe;
  has_missed_ = has_missed_ || probe != Probe::kAnswered;
  if (!wants_to_leave()) successor_.clear();
}

/// Each proxy begins behind the present address, so the voters come to the same successor.
std::optional<std::string> AddressChoice::next_check() const {
  if (!wants_to_leave()) return awaits_comparison_ ? std::optional(address_) : std::nullopt;
  std::vector<std::string> others = listed_;
  std::erase(others, address_);
  if (others.empty()) return std::nullopt;
  const auto next =
      std::ranges::upper_bound(others, last_unanswered_.empty() ? address_ : last_unanswered_);
  return next != others.end() ? *next : others.front();
}

void AddressChoice::on_check(const std::string& ip, const std::optional<std::string>& run_id) {
  if (next_check() != ip) return;  // the question has changed meanwhile
  last_unanswered_ = run_id ? "" : ip;
  if (!run_id) {
    if (ip == successor_) successor_.clear();
    return;
  }
  const Identity identity = identity_of(*run_id);
  if (!is_bound_by_agreement()) {
    move_to(ip);
  } else if (may_differ(ip, identity)) {
    move_to(ip);
    may_be_other_server_ = identity != Identity::kSame;
  } else if (address_ != agreed_.ip) {
    move_to(agreed_.ip);
  } else {
    successor_ = ip;
  }
}

/// A loopback address means another machine on each host. So it binds only the proxies whose own
/// answer has one, too, and no other address binds a proxy that has only such addresses.
bool AddressChoice::is_bound_by_agreement() const {
  const auto is_alike = [this](const std::string& ip) {
    return is_loopback_ip(ip) == is_loopback_ip(agreed_.ip);
  };
  return !agreed_.ip.empty() && (listed_.empty() || std::ranges::any_of(listed_, is_alike));
}

AddressChoice::Identity AddressChoice::identity_of(const std::string& run_id) const {
  if (run_id.empty() || agreed_.run_id.empty() || agreed_.run_id == run_id_before_move_)
    return Identity::kUnknown;
  return run_id == agreed_.run_id ? Identity::kSame : Identity::kOther;
}

/// Returns true if this proxy may use `ip`, which its DNS lists, in place of the agreed address.
bool AddressChoice::may_differ(const std::string& ip, Identity identity) const {
  if (ip == agreed_.ip || identity == Identity::kOther) return false;
  const bool fails = probe_ == Probe::kFailed;
  const bool is_same = identity == Identity::kSame;
  // The answer is stale. The run_id proves nothing: just after a move, the map has the old one.
  if (ip == agreed_.former_ip && !lists(agreed_.ip)) return false;
  if (address_ != agreed_.ip) return true;
  if (!was_listed_) return is_same || fails || !agreed_.is_trusted;  // split DNS
  // This host may lack a route to one of the server's addresses.
  return fails && lists(address_) && (is_same || is_ipv6(ip) != is_ipv6(address_));
}

void AddressChoice::move_to(const std::string& ip) {
  was_listed_ = lists(ip);
  address_ = ip;
  absences_ = 0;
  probe_ = Probe::kAnswered;
  has_missed_ = awaits_comparison_ = may_be_other_server_ = false;
  successor_.clear();
  last_unanswered_.clear();
}

bool AddressChoice::must_be_listed() const {
  // An address that has left DNS and has stopped answering may belong to another host by now.
  if (was_listed_) return has_missed_ && !lists(address_);
  return !agreed_.is_trusted || !is_bound_by_agreement() ||
         (is_loopback_ip(address_) && !was_looked_up_);
}

std::string AddressChoice::vote() const {
  const std::string& ip = address_ != agreed_.ip ? address_ : successor_;
  const bool is_link_local = ip.contains('%');
  return is_link_local ? "" : ip;
}

bool AddressChoice::is_in_doubt() const {
  if (hurried_lookups_ > 0 || probe_ != Probe::kAnswered) return true;
  // Caches that expire at different times can repeat an old answer, so the way back takes longer.
  if (!is_gone()) return absences_ > 0 && !lists(agreed_.former_ip);
  return was_listed_ && successor_.empty() && !listed_.empty();
}

std::optional<std::string> AddressChoice::problem() const {
  if (may_be_other_server_) {
    return "leads to " + address_ + " here, which may be another server than the cluster's " +
           agreed_.ip;
  }
  if (address_.empty() || !is_gone() || listed_.empty()) return std::nullopt;
  if (was_listed_ && successor_.empty())
    return "has left " + address_ + ", but no other address answers";
  std::string text = "leads to " + listed_.front() + " here, but the cluster uses " + address_;
  if (!was_listed_ && !agreed_.is_trusted) text += ", which `password_hosts` does not list";
  return text;
}

std::optional<std::string> AddressChoice::lasting_problem(base::Instant now) {
  std::optional<std::string> found = problem();
  problem_since_ = found ? std::min(problem_since_, now) : base::kNever;
  if (found && now - problem_since_ < kLastingDnsProblem) found.reset();
  return found;
}

bool AddressChoice::lists(const std::string& ip) const {
  return std::ranges::binary_search(listed_, ip);
}

}  // namespace quorate::control
