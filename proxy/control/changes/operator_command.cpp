#include "proxy/control/changes/operator_command.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <set>
#include <utility>

#include "consensus/base/text.h"
#include "consensus/cluster/changes/adoption.h"
#include "consensus/cluster/changes/faulty_servers.h"
#include "consensus/cluster/changes/rollout.h"
#include "consensus/cluster/changes/saves.h"
#include "proxy/config/address.h"
#include "proxy/config/policies.h"
#include "proxy/config/settings.h"
#include "proxy/control/changes/consequences.h"
#include "proxy/control/changes/operator_plan.h"
#include "proxy/control/changes/planners.h"
#include "proxy/control/loss_report.h"
#include "proxy/control/plan/agreed_settings.h"
#include "proxy/relay/shared/busy_script_list.h"

namespace quorate::control {

namespace {

using base::Failure;

/// The map counts a server as intact until its restart is seen. That would freeze the slots again.
const cluster::Backend* ejected_replica_of_frozen_slots(const cluster::ClusterMap& map,
                                                        cluster::PoolSerial serial) {
  const cluster::Pool& pool = map.pools.at(serial);
  for (const cluster::Backend* one : map.backends_in(serial)) {
    const auto needs_it = [&](const cluster::SlotRun& run) {
      return is_frozen(pool, run) && pool.replica_sets[run.replica_set].contains(one->serial);
    };
    if (one->state == cluster::BackendState::kEjected && std::ranges::any_of(pool.slots, needs_it))
      return one;
  }
  return nullptr;
}

OrMessage<const cluster::Member*> member_named(const cluster::ClusterMap& map,
                                               const std::string& name) {
  if (const cluster::Member* member = map.find_member(name)) return member;
  for (const auto& [id, member] : map.members) {
    if (std::to_string(raft::number(id)) == name) return &member;
  }
  return Failure{"there is no member \"" + name + "\""};
}

/// Plans one command.
class Planner {
 public:
  Planner(const OperatorRequest& request, const cluster::ClusterMap& map,
          const std::vector<cluster::ThawSlots::Returned>& returned)
      : request_(request), map_(map), returned_(returned) {}

  OrMessage<OperatorCommand> plan() {
    if (request_.error) return Failure{*request_.error};
    command_.dry_run = request_.dry_run;
    const std::string& what = request_.action;
    const size_t space = what.find(' ');
    const std::string noun = what.substr(0, space);
    const std::string verb = space == std::string::npos ? "" : what.substr(space + 1);
    if (what == "pool migration cancel") return plan_in_pool(plan_migration_cancel);
    if (what == "pool migration set") return plan_in_pool(plan_migration_update);
    if (what == "pool rule add") return plan_in_pool(plan_rule_addition);
    if (what == "pool rule remove") return plan_in_pool(plan_rule_removal);
    if (what == kSaveAction) return plan_in_pool(plan_save);
    if (what == "backend ramp") return plan_in_pool(plan_ramp_step);
    if (sets_placement(request_)) return plan_in_pool(plan_placement);
    if (what == kRolloutAction) return plan_rollout(request_, map_);
    if (what == "pool recover" && is_of_redis_shards()) return plan_in_pool(plan_shard_recovery);
    if (what == "backend set") return plan_backend_settings(request_, map_);
    if (noun == "backend") {
      if (auto planned = plan_shard_command(verb, request_, map_)) return std::move(*planned);
    }
    if (auto problem = plan_steps(noun, verb)) return Failure{std::move(*problem)};
    return std::move(command_);
  }

 private:
  bool is_of_redis_shards() const {
    const auto pool = pool_named(map_, request_.pool);
    return pool.ok() && has_shard_replicas(pool.value()->spec.consistency) &&
           pool.value()->spec.protocol == cluster::Protocol::kRedis && map_.cluster_version >= 4;
  }

  /// Calls a planner of planners.h with the pool that the request names.
  OrMessage<OperatorCommand> plan_in_pool(const auto& planner) const {
    const auto pool = pool_named(map_, request_.pool);
    if (!pool.ok()) return Failure{pool.error()};
    return planner(request_, map_, *pool.value());
  }

