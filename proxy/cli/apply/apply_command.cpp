#include "proxy/cli/apply/apply_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <functional>
#include <ostream>
#include <sstream>
#include <utility>

#include "consensus/base/format.h"
#include "consensus/base/limits.h"
#include "proxy/admin/command_replies.h"
#include "proxy/cli/advise/advise_command.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/change/await_migration.h"
#include "proxy/cli/proxy_commands.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/control/apply/policy_steps.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/inspection/stored_data.h"
#include "proxy/control/workload/prediction.h"
#include "proxy/exit_code.h"

namespace quorate::cli {

namespace {

using control::ApplyStep;

constexpr const char* kClusterHasChanged =
    "the cluster or the file has changed since the plan was made";

bool is_reload(const ApplyStep& step) { return step.request.action == control::kReloadAction; }

/// The id changes with the cluster's definitions, and with anything that the plan would do.
std::string id_of_plan(const control::ApplyPlan& plan) {
  std::string text = plan.fingerprint;
  for (const ApplyStep& step : plan.steps) {
    text +=
        step.fingerprint + control::command_line_of(step.request) + (step.hides_keys ? "!" : "");
    if (is_reload(step)) text += fmt::format("{}", fmt::join(step.consequences, "\n"));
  }
  return fmt::format("{:012x}", ring::hash_of(ring::HashKind::kXxh3, text) >> 16);
}

enum class ApplyOutcome : uint8_t {
  kRefused,
  kNeedsRestart,
  kUnchanged,
  kPlanned,
  kFailed,
  kApplied
};
JSON_NAMES(ApplyOutcome, "refused", "needs_restart", "unchanged", "planned", "failed", "applied")

struct StepResult {
  std::string command;
  ApplyStep step;
  bool done = false;

  JSON_FIELDS(command, named("what", step.text), step.consequences, step.hides_keys,
              step.stores_plaintext, done)
};

/// What `--output json` prints.
struct ApplyResult {
  bool ok = false;
  ApplyOutcome outcome{};
  bool changed = false;
  std::string plan{};
  std::vector<StepResult> steps{};
  std::vector<std::string> traffic{};
  std::string text{};
  std::vector<std::string> notes{};
  std::vector<std::string> needs_restart{};

  JSON_FIELDS(ok, outcome, changed, plan, steps, traffic, text, notes, needs_restart)
};

/// One run of `quorate apply`. A method that returns an int returns the exit code.
class Applier {
 public:
  Applier(ApplyOptions options, std::istream& in, std::ostream& out, std::ostream& err)
      : options_(std::move(options)),
        in_(in),
        out_(out),
        err_(err),
        progress_(is_json() ? err : out) {}

  int run() {
    const int code = plan_and_apply();
    if (code == kExitOk && !sides_.needs_restart.empty()) {
      if (!options_.change.request.dry_run) outcome_ = ApplyOutcome::kNeedsRestart;
      progress_ << "these changes still need quorate upgrade, or a restart:\n";
      for (const std::string& line : sides_.needs_restart)
        progress_ << "  " << config::printable(line) << "\n";
    }
    if (is_json()) write_json(code);
    return code;
  }

 private:
  bool is_json() const { return options_.change.form == OutputForm::kJson; }

