#include "proxy/control/workload/conflicts.h"

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <map>
#include <set>
#include <tuple>

#include "backends/link/refusals.h"
#include "backends/redis/quorum/command_class.h"
#include "consensus/base/format.h"
#include "consensus/base/text.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace need = relay::need;
using link::RefusalReason;

namespace {

constexpr relay::Needs kOfOtherKeys = need::kUndeclared | need::kComputed;

// The properties of a key in a layout.

bool is_compressed(const PoolLayout& pool, std::string_view key) {
  return pool.spec.policies.of(key).compress.has_value();
}
bool is_encrypted(const PoolLayout& pool, std::string_view key) {
  return pool.spec.policies.of(key).encrypt.has_value();
}
bool is_leased(const PoolLayout& pool, std::string_view key) {
  return pool.spec.policies.lease_prefix_number(key) != 0;
}
bool is_sharded(const PoolLayout& pool, std::string_view key) {
  return pool.has_shards() && pool.spec.placement.is_sharded(key);
}
std::string_view other_pool_of(const PoolLayout& pool, std::string_view key) {
  const cluster::PrefixRule* rule = cluster::rule_for(pool.spec.prefixes, key);
  return rule != nullptr ? std::string_view(rule->pool) : std::string_view();
}

bool consistency_refuses(const PoolLayout& pool, const CommandUse& use) {
  if (trusts_servers(pool.spec.consistency))
    return pool.spec.is_quorum() && use.needs_any(need::kNoQuorum);
  const wire::CommandSpec* spec = wire::find_command(use.command);
  return use.command != "mget" && (spec == nullptr || !redis::is_string_command(spec->id));
}

bool takes_lease(const CommandUse& use) {
  return use.command == "get" || use.command == "mget" || use.command == "getex";
}

/// Tells the fills of a cache from locks, which nobody reads first. The reads are only sampled.
bool may_follow_misses(const CommandUse& fill, std::span<const CommandUse> uses) {
  return std::ranges::any_of(uses, [&fill](const CommandUse& use) {
    return takes_lease(use) && 2 * use.count > fill.count &&
           use.keys.view().may_begin_with(fill.keys.prefix);
  });
}

std::string frequency_text(const CommandUse& use, uint64_t now_ms) {
  constexpr uint64_t kMinuteMs = 60'000;
  const uint64_t span_ms = elapsed_ms(use.first_ms, now_ms);
  const uint64_t age_ms = elapsed_ms(use.last_ms, now_ms);
  const auto times = [](uint64_t count) {
    return count == 1 ? std::string("once") : base::counted(count, "time");
  };
  if (age_ms > 2 * kMinuteMs)
    return times(use.count) + ", last " + base::format_duration_ms(age_ms) + " ago";
  if (span_ms < kMinuteMs) return times(use.count) + " in the last minute";
  const auto each_minute = static_cast<uint64_t>(static_cast<double>(use.count) * kMinuteMs /
                                                 static_cast<double>(span_ms));
  if (each_minute != 0) return times(each_minute) + " a minute";
  return times(use.count) + " in " + base::format_duration_ms(span_ms);
}

std::string_view why_in_conflict(const CommandUse& use) {
  if (use.lacks_script && use.needs_any(need::kComputed))
    return "no proxy has seen the text of the script";
  if (use.needs_any(need::kVariadic)) return "its script takes any number of keys";
  if (use.needs_any(need::kNoGuard)) return "its script uses _G, loadstring or the like";
  switch (*use.refusal) {
    case RefusalReason::kCrossShard:
      if (use.has_keys() && use.command.starts_with("ft.")) return "a search sees only one shard";
      if (!use.has_keys()) return "it needs all keys on one server";
      if (use.needs_any(need::kDefaultShard)) return "one of its commands needs the default shard";
      return use.needs_any(need::kOneShard) ? "its keys have no common hash tag"
                                            : "its hash tag would not keep its keys together";
    case RefusalReason::kUndeclaredKey:
      return use.needs_any(need::kComputed) ? "it may use keys that it does not declare"
                                            : "it uses keys that it does not declare";
    case RefusalReason::kCrossPool:
      return use.needs_any(need::kOwnPool) ? "it works only in the client's own pool"
                                           : "its keys would be in several pools";
    case RefusalReason::kCompression: return "it does not work under compress_prefixes";
    case RefusalReason::kEncryption: return "it does not work under encrypt_prefixes";
    case RefusalReason::kLeases: return "it does not work under lease_prefixes";
    default:
      return use.needs_any(need::kComputed) ? "it may use a second key"
                                            : "this consistency does not serve it";
  }
}

}  // namespace