  /// The same for a method of this class.
  PlanError in_pool(PlanError (Planner::*method)(const cluster::Pool&)) {
    const auto pool = pool_named(map_, request_.pool);
    if (!pool.ok()) return pool.error();
    return (this->*method)(*pool.value());
  }

  PlanError plan_steps(const std::string& noun, const std::string& verb) {
    const std::string& what = request_.action;
    if (what == "backend add") return in_pool(&Planner::add_backend);
    if (what == "backend orphans ignore") return in_pool(&Planner::ignore_orphans);
    if (what == "pool replicas") return in_pool(&Planner::set_replicas);
    if (what == "pool set") return in_pool(&Planner::set_rules);
    if (what == "pool recover") return in_pool(&Planner::recover);
    if (what == "pool acknowledge") return in_pool(&Planner::acknowledge_losses);
    if (what == "pool adopt") return in_pool(&Planner::adopt);
    if (what == "pool remove") return in_pool(&Planner::remove_pool);
    if (what == "pool reencrypt") return in_pool(&Planner::note_rewritten);
    if (what == "script allow") return allow_script();
    std::string unknown = "\"" + what + "\" is not known to this version";
    if (noun == "backend") return plan_backend(verb, unknown);
    if (noun == "member") return plan_member(verb, unknown);
    return unknown;
  }

  PlanError plan_backend(const std::string& verb, const std::string& unknown) {
    const auto found = backend_named(map_, request_.pool, request_.name);
    if (!found.ok()) return found.error();
    const cluster::BackendSerial serial = found.value()->serial;
    command_.pool = map_.pools.at(found.value()->pool).spec.name;
    const bool force = request_.force;
    const auto cause = force ? cluster::Cause::kOperatorForced : cluster::Cause::kOperator;
    if (verb == "eject") return eject(*found.value(), cause);
    if (verb == "ready") return ready(*found.value(), cause);
    note_drained_keys(verb, *found.value());
    if (verb == "drain") return add_step(cluster::DrainBackend{serial, force});
    if (verb == "weight") return set_weight(*found.value());
    if (verb == "replace") return replace(*found.value(), force);
    if (verb == "remove" && cluster::holds_slots(map_.pools.at(found.value()->pool), serial)) {
      return drain_and_remove(*found.value(), force);
    }
    if (verb == "remove") return remove(*found.value(), force);
    return unknown;
  }

  PlanError remove(const cluster::Backend& backend, bool force) {
    PlanError problem;
    if (backend.state == cluster::BackendState::kUp) {
      // It is drained first, because draining checks min_up.
      problem = add_step(cluster::DrainBackend{backend.serial, force});
      command_.steps.emplace_back(cluster::Change(cluster::RemoveBackend{backend.serial}));
      command_.text += ", then remove it";
    } else {
      problem = add_step(cluster::RemoveBackend{backend.serial});
    }
    save_before_removal(command_, request_, map_, backend);
    return problem;
  }

  /// A drain takes a backend off the ring at once, also where `backend remove` would migrate.
  void note_drained_keys(const std::string& verb, const cluster::Backend& backend) {
    if (request_.is_alone || cluster::why_no_migration(map_, map_.pools.at(backend.pool))) return;
    if (verb == "remove" && backend.state == cluster::BackendState::kDraining) {
      command_.consequences.emplace_back(
          "its keys stay behind, because it is drained; after `backend ready` they would migrate");
    }
  }

  PlanError eject(const cluster::Backend& backend, cluster::Cause cause) {
    const cluster::PoolSpec& spec = map_.pools.at(backend.pool).spec;
    if (!spec.is_quorum() && spec.on_eject == cluster::OnEject::kKeep) {
      command_.consequences.emplace_back("its keys get errors until it is back (on_eject: keep)");
    }
    return add_step(cluster::EjectBackend{backend.serial, cause, false, {}});
  }

  PlanError ready(const cluster::Backend& backend, cluster::Cause cause) {
    if (backend.is_faulty()) {
      command_.consequences.push_back("the cluster forgets that this server is faulty: " +
                                      backend.evidence.what);
    }
    return add_step(cluster::ReadyBackend{backend.serial, cause, {}});
  }

