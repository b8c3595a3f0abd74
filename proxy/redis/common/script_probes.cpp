#include "proxy/redis/common/script_probes.h"

#include <array>
#include <string>

#include "backends/redis/redirection.h"
#include "backends/wire/key_walk.h"
#include "backends/wire/resp_write.h"

namespace quorate::redis {

namespace {

std::string_view probe_without_keys(bool writes) {
  static const std::array<std::string, 2> kProbes = [] {
    std::array<std::string, 2> probes;
    wire::append_command(probes[0], {"EXISTS", kProbeKey});
    append_write_probe(probes[1], kProbeKey);
    return probes;
  }();
  return kProbes[writes ? 1 : 0];
}

}  // namespace

void load_script_quietly(Core& relay, Session& session, link::Link& link, std::string_view body) {
  const std::string request = wire::encode_command({"SCRIPT", "LOAD", body});
  // A server may copy the script's first line into its error, with line ends. So the request needs
  // sync markers, as the client's own does.
  const relay::SyncScope checked(relay.sync_markers, link, true);
  relay.requests.forward_quietly(session, link, request, link.redis.database);
}

void probe_before_script(Core& relay, link::Link& link, const wire::CommandSpec& spec,
                         Arguments arguments, size_t distance) {
  const PoolPlan& pool = *relay.backends.pool_of(link).plan;
  if (!pool.follows_servers && !pool.has_shard_replicas()) return;
  if (!pool.by_slot)
    return relay.requests.send_probe(link, probe_without_keys(may_write(spec)), distance);
  const wire::KeyWalk keys(spec, arguments);
  if (keys.empty()) return;  // every node runs such a script
  thread_local std::string probe;
  probe.clear();
  wire::append_array(probe, 1 + keys.size());
  wire::append_bulk(probe, "EXISTS");
  for (const auto key : keys) wire::append_bulk(probe, arguments[key.index]);
  relay.requests.send_probe(link, probe, distance);
  trim_scratch(probe);
}

void probe_before_transaction(Core& relay, link::Link& link, size_t commands) {
  const PoolPlan& pool = *relay.backends.pool_of(link).plan;
  if (!pool.follows_servers && !pool.has_shard_replicas()) return;
  relay.requests.send_probe(link, probe_without_keys(true), commands);
}

}  // namespace quorate::redis
