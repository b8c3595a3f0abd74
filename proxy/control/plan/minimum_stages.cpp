#include "proxy/control/plan/minimum_stages.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "consensus/base/fields.h"
#include "proxy/config/policies.h"

namespace quorate::control {

namespace {

using StageEntry = MinimumStages::Entry;
using StageTable = std::vector<StageEntry>;

constexpr uint8_t kWriteStage = 1 + static_cast<uint8_t>(cluster::RolloutStage::kWrite);
constexpr uint8_t kStrictStage = 1 + static_cast<uint8_t>(cluster::RolloutStage::kStrict);
/// Above this size, a table gets no entry for a prefix that only the map has.
constexpr size_t kMaxStageEntries = 1024;

uint8_t encryption_stage(const cluster::KeyPolicies& policies, std::string_view key) {
  const auto stage = policies.of(key).encrypt;
  return stage ? static_cast<uint8_t>(1 + static_cast<uint8_t>(*stage)) : 0;
}

StageEntry stage_entry_for(const StageTable& table, std::string_view key) {
  const StageEntry* entry = cluster::rule_for(table, key);
  return entry != nullptr ? *entry : StageEntry();
}

/// One pool as the file describes it, and as the map does.
struct StagedPool {
  const config::PoolSettings* file;
  relay::PoolPlan* plan;
  cluster::KeyPolicies asked;
  std::optional<cluster::KeyPolicies> given;  ///< nullopt while the map lacks the pool
};

/// Makes the next table of one pool, and changes the plans accordingly.
class StageUpdate {
 public:
  StageUpdate(const std::vector<StagedPool>& pools, const StagedPool& own)
      : pools_(pools), own_(own) {}

  /// `before` is nullptr if the process has not served the pool yet.
  StageTable run(const StageTable* before, const StageTable& inherited) {
    const StageTable none;
    const StageTable& old = before != nullptr ? *before : none;
    std::set<std::string> lasting = prefixes_of(own_.file->rules, /*of_file=*/true);
    for (const StageTable* table : {&old, &inherited}) {
      for (const StageEntry& entry : *table) lasting.insert(entry.prefix);
    }
    std::set<std::string> all = prefixes_of(own_.plan->prefixes, /*of_file=*/false);
    all.insert(lasting.begin(), lasting.end());
    StageTable table;
    for (const std::string& prefix : all) {  // a prefix comes before those that it covers
      StageEntry entry = stage_entry_for(old, prefix);
      entry.prefix = prefix;
      entry.reached = std::max(entry.reached, stage_entry_for(inherited, prefix).reached);
      entry.refuses_writes = entry.refuses_writes || before == nullptr;
      update(entry);
      const StageEntry covering = stage_entry_for(table, prefix);
      if (entry.refuses_writes != covering.refuses_writes ||
          (entry.reached != covering.reached &&
           (old.size() < kMaxStageEntries || lasting.contains(prefix)))) {
        table.push_back(std::move(entry));
      }
    }
    return table;
  }

 private:
  /// Returns nullptr if the file lacks the pool.
  const StagedPool* target_of(const auto* rule) const {
    if (rule == nullptr || rule->pool.empty()) return &own_;
    const auto found = std::ranges::find_if(
        pools_, [rule](const StagedPool& one) { return one.file->name == rule->pool; });
    return found != pools_.end() ? &*found : nullptr;
  }

  /// Returns each prefix at which the encryption may change, by the file or else by the map.
  std::set<std::string> prefixes_of(const auto& rules, bool of_file) const {
    std::set<std::string> prefixes;
    std::set<const StagedPool*> targets{&own_};
    for (const auto& rule : rules) {
      prefixes.insert(rule.prefix);
      targets.insert(target_of(&rule));
    }
    for (const StagedPool* target : targets) {
      if (target == nullptr || !(of_file || target->given)) continue;
      prefixes.merge(boundaries(of_file ? target->asked : *target->given));
    }
    return prefixes;
  }

  void update(StageEntry& entry) const {
    const std::string& key = entry.prefix;
    const StagedPool* wanted = target_of(cluster::rule_for(own_.file->rules, key));
    const StagedPool* holder = target_of(cluster::rule_for(own_.plan->prefixes, key));
    const uint8_t asked = wanted != nullptr ? encryption_stage(wanted->asked, key) : 0;
    entry.reached = std::min(entry.reached, asked);
    if (own_.given && holder != nullptr && holder->given) {
      // `apply` moves keys to another pool before that pool is strict. Its own table keeps it so.
      // This table does not forget the stage, because the map may take the keys back.
      const bool has_own_table = holder == wanted && holder != &own_;
      const uint8_t kept = has_own_table ? std::min(entry.reached, kWriteStage) : entry.reached;
      const uint8_t given = encryption_stage(*holder->given, key);
      if (kept > given) keep_stage(*holder, {entry.prefix, kept});
      entry.reached = std::max(entry.reached, std::min(asked, given));
    }
    entry.refuses_writes =
        entry.refuses_writes && asked >= kWriteStage && entry.reached < kWriteStage;
  }