std::vector<CommandUse> uses_in(const relay::Workload& workload) {
  std::vector<CommandUse> uses;
  std::map<std::string_view, const relay::Workload::Rows*> crossings;  // by command
  std::map<std::string_view, bool> known_scripts;  // true if the script computes keys
  for (const auto& [kind, rows] : workload.kinds()) {
    if (kind.refusal == RefusalReason::kCrossShard) crossings[kind.command] = &rows;
    for (const relay::Workload::Row& row : rows) {
      if ((kind.needs & need::kKnownScript) != 0) {
        if (row.keys.suffix == relay::Suffix::kNone)
          known_scripts[row.keys.prefix] = (kind.needs & need::kComputed) != 0;
      } else if (!kind.refusal && !link::is_capability_probe(kind.command, "")) {
        uses.push_back({kind, row});
      }
    }
  }
  // The proxy that knows a script may have seen it with other keys.
  std::erase_if(uses, [&](const CommandUse& use) {
    const auto script = known_scripts.find(use.keys.prefix);
    return use.needs_any(need::kUnknownScript) && script != known_scripts.end() &&
           (!script->second || use.others.suffix == relay::Suffix::kNoKey);
  });
  for (CommandUse& use : uses) {
    if (use.needs_any(need::kMissBefore) && !may_follow_misses(use, uses))
      use.needs |= need::kNoLeases;
    if (const auto refused = crossings.find(use.command); refused != crossings.end()) {
      // A refusal has only the first key of its command.
      use.always_crosses = std::ranges::any_of(*refused->second, [&use](const auto& row) {
        return row.count >= use.count &&
               (row.keys.view() == use.keys.view() || row.keys.view() == use.others.view());
      });
    }
    if (!use.needs_any(need::kUnknownScript)) continue;
    use.lacks_script = !known_scripts.contains(use.keys.prefix);
    use.needs ^= need::kUnknownScript;
    use.needs |= need::kComputed | need::kNoPolicy | need::kNoQuorum;
    use.keys = std::exchange(use.others, {});
  }
  return uses;
}

std::vector<CommandUse> refusals_in(const relay::Workload& workload) {
  std::vector<CommandUse> refusals;
  for (const auto& [kind, rows] : workload.kinds()) {
    for (size_t i = 0; kind.refusal && i < rows.size(); ++i) refusals.push_back({kind, rows[i]});
  }
  return refusals;
}

PoolLayout::PoolLayout(const cluster::DefinePool& pool) : spec(pool.spec) {
  std::map<std::string, uint32_t> weights;
  for (const cluster::BackendSpec& backend : pool.backends) {
    if (!backend.spare) weights.emplace(shard_name_of(backend), backend.weight);
  }
  shards.assign(weights.begin(), weights.end());
}

bool PoolLayout::has_shards() const {
  return shards.size() > 1 && spec.protocol == cluster::Protocol::kRedis && !spec.is_quorum();
}

ConflictFinder::ConflictFinder(const PoolLayout& before, const PoolLayout& after)
    : before_(before), after_(after) {
  const auto ring_of = [](const PoolLayout& pool) {
    const ring::PlacementSpec& spec = pool.spec.placement;
    return std::tie(pool.shards, spec.hash, spec.distribution, spec.hash_tag, spec.points);
  };
  moves_keys_ = after.has_shards() && (!before.has_shards() || ring_of(before) != ring_of(after));
  std::set<std::string> all;
  for (const cluster::PoolSpec* spec : {&before.spec, &after.spec}) {
    const cluster::KeyPolicies& policies = spec->policies;
    for (const auto* list :
         {&spec->placement.sharded_prefixes, &policies.lease_prefixes, &policies.lease_except,
          &policies.compress_except, &policies.encrypt_except}) {
      all.insert(list->begin(), list->end());
    }
    for (const cluster::ListedPrefix& one : policies.prefixes) all.insert(one.prefix);
    for (const cluster::PrefixRule& rule : spec->prefixes) all.insert(rule.prefix);
  }
  boundaries_.assign(all.begin(), all.end());
}