  /// A file that still lists a faulty server must not bring it back.
  PlanError add_server(cluster::PoolSerial pool, const cluster::BackendSpec& spec) {
    const cluster::Backend* former = cluster::removed_as_faulty(map_, spec.address);
    if (former == nullptr || request_.force) return add_step(cluster::AddBackend{pool, spec});
    return fmt::format(
        "{0} was removed as a faulty server ({1}): take it out of the files; if you have rebuilt "
        "it, run quorate backend add {0} -p {2} --force",
        spec.address, former->evidence.what, map_.pools.at(pool).spec.name);
  }

  /// Removes a backend from a quorum pool, after its slots have moved to other backends.
  PlanError drain_and_remove(const cluster::Backend& backend, bool force) {
    remove_afterwards(command_, request_, map_, backend);
    if (backend.state != cluster::BackendState::kDraining) {
      PlanError problem = add_step(cluster::DrainBackend{backend.serial, force});
      command_.text += ", and remove it when its slots have moved";
      return problem;
    }
    const cluster::Pool& pool = map_.pools.at(backend.pool);
    command_.text =
        "remove " + pool.spec.name + "/" + backend.spec.name + " when its slots have moved";
    command_.moves_slots_of = pool.spec.name;
    return std::nullopt;
  }

  /// Replaces a backend in a pool without replicas. The new server inherits the place on the ring,
  /// unless the request gives a new name.
  PlanError change_address(const cluster::Backend& old, const config::Address& address) {
    const cluster::Pool& pool = map_.pools.at(old.pool);
    cluster::DefinePool definition = definition_of(map_, pool);
    const auto spec =
        std::ranges::find(definition.backends, old.spec.name, &cluster::BackendSpec::name);
    spec->address = address.text();
    if (!request_.new_name.empty()) spec->name = request_.new_name;
    if (std::string& name = definition.spec.placement.default_shard; name == old.spec.name)
      name = spec->name;
    command_.consequences.push_back("its name on the ring is " + spec->name +
                                    ": use this name in the configuration file, too");
    PlanError problem = add_step(definition);
    command_.text = fmt::format("change the address of {}/{} from {} to {}", pool.spec.name,
                                spec->name, old.spec.address, spec->address);
    return problem;
  }

  /// Adds the new backend and drains the old backend together, so that data moves only once.
  PlanError replace(const cluster::Backend& old, bool force) {
    const cluster::Pool& pool = map_.pools.at(old.pool);
    const auto parsed = config::parse_address(request_.address);
    if (!parsed.ok()) return parsed.error();
    if (!pool.spec.is_quorum()) return change_address(old, parsed.value());
    cluster::BackendSpec spec = old.spec;
    spec.address = parsed.value().text();
    spec.name = request_.new_name.empty()
                    ? config::default_backend_name(parsed.value(), pool.spec.placement.distribution)
                    : request_.new_name;
    if (auto problem = add_server(old.pool, spec)) return problem;
    remove_afterwards(command_, request_, map_, old);
    command_.moves_slots_of = pool.spec.name;
    // The drain is not checked here: the group checks it after the new backend is added. An earlier
    // replacement, whose server did not fit, may have begun it.
    if (old.state != cluster::BackendState::kDraining) {
      command_.steps.emplace_back(cluster::Change(cluster::DrainBackend{old.serial, force}));
    }
    // The addition alone would copy less.
    if (auto line = describe_copies(map_, map_after(command_, map_), pool)) {
      command_.consequences = {std::move(*line)};
    }
    command_.text += ", drain " + pool.spec.name + "/" + old.spec.name + ", then remove it";
    return std::nullopt;
  }

  PlanError set_weight(const cluster::Backend& backend) {
    const cluster::Pool& pool = map_.pools.at(backend.pool);
    cluster::DefinePool definition = definition_of(map_, pool);
    const auto spec =
        std::ranges::find(definition.backends, backend.spec.name, &cluster::BackendSpec::name);
    spec->weight = request_.number_or("weight", 0);
    PlanError problem = add_step(definition);
    command_.text = fmt::format("change the weight of {}/{} from {} to {}", pool.spec.name,
                                backend.spec.name, backend.spec.weight, spec->weight);
    return problem;
  }

