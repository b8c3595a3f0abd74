#include "proxy/control/apply/apply_plan.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <iterator>
#include <utility>

#include "consensus/base/error.h"
#include "consensus/base/text.h"
#include "consensus/cluster/shard_name.h"
#include "consensus/ring/ring_name.h"
#include "proxy/control/apply/plan_simulator.h"
#include "proxy/control/apply/policy_steps.h"
#include "proxy/control/apply/reload_lines.h"
#include "proxy/control/changes/consequences.h"
#include "proxy/control/plan/agreed_settings.h"
#include "proxy/control/plan/seed.h"

namespace quorate::control {

namespace {

/// Adds the steps of one pool. What keeps keys safe comes early, and what weakens the pool last.
class PoolSteps {
 public:
  PoolSteps(PlanSimulator& simulator, const config::Settings& file,
            const config::PoolSettings& pool)
      : simulator_(simulator), file_(file), pool_(pool), now_(compare()) {}

  void add_all() {
    if (differences_in(now_).empty()) return;
    refuse_impossible();
    await_joining();
    set_plain_settings(/*is_last=*/false);
    for_each_node(&PoolSteps::remove_spare);
    if (now_.current.is_quorum()) replace_quorum_servers();
    if (!now_.current.is_quorum()) replace_only_node();
    if (needs_first_replicas()) set_consistency();
    if (needs_list_first()) set_placement();
    for_each_node(&PoolSteps::add_node);
    if (now_.current.replicas > now_.wanted.replicas) set_replicas();
    for_each_node(&PoolSteps::replace_backend);
    for_each_node(&PoolSteps::set_servers);
    set_default_shard();
    for_each_node(&PoolSteps::remove_node);
    for_each_node(&PoolSteps::rename_node);
    for_each_node(&PoolSteps::set_weight);
    set_placement();
    set_replicas();
    // The consistency cannot change before a dead replica has been exchanged.
    if (now_.wanted.consistency >= now_.current.consistency &&
        !refusal_for_new_consistency(simulator_.map(), agreed())) {
      set_consistency();
    }
    for_each_node(&PoolSteps::exchange_servers);
    for_each_node(&PoolSteps::set_servers);
    set_prefix_rules();
    set_consistency();
    set_plain_settings(/*is_last=*/true);
    if (const auto left = differences_in(now_); !left.empty())
      simulator_.refuse("no command makes this change: " + left.front().text());
  }

 private:
  const cluster::Pool& agreed() const { return *simulator_.map().find_pool(pool_.name); }
  PoolComparison compare() const {
    PoolComparison pool = compare_pool(file_, pool_, simulator_.map(), agreed());
    pool.wanted.policies = pool.current.policies;  // see add_policy_steps()
    return pool;
  }
  void refuse(const std::string& why) { simulator_.refuse("pool " + pool_.name + ": " + why); }

  void add(OperatorRequest request, const std::set<std::string>& needs = {}) {
    request.pool = pool_.name;
    if (pool_.resolve == config::Resolve::kAll) request.dns_pools = {pool_.name};
    simulator_.add(std::move(request), needs);
    now_ = compare();
  }

  void for_each_node(void (PoolSteps::*step)(const NodeMatch&)) {
    const std::vector<NodeMatch> nodes = now_.nodes;
    for (const NodeMatch& node : nodes) (this->*step)(node);
  }

  /// Returns a name for the request of a new server: "" for its default name.
  std::string name_for(const std::string& name, const std::string& address) const {
    return name == ring::ring_name(now_.current.placement.distribution, address) ? "" : name;
  }

