// `quorate pool reencrypt`. It passes over the pool until a pass finds nothing to rewrite, with the
// same servers at its start and its end. So it also finds a key that a client has moved behind the
// scan, and a value that a failover has brought back. The servers save after that pass, because
// their files still have the former values.
#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <new>
#include <ostream>
#include <string>
#include <vector>

#include "consensus/base/format.h"
#include "consensus/cluster/changes/rollout.h"
#include "proxy/admin/command_replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/backup/await_saves.h"
#include "proxy/cli/backup/command_run.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_list.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/pool_guard.h"
#include "proxy/client/keys/rewriter.h"
#include "proxy/common/json_fields.h"
#include "proxy/control/changes/operator_request.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

struct FailedKey {
  std::string key;
  uint32_t database = 0;
  std::string reason;

  JSON_FIELDS(key, database, reason)
};

/// What `--output json` prints.
struct ReencryptionResult {
  bool ok = false;
  std::string pool;
  uint64_t checked = 0;
  uint64_t rewritten = 0;
  uint64_t failed = 0;
  std::vector<FailedKey> failed_keys;
  std::string text;

  JSON_FIELDS(ok, pool, checked, rewritten, failed, failed_keys, text)
};

class Reencryption {
 public:
  explicit Reencryption(CommandRun& command)
      : command_(command),
        options_(command.options),
        progress_(command.progress),
        retry_policy_(command.retry_policy) {}

  /// Throws unless every listed value has its present form, and the cluster knows that.
  void run() {
    constexpr int kMaxPasses = 5;
    pool_ = open_pool(options_, retry_policy_);
    if (pool_.endpoint.is_byzantine) throw Error(cluster::kNoRewriteOfByzantine);
    retry_policy_.run([this] { pool_ = settled_pool(); });
    record(true);  // a missing token shows before the work
    for (int passes = 1; !policies().prefixes.empty(); ++passes) {
      const uint64_t rewritten_before = rewritten_;
      pass(passes == 1);
      if (rewritten_ == rewritten_before && failed_ == 0) save();
      const bool has_same_servers = look_again();
      if (has_same_servers && rewritten_ == rewritten_before) break;
      if (passes < kMaxPasses) continue;
      throw Error(has_same_servers ? "values in a former form appear again and again; does a "
                                     "client write to the servers, or a proxy have other settings?"
                                   : "the pool's backends change again and again");
    }
    if (failed_ != 0) throw Error(keys_text(failed_) + " could not be rewritten");
    record(false);
  }

  /// `problem` is empty if run() has succeeded.
  void report(const std::string& problem, std::ostream& out) const {
    if (options_.output == "json") {
      const ReencryptionResult result{problem.empty(), pool_.name, checked_, rewritten_,
                                      failed_,         failures_,  problem};
      out << common::write_json(result, 2) << "\n";
      return;
    }
    for (const auto& [key, database, reason] : failures_) {
      out << fmt::format("key \"{}\"{}: {}\n", key,
                         database == 0 ? "" : fmt::format(" in database {}", database), reason);
    }
    if (failed_ > failures_.size()) out << "and " << keys_text(failed_ - failures_.size()) << "\n";
    if (!problem.empty() && rewritten_ == 0) return;
    out << fmt::format("rewrote {} of pool {}", base::counted(rewritten_, "value"), pool_.name);
    if (problem.empty())
      out << "; checked " << keys_text(checked_) << ", and none is left to rewrite";
    out << "\n";
  }

 private:
  const cluster::KeyPolicies& policies() const { return pool_.policies_by_pool.at(pool_.name); }

  /// Returns the pool, if no proxy writes a former form, and a listing has the keys of all servers.
  PoolAccess settled_pool() const {
    PoolAccess pool = find_pool(options_);
    const auto& rollout = pool.policies.rollout_state;
    if (rollout != cluster::RolloutState::kComplete &&
        rollout != cluster::RolloutState::kRewritten) {
      throw TransientError("the rollout of pool " + pool.name +
                           " is not complete (quorate status tells why)");
    }
    for (const auto& [address, state] : pool.primaries) {
      if (state != admin::BackendStatus::kEjected && state != admin::BackendStatus::kDraining)
        continue;
      throw TransientError(fmt::format("pool {}: backend {} is {}, so its keys would be missed",
                                       pool.name, address, state.name));
    }
    return pool;
  }

  void save() {
    if (pool_.saving_pools.contains(pool_.name) && !options_.skips_saves)
      return await_saves(command_, pool_.name);
    if (pool_.endpoint.is_memcached) return;
    progress_.note(options_.skips_saves
                       ? "warning: no server was made to save; after a power failure, their files "
                         "may have values that the pool cannot read"
                       : "warning: this proxy cannot make the servers save; if they have "
                         "persistence, let them save "
                         "before a key or a prefix goes");
  }

