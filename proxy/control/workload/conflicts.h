// Finds the commands of a Workload that a pool would refuse after a change: its *conflicts*. Plans
// and `quorate advise` call it. If a row's pattern leaves a doubt, the row is a conflict. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/cluster/cluster_change.h"
#include "proxy/relay/workload/workload.h"

namespace quorate::control {

/// One row of a Workload, with its kind.
struct CommandUse : relay::CommandKind, relay::Workload::Row {
  bool lacks_script = false;    ///< no proxy has seen the text
  bool always_crosses = false;  ///< each call was refused for its shards

  bool needs_any(relay::Needs some) const { return (needs & some) != 0; }
  bool has_keys() const {
    return keys.suffix != relay::Suffix::kNoKey && !needs_any(relay::need::kNotOfKeys);
  }
};

/// Returns the rows without the actual refusals and the probes. A call of a script whose text the
/// proxy lacked counts as one that computes its keys, unless another proxy knows better.
std::vector<CommandUse> uses_in(const relay::Workload& workload);
/// Returns the actual refusals.
std::vector<CommandUse> refusals_in(const relay::Workload& workload);

/// All of a pool that decides what it refuses.
struct PoolLayout {
  PoolLayout() = default;
  explicit PoolLayout(const cluster::DefinePool& pool);

  cluster::PoolSpec spec{};
  std::vector<std::pair<std::string, uint32_t>> shards{};  ///< names and weights, ascending

  /// Returns true if the keys of one command must be on one of several servers.
  bool has_shards() const;
};

class ConflictFinder {
 public:
  /// The arguments must outlive this object.
  ConflictFinder(const PoolLayout& before, const PoolLayout& after);

  /// Returns false if the change cannot lead to a refusal, whatever the commands are.
  bool may_refuse() const;
  /// Returns why the pool would refuse the command, unless it does so already.
  std::optional<link::RefusalReason> conflict_of(const CommandUse& use) const;
  /// Returns the new prefixes under which no command was seen. For new shards that may be "".
  std::vector<std::string> unseen_prefixes(std::span<const CommandUse> uses) const;
  /// Returns true if a script may leave its shard, although no conflict shows that.
  bool shards_computed_keys(const CommandUse& use) const;
  /// Returns true if some of these keys get leases.
  bool adds_leases(const relay::KeyPattern& keys) const;
  /// Returns a key of the pattern for each way in which the two layouts may treat its keys.
  std::vector<std::string_view> examples_of(const relay::KeyPattern& keys) const;

 private:
  bool restricts(std::string_view key) const;
  bool crosses_shards(const CommandUse& use, const PoolLayout& layout) const;
  /// Returns true if `property` has several values among the keys of one command.
  template <class Property>
  bool is_mixed(const CommandUse& use, Property property) const;

  const PoolLayout& before_;
  const PoolLayout& after_;
  bool moves_keys_ = false;              // between shards, whatever the prefixes are
  std::vector<std::string> boundaries_;  // all prefixes of the two layouts, ascending
};

/// Returns the conflicts, each with its `refusal`.
std::vector<CommandUse> conflicts_among(std::span<const CommandUse> uses,
                                        const ConflictFinder& change);

/// Returns the prefixes of `keys` that a person would write into a list, the shortest first.
std::vector<std::string_view> natural_prefixes(relay::KeyPatternView keys);
/// Returns the shortest of them, or else the pattern's prefix.
std::string_view top_prefix(relay::KeyPatternView keys);

/// Returns one row for each reason, command and top_prefix(), the most frequent first.
/// REQUIRES: each row has its `refusal`.
std::vector<CommandUse> summarize(std::span<const CommandUse> conflicts);
/// Returns true if an entry of `accept_refusals` covers the row. REQUIRES: it has its `refusal`.
bool is_accepted(const CommandUse& use, std::span<const std::string> entries);

/// Returns "CONFIG GET".
std::string command_text(std::string_view command);
/// Returns "EVAL on `order:*`".
std::string use_text(const CommandUse& use);
/// Returns "EVAL on `order:*`, seen 6 times a minute: its keys have no common hash tag".
std::string conflict_text(const CommandUse& conflict, uint64_t now_ms);
/// Returns what leases would do to the keys of `change` without refusing a command.
std::vector<std::string> lease_warnings(const ConflictFinder& change,
                                        std::span<const CommandUse> uses);
/// Returns a sentence for a script whose keys the proxy cannot know, if there is one.
std::optional<std::string> doubt_about_scripts(std::span<const CommandUse> uses);

}  // namespace quorate::control