  static void keep_stage(const StagedPool& holder, const StageEntry& entry) {
    relay::PoolPlan& plan = *holder.plan;
    if (encryption_stage(plan.policies, entry.prefix) >= entry.reached) return;
    // The map may have lost the file's exceptions, too.
    for (const std::string& exception : holder.asked.encrypt_except)
      config::add_exception(plan.policies, cluster::kEncryptExceptions, exception);
    config::set_stage(plan.policies, cluster::Feature::kEncrypt, entry.prefix,
                      static_cast<cluster::RolloutStage>(entry.reached - 1));
    plan.kept_prefixes.push_back(entry.prefix);
    if (!plan.policies.key_ids.empty()) return;
    // Without a key, the pool refuses the prefix.
    plan.policies.key_ids = holder.asked.key_ids;
    plan.keyring = codec::Keyring::select(plan.policies.key_ids, holder.file->available_keys());
  }

  const std::vector<StagedPool>& pools_;
  const StagedPool& own_;
};

struct SavedStages {
  struct Pool {
    std::string name;
    StageTable table;
  };
  uint8_t format = 1;
  std::vector<Pool> pools;
};

struct StagesFormat {
  static void fields(auto& io, base::Is<StageEntry> auto& m) {
    io(m.prefix, m.reached);
    io.require(m.reached <= kStrictStage && m.prefix.size() <= cluster::kMaxPrefixBytes);
  }
  static void fields(auto& io, base::Is<SavedStages::Pool> auto& m) {
    io(m.name);
    io.list(m.table, sizeof(uint32_t));
  }
  static void fields(auto& io, base::Is<SavedStages> auto& m) {
    io(m.format);
    io.require(m.format == 1);
    io.list(m.pools, sizeof(uint32_t));
  }
};

}  // namespace

void MinimumStages::enforce(const config::Settings& settings, const cluster::ClusterMap& map,
                            std::span<relay::PoolPlan* const> pools) {
  const bool encrypts = std::ranges::any_of(
      settings.pools, [](const auto& pool) { return !pool.encrypt_prefixes.empty(); });
  std::vector<StagedPool> staged;
  for (size_t i = 0; encrypts && i < pools.size(); ++i) {
    const cluster::Pool* agreed = map.find_pool(pools[i]->name);
    staged.push_back({&settings.pools[i], pools[i], settings.pools[i].policies(), std::nullopt});
    if (pools[i]->follows_servers ||
        (agreed != nullptr && agreed->spec.protocol == pools[i]->protocol)) {
      staged.back().given = pools[i]->policies;
    }
  }
  Tables before = std::exchange(tables_, {});
  Tables inherited = std::exchange(inherited_, {});
  for (const relay::PoolPlan* pool : pools) tables_.try_emplace(pool->name);
  for (const StagedPool& pool : staged) {
    const std::string& name = pool.file->name;
    const StageTable& table = tables_[name] =
        StageUpdate(staged, pool)
            .run(before.contains(name) ? &before[name] : nullptr, inherited[name]);
    if (!pool.given || std::ranges::none_of(table, &Entry::refuses_writes)) continue;
    for (const Entry& entry : table)
      pool.plan->unencrypted_prefixes.push_back({entry.prefix, entry.refuses_writes});
  }
}

std::string MinimumStages::encode() const {
  SavedStages saved;
  for (const auto& [name, table] : tables_) {
    if (std::ranges::any_of(table, [](const Entry& entry) { return entry.reached != 0; }))
      saved.pools.push_back({name, table});
  }
  return saved.pools.empty() ? "" : base::encode_fields<StagesFormat>(saved);
}

bool MinimumStages::inherit(std::string_view bytes) {
  if (bytes.empty()) return true;
  const auto saved = base::decode_fields<StagesFormat, SavedStages>(bytes);
  if (!saved.ok()) return false;
  for (const SavedStages::Pool& pool : saved.value().pools) inherited_[pool.name] = pool.table;
  return true;
}

}  // namespace quorate::control