  /// Returns false if the last pass may have missed keys.
  bool look_again() {
    const PoolAccess before = pool_;
    retry_policy_.run([this] { pool_ = settled_pool(); });
    require_same_policies(before, pool_);
    // The SCAN of a quorum pool begins again by itself.
    if (pool_.endpoint.is_quorum) return true;
    const auto is_same_process = [&](const auto& primary) {
      const auto was = before.run_ids.find(primary.first);
      const auto is = pool_.run_ids.find(primary.first);
      return before.primaries.contains(primary.first) &&
             (was == before.run_ids.end() || is == pool_.run_ids.end() || *was == *is);
    };
    return pool_.epoch == before.epoch && pool_.failovers == before.failovers &&
           pool_.rules == before.rules && std::ranges::all_of(pool_.primaries, is_same_process);
  }

  void pass(bool is_first) {
    constexpr size_t kMaxNamed = 100;
    checked_ = failed_ = database_ = 0;
    failures_.clear();
    const auto on_failure = [this](const std::string& key, const std::string& reason) {
      if (++failed_ > kMaxNamed) return;
      failures_.push_back({printable(key), database_, reason});
    };
    pool_.endpoint.is_raw = true;
    const auto warning = hide_own_events(pool_, retry_policy_, policies().prefixes.front().prefix);
    if (warning && is_first) progress_.note(*warning);
    keys::Rewriter rewriter(pool_.endpoint, policies(), pool_.reads_replicas,
                            pool_.policies.compress_hashes, retry_policy_, on_failure);
    if (!is_first) rewriter.stop_compressing();
    const char* verb = is_first ? "rewriting" : "checking";
    pool_.endpoint.is_memcached ? pass_items(rewriter, verb) : pass_keys(rewriter, verb);
  }

  void pass_keys(keys::Rewriter& rewriter, const char* verb) {
    Keyspace keyspace(pool_.endpoint, retry_policy_);
    progress_.begin(verb, keyspace.size());
    for (const uint32_t databases = keyspace.count_databases(); database_ < databases;
         ++database_) {
      keyspace.scan(database_, [&](Words& keys) {
        keep_listed(keys);
        rewritten_ += rewriter.rewrite_keys(database_, keys);
        return true;
      });
    }
  }

  void pass_items(keys::Rewriter& rewriter, const char* verb) {
    require_own_listener(pool_);
    const char* folder = std::getenv("TMPDIR");
    KeyList listing(std::string(folder != nullptr ? folder : "/tmp") + "/quorate-keys");
    ItemStore(pool_.endpoint, retry_policy_)
        .list([&](const std::string& key) { listing.add(key); }, [&] { listing.clear(); });
    progress_.begin(verb, listing.size());
    listing.visit_pages(ItemStore::kKeysAtOnce, [&](Words& keys) {
      keep_listed(keys);
      rewritten_ += rewriter.rewrite_items(keys);
    });
  }

  void keep_listed(Words& keys) {
    progress_.advance(keys.size());
    std::erase_if(keys, [this](const std::string& key) {
      return pool_.holder_of(key) != pool_.name || !policies().of(key);
    });
    checked_ += keys.size();
  }

  void record(bool is_dry_run) const {
    if (!pool_.has_rollout || policies().has_same_codec({}) ||
        pool_.policies.rollout_state == cluster::RolloutState::kRewritten) {
      return;
    }
    const control::OperatorRequest request{
        .action = "pool reencrypt",
        .pool = pool_.name,
        .texts = {{"epoch", std::to_string(pool_.policies.rollout_epoch)}, {"hashes", "on"}},
        .dry_run = is_dry_run};
    const cli::AdminAnswer answer =
        cli::admin_post(options_.admin, "/api/v1/change", common::write_json(request));
    if (!answer.has_reply()) throw Error(answer.problem, answer.exit_code);
    if (answer.status == 200) return;
    const auto refusal = common::read_json<admin::Refusal>(answer.text);
    throw Error("the cluster has not confirmed the record of this work: " +
                (refusal ? refusal.value().text : cli::excerpt_of(answer)));
  }

  CommandRun& command_;
  const Options& options_;
  Progress& progress_;
  RetryPolicy& retry_policy_;
  PoolAccess pool_;
  uint64_t rewritten_ = 0;
  // These are about the last pass.
  uint32_t database_ = 0;
  uint64_t checked_ = 0;
  uint64_t failed_ = 0;
  std::vector<FailedKey> failures_;
};

}  // namespace

int run_reencrypt(const Options& options, std::ostream& out, std::ostream& err) {
  CommandRun run(options, err);
  Reencryption reencryption(run);
  std::string problem;
  int code = kExitFailed;
  try {
    reencryption.run();
    code = kExitOk;
  } catch (const Error& error) {
    problem = error.what();
    code = error.exit_code();
  } catch (const std::bad_alloc&) {
    problem = kOutOfMemory;
  }
  run.progress.clear();
  reencryption.report(problem, out);
  if (code == kExitOk) return code;
  out.flush();
  run.progress.note("quorate: " + problem);
  if (code != kExitUsage)
    run.progress.note("values may be left in a former form: keep all keys and prefixes for now");
  return code;
}

}  // namespace quorate::backup