bool ConflictFinder::restricts(std::string_view key) const {
  for (const auto has : {is_compressed, is_encrypted, is_leased, is_sharded}) {
    if (has(after_, key) && !has(before_, key)) return true;
  }
  return other_pool_of(before_, key) != other_pool_of(after_, key);
}

bool ConflictFinder::may_refuse() const {
  // A shorter list can separate the keys of a hash tag, too.
  return moves_keys_ || (after_.has_shards() && before_.spec.placement != after_.spec.placement) ||
         std::ranges::any_of(boundaries_, [this](const auto& key) { return restricts(key); });
}

std::vector<std::string_view> ConflictFinder::examples_of(const relay::KeyPattern& keys) const {
  if (keys.suffix == relay::Suffix::kNoKey) return {};
  std::vector<std::string_view> examples{keys.prefix};
  for (auto one = std::ranges::upper_bound(boundaries_, keys.prefix);
       one != boundaries_.end() && one->starts_with(keys.prefix); ++one) {
    if (keys.view().may_begin_with(*one)) examples.emplace_back(*one);
  }
  return examples;
}

template <class Property>
bool ConflictFinder::is_mixed(const CommandUse& use, Property property) const {
  const auto differs = [&](auto key) { return property(key) != property(use.keys.prefix); };
  return std::ranges::any_of(examples_of(use.keys), differs) ||
         std::ranges::any_of(examples_of(use.others), differs);
}

bool ConflictFinder::crosses_shards(const CommandUse& use, const PoolLayout& layout) const {
  if (!layout.has_shards()) return false;
  const ring::PlacementSpec& placement = layout.spec.placement;
  const auto is_spread = [&](std::string_view key) { return placement.is_sharded(key); };
  if (use.needs_any(need::kDefaultShard))
    return !placement.shards_all_keys() && std::ranges::any_of(examples_of(use.keys), is_spread);
  if (!use.needs_any(need::kOneShard | need::kHashTag | need::kOneBackend)) return false;
  if (!use.has_keys()) return use.needs_any(need::kOneBackend) || placement.shards_all_keys();
  const bool keeps_tags = placement.hash_tag == before_.spec.placement.hash_tag &&
                          placement.distribution != ring::Distribution::kRandom;
  return use.needs_any(need::kOneShard) || !keeps_tags
             ? std::ranges::any_of(examples_of(use.keys), is_spread)
             : is_mixed(use, is_spread);
}

std::optional<RefusalReason> ConflictFinder::conflict_of(const CommandUse& use) const {
  if (use.needs_any(need::kNotOfKeys)) return std::nullopt;
  if (consistency_refuses(after_, use) && !consistency_refuses(before_, use))
    return RefusalReason::kConsistency;
  if (use.needs == 0) return std::nullopt;
  const auto gains = [&](auto has) {
    return std::ranges::any_of(examples_of(use.keys), [&](std::string_view key) {
      return has(after_, key) && !has(before_, key);
    });
  };
  const auto separates = [&](auto property) {
    const auto changes = [&](auto key) { return property(after_, key) != property(before_, key); };
    return is_mixed(use, [&](std::string_view key) { return property(after_, key); }) &&
           (std::ranges::any_of(examples_of(use.keys), changes) ||
            std::ranges::any_of(examples_of(use.others), changes));
  };
  const auto is_refused_by = [&](relay::Needs without, auto has) {
    return (use.needs_any(without) && gains(has)) ||
           (use.needs_any(need::kSameCodec) && separates(has));
  };
  if (is_refused_by(need::kNoEncryption, is_encrypted)) return RefusalReason::kEncryption;
  if (is_refused_by(need::kNoCompression, is_compressed)) return RefusalReason::kCompression;
  if (use.needs_any(need::kNoLeases) && gains(is_leased)) return RefusalReason::kLeases;
  if (use.needs_any(need::kOneShard | need::kHashTag) && separates(other_pool_of))
    return RefusalReason::kCrossPool;
  const auto leaves = [this](std::string_view key) {
    return !other_pool_of(after_, key).empty() && other_pool_of(before_, key).empty();
  };
  if (use.needs_any(need::kOwnPool) &&
      (use.has_keys() ? std::ranges::any_of(examples_of(use.keys), leaves)
                      : std::ranges::any_of(boundaries_, leaves))) {
    return RefusalReason::kCrossPool;
  }
  if (!crosses_shards(use, after_)) return std::nullopt;
  // Declared keys pass while they happen to be on one shard. Undeclared keys never do.
  const bool is_declared = !use.needs_any(kOfOtherKeys);
  if (crosses_shards(use, before_) && !gains(is_sharded) &&
      !(moves_keys_ && is_declared && use.has_keys() && !use.always_crosses &&
        !use.needs_any(need::kVariadic))) {
    return std::nullopt;
  }
  return is_declared ? RefusalReason::kCrossShard : RefusalReason::kUndeclaredKey;
}