  void refuse_impossible() {
    const cluster::PoolSpec& current = now_.current;
    const cluster::PoolSpec& wanted = now_.wanted;
    constexpr const char* kNewPool =
        "; add a pool with another name, and copy the keys with "
        "quorate backup and quorate restore";
    if (current.protocol != wanted.protocol) {
      refuse("its protocol cannot change; add a pool with another name");
    } else if (current.consistency != wanted.consistency &&
               (current.is_quorum() || wanted.is_quorum())) {
      refuse(fmt::format("its consistency cannot change to or from \"{}\"{}",
                         to_string(std::max(current.consistency, wanted.consistency)), kNewPool));
    } else if (current.mac_key_id != wanted.mac_key_id) {
      refuse(refusal_for_mac_key(current, wanted.mac_key_id).value_or(""));
    } else if (current.is_quorum() && current.placement != wanted.placement) {
      refuse(std::string("the hash and the ring of a quorum pool cannot change") + kNewPool);
    } else if (now_.is_reordered) {
      refuse(
          "with distribution \"modula\", the backends keep their order, and a new one comes last");
    }
    for (const NodeMatch& node : now_.nodes) {
      if (node.is_renamed && (current.is_quorum() || !agreed().shards.empty())) {
        refuse(fmt::format("{} cannot get the name {}; quorate pool export shows the names",
                           node.current->name, node.wanted->name));
      }
      if (node.current && node.wanted && now_.has_shards) refuse_change_of_shard(node);
    }
  }

  /// A server that leaves a shard keeps its copy of the shard's keys.
  void refuse_change_of_shard(const NodeMatch& node) {
    for (const cluster::BackendSpec& server : node.current->servers) {
      if (node.wanted->find(server.address) != nullptr || !is_wanted(server.address)) continue;
      refuse(fmt::format(
          "{} would go from shard {} to another shard, with a copy of its keys. First apply a file "
          "without this server, and then empty it",
          server.address, cluster::shown_shard_name(agreed(), node.current->name)));
    }
  }

  bool is_wanted(const std::string& address) const {
    return std::ranges::any_of(now_.nodes, [&](const NodeMatch& node) {
      return node.wanted && node.wanted->find(address) != nullptr;
    });
  }

  /// Returns true if a new node comes with replicas, which the pool cannot have yet.
  bool needs_first_replicas() const {
    const auto has_replicas = [](const NodeMatch& node) {
      return !node.current && node.wanted->servers.size() > 1;
    };
    return agreed().shards.empty() && std::ranges::any_of(now_.nodes, has_replicas);
  }

  /// An interrupted `apply` may have added these servers.
  void await_joining() {
    for (const auto& [serial, backend] : simulator_.first_map().backends) {
      if (backend.pool == agreed().serial && backend.state == cluster::BackendState::kJoining &&
          !now_.current.is_quorum() && is_wanted(backend.spec.address)) {
        simulator_.await(pool_.name, backend.spec.address);
      }
    }
  }

  // ---- Settings.

  /// Returns a `pool set` with the settings of `step` in which `wanted` differs from the pool.
  OperatorRequest request_for(AgreedSetting::Step step, const cluster::PoolSpec& wanted) const {
    OperatorRequest request{.action = "pool set"};
    for (const AgreedSetting& setting : agreed_settings()) {
      if (setting.step == step && setting.differs(now_.current, wanted))
        request.set(setting, setting.members.get(wanted));
    }
    return request;
  }

  /// Keys migrate only with on_eject = "keep", and min_up or min_copies may forbid a removal. So
  /// "keep" and lower minimums come first, and other values last.
  void set_plain_settings(bool is_last) {
    const cluster::PoolSpec& current = now_.current;
    cluster::PoolSpec next = now_.wanted;
    if (!is_last) {
      next.min_up = std::min(next.min_up, current.min_up);
      // A min_copies of 0 means 1 or 2, so it ranks between them.
      const auto rank = [](uint32_t copies) { return copies == 0 ? 3U : 2 * copies; };
      if (rank(current.min_copies) < rank(next.min_copies)) next.min_copies = current.min_copies;
      if (next.on_eject != cluster::OnEject::kKeep && current.on_eject != cluster::OnEject::kSpare)
        next.on_eject = current.on_eject;
    }
    OperatorRequest request = request_for(AgreedSetting::Step::kPlain, next);
    if (request.sets(AgreedSetting::Step::kPlain)) add(std::move(request));
  }