  PlanError ignore_orphans(const cluster::Pool& pool) {
    command_.text =
        "the orphaned keys of " + pool.spec.name + " are not reported until its ring changes again";
    if (pool.orphans.since != 0)
      command_.steps.emplace_back(
          cluster::Change(cluster::NoteOrphans{pool.serial, pool.orphans.since}));
    return std::nullopt;
  }

  PlanError acknowledge_losses(const cluster::Pool& pool) {
    const uint64_t number = request_.number_or("loss", 0);
    if (auto problem = add_step(cluster::AcknowledgeLosses{pool.serial, number})) return problem;
    command_.consequences = unacknowledged_loss_lines(pool, number);
    if (command_.consequences.empty()) {
      command_.steps.clear();
      command_.text =
          fmt::format("pool {} has no unacknowledged loss up to number {}", pool.spec.name, number);
    }
    if (const uint64_t newest = newest_unacknowledged_loss(map_, pool); newest > number) {
      command_.consequences.push_back(
          fmt::format("loss {} is newer, and stays an incident", newest));
    }
    return std::nullopt;
  }

  /// Without a pool, allows the script in every pool.
  PlanError allow_script() {
    const std::string name = relay::recorded_script_name(map_.busy_scripts, request_.name);
    std::set<std::string> pools;
    for (const cluster::BusyScripts& record : map_.busy_scripts) {
      if (record.names(request_.pool.empty() ? record.pool : request_.pool, name))
        pools.insert(record.pool);
    }
    for (const std::string& pool : pools) {
      command_.steps.emplace_back(cluster::Change(cluster::AllowScript{pool, name}));
    }
    command_.text = "allow script " + name;
    if (!pools.empty()) return std::nullopt;
    return "no script \"" + name + "\" is refused; quorate status lists those that are";
  }

  PlanError remove_pool(const cluster::Pool& pool) {
    const cluster::PoolSpec& spec = pool.spec;
    for (const auto& [serial, other] : map_.pools) {
      if (std::ranges::contains(other.spec.prefixes, spec.name, &cluster::PrefixRule::pool)) {
        return "a rule of pool " + other.spec.name + " sends keys to pool " + spec.name +
               ": run quorate pool rule remove first";
      }
    }
    command_.text = "remove pool " + spec.name;
    command_.removed_pool = spec.name;
    command_.steps.emplace_back(cluster::Change(cluster::RemovePool{pool.serial}));
    command_.consequences.emplace_back(
        pool.is_released()
            ? "a proxy whose file still has the pool without `discovery` refuses its commands"
            : "no proxy serves the pool any more; a member whose file still has it creates it "
              "anew");
    command_.consequences.emplace_back(
        !trusts_servers(spec.consistency)
            ? "no other pool can ever read its keys: run quorate backup first if you need them"
        : keeps_copies(spec.consistency)
            ? "the keys stay on the servers; a new pool uses them only after quorate pool adopt"
            : "the keys stay on the servers");
    return std::nullopt;
  }

  PlanError adopt(const cluster::Pool& pool) {
    const cluster::PoolSerial serial = pool.serial;
    const auto after = cluster::adopt_servers(map_, serial);
    if (!after.ok()) return after.error();
    command_.text = "adopt the servers of pool " + pool.spec.name;
    command_.consequences = describe_adoption(map_, after.value(), serial);
    command_.steps.emplace_back(
        cluster::Change(cluster::AdoptServers{serial, cluster::foreign_servers(map_, serial)}));
    return std::nullopt;
  }

  PlanError set_replicas(const cluster::Pool& pool) {
    const cluster::PoolSpec& before = pool.spec;
    if (!pool.shards.empty()) {
      return "each server of a shard keeps one copy: add one with quorate backend add --shard";
    }
    cluster::DefinePool definition = definition_of(map_, pool);
    definition.spec.replicas = request_.number_or("replicas", 0);
    PlanError problem = add_step(definition);
    command_.text = fmt::format("change the replicas of pool {} from {} to {}", before.name,
                                before.replicas, definition.spec.replicas);
    return problem;
  }

