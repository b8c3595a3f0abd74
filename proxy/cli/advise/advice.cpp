#include "proxy/cli/advise/advice.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "proxy/config/text_of.h"
#include "proxy/control/phrases.h"
#include "proxy/control/workload/refusal_history.h"

namespace quorate::cli {

namespace {

using control::CommandUse;
using control::PoolLayout;
using Prefixes = std::vector<std::string>;
using Uses = std::vector<CommandUse>;

enum class ListKind : uint8_t { kShards, kCompression, kEncryption, kLeases };

struct ProposedList {
  Prefixes prefixes{};
  Prefixes exceptions{};
};

bool has_one_of(std::string_view key, const Prefixes& prefixes) {
  return std::ranges::any_of(prefixes, [key](const auto& one) { return key.starts_with(one); });
}

/// Returns true for the commands that read or write a whole string, in Redis or memcached.
bool is_cache_command(const CommandUse& use) {
  constexpr auto kNames = std::to_array<std::string_view>(
      {"get", "mget", "getex", "set", "setex", "psetex", "mset", "gets", "gat", "add", "mg", "ms"});
  return std::ranges::contains(kNames, use.command);
}

/// Returns true for the commands of caches, sessions and counters, and false for those of queues.
bool is_value_command(const CommandUse& use) {
  return is_cache_command(use) || use.command.starts_with('h') || use.command.starts_with("incr");
}

/// A worker takes "user7:" for a name, as it does "app2:". If there are many such names, the number
/// is an id, and a list must also cover the next one.
void widen_numbered_names(Uses& uses) {
  constexpr size_t kManyNumbers = 5;
  constexpr const char* kDigits = "0123456789";
  std::map<std::string, std::set<std::string>> numbers;  // by the text before them
  for (const CommandUse& use : uses) {
    const std::string& text = use.keys.prefix;
    for (size_t at = text.find_first_of(kDigits); at != text.npos && use.has_keys();) {
      const size_t end = text.find_first_not_of(kDigits, at);
      numbers[text.substr(0, at)].insert(text.substr(at, end - at));
      at = text.find_first_of(kDigits, end);
    }
  }
  for (const auto& [start, seen] : numbers) {
    if (seen.size() < kManyNumbers) continue;
    for (CommandUse& use : uses) {
      const std::string& text = use.keys.prefix;
      if (text.starts_with(start) && text.find_first_of(kDigits, start.size()) == start.size())
        use.keys = {start, relay::Suffix::kAny};
    }
  }
}

class Advisor {
 public:
  Advisor(const relay::Workload& workload, const cluster::PoolSpec& pool, uint64_t now_ms)
      : pool_(pool), now_ms_(now_ms), uses_(control::uses_in(workload)) {
    plain_.spec.protocol = pool.protocol;
    plain_.spec.placement.hash_tag = pool.placement.hash_tag;
    std::erase_if(uses_, [](const CommandUse& use) { return use.keys.prefix.starts_with("~q"); });
    widen_numbered_names(uses_);
    std::ranges::stable_sort(uses_, std::greater(), &CommandUse::count);
    std::ranges::copy_if(uses_, std::back_inserter(keyed_), &CommandUse::has_keys);
    has_search_ = std::ranges::any_of(uses_, [](const CommandUse& use) {
      return !use.has_keys() && use.needs_any(relay::need::kOneShard) &&
             use.command.starts_with("ft.");
    });
  }

  void judge(Advice& advice) const {
    advice.shards = verdict_on(uses_, layout_with(ListKind::kShards, {{""}}));
    if (is_redis()) advice.quorum = verdict_on_quorum();
    add_prefixes(keyed_, 0, advice.prefixes);
  }

  void propose(Advice& advice, bool has_own_ring) const {
    if (keyed_.empty()) return;
    advice.toml = "[pool." + pool_.name + "]\n";
    if (const auto doubt = control::doubt_about_scripts(uses_)) advice.toml += "# " + *doubt + "\n";
    if (has_own_ring) propose_shards(advice);
    propose_list(advice, ListKind::kCompression, "compress", "To compress:");
    propose_list(advice, ListKind::kEncryption, "encrypt",
                 "To encrypt, with encrypt_keys. No key may be in both lists:");
    if (!is_redis() || pool_.is_quorum()) return;
    propose_list(advice, ListKind::kLeases, "lease",
                 "Leases refuse nothing here. List only cache-aside keys:");
  }