  int plan_and_apply() {
    if (const int problem = make_plan()) return problem;
    for (const std::string& note : sides_.notes) err_ << "note: " << note << "\n";
    if (plan_.steps.empty()) {
      if (const int problem = check_members(sides_.refusing_members)) return problem;
      outcome_ = ApplyOutcome::kUnchanged;
      if (sides_.needs_restart.empty()) progress_ << "nothing to do\n";
      return kExitOk;
    }
    id_ = id_of_plan(plan_);
    if (!options_.plan.empty() && options_.plan != id_) return refuse(kClusterHasChanged);
    if (const int problem = check_traffic()) return problem;
    if (const int problem = check_servers(/*is_reloaded=*/false)) return problem;
    if (const int problem = check_whole_plan()) return problem;
    if (const int problem = check_logins(/*is_reloaded=*/false)) return problem;
    if (!is_json() || !(options_.change.request.dry_run || options_.change.yes)) write_plan();
    if (const int problem = check_consent()) return problem;
    if (options_.change.request.dry_run) {
      outcome_ = ApplyOutcome::kPlanned;
      return kExitOk;
    }
    if (!options_.change.yes) {
      if (const int problem = confirm(options_.change, in_, err_)) return problem;
      if (const int problem = make_plan()) return problem;
      if (id_of_plan(plan_) != id_) return refuse(kClusterHasChanged);
      if (const int problem = check_members(sides_.refusing_members)) return problem;
    }
    return carry_out();
  }

  int make_plan() {
    while (true) {
      auto sides = read_file_and_cluster(options_, err_);
      if (!sides.ok()) return sides.error();
      sides_ = std::move(sides).value();
      options_.change.admin = sides_.admin;
      options_.takes_admin_from_file = false;
      const auto pool = control::migrating_pool(sides_.map, sides_.context);
      if (!pool || options_.change.request.dry_run) break;
      err_ << "waiting for the migration of pool " << *pool << "\n";
      const int code = await_migration(sides_.admin, {*pool, 0}, options_.change.terminal, err_);
      if (code != kExitOk) return code;
    }
    auto plan = control::plan_apply(sides_.file, sides_.map, sides_.context);
    // A proxy that was just reloaded tells the map of its keys and prefixes only at its next tick.
    if (!plan.ok() && involves_encryption()) {
      await_sessions(std::chrono::seconds(1), [&](const cluster::ClusterMap& map) {
        plan = control::plan_apply(sides_.file, map, sides_.context);
        return plan.ok();
      });
    }
    if (!plan.ok()) return refuse(plan.error());
    plan_ = std::move(plan).value();
    return kExitOk;
  }

  bool involves_encryption() const {
    const auto in_file = [](const auto& pool) { return !pool.encrypt_keys.empty(); };
    const auto in_map = [](const auto& pool) { return !pool.second.spec.policies.key_ids.empty(); };
    return std::ranges::any_of(sides_.file.pools, in_file) ||
           std::ranges::any_of(sides_.map.pools, in_map);
  }

  int refuse(const std::string& why) {
    text_ = why;
    err_ << "quorate: " << config::printable(why) << "\n";
    if (done_ == 0) err_ << "quorate: nothing was changed\n";
    return kExitFailed;
  }

  int check_traffic() {
    auto prediction = prediction_for(plan_, sides_, err_);
    if (!prediction.ok()) return prediction.error();
    prediction_ = std::move(prediction).value();
    if (!prediction_.has_refusals || options_.change.request.allow_refusals) return kExitOk;
    write_plan();
    return refuse(control::kWouldRefuse);
  }

  int check_members(const std::vector<std::string>& refusing) {
    return refusing.empty() ? kExitOk : refuse(fmt::to_string(fmt::join(refusing, "; ")));
  }

  int check_consent() {
    if (const int problem = check_members(sides_.refusing_members)) return problem;
    for (size_t i = 0; i < plan_.steps.size(); ++i) {
      const ApplyStep& step = plan_.steps[i];
      if (step.removes_pool && !options_.prunes) {
        return refuse(fmt::format(
            "step {} removes a pool that the file lacks; --prune does it anyway", i + 1));
      }
      if (step.stores_plaintext && !options_.allows_plaintext) {
        return refuse(fmt::format(
            "step {} ends the encryption of some keys, so the servers would get their plaintext. "
            "Check encrypt_prefixes in the file; --allow-plaintext does it anyway",
            i + 1));
      }
      if (step.hides_keys && !options_.allows_hidden_keys &&
          !(step.changes_ring && options_.change.request.no_migrate)) {
        return refuse(fmt::format(
            "step {} hides keys, which do not migrate; --allow-hidden-keys does it anyway", i + 1));
      }
    }
    return kExitOk;
  }