  /// Recovers slots that lost their majority from the copies that are left.
  PlanError recover(const cluster::Pool& pool) {
    const cluster::PoolSpec& spec = pool.spec;
    if (has_shard_replicas(spec.consistency)) {
      return "pool " + spec.name +
             " is no quorum pool: start a dead primary again, or give it up with quorate "
             "backend remove --force";
    }
    if (!spec.is_quorum()) return "pool " + spec.name + " has no replicas";
    cluster::ThawSlots thaw{.pool = pool.serial, .returned = {}};
    for (const cluster::ThawSlots::Returned& one : returned_) {
      if (map_.backends.at(one.backend).pool == pool.serial) thaw.returned.push_back(one);
    }
    cluster::ClusterMap after = map_;
    for (const std::string& name : request_.without) {
      const auto gone = backend_named(map_, spec.name, name);
      if (!gone.ok()) return gone.error();
      std::erase_if(thaw.returned, [serial = gone.value()->serial](const auto& returned) {
        return returned.backend == serial;
      });
      command_.consequences.push_back(gone.value()->spec.name +
                                      " is given up with all its data: stop the server first, or a "
                                      "proxy that is cut off may keep using it");
      const cluster::Change dismissal =
          cluster::DismissBackend{gone.value()->serial, gone.value()->incarnation, true};
      if (cluster::refusal_for(after, dismissal)) continue;  // the backend held no replicas
      command_.steps.emplace_back(dismissal);
      static_cast<void>(cluster::apply(after, after.index + 1, dismissal));
    }
    if (const auto refusal = cluster::refusal_for(after, thaw)) {
      return refusal->text +
             (request_.without.empty() ? "; name backends that are gone for good (--without)" : "");
    }
    if (const cluster::Backend* down = ejected_replica_of_frozen_slots(after, pool.serial)) {
      return down->spec.name + " is ejected, and the recovered slots would need it: wait until " +
             "it is back, or give it up (--without)";
    }
    for (const cluster::ThawSlots::Returned& one : thaw.returned) {
      command_.consequences.push_back("keeps the data that " +
                                      map_.backends.at(one.backend).spec.name +
                                      " loaded at its restart");
    }
    command_.moves_slots_of = spec.name;
    command_.steps.emplace_back(cluster::Change(thaw));
    const cluster::Pool before = after.pools.at(pool.serial);
    static_cast<void>(cluster::apply(after, after.index + 1, cluster::Change(thaw)));
    const RecoveryDescription description = describe_recovery(before, after.pools.at(pool.serial));
    command_.text = description.text;
    for (const std::string& loss : description.losses) command_.consequences.push_back(loss);
    return std::nullopt;
  }