  void set_consistency() {
    const cluster::PoolSpec wanted = now_.wanted;
    OperatorRequest request = request_for(AgreedSetting::Step::kConsistency, wanted);
    const bool begins_replication =
        !has_shard_replicas(now_.current.consistency) && has_shard_replicas(wanted.consistency);
    if (now_.current.consistency != wanted.consistency)
      request.consistency = to_string(wanted.consistency);
    if (request.consistency.empty() && !request.sets(AgreedSetting::Step::kConsistency)) return;
    std::set<std::string> servers;
    for (const NodeMatch& node : now_.nodes) {
      if (node.current && node.wanted) servers.merge(staying_servers(node));
    }
    const bool needs_health = !request.consistency.empty() && has_replicas_to_release(agreed()) &&
                              !agreed().spec.is_becoming_none;
    add(std::move(request), needs_health ? servers : std::set<std::string>());
    if (!begins_replication) return;
    for (const std::string& address : servers) simulator_.await(pool_.name, address);
  }

  /// No step may spread keys that share a server both before and after `apply`. So a new list
  /// precedes new nodes, and the old list stays until the pool has shrunk to one node.
  bool needs_list_first() const {
    const ring::PlacementSpec& wanted = now_.wanted.placement;
    return !wanted.shards_all_keys() &&
           wanted.sharded_prefixes != now_.current.placement.sharded_prefixes &&
           std::ranges::count(pool_.ring_nodes(), true, &ring::RingNode::on_ring) > 1;
  }

  void set_placement() {
    OperatorRequest request = request_for(AgreedSetting::Step::kRing, now_.wanted);
    const cluster::Backend* server =
        server_of_node(simulator_.map(), agreed(), now_.wanted.placement.default_shard);
    if (server == nullptr || server->spec.spare) request.texts.erase("default_shard");
    if (request.sets(AgreedSetting::Step::kRing)) add(std::move(request));
  }

  /// A removal would choose a successor by itself, and the keys might move twice.
  void set_default_shard() {
    const ring::PlacementSpec& current = now_.current.placement;
    if (current.shards_all_keys() || current.default_shard == now_.default_shard) return;
    OperatorRequest request{.action = "pool set"};
    request.texts["default_shard"] = now_.default_shard;
    add(std::move(request));
  }

  void set_replicas() {
    if (now_.current.replicas == now_.wanted.replicas) return;
    add({.action = "pool replicas", .numbers = {{"replicas", now_.wanted.replicas}}});
  }

  /// The new rules come first, so that no key falls back to the pool in between.
  void set_prefix_rules() {
    const std::vector<cluster::PrefixRule> current = now_.current.prefixes;
    const std::vector<cluster::PrefixRule> wanted = now_.wanted.prefixes;
    // A longer prefix comes later in the list, and must have its rule before a shorter one.
    for (auto rule = wanted.rbegin(); rule != wanted.rend(); ++rule) {
      if (std::ranges::contains(current, *rule)) continue;
      const config::PoolSettings* holder = file_.find_pool(rule->pool);
      add({.action = "pool rule add",
           .consistency = rule->pool.empty() ? to_string(rule->consistency) : "",
           .prefix = rule->prefix,
           .to_pool = rule->pool,
           .force = holder != nullptr && holder->discovery != config::Discovery::kNone});
    }
    for (const cluster::PrefixRule& rule : current) {
      if (!std::ranges::contains(wanted, rule.prefix, &cluster::PrefixRule::prefix))
        add({.action = "pool rule remove", .prefix = rule.prefix});
    }
  }

  // ---- The nodes of the ring.