  ChangeOptions options_for(const ApplyStep& step) const {
    ChangeOptions change{.admin = sides_.admin,
                         .request = step.request,
                         .yes = true,
                         .moves_keys = step.changes_ring,
                         .terminal = options_.change.terminal};
    const control::OperatorRequest& flags = options_.change.request;
    control::OperatorRequest& request = change.request;
    request.dry_run = false;
    request.fingerprint = step.fingerprint;
    request.no_migrate = step.hides_keys || request.no_migrate;
    request.is_predicted = true;  // see check_traffic()
    request.allow_refusals = flags.allow_refusals;
    request.skips_check = flags.skips_check;
    request.keeps_orphans = flags.keeps_orphans;
    request.skips_saves =
        flags.skips_saves && (step.migrates || request.action == control::kReencryptAction);
    request.force = request.force || (step.migrates && flags.force);
    request.deletes_orphans = step.changes_ring && flags.deletes_orphans;
    request.numbers.insert(flags.numbers.begin(), flags.numbers.end());  // --max-pause
    return change;
  }

  /// Returns true if the proxy can reach the step's servers only with the new file.
  bool needs_reload(const ApplyStep& step) const {
    const config::PoolSettings* pool = sides_.file.find_pool(step.request.pool);
    return is_reload(plan_.steps.front()) && pool != nullptr &&
           (!pool->backend_tls.name.empty() || !pool->rename_commands.empty() ||
            std::ranges::any_of(pool->backends, [](const config::BackendSettings& one) {
              return !one.password.empty() || !one.tls.empty() || one.db.has_value();
            }));
  }

  /// Lets the proxy inspect the servers of the steps, before the first change of the cluster.
  int check_servers(bool is_reloaded) {
    std::set<std::string> changed_rings;
    for (ApplyStep& step : plan_.steps) {
      const bool is_exact = !changed_rings.contains(step.request.pool);
      if (step.changes_ring) changed_rings.insert(step.request.pool);
      const bool has_servers = step.changes_ring || !step.request.address.empty();
      if (!has_servers || !step.is_valid_now || needs_reload(step) != is_reloaded) continue;
      ChangeOptions change = options_for(step);
      change.request.dry_run = true;
      change.form = OutputForm::kJson;
      change.request.fingerprint = plan_.steps[is_reloaded ? 1 : 0].fingerprint;
      std::ostringstream reply;
      std::ostringstream complaint;
      const int code = run_change(change, in_, reply, complaint);
      if (!common::is_json_object(reply.str())) {
        err_ << complaint.str();
        return code;
      }
      const auto planned = common::read_json_loosely<admin::ChangeReply>(reply.str());
      if (code != kExitOk) {
        refuse("`" + control::command_line_of(step.request) +
               "` would be refused: " + planned.text);
        return code;
      }
      if (step.migrates && !planned.migrates)
        return refuse("with the file that this proxy has loaded, the keys would not migrate");
      // The proxy has also counted the keys. That holds only for the present ring.
      if (is_exact && step.changes_ring) step.consequences = planned.consequences;
    }
    return kExitOk;
  }