  /// Changes the pool's consistency, and its agreed settings that move no keys.
  PlanError set_rules(const cluster::Pool& pool) {
    cluster::DefinePool definition = definition_of(map_, pool);
    cluster::PoolSpec& spec = definition.spec;
    if (std::exchange(spec.is_becoming_none, false)) spec.consistency = cluster::Consistency::kNone;
    const cluster::PoolSpec before = spec;
    if (!request_.on_eject.empty() && spec.is_quorum())
      return "pool " + spec.name + " keeps replicas: an ejected backend's keys stay where they are";
    for (const AgreedSetting& setting : agreed_settings()) {
      const auto value = request_.value_of(setting);
      if (!value || setting.members.set(spec, *value)) continue;
      const std::vector<std::string>& words = setting.members.words;
      return fmt::format(R"({} must be "{}" or "{}")", setting.key,
                         fmt::join(words.begin(), words.end() - 1, R"(", ")"), words.back());
    }
    if (auto problem = set_consistency(pool, spec)) return problem;
    const auto regular = !pool.shards.empty() ? std::ssize(pool.shards)
                                              : std::ranges::count(definition.backends, false,
                                                                   &cluster::BackendSpec::spare);
    if (spec.min_up != pool.spec.min_up && spec.min_up > static_cast<uint64_t>(regular)) {
      return fmt::format("min_up is {}, but the pool has {} {}", spec.min_up, regular,
                         pool.shards.empty() ? "backends" : "shards");
    }
    // A repeated command waits again, if the first one has given up.
    command_.pool = spec.name;
    if (!request_.consistency.empty() && has_shard_replicas(spec.consistency) &&
        spec.consistency >= pool.spec.consistency) {
      command_.awaits.fenced_pool = spec.name;
    }
    if (spec.min_copies > 1 && spec.min_copies >= pool.spec.min_copies &&
        request_.numbers.contains("min_copies") && spec.has_keys_with(cluster::Consistency::kAll)) {
      command_.awaits.fenced_pool = spec.name;
    }
    const std::string differences = describe_rule_changes(before, spec);
    if (spec.consistency == cluster::Consistency::kNone && has_replicas_to_release(pool)) {
      spec.consistency = pool.spec.consistency;
      spec.is_becoming_none = true;
      command_.awaits.none = !request_.consistency.empty();
    }
    if (differences.empty()) {
      command_.text = "pool " + spec.name + " already has these settings";
      return std::nullopt;
    }
    if (spec.is_becoming_none && !pool.spec.is_becoming_none) {
      if (auto problem = keep_keys_on_disk(pool)) return problem;
    }
    PlanError problem = add_step(definition);
    command_.text = "pool " + spec.name + ": change " + differences;
    return problem;
  }

  /// The files of the replicas count no more when the pool is `none`.
  PlanError keep_keys_on_disk(const cluster::Pool& pool) {
    for (const cluster::Shard& shard : pool.shards) {
      for (const cluster::ShardReplica& replica : shard.replicas) {
        const cluster::Backend& primary = map_.backends.at(shard.primary.backend);
        const cluster::Backend& other = map_.backends.at(replica.server.backend);
        if (!cluster::persists_less(map_, primary, cluster::least_persistence(map_, other)))
          continue;
        const std::string less =
            "the primary " + primary.spec.name + " persists less than " + other.spec.name;
        if (!request_.force) {
          return less +
                 ": give it the same save, appendonly and appendfsync, or run quorate pool " +
                 "set -p " + pool.spec.name + " --consistency none --force";
        }
        command_.consequences.push_back(less);
      }
    }
    cluster::RequestSave save = cluster::save_before_none(map_, pool);
    if (!save.servers.empty()) command_.steps.emplace_back(cluster::Change(std::move(save)));
    return std::nullopt;
  }

  PlanError set_consistency(const cluster::Pool& pool, cluster::PoolSpec& spec) {
    using enum cluster::Consistency;
    if (const std::string& word = request_.consistency; !word.empty()) {
      const auto known = {kNone, kAsync, kAll};
      const auto* const wanted =
          std::ranges::find(known, word, [](auto one) { return std::string(to_string(one)); });
      if (wanted == known.end() || spec.is_quorum()) {
        const bool is_byzantine = word == to_string(kByzantine) || spec.consistency == kByzantine;
        return fmt::format(
            R"(a pool changes only between "none", "async" and "all": "{}" needs a new pool)",
            to_string(is_byzantine ? kByzantine : kQuorum));
      }
      spec.consistency = *wanted;
    }
    spec.bounded_loss =
        request_.bounded_loss.value_or(spec.bounded_loss && spec.consistency == kAsync);
    command_.consequences = describe_consistency(map_, pool, spec.consistency);
    return std::nullopt;
  }

  PlanError add_backend(const cluster::Pool& pool) {
    command_.pool = pool.spec.name;
    const auto parsed = config::parse_address(request_.address);
    if (!parsed.ok()) return parsed.error();
    cluster::BackendSpec spec;
    spec.address = parsed.value().text();
    spec.name = request_.name.empty()
                    ? config::default_backend_name(parsed.value(), pool.spec.placement.distribution)
                    : request_.name;
    spec.zone = request_.zone;
    spec.weight = request_.number_or("weight", spec.weight);
    spec.spare = request_.spare;
    if (request_.spare || !migrates_keys(request_, map_, pool)) {
      command_.consequences.emplace_back(
          pool.spec.is_quorum()
              ? "the server must be empty; the backend is ready when its slots have moved to it"
              : "the backend joins the ring when it passes its health checks");
    }
    PlanError problem = add_server(pool.serial, spec);
    if (problem || !command_.dry_run || pool.spec.is_quorum()) return problem;
    // Keys move only when the new backend has joined the ring.
    const auto line = describe_moved_keys(map_, map_after(command_, map_), pool.serial);
    if (line) command_.consequences.push_back(*line);
    return std::nullopt;
  }