  void add_node(const NodeMatch& node) {
    if (node.current) return;
    const std::vector<cluster::BackendSpec>& servers = node.wanted->servers;
    const cluster::BackendSpec& first = servers.front();
    OperatorRequest request{.action = "backend add",
                            .name = name_for(node.wanted->name, first.address),
                            .address = first.address,
                            .spare = first.spare};
    if (first.weight != 1) request.numbers["weight"] = first.weight;
    // The replicas come with their primary, so that the shard never has keys without a copy.
    const auto is_plain = [](const auto& server) { return server.replicate_from.empty(); };
    if (servers.size() > 1 && std::ranges::all_of(servers, is_plain)) {
      for (size_t i = 1; i < servers.size(); ++i)
        request.shard_replicas.push_back(servers[i].address);
    } else {
      request.zone = first.zone;
      request.replicate_from = first.replicate_from;
    }
    add(std::move(request));
  }

  void remove_spare(const NodeMatch& node) {
    if (node.current && node.current->servers.front().spare) remove_node(node);
  }

  void remove_node(const NodeMatch& node) {
    if (node.wanted) return;
    const std::vector<cluster::BackendSpec>& servers = node.current->servers;
    add({.action = "backend remove",
         .name = servers.size() > 1 ? node.current->name : servers.front().name,
         .whole_shard = servers.size() > 1});
    const bool needs_empty_server = pool_.protocol == cluster::Protocol::kRedis && now_.has_shards;
    for (const cluster::BackendSpec& server : servers) {
      if (!needs_empty_server || !is_wanted(server.address) || !simulator_.has_hidden_keys())
        continue;
      refuse(fmt::format(
          "{} would become a replica, but its keys do not migrate, and it must be empty. First "
          "apply a file without this server",
          server.address));
    }
  }

  /// One command copies less than an addition and a removal.
  void replace_quorum_servers() {
    const std::vector<NodeMatch> nodes = now_.nodes;
    std::set<std::string> replaced;
    for (const NodeMatch& fresh : nodes) {
      if (fresh.current) continue;
      const cluster::BackendSpec& wanted = fresh.wanted->servers.front();
      const auto old = std::ranges::find_if(nodes, [&](const NodeMatch& node) {
        if (node.wanted || replaced.contains(node.current->name)) return false;
        const cluster::BackendSpec& current = node.current->servers.front();
        return current.weight == wanted.weight && current.zone == wanted.zone;
      });
      if (old == nodes.end()) continue;
      replaced.insert(old->current->name);
      add({.action = "backend replace",
           .name = old->current->name,
           .address = wanted.address,
           .new_name = name_for(wanted.name, wanted.address)});
    }
  }

  /// An addition and a removal would spread the keys over two servers for a while. Scripts and
  /// transactions that need one server would then fail.
  void replace_only_node() {
    std::vector<NodeMatch> nodes = now_.nodes;
    std::erase_if(nodes, [](const NodeMatch& node) {
      return (node.wanted ? node.wanted : node.current)->servers.front().spare;
    });
    if (nodes.size() != 2 || nodes.front().current || nodes.back().wanted) return;
    const PoolNode& old = *nodes.back().current;
    const PoolNode& fresh = *nodes.front().wanted;
    const std::string& address = fresh.servers.front().address;
    if (agreed().shards.empty()) {
      return add({.action = "backend replace",
                  .name = old.name,
                  .address = address,
                  .new_name = fresh.name});
    }
    if (has_own_name(fresh, now_.current.placement.distribution)) {
      return refuse(fmt::format("its only shard keeps the name {}, also with new servers",
                                cluster::shown_shard_name(agreed(), old.name)));
    }
    // The data of a shard moves only to a replica. A later step goes back to "none".
    if (!has_shard_replicas(now_.current.consistency)) set_consistency();
    if (!has_shard_replicas(now_.current.consistency))
      add({.action = "pool set", .consistency = to_string(cluster::Consistency::kAsync)});
    exchange_servers({.current = old, .wanted = fresh});
  }

  void replace_backend(const NodeMatch& node) {
    if (now_.has_shards || !node.current || !node.wanted) return;
    const std::string& address = node.wanted->servers.front().address;
    if (node.current->find(address) != nullptr) return;
    if (now_.current.is_quorum()) {
      return refuse(fmt::format("{} needs another name than {}, which its old server has", address,
                                node.current->name));
    }
    add({.action = "backend replace", .name = node.current->name, .address = address});
  }

