// Plans the commands that set what a file says about a ring or a server: `backend set`, and
// `pool set` with a hash, a distribution, a hash tag, points or sharded prefixes. Pure.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <string>
#include <utility>

#include "consensus/cluster/shard_name.h"
#include "proxy/config/address.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/plan/agreed_settings.h"

namespace quorate::control {

namespace {

OrMessage<OperatorCommand> plan_definition(const OperatorRequest& request,
                                           const cluster::ClusterMap& map,
                                           const cluster::DefinePool& definition,
                                           const std::string& subject) {
  OperatorCommand command{.dry_run = request.dry_run, .pool = definition.spec.name};
  if (auto problem = add_step(command, map, definition)) return base::Failure{std::move(*problem)};
  std::vector<std::string> values;
  for (const auto& [key, text] : request.texts) {
    const AgreedSetting* setting = setting_of_text(key);
    const bool is_list =
        setting != nullptr && setting->members.type == AgreedSetting::Type::kPrefixes;
    values.push_back(key + " to " +
                     (is_list ? setting->message_text(definition.spec) : '"' + text + '"'));
  }
  for (const AgreedSetting& setting : agreed_settings()) {
    const auto value = request.value_of(setting);
    if (value && setting.is_number() && setting.step == AgreedSetting::Step::kRing)
      values.push_back(fmt::format("{} to {}", setting.api_name(), plain_text(*value)));
  }
  command.text = fmt::format("{}: set {}", subject, fmt::join(values, ", "));
  return command;
}

/// Returns the name on the ring for the name of a shard, or for the name or address of a server.
/// An empty name stands for the oldest node.
std::optional<std::string> node_named(const cluster::ClusterMap& map, const cluster::Pool& pool,
                                      const std::string& name) {
  for (const cluster::BackendView& one : cluster::view_of(map, pool).nodes) {
    const std::string& node = one.node.name;
    if (name.empty() ? one.node.on_ring
                     : name == node || name == cluster::shown_shard_name(pool, node))
      return node;
  }
  const auto backend = backend_named(map, pool.spec.name, name);
  if (!backend.ok() || backend.value()->spec.spare ||
      backend.value()->state == cluster::BackendState::kRemoved)
    return std::nullopt;
  return shard_name_of(backend.value()->spec);
}

}  // namespace

bool sets_placement(const OperatorRequest& request) {
  // plan_placement() refuses a text that is no setting.
  const auto is_unknown = [](const auto& one) { return setting_of_text(one.first) == nullptr; };
  return request.action == "pool set" && (request.sets(AgreedSetting::Step::kRing) ||
                                          std::ranges::any_of(request.texts, is_unknown));
}

OrMessage<OperatorCommand> plan_placement(const OperatorRequest& request,
                                          const cluster::ClusterMap& map,
                                          const cluster::Pool& pool) {
  if (request.sets(AgreedSetting::Step::kPlain) ||
      request.sets(AgreedSetting::Step::kConsistency) || !request.consistency.empty()) {
    return base::Failure{std::string("change the ring and the other settings in two commands")};
  }
  cluster::DefinePool definition = definition_of(map, pool);
  for (const auto& [key, text] : request.texts) {
    const AgreedSetting* setting = setting_of_text(key);
    if (setting == nullptr || !setting->members.set(definition.spec, text))
      return base::Failure{fmt::format("there is no {} \"{}\"", key, text)};
  }
  for (const AgreedSetting& setting : agreed_settings()) {
    const auto value = request.value_of(setting);
    if (value && setting.is_number()) setting.members.set(definition.spec, *value);
  }
  if (ring::PlacementSpec& placement = definition.spec.placement; !placement.shards_all_keys()) {
    const auto node = node_named(map, pool, placement.default_shard);
    if (!node)
      return base::Failure{
          fmt::format("pool {} has no shard \"{}\"", pool.spec.name, placement.default_shard)};
    placement.default_shard = *node;
  } else if (!request.texts.contains("default_shard")) {
    placement.default_shard.clear();
  }
  return plan_definition(request, map, definition, "pool " + definition.spec.name);
}

OrMessage<OperatorCommand> plan_backend_settings(const OperatorRequest& request,
                                                 const cluster::ClusterMap& map) {
  const auto backend = backend_named(map, request.pool, request.name);
  if (!backend.ok()) return base::Failure{backend.error()};
  if (request.texts.empty())
    return base::Failure{std::string("give --zone, --spare or --replicate-from")};
  cluster::DefinePool definition = definition_of(map, map.pools.at(backend.value()->pool));
  cluster::BackendSpec& spec = *std::ranges::find(definition.backends, backend.value()->spec);
  for (const auto& [key, text] : request.texts) {
    const auto address = config::parse_address(text);
    if (key == "zone") {
      spec.zone = text;
    } else if (key == "spare" && (text == "true" || text == "false")) {
      spec.spare = text == "true";
    } else if (key == "replicate_from" && text.empty()) {
      spec.replicate_from.clear();
    } else if (key == "replicate_from" && address.ok() && !address.value().is_unix()) {
      spec.replicate_from = address.value().text();
    } else {
      return base::Failure{fmt::format("{} cannot be \"{}\"", key, text)};
    }
  }
  if (std::ranges::all_of(definition.backends, std::identity(), &cluster::BackendSpec::spare))
    return base::Failure{"pool " + definition.spec.name + " would have only spares"};
  return plan_definition(request, map, definition, definition.spec.name + "/" + spec.name);
}

}  // namespace quorate::control