  /// The last step of `pool reencrypt`, whose command line has done the work.
  PlanError note_rewritten(const cluster::Pool& pool) {
    if (!trusts_servers(pool.spec.consistency)) return cluster::kNoRewriteOfByzantine;
    const auto text = request_.texts.find("epoch");
    const auto epoch =
        text != request_.texts.end() ? base::parse_integer<uint64_t>(text->second) : std::nullopt;
    if (!epoch) return "the request lacks the epoch of the rollout";
    if (map_.cluster_version >= 4 && !request_.texts.contains("hashes"))
      return "this quorate command is too old to rewrite hashes: use that of the proxy's release";
    return add_step(
        cluster::AdvanceRollout{pool.serial, *epoch, cluster::RolloutState::kRewritten});
  }

  PlanError plan_member(const std::string& verb, const std::string& unknown) {
    if (verb == "raise-version") return raise_version();
    if (verb == "add") {
      const auto address = config::parse_address(request_.address);
      if (!address.ok()) return address.error();
      command_.consequences.push_back("start the proxy with [cluster] member = \"" + request_.name +
                                      "\" and join = [\"…\"]; it votes once it has caught up");
      return add_step(cluster::AddMember{request_.name, address.value().text()});
    }
    const auto found = member_named(map_, request_.name);
    if (!found.ok()) return found.error();
    const cluster::Member& member = *found.value();
    const std::string who = member.name + " (" + std::to_string(raft::number(member.id)) + ")";
    if (verb == "promote") {
      command_.text = "promote member " + who + " to voter";
      command_.steps.emplace_back(raft::Change{raft::Promote{member.id}});
      return std::nullopt;
    }
    if (verb == "transfer-leader") {
      command_.text = "transfer leadership to " + who;
      command_.steps.emplace_back(group::TransferLeadership{member.id});
      return std::nullopt;
    }
    if (verb != "remove") return unknown;
    remove_member(member, who);
    return std::nullopt;
  }

  PlanError raise_version() {
    if (map_.cluster_version == cluster::kNewestClusterVersion) {
      command_.text = fmt::format("the cluster already uses version {}", map_.cluster_version);
      return std::nullopt;
    }
    command_.consequences.emplace_back(
        "no proxy can return to a release with an older cluster version");
    command_.consequences.emplace_back(
        "observers with an older cluster version are cut off until they are upgraded: they keep "
        "their last map, and cannot write to quorum pools");
    return add_step(cluster::RaiseVersion{cluster::kNewestClusterVersion});
  }

  void remove_member(const cluster::Member& member, const std::string& who) {
    command_.text = "remove member " + who;
    const auto voters = std::ranges::count_if(map_.members, [](const auto& entry) {
      return entry.second.role == cluster::MemberRole::kVoter;
    });
    if (member.role == cluster::MemberRole::kVoter) {
      command_.consequences.push_back(
          fmt::format("{} voters are left; {} of them have to agree from then on", voters - 1,
                      (voters - 1) / 2 + 1));
      command_.consequences.emplace_back(
          "the member's number is never reused: to come back, the proxy must join with an empty "
          "data_dir");
    }
    if (member.role != cluster::MemberRole::kObserver) {
      command_.steps.emplace_back(raft::Change{raft::Remove{member.id}});
    }
    command_.steps.emplace_back(cluster::Change(cluster::RemoveMember{member.id}));
  }

  PlanError add_step(const cluster::Change& change) {
    return control::add_step(command_, map_, change);
  }