  void rename_node(const NodeMatch& node) {
    if (!node.is_renamed) return;
    if (simulator_.map().find_backend(agreed().serial, node.wanted->name) != nullptr)
      return refuse("another server has the name " + node.wanted->name + " now");
    add({.action = "backend replace",
         .name = node.current->name,
         .address = node.current->servers.front().address,
         .new_name = node.wanted->name,
         .no_migrate = true});  // a migration needs two servers
  }

  void set_weight(const NodeMatch& node) {
    if (!node.current || !node.wanted) return;
    const cluster::BackendSpec& current = node.current->servers.front();
    const uint32_t weight = node.wanted->servers.front().weight;
    if (current.weight == weight) return;
    add({.action = "backend weight", .name = current.name, .numbers = {{"weight", weight}}});
  }

  // ---- The servers of a node.

  /// Returns the servers that the node has and keeps, except those that an operator has taken out.
  std::set<std::string> staying_servers(const NodeMatch& node) const {
    std::set<std::string> addresses;
    for (const cluster::BackendSpec& server : node.current->servers) {
      const cluster::Backend* backend = simulator_.map().find_backend(agreed().serial, server.name);
      if (node.wanted->find(server.address) != nullptr && backend != nullptr &&
          backend->state != cluster::BackendState::kDraining && !backend->by_operator) {
        addresses.insert(server.address);
      }
    }
    return addresses;
  }

  /// A server leaves only when the others are in sync, so the shard has no fewer copies than its
  /// old and its new list both give it. Only a full shard loses a server first.
  void exchange_servers(const NodeMatch& node) {
    if (!now_.has_shards || !node.current || !node.wanted) return;
    std::vector<std::string> leaving;
    for (const cluster::BackendSpec& server : node.current->servers) {
      if (node.wanted->find(server.address) == nullptr) leaving.push_back(server.name);
    }
    const std::set<std::string> staying = staying_servers(node);
    const auto remove_one = [&] {
      add({.action = "backend remove", .name = leaving.back()}, staying);
      leaving.pop_back();
    };
    size_t count = node.current->servers.size();
    size_t replaced = 0;
    for (const cluster::BackendSpec& server : node.wanted->servers) {
      if (node.current->find(server.address) != nullptr) continue;
      if (++count > cluster::kMaxShardServers && !leaving.empty()) remove_one();
      const std::string replaces = replaced < leaving.size() ? leaving[replaced++] : "";
      const bool is_taken = simulator_.map().find_backend(agreed().serial, server.name) != nullptr;
      add({.action = "backend add",
           .name = is_taken ? "" : name_for(server.name, server.address),
           .address = server.address,
           .zone = server.zone,
           .shard = node.current->name,
           .replaces = replaces,
           .replicate_from = server.replicate_from});
    }
    while (!leaving.empty()) remove_one();
  }

  void set_servers(const NodeMatch& node) {
    if (!node.current || !node.wanted) return;
    for (const cluster::BackendSpec& wanted : node.wanted->servers) {
      const cluster::BackendSpec* current = node.current->find(wanted.address);
      if (current == nullptr) continue;
      OperatorRequest request{.action = "backend set", .name = current->name};
      if (current->zone != wanted.zone) request.texts["zone"] = wanted.zone;
      if (current->spare != wanted.spare) request.texts["spare"] = wanted.spare ? "true" : "false";
      if (current->replicate_from != wanted.replicate_from)
        request.texts["replicate_from"] = wanted.replicate_from;
      if (!request.texts.empty()) add(std::move(request));
    }
  }