std::vector<std::string> ConflictFinder::unseen_prefixes(std::span<const CommandUse> uses) const {
  std::vector<std::string> unseen;
  for (const std::string& prefix : boundaries_) {
    const auto is_under = [&](const CommandUse& use) {
      return use.has_keys() && use.keys.prefix.starts_with(relay::pattern_of(prefix).prefix) &&
             use.keys.view().may_begin_with(prefix);
    };
    if (restricts(prefix) && std::ranges::none_of(uses, is_under)) unseen.push_back(prefix);
  }
  return unseen;
}

bool ConflictFinder::shards_computed_keys(const CommandUse& use) const {
  const auto is_spread = [this](std::string_view key) { return is_sharded(after_, key); };
  return use.needs_any(need::kComputed) && std::ranges::any_of(examples_of(use.keys), is_spread);
}

bool ConflictFinder::adds_leases(const relay::KeyPattern& keys) const {
  return std::ranges::any_of(examples_of(keys), [this](std::string_view key) {
    return is_leased(after_, key) && !is_leased(before_, key);
  });
}

std::vector<CommandUse> conflicts_among(std::span<const CommandUse> uses,
                                        const ConflictFinder& change) {
  std::vector<CommandUse> conflicts;
  for (const CommandUse& use : uses) {
    if (const auto reason = change.conflict_of(use)) conflicts.emplace_back(use).refusal = reason;
  }
  return conflicts;
}

std::vector<std::string_view> natural_prefixes(relay::KeyPatternView keys) {
  std::vector<std::string_view> prefixes;
  std::string_view text = keys.prefix;
  for (size_t end = 2; end <= text.size(); ++end) {
    if (text[end - 1] == ':') prefixes.push_back(text.substr(0, end));
  }
  while (!keys.is_wildcard() && !text.empty() && !relay::is_key_separator(text.back()))
    text.remove_suffix(1);
  if (!text.ends_with(':') && !std::ranges::all_of(text, relay::is_key_separator))
    prefixes.push_back(text);
  return prefixes;
}

std::string_view top_prefix(relay::KeyPatternView keys) {
  const std::vector<std::string_view> prefixes = natural_prefixes(keys);
  return prefixes.empty() ? keys.prefix : prefixes.front();
}