  /// Lets the proxy check what all steps need of the servers, with the logins of the new file.
  int check_whole_plan() {
    if (options_.change.request.skips_check) return kExitOk;
    admin::ApplyCheckRequest check{.fingerprint = control::fingerprint_of(sides_.map),
                                   .reloads = is_reload(plan_.steps.front()),
                                   .dry_run = options_.change.request.dry_run};
    const std::set<std::string>& members = sides_.context.reloaded_members;
    if (check.reloads) check.reloaded_members = {members.begin(), members.end()};
    for (const ApplyStep& step : plan_.steps) {
      if (is_reload(step) || step.removes_pool) continue;
      control::OperatorRequest request = options_for(step).request;
      request.fingerprint.clear();
      check.steps.push_back(common::write_json(request));
      if (step.migrates && (!step.is_valid_now || needs_reload(step)))
        check.migrations.push_back(check.steps.back());
    }
    const std::string body = common::write_json(check);
    if (body.size() > limits::kAdminRequestBytes - 4 * limits::kKiB)
      return refuse(
          "the plan is too long for one check: change fewer servers at a time, or give "
          "--skip-check");
    const AdminAnswer answer = admin_post(sides_.admin, admin::kApplyCheckPath, body);
    if (answer.status == 405) {
      warn("the proxy's release cannot check what the later steps need of the servers");
      return kExitOk;
    }
    if (!answer.has_reply() || !common::read_json<admin::Refusal>(answer.text))
      return report_answer(answer, err_);
    const auto reply = common::read_json_loosely<admin::ChangeReply>(answer.text);
    for (const std::string& line : reply.warnings) warn(line);
    return reply.ok ? kExitOk : refuse(reply.text);
  }

  void warn(const std::string& line) {
    sides_.notes.push_back(line);
    err_ << "warning: " << config::printable(line) << "\n";
  }

  /// Tries each `pool reencrypt` as a client. A login that the reload changes must wait for it.
  int check_logins(bool is_reloaded) {
    if (options_.change.request.skips_check) return kExitOk;
    for (const config::PoolSettings& pool : sides_.file.pools) {
      const auto rewrites = [&](const ApplyStep& step) {
        return step.request.action == control::kReencryptAction && step.request.pool == pool.name;
      };
      const bool is_first = std::ranges::contains(plan_.steps.front().rewrites_first, pool.name);
      if (!is_first && std::ranges::none_of(plan_.steps, rewrites)) continue;
      const bool waits = !is_first && reload_changes_login(pool.name);
      if (waits && !is_reloaded)
        warn("the login for `pool reencrypt` at pool " + pool.name + " is tried after the reload");
      if (waits != is_reloaded) continue;
      std::vector<std::string> prefixes;
      const cluster::Pool* agreed = sides_.map.find_pool(pool.name);
      for (const auto& policies :
           {pool.policies(), agreed != nullptr ? agreed->spec.policies : cluster::KeyPolicies{}}) {
        for (const cluster::ListedPrefix& one : policies.prefixes) prefixes.push_back(one.prefix);
      }
      if (const auto why = backup::refusal_for_reencrypt(rewrite_options(pool.name), prefixes,
                                                         type_check_for(pool, agreed)))
        return refuse("`quorate pool reencrypt` would fail: " + *why);
    }
    return kExitOk;
  }

  /// The proxy scans for a few seconds. If that was too short, this command reads the other types.
  backup::TypeCheck type_check_for(const config::PoolSettings& pool, const cluster::Pool* agreed) {
    const auto is_incomplete = [](const auto& note) {
      return note.ends_with(control::kScanIsIncomplete);
    };
    if (agreed == nullptr || std::ranges::none_of(sides_.notes, is_incomplete)) return {};
    err_ << "reading the types of all keys of pool " << pool.name
         << "; --skip-check leaves that out\n";
    control::LayoutChange change{.before = control::layout_of(sides_.map, *agreed),
                                 .rewrites = true};
    change.after = change.before;
    change.after.spec.policies = pool.policies();
    return [change](const std::string& key, std::string_view type) {
      return change.refusal_for_key(key, type);
    };
  }

  bool reload_changes_login(const std::string& pool) const {
    return std::ranges::any_of(sides_.context.reload_lines, [&](const std::string& line) {
      const std::string path = line.substr(0, line.find(": "));
      return path == "pool." + pool || path == "pool." + pool + ".password" ||
             path == "pool." + pool + ".users" || path.starts_with("pool." + pool + ".listen");
    });
  }