 private:
  bool is_redis() const { return pool_.protocol == cluster::Protocol::kRedis; }

  PoolLayout layout_with(ListKind kind, const ProposedList& list) const {
    PoolLayout layout = plain_;
    cluster::KeyPolicies& policies = layout.spec.policies;
    if (kind == ListKind::kShards) {
      layout.shards.resize(2);
      layout.spec.placement.sharded_prefixes = list.prefixes;
    } else if (kind == ListKind::kLeases) {
      policies.lease_prefixes = list.prefixes;
      policies.lease_except = list.exceptions;
    } else {
      const bool encrypts = kind == ListKind::kEncryption;
      const auto feature = encrypts ? cluster::Feature::kEncrypt : cluster::Feature::kCompress;
      for (const std::string& prefix : list.prefixes)
        policies.prefixes.push_back({feature, prefix, cluster::RolloutStage::kWrite});
      (encrypts ? policies.encrypt_except : policies.compress_except) = list.exceptions;
    }
    return layout;
  }

  ProposedList present_list(ListKind kind) const {
    const cluster::KeyPolicies& policies = pool_.policies;
    if (kind == ListKind::kLeases) return {policies.lease_prefixes, policies.lease_except};
    const bool encrypts = kind == ListKind::kEncryption;
    ProposedList list{{}, encrypts ? policies.encrypt_except : policies.compress_except};
    for (const cluster::ListedPrefix& one : policies.prefixes) {
      if ((one.feature == cluster::Feature::kEncrypt) == encrypts)
        list.prefixes.push_back(one.prefix);
    }
    return list;
  }

  Uses conflicts_with(ListKind kind, const ProposedList& list) const {
    return control::conflicts_among(keyed_, {plain_, layout_with(kind, list)});
  }

  /// Returns true if the layout may break a command without a conflict: a script that keeps to its
  /// hash tag as far as we see, or a search whose index is older than the workload.
  bool has_doubt(const Uses& uses, const PoolLayout& layout) const {
    const control::ConflictFinder change(plain_, layout);
    const auto hides_from_search = [&layout](std::string_view key) {
      return layout.spec.policies.of(key).encrypt ||
             (layout.has_shards() && layout.spec.placement.is_sharded(key));
    };
    return std::ranges::any_of(uses, [&](const CommandUse& use) {
      return change.shards_computed_keys(use) ||
             (may_be_indexed(use) &&
              std::ranges::any_of(change.examples_of(use.keys), hides_from_search));
    });
  }

  bool may_be_indexed(const CommandUse& use) const {
    return has_search_ && (use.command.starts_with('h') || use.command.starts_with("json."));
  }

  // ---- Verdicts.

  Compatibility verdict_on(const Uses& uses, const PoolLayout& layout) const {
    using enum Compatibility::Works;
    Compatibility verdict{.works = keyed_.empty() ? kUnknown : kYes};
    if (has_doubt(uses, layout)) verdict.works = kUnknown;
    for (const CommandUse& one : summarize(control::conflicts_among(uses, {plain_, layout}))) {
      if (verdict.works != kNo)
        verdict.works = one.needs_any(relay::need::kGuessed) ? kUnknown : kNo;
      verdict.conflicts.push_back(conflict_text(one, now_ms_));
      std::string name = control::command_text(one.command);
      if (!std::ranges::contains(verdict.commands, name))
        verdict.commands.push_back(std::move(name));
    }
    return verdict;
  }

  Compatibility verdict_on_quorum() const {
    PoolLayout layout = plain_;
    layout.spec.consistency = cluster::Consistency::kQuorum;
    Compatibility verdict = verdict_on(uses_, layout);
    Prefixes databases;
    for (const CommandUse& use : uses_) {
      if (use.needs_any(relay::need::kDatabase)) databases.push_back(use.keys.prefix);
    }
    if (databases.size() > 1) {
      verdict.works = Compatibility::Works::kNo;
      verdict.commands.emplace_back("SELECT");
      verdict.conflicts.push_back("SELECT of " + control::listed(databases) +
                                  ": such a pool has one database");
    } else if (!databases.empty() && databases.front() != "0") {
      verdict.notes.push_back("it needs database = " + databases.front() +
                              ", which clients that select nothing then share");
    }
    return verdict;
  }