std::vector<CommandUse> summarize(std::span<const CommandUse> conflicts) {
  std::map<std::tuple<RefusalReason, std::string_view, std::string_view>, CommandUse> sums;
  for (const CommandUse& one : conflicts) {
    const std::string_view top = top_prefix(one.keys.view());
    const auto [place, is_new] = sums.try_emplace({*one.refusal, one.command, top}, one);
    if (is_new) continue;
    CommandUse& sum = place->second;
    if (sum.keys.view() != one.keys.view()) {
      sum.keys.widen(one.keys.view());
      std::string& prefix = sum.keys.prefix;
      while (prefix.size() > top.size() && !relay::is_key_separator(prefix.back()))
        prefix.pop_back();
    }
    // A command of several keys is in several rows.
    const bool may_repeat = ((sum.needs | one.needs) & (need::kOneShard | need::kHashTag)) != 0;
    sum.count = may_repeat ? std::max(sum.count, one.count) : sum.count + one.count;
    sum.first_ms = std::min(sum.first_ms, one.first_ms);
    sum.last_ms = std::max(sum.last_ms, one.last_ms);
    constexpr relay::Needs kDoubts = kOfOtherKeys | need::kVariadic;
    if ((one.needs & kDoubts) < (sum.needs & kDoubts)) sum.needs = one.needs;
  }
  std::vector<CommandUse> rows;
  rows.reserve(sums.size());
  for (auto& [key, sum] : sums) rows.push_back(std::move(sum));
  std::ranges::stable_sort(rows, std::greater(), &CommandUse::count);
  return rows;
}

bool is_accepted(const CommandUse& use, std::span<const std::string> entries) {
  return std::ranges::any_of(entries, [&use](const std::string& entry) {
    auto accepted = link::AcceptedRefusal::parse(entry);
    if (accepted) accepted->prefix = relay::pattern_of(accepted->prefix).prefix;
    return accepted && accepted->matches(*use.refusal, use.command, use.keys.prefix);
  });
}

std::string command_text(std::string_view command) {
  std::string text(command);
  for (char& letter : text) letter = letter == '|' ? ' ' : static_cast<char>(std::toupper(letter));
  return text;
}

std::string use_text(const CommandUse& use) {
  const bool has_key = use.keys.suffix != relay::Suffix::kNoKey;
  return command_text(use.command) + (has_key ? " on `" + use.keys.view().text() + "`" : "");
}

std::string conflict_text(const CommandUse& conflict, uint64_t now_ms) {
  return fmt::format("{}, seen {}: {}", use_text(conflict), frequency_text(conflict, now_ms),
                     why_in_conflict(conflict));
}

std::vector<std::string> lease_warnings(const ConflictFinder& change,
                                        std::span<const CommandUse> uses) {
  std::map<std::string_view, std::pair<uint64_t, uint64_t>> gets_and_sets;
  std::set<std::string> written;
  std::set<std::string> questions;
  for (const CommandUse& use : uses) {
    if (use.needs_any(need::kDatabase) || !change.adds_leases(use.keys)) continue;
    const std::string& name = use.command;
    auto& [gets, sets] = gets_and_sets[top_prefix(use.keys.view())];
    if (base::lower(use.keys.prefix).contains("sess"))
      written.insert(quoted_prefix(top_prefix(use.keys.view())));
    if (takes_lease(use)) gets += use.count;
    if (name.starts_with("set") || name == "psetex" || name == "mset") sets += use.count;
    if (use.needs_any(need::kListing) || name == "exists") questions.insert(use_text(use));
  }
  for (const auto& [prefix, counts] : gets_and_sets) {
    if (counts.second > counts.first + counts.first / 4) written.insert(quoted_prefix(prefix));
  }
  std::vector<std::string> warnings;
  if (!written.empty()) {
    warnings.push_back(
        "under leases, a SET without a miss before it stores nothing; these have "
        "sessions, or more SETs than GETs: " +
        listed({written.begin(), written.end()}));
  }
  if (!questions.empty()) {
    warnings.push_back(
        "an invalidation that first asks for a key revokes no lease, so a stale fill "
        "may stay; seen: " +
        listed({questions.begin(), questions.end()}));
  }
  return warnings;
}

std::optional<std::string> doubt_about_scripts(std::span<const CommandUse> uses) {
  const auto script =
      std::ranges::find_if(uses, [](const auto& use) { return use.needs_any(need::kComputed); });
  if (script == uses.end()) return std::nullopt;
  if (script->lacks_script) {
    return "unknown: the keys of " + use_text(*script) +
           ", whose text no proxy has seen. On several shards, its client must send the text after "
           "NOSCRIPT";
  }
  return "unknown: the keys that " + use_text(*script) +
         " may use without declaring them. A trace of MONITOR shows them: quorate advise --monitor";
}

}  // namespace quorate::control
