#include "proxy/cli/backup/await_saves.h"

#include <algorithm>
#include <chrono>
#include <sstream>
#include <thread>
#include <utility>

#include "consensus/cluster/changes/saves.h"
#include "proxy/admin/command_replies.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/apply/comparison.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/common/json_fields.h"
#include "proxy/config/utf8.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/incidents/incident.h"

namespace quorate::backup {

namespace {

constexpr std::chrono::milliseconds kBetweenSavePolls{50};

admin::ChangeReply request_saves(const std::string& admin, const std::string& pool,
                                 bool is_optional) {
  control::OperatorRequest request{.action = control::kSaveAction, .pool = pool};
  if (is_optional) request.texts["optional"] = "yes";
  const cli::AdminAnswer answer =
      cli::admin_post(admin, "/api/v1/change", common::write_json(request));
  if (!answer.has_reply()) throw Error(answer.problem, answer.exit_code);
  auto reply = common::read_json_loosely<admin::ChangeReply>(answer.text);
  if (answer.status == 200) return reply;
  const std::string why = "the cluster has not asked the servers to save: " +
                          (reply.text.empty() ? cli::excerpt_of(answer) : reply.text);
  if (answer.status > 500) throw TransientError(why);
  throw Error(why);
}

bool cannot_save(const admin::StatusReply& status, const std::string& pool) {
  return std::ranges::any_of(status.incidents.active, [&](const admin::IncidentReply& one) {
    return one.pool == pool && one.kind == control::names_of(control::IncidentKind::kSave).name;
  });
}

/// Throws if the cluster has dropped an optional save of the pool.
void require_no_dropped_save(const std::string& admin, const std::string& pool) {
  std::ostringstream ignored;
  const auto map = cli::fetch_map(admin, ignored);
  const cluster::Pool* agreed = map.ok() ? map.value().find_pool(pool) : nullptr;
  if (agreed == nullptr) throw Error(admin + " does not tell whether the servers have saved");
  for (const cluster::BackendSerial serial : save_of_pool(map.value(), *agreed).servers) {
    const cluster::Backend& server = map.value().backends.at(serial);
    if (!server.saves.problem.empty())
      throw Error(server.spec.address + " " + config::printable(server.saves.problem));
  }
}

}  // namespace

void await_saves(CommandRun& run, const std::string& pool, bool is_optional) {
  admin::ChangeReply done;
  run.retry_policy.run([&] { done = request_saves(run.options.admin, pool, is_optional); });
  bool has_advised = false;
  for (bool is_over = !done.awaits; !is_over;) {
    std::this_thread::sleep_for(kBetweenSavePolls);
    run.retry_policy.run([&] {
      const auto status = cli::poll_status(run.options.admin);
      if (!status) throw TransientError(run.options.admin + " does not answer");
      const auto save = cli::unfinished_save(*status, pool, done.index.value_or(0));
      is_over = !save;
      if (is_over) return;
      if (cannot_save(*status, pool)) {
        if (is_optional) throw Error(*save);
        if (!std::exchange(has_advised, true)) {
          run.progress.note(
              "a server cannot save, and this command waits for it. To go on without that save, "
              "run in another terminal: quorate pool save -p " +
              pool + " --force");
        }
      }
      run.progress.show("waiting: " + *save);
    });
  }
  if (is_optional && done.awaits) require_no_dropped_save(run.options.admin, pool);
}

void try_to_save(CommandRun& run, const PoolAccess& pool) {
  for (const std::string& name : pool.saving_pools) {
    try {
      await_saves(run, name, /*is_optional=*/true);
    } catch (const Error& error) {
      run.progress.note("warning: the keys of pool " + name +
                        " may not be on disk yet, so keep their source: " + error.what());
    }
  }
}

}  // namespace quorate::backup