  /// Adds the natural prefixes of this depth. Those of a namespace with conflicts follow it.
  void add_prefixes(const Uses& uses, size_t depth, std::vector<PrefixAdvice>& all) const {
    std::map<std::string, Uses> groups;
    for (const CommandUse& use : uses) {
      const auto prefixes = control::natural_prefixes(use.keys.view());
      if (depth < prefixes.size()) {
        groups[std::string(prefixes[depth]) + "*"].push_back(use);
      } else if (depth == 0) {
        groups[use.keys.view().text()].push_back(use);
      }
    }
    std::vector<PrefixAdvice> level;
    level.reserve(groups.size());
    for (const auto& [name, group] : groups) level.push_back(advice_on(name, group));
    std::ranges::stable_sort(level, std::greater(), &PrefixAdvice::commands);
    for (const PrefixAdvice& one : level) {
      all.push_back(one);
      if (depth == 0 && !(one.shards.commands.empty() && one.encryption.commands.empty()))
        add_prefixes(groups[one.prefix], 1, all);
    }
  }

  PrefixAdvice advice_on(const std::string& name, const Uses& uses) const {
    const ProposedList list{{name.substr(0, name.size() - (name.ends_with('*') ? 1 : 0))}};
    // A row with a shorter prefix may have such keys, too.
    const Uses& judged = list.prefixes.front().empty() || !name.ends_with('*') ? uses : keyed_;
    const auto verdict = [&](ListKind kind) { return verdict_on(judged, layout_with(kind, list)); };
    PrefixAdvice advice{.prefix = name,
                        .shards = verdict(ListKind::kShards),
                        .compression = verdict(ListKind::kCompression),
                        .encryption = verdict(ListKind::kEncryption)};
    for (const CommandUse& use : uses) {
      if (use.command != "multi" &&
          !use.needs_any(relay::need::kGuessed | relay::need::kUndeclared))
        advice.commands += use.count;
    }
    if (!is_redis()) return advice;
    advice.leases = verdict(ListKind::kLeases);
    advice.leases->notes = lease_warnings_for(list);
    if (advice.leases->works == Compatibility::Works::kYes && !advice.leases->notes.empty())
      advice.leases->works = Compatibility::Works::kUnknown;
    return advice;
  }

  Prefixes lease_warnings_for(const ProposedList& list) const {
    return control::lease_warnings({plain_, layout_with(ListKind::kLeases, list)}, uses_);
  }

  // ---- Proposals.

  /// Returns true if the prefix has a cache with more than one key.
  bool has_cache(std::string_view prefix) const {
    std::set<std::string_view> keys;
    for (const CommandUse& use : keyed_) {
      if (!use.keys.prefix.starts_with(prefix) || !is_cache_command(use)) continue;
      keys.insert(use.keys.prefix);
      if (use.keys.view().is_wildcard() || keys.size() > 1) return true;
    }
    return false;
  }

  /// Returns the shortest prefixes of values without a conflict. A namespace with a conflict
  /// belongs to a program that may send further commands, so only its caches are taken.
  Prefixes shardable_prefixes(bool takes_only_caches) const {
    Prefixes list;
    std::set<std::string_view> tried;
    for (const CommandUse& use : keyed_) {
      if (!is_value_command(use)) continue;
      const auto prefixes = control::natural_prefixes(use.keys.view());
      for (const std::string_view prefix : prefixes) {
        if (list.size() == cluster::kMaxListedPrefixes || has_one_of(prefix, list)) break;
        if (!tried.insert(prefix).second) continue;
        if ((takes_only_caches || prefix != prefixes.front()) && !has_cache(prefix)) continue;
        const PoolLayout layout = layout_with(ListKind::kShards, {{std::string(prefix)}});
        if (verdict_on(keyed_, layout).works == Compatibility::Works::kYes)
          list.emplace_back(prefix);
      }
    }
    return ring::shortest_prefixes(std::move(list));
  }