  void write_plan() {
    progress_ << "plan " << id_ << ":\n";
    size_t number = 0;
    for (const ApplyStep& step : plan_.steps) {
      progress_ << ++number << ". " << config::printable(step.text)
                << (step.hides_keys ? "  (HIDES KEYS)" : "")
                << (step.stores_plaintext ? "  (STORES PLAINTEXT)" : "") << "\n     "
                << config::printable(control::command_line_of(step.request)) << "\n";
      for (const std::string& line : step.consequences)
        progress_ << "     - " << config::printable(line) << "\n";
    }
    if (!prediction_.lines.empty()) progress_ << "for the applications:\n";
    for (const std::string& line : prediction_.lines)
      progress_ << "     - " << config::printable(line) << "\n";
    progress_ << std::flush;
  }

  int carry_out() {
    outcome_ = ApplyOutcome::kFailed;
    int code = kExitOk;
    for (size_t i = 0; i < plan_.steps.size() && code == kExitOk; ++i) {
      const ApplyStep step = plan_.steps[i];
      progress_ << fmt::format("[{}/{}] {}\n", i + 1, plan_.steps.size(),
                               config::printable(control::command_line_of(step.request)))
                << std::flush;
      code = is_reload(step) ? reload(step) : change(step);
    }
    if (code == kExitOk && !plan_.fingerprint.empty()) code = await_map(plan_.fingerprint, {});
    for (const control::AwaitedServers& servers : plan_.results) {
      if (code == kExitOk) code = await_map(plan_.fingerprint, servers);
    }
    if (code != kExitOk) {
      err_ << fmt::format("quorate: {} of {} done; quorate apply goes on from there\n", done_,
                          base::counted(plan_.steps.size(), "step"));
      return code;
    }
    outcome_ = ApplyOutcome::kApplied;
    progress_ << "applied " << base::counted(done_, "step") << "\n";
    return kExitOk;
  }

  int change(const ApplyStep& step) {
    int code = await_map(step.fingerprint, step.needs);
    if (code != kExitOk) return code;
    if (step.request.action == control::kRolloutAction) {
      await_sessions(std::chrono::seconds(10), [&](const cluster::ClusterMap& map) {
        return control::plan_rollout(step.request, map).ok();
      });
    }
    code = step.request.action == control::kReencryptAction
               ? reencrypt(step.request.pool)
               : run_change(options_for(step), in_, progress_, err_);
    if (code == kExitOk) ++done_;
    return code;
  }

  backup::Options rewrite_options(const std::string& pool) const {
    backup::Options rewrite{.admin = sides_.admin,
                            .pool = pool,
                            .login = options_.login,
                            .is_terminal = options_.change.terminal,
                            .skips_saves = options_.change.request.skips_saves};
    rewrite.login.default_password = sides_.file.find_pool(pool)->password;
    return rewrite;
  }

  int reencrypt(const std::string& pool) {
    return backup::run_reencrypt(rewrite_options(pool), progress_, err_);
  }

  /// The map learns a little later which keys a reload has loaded. So a refusal counts only if it
  /// stays for `timeout`.
  void await_sessions(base::Duration timeout,
                      const std::function<bool(const cluster::ClusterMap&)>& is_accepted) {
    const auto poll = [&](base::Duration waited) -> JobStatus {
      const auto map = fetch_map(sides_.admin, err_);
      if (map.ok() && !is_accepted(map.value()) && waited < timeout) return {};
      return {.exit_code = kExitOk};
    };
    await_job({.poll = poll}, err_);
  }

