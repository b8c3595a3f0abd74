// Plans `quorate pool save`, and the save before a server with files is removed. Pure. Called by
// operator_command.cpp and shard_commands.cpp.
#include <utility>

#include "consensus/cluster/changes/saves.h"
#include "proxy/control/changes/planners.h"

namespace quorate::control {

OrMessage<OperatorCommand> plan_save(const OperatorRequest& request, const cluster::ClusterMap& map,
                                     const cluster::Pool& pool) {
  cluster::RequestSave save = cluster::save_of_pool(map, pool);
  if (request.texts.contains("optional")) save.least = cluster::Persistence::kUnknown;
  if (request.force) {
    save = {.pool = pool.serial, .skips = true};
    for (const cluster::Backend* server : cluster::pending_saves(map, pool))
      save.servers.push_back(server->serial);
  }
  if (const auto refusal = cluster::refusal_for(map, save)) return base::Failure{refusal->text};
  OperatorCommand command{.dry_run = request.dry_run, .pool = pool.spec.name};
  if (save.servers.empty()) {
    command.text = "no server of pool " + pool.spec.name +
                   (request.force ? " has a save to finish" : " has persistence");
    return command;
  }
  command.text = cluster::describe(map, save);
  command.steps.emplace_back(cluster::Change(std::move(save)));
  command.awaits.saves = !request.force;
  if (request.force) {
    command.consequences.emplace_back(
        "the steps that wait go on; until these servers save, a power failure can lose keys that "
        "are on disk now, or leave them unreadable");
  }
  return command;
}

void save_before_removal(OperatorCommand& command, const OperatorRequest& request,
                         const cluster::ClusterMap& map, const cluster::Backend& server) {
  // A server of a shard gets writes until it leaves. So the save of an earlier command, which may
  // be days old, does not count.
  cluster::Backend leaving = server;
  if (!map.pools.at(server.pool).spec.is_quorum() && !request.texts.contains("save"))
    leaving.saves.awaited = 0;
  const cluster::SaveGate gate = cluster::gate_of_files(map, leaving);
  if (gate.is_open) return;
  if (request.force) {
    command.consequences.push_back(
        "the other servers are not made to save first, so the files of " + server.spec.name +
        " may have keys that no other disk has");
    return;
  }
  command.text = "let the other servers save, and then " + command.text;
  command.steps.clear();
  if (gate.request) command.steps.emplace_back(cluster::Change(*gate.request));
  command.pool = map.pools.at(server.pool).spec.name;
  command.awaits = {.saves = true};
  OperatorRequest after_save = request;
  after_save.texts["save"] = "requested";
  remove_afterwards(command, after_save, map, server);
}

}  // namespace quorate::control