  void propose_shards(Advice& advice) const {
    if (!is_redis() || pool_.is_quorum()) return;
    if (advice.shards.works == Compatibility::Works::kYes) {
      advice.toml += "# All keys can be sharded.\n";
      return;
    }
    // Another list would migrate keys.
    if (const Prefixes& present = pool_.placement.sharded_prefixes;
        !pool_.placement.shards_all_keys() && !present.empty() &&
        verdict_on(uses_, layout_with(ListKind::kShards, {present})).conflicts.empty())
      return add_setting(advice, "", "sharded_prefixes", present);
    const auto needs = [this](relay::Needs bit) {
      return std::ranges::any_of(
          uses_, [bit](auto& use) { return !use.has_keys() && use.needs_any(bit); });
    };
    if (needs(relay::need::kOneBackend)) {
      advice.toml += needs(relay::need::kNoGuard)
                         ? "# Keep one shard: a script uses _G, loadstring or the like.\n"
                         : "# Keep one shard: a command needs all keys on one server.\n";
      return;
    }
    // A search of a module may cover any hash.
    const Prefixes list = shardable_prefixes(needs(relay::need::kOneShard));
    if (list.empty()) advice.toml += "# No prefix can be sharded, so further shards stay empty.\n";
    if (pool_.placement.distribution != ring::Distribution::kRing)
      advice.toml += "distribution = \"ring\"\n";
    add_setting(advice, "", "sharded_prefixes", list);
  }

  /// Returns the widest exception for the conflict that leaves the caches under `prefix` listed.
  static std::optional<std::string> exception_for(const CommandUse& conflict,
                                                  std::string_view prefix, const Prefixes& caches) {
    for (const std::string_view wider : control::natural_prefixes(conflict.keys.view())) {
      const auto is_under = [wider](const std::string& cache) { return cache.starts_with(wider); };
      if (wider.size() > prefix.size() && std::ranges::none_of(caches, is_under))
        return std::string(wider);
    }
    const std::string& own = conflict.keys.prefix;
    return own.size() > prefix.size() && own.starts_with(prefix) ? std::optional(own)
                                                                 : std::nullopt;
  }

  /// Returns the rows of strings and hashes that have no conflict. `all` has the conflicts.
  Prefixes caches_beside(const Uses& all) const {
    Prefixes caches;
    for (const CommandUse& use : keyed_) {
      const auto overlaps = [&use](const CommandUse& conflict) {
        const relay::KeyPatternView keys = conflict.keys.view();
        return use.keys.prefix.starts_with(keys.prefix) && keys.may_begin_with(use.keys.prefix);
      };
      if (is_value_command(use) && std::ranges::none_of(all, overlaps))
        caches.push_back(use.keys.prefix);
    }
    return caches;
  }

  /// Returns those of the wanted prefixes that work with exceptions.
  ProposedList with_exceptions(ListKind kind, const ProposedList& wanted) const {
    const Prefixes caches = caches_beside(conflicts_with(kind, {{""}}));
    ProposedList list;
    for (const std::string& prefix : wanted.prefixes) {
      ProposedList next = list;
      next.prefixes.push_back(prefix);
      for (const std::string& kept : wanted.exceptions) {
        if (kept.starts_with(prefix)) next.exceptions.push_back(kept);
      }
      for (const CommandUse& conflict : conflicts_with(kind, next)) {
        auto exception = exception_for(conflict, prefix, caches);
        if (exception && exception->starts_with(prefix))
          next.exceptions.push_back(*std::move(exception));
      }
      next.exceptions = ring::shortest_prefixes(std::move(next.exceptions));
      if (std::max(next.prefixes.size(), next.exceptions.size()) <= cluster::kMaxListedPrefixes &&
          conflicts_with(kind, next).empty()) {
        list = std::move(next);
      }
    }
    return list;
  }

