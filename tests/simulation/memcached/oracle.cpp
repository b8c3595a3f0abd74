#include "tests/simulation/memcached/oracle.h"

#include <algorithm>

#include "proxy/memcached/shards/cache_warmer.h"

namespace quorate::memcached_simulation {

using namespace std::chrono_literals;

namespace {

constexpr base::Duration kTimeToReport = 2500ms;

bool overlaps(const Fault& fault, base::Instant from, base::Instant to) {
  return fault.begin <= to && fault.end >= from;
}

bool strikes(const Fault& fault, int proxy) {
  return fault.proxy == proxy || fault.proxy == Fault::kAllProxies;
}

}  // namespace

bool Oracle::is_disturbed(int proxy, base::Instant from, base::Instant to) const {
  return std::ranges::any_of(faults_, [&](const Fault& fault) {
    return strikes(fault, proxy) && overlaps(fault, from - 2 * latency_, to);
  });
}

bool Oracle::can_report(const Bond& bond) const {
  return std::ranges::all_of(faults_, [&](const Fault& fault) {
    return fault.is_reportable ||
           !overlaps(fault, bond.acknowledged - 1s, bond.acknowledged + kTimeToReport);
  });
}

uint64_t Oracle::advance(base::Instant now) {
  uint64_t reported = 0;
  std::erase_if(waiting_, [&](Bond& bond) {
    const base::Instant arrival = bond.acknowledged + latency_;
    if (now <= arrival) return false;
    bond.is_doubted = bond.is_doubted || is_disturbed(bond.proxy, bond.acknowledged, arrival);
    if (bond.is_doubted && now < bond.acknowledged + kTimeToReport) return false;
    if (bond.is_doubted && !can_report(bond)) {
      excused_.push_back(bond);
      return true;
    }
    reported += bond.is_doubted ? 1 : 0;
    bind(bond);
    return true;
  });
  return reported;
}

void Oracle::bind_the_rest() {
  excused_.insert(excused_.end(), waiting_.begin(), waiting_.end());
  for (const Bond& bond : excused_) {
    const bool is_lost = std::ranges::any_of(faults_, [&](const Fault& fault) {
      return (fault.kills == bond.proxy && fault.begin >= bond.acknowledged) ||
             (fault.hides_map && strikes(fault, bond.proxy) &&
              overlaps(fault, bond.acknowledged - 100ms, bond.acknowledged));
    });
    if (!is_lost) bind(bond);
  }
}

void Oracle::bind(const Bond& bond) {
  Bond& firm = firm_[bond.key];
  if (bond.sequence > firm.sequence && bond.version >= firm.version) firm = bond;
}

void Oracle::check(CacheModel& server, const std::string& role, base::Instant now) const {
  for (size_t key = 0; key < keys_.size(); ++key) {
    const Item* item = server.find(keys_[key], now);
    if (item == nullptr) continue;
    const Bond& firm = firm_[key];
    const uint64_t version = std::stoull(item->value);
    if (item->flags != version) throw Violation{role + " has a value with other flags"};
    const bool is_old = version < firm.version;
    if (item->unchecked_by >= 0) {
      const bool is_orphan = is_disturbed(item->unchecked_by, item->stored, now) ||
                             std::ranges::count(faults_, item->unchecked_by, &Fault::kills) != 0;
      const base::Duration grace =
          is_orphan ? 3s : 2 * (memcached::CacheWarmer::kStepTimeout + latency_);
      if (is_old && now > item->stored + grace) {
        throw Violation{role + " keeps an unchecked copy of an old value"};
      }
    } else if (is_old) {
      throw Violation{role + " has version " + std::to_string(version) + " of key " +
                      std::to_string(key) + ", but " + std::to_string(firm.version) +
                      " was acknowledged"};
    } else if (version == firm.version && touched_[key] <= firm.sequence &&
               firm.expires != base::kNever && item->expires > firm.expires + 2s &&
               std::ranges::none_of(faults_, [&](const Fault& fault) {
                 return fault.proxy != Fault::kNoProxy &&
                        overlaps(fault, item->stored - 1s, item->stored);
               })) {
      throw Violation{role + " keeps a value longer than the primary does"};
    }
  }
}

}  // namespace quorate::memcached_simulation