  int reload(const ApplyStep& step) {
    if (const int problem = await_map(step.fingerprint, {})) return problem;
    for (const std::string& pool : step.rewrites_first) {
      if (const int problem = reencrypt(pool)) return problem;
    }
    const auto reply =
        ask_for_reload({.admin = sides_.admin,
                        .allows_hidden_keys = options_.allows_hidden_keys,
                        .force = !step.rewrites_first.empty() || step.stores_plaintext,
                        .includes_members = true},
                       err_);
    if (!reply.ok()) return reply.error();
    ++done_;
    if (const int problem = check_members(reply.value().refusing_members)) return problem;
    for (const std::string& name : sides_.context.reloaded_members) {
      if (!std::ranges::contains(reply.value().other_members, name))
        return refuse("proxy " + name + " has not answered, and may not have reloaded");
    }
    if (sides_.context.is_alone) return plan_rest();
    if (plan_.steps.size() == 1) return kExitOk;
    int code = await_map(plan_.steps[1].fingerprint, {});
    if (code == kExitOk) code = check_logins(/*is_reloaded=*/true);
    return code == kExitOk ? check_servers(/*is_reloaded=*/true) : code;
  }

  /// A reload without a cluster keeps what commands have changed in a pool whose lines are the
  /// same. The reload's step has told all differences, so the commands that undo this need no
  /// question.
  int plan_rest() {
    const ApplyStep first = plan_.steps.front();
    const int code = make_plan();
    if (code != kExitOk) return code;
    if (!plan_.steps.empty() && is_reload(plan_.steps.front())) return refuse(kClusterHasChanged);
    plan_.steps.insert(plan_.steps.begin(), first);
    return check_consent();
  }

  /// Waits until the proxy's map has the last step, and `servers` are ready.
  int await_map(const std::string& fingerprint, const control::AwaitedServers& servers) {
    using namespace std::chrono_literals;
    base::Duration timeout = 1min;
    bool has_matched = false;
    const auto poll = [&](base::Duration waited) -> JobStatus {
      const auto map = fetch_map(sides_.admin, err_);
      if (!map.ok()) return {.exit_code = map.error()};
      if (control::fingerprint_of(map.value()) != fingerprint) {
        if (done_ > 0 && !has_matched && waited < 10s) return {};
        return {.exit_code = refuse(kClusterHasChanged)};
      }
      has_matched = true;
      const auto unready = control::first_unready(map.value(), servers);
      if (!unready) return {.exit_code = kExitOk};
      if (unready->is_copying && unready->refusal.empty()) timeout = waited + 1min;
      const std::string why =
          unready->text + (unready->refusal.empty() ? "" : ": ") + unready->refusal;
      if (waited < (ends_wait(unready->refusal) ? base::Duration(5s) : timeout))
        return {.progress = "waiting: " + why};
      return {.exit_code = refuse(why)};
    };
    return await_job({.poll = poll, .interval = 100ms}, err_);
  }

  void write_json(int code) {
    ApplyResult result{.ok = code == kExitOk,
                       .outcome = outcome_,
                       .changed = done_ > 0,
                       .plan = id_,
                       .traffic = prediction_.lines,
                       .text = text_,
                       .notes = sides_.notes,
                       .needs_restart = sides_.needs_restart};
    for (const ApplyStep& step : plan_.steps) {
      result.steps.push_back(
          {control::command_line_of(step.request), step, result.steps.size() < done_});
    }
    out_ << common::write_json(result, 2) << "\n";
  }

  ApplyOptions options_;
  std::istream& in_;
  std::ostream& out_;
  std::ostream& err_;
  std::ostream& progress_;  // with JSON, `out_` gets only the result
  FileAndCluster sides_;
  control::ApplyPlan plan_;
  control::Prediction prediction_;
  std::string id_;
  size_t done_ = 0;
  ApplyOutcome outcome_ = ApplyOutcome::kRefused;
  std::string text_;
};

}  // namespace

int run_apply(const ApplyOptions& options, std::istream& in, std::ostream& out, std::ostream& err) {
  return Applier(options, in, out, err).run();
}

}  // namespace quorate::cli