  ProposedList new_list(ListKind kind) const {
    const Prefixes caches = caches_beside(conflicts_with(kind, {{""}}));
    if (kind == ListKind::kEncryption && !caches.empty() && !has_search_) {
      if (ProposedList all = with_exceptions(kind, {{""}}); !all.prefixes.empty()) return all;
    }
    Prefixes tops;
    for (const CommandUse& use : keyed_) {
      const auto prefixes = control::natural_prefixes(use.keys.view());
      if (prefixes.empty() || !std::ranges::contains(caches, use.keys.prefix)) continue;
      const bool compresses_hash =
          kind == ListKind::kCompression && !has_search_ && use.command.starts_with('h');
      if (kind == ListKind::kEncryption || is_cache_command(use) || compresses_hash)
        tops.emplace_back(prefixes.front());
    }
    tops = ring::shortest_prefixes(std::move(tops));
    const auto is_no_cache = [&](const std::string& top) {
      const auto is_lock = [](const auto& use) { return use.needs_any(relay::need::kMissBefore); };
      return !lease_warnings_for({{top}}).empty() ||
             std::ranges::any_of(conflicts_with(kind, {{top}}), is_lock);
    };
    if (kind == ListKind::kLeases) std::erase_if(tops, is_no_cache);
    std::erase_if(tops,
                  [&](const auto& top) { return has_doubt(keyed_, layout_with(kind, {{top}})); });
    return with_exceptions(kind, {tops});
  }

  /// A feature that the pool has gets its exceptions. Any other is the operator's choice.
  void propose_list(Advice& advice, ListKind kind, const std::string& name,
                    std::string_view heading) const {
    const ProposedList present = present_list(kind);
    const bool is_optional = present.prefixes.empty();
    ProposedList list = is_optional ? new_list(kind) : with_exceptions(kind, present);
    if (list.prefixes.empty() && present.prefixes == Prefixes{""}) list = new_list(kind);
    if (is_optional && list.prefixes.empty()) return;
    if (is_optional) advice.toml += fmt::format("# {}\n", heading);
    const bool stores_plaintext =
        !is_optional && kind == ListKind::kEncryption && !conflicts_with(kind, present).empty();
    if (stores_plaintext && list.prefixes != present.prefixes) {
      list = present;  // no advice ends the encryption of a whole prefix
      advice.toml +=
          fmt::format("# {} stays refused. Give it keys under encrypt_except, or accept that.\n",
                      use_text(conflicts_with(kind, present).front()));
    } else if (stores_plaintext) {
      advice.toml += "# The servers get the plaintext of the exceptions.\n";
    }
    const std::string_view start = is_optional ? "# " : "";
    add_setting(advice, start, name + "_prefixes", list.prefixes);
    if (!list.exceptions.empty() || !present.exceptions.empty())
      add_setting(advice, start, name + "_except", list.exceptions);
    const auto writes_hash = [&list](const CommandUse& use) {
      return (use.command == "hset" || use.command == "hmset") &&
             has_one_of(use.keys.prefix, list.prefixes);
    };
    if (kind == ListKind::kCompression && !has_search_ && std::ranges::any_of(keyed_, writes_hash))
      advice.toml += "# compress_hashes = true\n";
  }

  static void add_setting(Advice& advice, std::string_view start, const std::string& key,
                          const Prefixes& list) {
    Prefixes items;
    for (const std::string& prefix : list) items.push_back(config::literal(prefix));
    advice.toml += fmt::format("{}{} = [{}]\n", start, key, fmt::join(items, ", "));
    advice.settings.emplace_back(key, list);
  }

  const cluster::PoolSpec& pool_;
  const uint64_t now_ms_;
  Uses uses_;         // the busiest first
  Uses keyed_;        // those of them with keys
  PoolLayout plain_;  // one server without any list
  bool has_search_ = false;
};

}  // namespace

Advice advise(const relay::Workload& workload, const cluster::PoolSpec& pool, uint64_t now_ms,
              bool has_own_ring) {
  Advice advice{.pool = pool.name,
                .commands = workload.commands,
                .watched_ms = workload.watched_ms,
                .refusals = control::refusal_replies(workload, true)};
  const Advisor advisor(workload, pool, now_ms);
  advisor.judge(advice);
  advisor.propose(advice, has_own_ring);
  return advice;
}

}  // namespace quorate::cli