  const OperatorRequest& request_;
  const cluster::ClusterMap& map_;
  const std::vector<cluster::ThawSlots::Returned>& returned_;
  OperatorCommand command_;
};

OrMessage<OperatorCommand> plan_with_migration(
    const OperatorRequest& request, const cluster::ClusterMap& map,
    const std::vector<cluster::ThawSlots::Returned>& returned) {
  auto planned = Planner(request, map, returned).plan();
  if (!planned.ok()) return planned;
  return with_migration(std::move(planned).value(), request, map);
}

/// Plans as if the pool had the planned list. A migration then includes the change of the list.
OrMessage<OperatorCommand> plan_with_planned_list(const OperatorRequest& request,
                                                  const std::vector<std::string>& list,
                                                  const cluster::ClusterMap& map,
                                                  const cluster::Pool& pool) {
  OperatorRequest earlier{.action = "pool set"};
  earlier.texts["sharded_prefixes"] = common::write_json(list);
  auto planned = plan_placement(earlier, map, pool);
  if (planned.ok()) planned = plan_with_migration(request, map_after(planned.value(), map), {});
  if (!planned.ok()) return planned;
  for (group::Request& step : planned.value().steps) {
    auto* begin = std::get_if<cluster::BeginMigration>(std::get_if<cluster::Change>(&step));
    if (begin != nullptr) begin->from = cluster::ring_of(map, pool);
  }
  return planned;
}

void mark_drain_role(OperatorCommand& command) {
  for (group::Request& step : command.steps) {
    auto* change = std::get_if<cluster::Change>(&step);
    if (auto* drain = std::get_if<cluster::DrainBackend>(change)) drain->by_drain_role = true;
    if (auto* ready = std::get_if<cluster::ReadyBackend>(change)) ready->by_drain_role = true;
  }
}

}  // namespace

base::Result<OperatorCommand, std::string> plan_operator_command(
    const OperatorRequest& request, const cluster::ClusterMap& map,
    const std::vector<cluster::ThawSlots::Returned>& returned) {
  if (auto cancellation = plan_removal_of_new_node(request, map)) return std::move(*cancellation);
  if (const auto& list = request.planned_sharded_prefixes) {
    const cluster::Pool* pool = map.find_pool(request.pool);
    if (pool != nullptr && pool->spec.placement.sharded_prefixes != *list)
      return plan_with_planned_list(request, *list, map, *pool);
  }
  auto planned = plan_with_migration(request, map, returned);
  if (planned.ok() && request.by_drain_role && map.cluster_version >= 4)
    mark_drain_role(planned.value());
  if (planned.ok() || request.force || request.action != "backend remove") return planned;
  // --force overrides several checks of a removal, and only the first one has refused.
  OperatorRequest forced = request;
  forced.force = true;
  const auto with_force = plan_with_migration(forced, map, returned);
  if (!with_force.ok()) return planned;
  std::string refusal = planned.error();
  const char* joint = ". With --force: ";
  for (const std::string& line : with_force.value().consequences)
    refusal += std::exchange(joint, "; ") + line;
  return Failure{std::move(refusal)};
}

base::Result<OperatorCommand, std::string> parse_operator_command(
    const std::string& json, const cluster::ClusterMap& map,
    const std::vector<cluster::ThawSlots::Returned>& returned, const config::Settings* settings) {
  auto request = parse_operator_request(json);
  if (!request) return Failure{std::string("the body is not a JSON object")};
  if (settings != nullptr) {
    request->is_alone = !settings->cluster.grouped();
    for (const config::PoolSettings& pool : settings->pools) {
      if (pool.resolve == config::Resolve::kAll) request->dns_pools.insert(pool.name);
      request->file_policies[pool.name] = pool.policies();
      request->file_policies[pool.name].key_ids = config::ids_of_entries(pool.encrypt_keys);
      // A command that waits for the pool's timeout fails.
      request->default_pauses_ms[pool.name] = static_cast<uint32_t>(
          std::clamp<int64_t>(pool.limits.wait_limit() / 2 / std::chrono::milliseconds(1), 1,
                              cluster::kDefaultMaxPauseMs));
    }
  }
  return plan_operator_command(*request, map, returned);
}

}  // namespace quorate::control