  PlanSimulator& simulator_;
  const config::Settings& file_;
  const config::PoolSettings& pool_;
  PoolComparison now_;  // with the map that the steps so far leave
};

void add_policy_steps(PlanSimulator& simulator, const config::PoolSettings& pool,
                      bool are_rules_set) {
  const cluster::PoolSpec wanted = seed_of(pool, {}).spec;
  while (!simulator.has_refused()) {
    const cluster::Pool& current = *simulator.map().find_pool(pool.name);
    auto step = next_policy_step(current, wanted.policies, are_rules_set);
    if (!step) step = next_list_step(current.spec, wanted, are_rules_set);
    if (!step) return;
    step->pool = pool.name;
    simulator.add(std::move(*step), {});
  }
}

bool is_in_scope(const ApplyContext& context, const std::string& pool) {
  return context.only_pool.empty() || context.only_pool == pool;
}

/// Returns the pools that the file lacks. Proxies may serve different pools, so a pool that only
/// other members have in their files does not count.
std::set<std::string> surplus_pools(const config::Settings& file, const cluster::ClusterMap& map,
                                    const ApplyContext& context) {
  std::set<std::string> names;
  for (const auto& [serial, pool] : map.pools) {
    const std::string& name = pool.spec.name;
    if (is_in_scope(context, name) && file.find_pool(name) == nullptr &&
        (context.served.contains(name) || other_members_with(map, context.member, name).empty())) {
      names.insert(name);
    }
  }
  return names;
}

/// Returns true for a line of a reload about a key that only the file keeps, and that says where
/// the keys are.
bool hides_keys_by_reload(const std::string& line) {
  const std::string path = line.substr(0, line.find(": "));
  return redirects_pool(line) || path.ends_with(".protocol") ||
         base::tells_of(line, base::ErrorKind::kOtherPool);
}

bool has_other_ring(const PoolComparison& pool) {
  const auto moves_keys = [](const Difference& one) {
    return one.key == "rule" || (one.key.starts_with("backends") && !one.key.ends_with(".zone"));
  };
  return pool.current.placement != pool.wanted.placement ||
         std::ranges::any_of(differences_in(pool), moves_keys);
}

ApplyStep reload_step(const config::Settings& file, const cluster::ClusterMap& map,
                      const ApplyContext& context) {
  ApplyStep step{.request = {.action = kReloadAction},
                 .text = "reload the file at this proxy",
                 .consequences = context.reload_lines,
                 .fingerprint = fingerprint_of(map)};
  if (!context.reloaded_members.empty())
    step.text += fmt::format(", and at {}", fmt::join(context.reloaded_members, ", "));
  step.hides_keys = std::ranges::any_of(context.reload_lines, hides_keys_by_reload);
  step.stores_plaintext = std::ranges::any_of(context.reload_lines, [](const std::string& line) {
    return base::tells_of(line, base::ErrorKind::kStoresPlaintext);
  });
  step.removes_pool = std::ranges::any_of(
      context.served, [&](const std::string& name) { return file.find_pool(name) == nullptr; });
  for (const config::PoolSettings& pool : file.pools) {
    if (std::ranges::contains(context.reload_lines, rewrite_line(pool.name))) {
      step.rewrites_first.push_back(pool.name);
      step.consequences.push_back("before the reload: quorate pool reencrypt --pool " + pool.name);
    }
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (!context.is_alone || agreed == nullptr ||
        !has_other_ring(compare_pool(file, pool, map, *agreed))) {
      continue;
    }
    step.changes_ring = step.hides_keys = true;
    step.consequences.push_back("keys of pool " + pool.name +
                                " get other owners; they migrate only in a cluster");
  }
  return step;
}

void add_new_pool(PlanSimulator& simulator, const config::Settings& file,
                  const config::PoolSettings& pool, const ApplyContext& context) {
  const std::string where = "pool " + pool.name + ": ";
  if (context.reload_lines.empty()) {
    return simulator.refuse(
        where + (context.served.contains(pool.name)
                     ? "it has not started; quorate status says why, and quorate reload tries again"
                     : "a new pool needs its listener and its passwords: put it into the file of "
                       "each proxy, and apply that file without --pool"));
  }
  if (file.cluster.role == config::MemberRole::kObserver)
    return simulator.refuse(where + "only a voter creates a pool: apply a voter's file first");
  simulator.create(seed_of(pool, file.cluster));
}

void remove_pool(PlanSimulator& simulator, const std::string& name, const ApplyContext& context) {
  std::vector<std::string> members = other_members_with(simulator.map(), context.member, name);
  std::erase_if(members, [&](const std::string& one) {
    return !context.reload_lines.empty() && context.reloaded_members.contains(one);
  });
  if (context.served.contains(name) && context.reload_lines.empty())
    members.insert(members.begin(), context.member);
  if (members.empty()) return simulator.add({.action = "pool remove", .pool = name}, {});
  simulator.refuse(fmt::format(
      "the file lacks pool {}, but {} serves it. To remove the pool, delete it from the file of "
      "each proxy, and reload them. To leave it alone, name another pool with --pool",
      name, context.is_alone ? "this proxy" : "member " + members.front()));
}

std::string shell_word(const std::string& word) {
  const auto is_plain = [](char c) {
    return base::is_name_character(c) || std::string_view(".:/@,").contains(c);
  };
  if (!word.empty() && std::ranges::all_of(word, is_plain)) return word;
  std::string text = "'";
  for (const char c : word) text += c == '\'' ? "'\\''" : std::string(1, c);
  return text + "'";
}

}  // namespace

std::vector<Difference> differences_to_apply(const config::Settings& file,
                                             const cluster::ClusterMap& map,
                                             const ApplyContext& context) {
  std::vector<Difference> found;
  for (const config::PoolSettings& pool : file.pools) {
    if (!is_in_scope(context, pool.name)) continue;
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (agreed != nullptr && agreed->migration) {
      found.push_back({pool.name, "", "its keys are still migrating"});
    } else if (agreed != nullptr) {
      if (agreed->is_released()) continue;
      std::ranges::move(differences_in(compare_pool(file, pool, map, *agreed)),
                        std::back_inserter(found));
      if (!agreed->rollout.is_complete()) {
        found.push_back({pool.name, "", "a rollout is still running"});
      } else if (has_unfinished_rotation(*agreed) && agreed->spec.policies == pool.policies()) {
        found.push_back({pool.name, "", "its values are not yet rewritten with the first key"});
      }
    } else if (pool.discovery == config::Discovery::kNone) {
      found.push_back({pool.name, "", "+ the pool"});
    }
  }
  for (const std::string& name : surplus_pools(file, map, context))
    found.push_back({name, "", "- the pool"});
  return found;
}

std::optional<std::string> migrating_pool(const cluster::ClusterMap& map,
                                          const ApplyContext& context) {
  for (const auto& [serial, pool] : map.pools) {
    if (pool.migration && is_in_scope(context, pool.spec.name)) return pool.spec.name;
  }
  return std::nullopt;
}

OrMessage<ApplyPlan> plan_apply(const config::Settings& file, const cluster::ClusterMap& map,
                                const ApplyContext& context) {
  if (const auto pool = migrating_pool(map, context)) {
    return base::Failure{"the keys of pool " + *pool +
                         " are migrating; the plan depends on the end"};
  }
  std::vector<ApplyStep> steps;
  if (!context.reload_lines.empty()) steps.push_back(reload_step(file, map, context));
  if (context.is_alone && !steps.empty()) return ApplyPlan{std::move(steps), {}, {}};
  PlanSimulator simulator(map, context, std::move(steps));
  for (const config::PoolSettings& pool : file.pools) {
    if (is_in_scope(context, pool.name) && map.find_pool(pool.name) == nullptr &&
        pool.discovery == config::Discovery::kNone) {
      add_new_pool(simulator, file, pool, context);
    }
  }
  std::vector<const config::PoolSettings*> pools;
  for (const config::PoolSettings& pool : file.pools) {
    const cluster::Pool* agreed = map.find_pool(pool.name);
    if (is_in_scope(context, pool.name) && agreed != nullptr && !agreed->is_released())
      pools.push_back(&pool);
    if (agreed != nullptr && !context.reload_lines.empty()) simulator.load_keys(pool);
  }
  for (const auto* pool : pools) add_policy_steps(simulator, *pool, /*are_rules_set=*/false);
  for (const auto* pool : pools) PoolSteps(simulator, file, *pool).add_all();
  for (const auto* pool : pools) add_policy_steps(simulator, *pool, /*are_rules_set=*/true);
  // A pool with rules goes before the pools that its rules name.
  for (const bool has_rules : {true, false}) {
    for (const std::string& name : surplus_pools(file, map, context)) {
      const auto& rules = map.find_pool(name)->spec.prefixes;
      if (std::ranges::any_of(rules, [](const auto& one) { return !one.pool.empty(); }) ==
          has_rules)
        remove_pool(simulator, name, context);
    }
  }
  return simulator.finish();
}

std::string command_line_of(const OperatorRequest& request) {
  std::string line = "quorate " + request.action;
  const auto word = [&line](const std::string& text) {
    if (!text.empty()) line += " " + shell_word(text);
  };
  const auto option = [&line](std::string name, const std::string& value) {
    std::ranges::replace(name, '_', '-');
    line += " --" + name + " " + shell_word(value);
  };
  const bool adds = request.action == "backend add";
  if (!adds) word(request.name);
  word(request.address);
  for (const std::string& replica : request.shard_replicas) word(replica);
  word(request.prefix);
  for (const auto& [key, number] : request.numbers) {
    if (request.action.ends_with(" " + key)) {
      word(std::to_string(number));
    } else if (key.ends_with("_ms")) {
      option(key.substr(0, key.size() - 3), std::to_string(number) + "ms");
    } else {
      option(key, std::to_string(number));
    }
  }
  for (const auto& [name, value] : std::initializer_list<std::pair<const char*, std::string>>{
           {"pool", request.pool},
           {"name", adds ? request.name : request.new_name},
           {"shard", request.shard},
           {"zone", request.zone},
           {"replicate_from", request.replicate_from},
           {"on_eject", request.on_eject},
           {"consistency", request.consistency},
           {"to_pool", request.to_pool}}) {
    if (!value.empty()) option(name, value);
  }
  for (const std::string& prefix : request.listed_prefixes) option("prefix", prefix);
  for (const auto& [key, text] : request.texts) option(key, text);
  if (request.bounded_loss) option("bounded_loss", *request.bounded_loss ? "true" : "false");
  if (request.spare) line += " --spare";
  if (request.whole_shard) line += " --whole-shard";
  if (request.no_migrate) line += " --no-migrate";
  if (request.force) line += " --force";
  return line;
}

std::optional<UnreadyServer> first_unready(const cluster::ClusterMap& map,
                                           const AwaitedServers& servers) {
  const cluster::Pool* pool = map.find_pool(servers.pool);
  for (const auto& [serial, backend] : map.backends) {
    const std::string& address = backend.spec.address;
    if (pool == nullptr || backend.pool != pool->serial || !servers.addresses.contains(address) ||
        backend.state == cluster::BackendState::kRemoved) {
      continue;
    }
    const std::string& refusal = backend.join_refusal.text;
    if (backend.state == cluster::BackendState::kJoining)
      return UnreadyServer{address + " has not joined the pool", refusal};
    const cluster::Shard* shard = shard_of(map, backend);
    if (shard == nullptr || !has_shard_replicas(pool->spec.consistency)) continue;
    const cluster::ShardReplica* replica = shard->find_replica(serial);
    const bool is_ready = replica != nullptr ? replica->stage == cluster::ReplicaStage::kInSync
                                             : shard->primary.backend == serial && !shard->is_new;
    if (!is_ready) return UnreadyServer{address + " is not in sync", refusal, replica != nullptr};
  }
  return std::nullopt;
}

}  // namespace quorate::control
