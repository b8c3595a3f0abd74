// Describes each change in one line, for logs.
#include <algorithm>

#include "consensus/cluster/cluster_change.h"
#include "consensus/cluster/shard_name.h"

namespace quorate::cluster {
namespace {

std::string plain(uint64_t value) { return std::to_string(value); }

class Describer {
 public:
  explicit Describer(const ClusterMap& map) : map_(map) {}

  std::string operator()(const FoundCluster&) const { return "create the cluster"; }
  std::string operator()(const AddMember& c) const {
    return "add member " + c.name + " at " + c.address;
  }
  std::string operator()(const DescribeMember& c) const {
    return "member " + c.name + " is at " + c.address;
  }
  std::string operator()(const RemoveMember& c) const {
    return "remove member " + name_of(c.member);
  }
  std::string operator()(const OpenSession& c) const {
    return "open a session for " + (c.name.empty() ? "an unnamed proxy" : c.name) +
           (c.zone.empty() ? "" : " in zone " + c.zone) + (c.coordinator ? " (coordinator)" : "");
  }
  std::string operator()(const EndSession& c) const {
    constexpr const char* kWhy[] = {"the proxy left", "the proxy is unreachable", "expired"};
    const auto session = map_.sessions.find(c.session);
    const std::string name = session == map_.sessions.end() ? "" : " of " + session->second.name;
    return "end session " + plain(number(c.session)) + name + ": " +
           kWhy[static_cast<size_t>(c.cause)];
  }
  std::string operator()(const DefinePool& c) const {
    return "define pool " + c.spec.name + " with " + plain(c.backends.size()) + " backends";
  }
  std::string operator()(const RemovePool& c) const { return "remove pool " + name_of(c.pool); }
  std::string operator()(const AddBackend& c) const {
    return "add backend " + name_of(c.pool) + "/" + c.spec.name + " at " + c.spec.address;
  }
  std::string operator()(const EjectBackend& c) const {
    return "eject " + name_of(c.backend) + because(c.cause, c.agreeing_voters);
  }
  std::string operator()(const ReadyBackend& c) const {
    return "put " + name_of(c.backend) + " into service" + because(c.cause, c.agreeing_voters);
  }
  std::string operator()(const DrainBackend& c) const { return "drain " + name_of(c.backend); }
  std::string operator()(const RemoveBackend& c) const { return "remove " + name_of(c.backend); }
  std::string operator()(const NoteIdentity& c) const {
    return name_of(c.backend) + " has run_id " + c.run_id;
  }
  std::string operator()(const VoteForAddresses& c) const {
    if (c.votes.size() != 1) return "votes for " + std::to_string(c.votes.size()) + " addresses";
    const VoteForAddresses::Vote& vote = c.votes.front();
    return "a vote for " + vote.address + " at " + (vote.ip.empty() ? vote.expected_ip : vote.ip);
  }
  std::string operator()(const AdmitBackend& c) const { return "admit " + name_of(c.backend); }
  std::string operator()(const ReadmitBackend& c) const {
    return "admit " + name_of(c.backend) + " with the data of its synced log";
  }
  std::string operator()(const NotePersistence& c) const {
    return "note the persistence of servers: " + plain(c.servers.size());
  }
  std::string operator()(const DismissBackend& c) const {
    return "dismiss " + name_of(c.backend) +
           (c.for_good ? ", whose data is given up"
                       : ", which evicted keys or replicates another server");
  }
  std::string operator()(const SetSlotOwner& c) const {
    const auto owner = map_.sessions.find(c.owner);
    return slots(c.pool, c.first, c.count) + " go to " +
           (owner == map_.sessions.end() ? "session " + plain(number(c.owner))
                                         : owner->second.name);
  }
  std::string operator()(const ReleasePool& c) const {
    return (c.stage == ReleaseStage::kReleased ? "end" : "begin") +
           (" the release of " + name_of(c.pool));
  }
  std::string operator()(const ExcludeOwners& c) const {
    std::string names;
    for (const SessionId id : c.sessions) {
      const auto session = map_.sessions.find(id);
      if (session == map_.sessions.end()) continue;
      names += (names.empty() ? "" : ", ") + session->second.name;
    }
    return slots(c.pool, 0, kSlots) + " go to all voters" +
           (names.empty() ? "" : " except those with broken links: " + names);
  }
  std::string operator()(const SetDistantVoters& c) const {
    std::string names;
    for (const auto& [member, round_trip_ms] : c.voters) {
      names += (names.empty() ? "" : ", ") + cluster::name_of(map_, member);
      if (round_trip_ms != 0) names += " (" + plain(round_trip_ms) + " ms)";
    }
    if (names.empty()) return "no voter is far from the servers of " + name_of(c.pool);
    return "voters far from the servers of " + name_of(c.pool) +
           " leave its slots to nearer ones: " + names;
  }
  std::string operator()(const HandOverSlots& c) const {
    const auto owner = map_.sessions.find(c.session);
    return (owner == map_.sessions.end() ? "session " + plain(number(c.session))
                                         : owner->second.name) +
           " hands slots over";
  }
  std::string operator()(const RaiseSlotConfiguration& c) const {
    return "raise the configuration number of " + slots(c.pool, c.first, c.count);
  }
  std::string operator()(const TakeLease& c) const {
    return std::string("take a lease for a ") + (c.kind == LeaseKind::kDrill ? "drill" : "fault") +
           " of " + plain(c.ttl_ms) + " ms";
  }
  std::string operator()(const RenewLease& c) const {
    return "renew lease " + plain(number(c.lease));
  }
  std::string operator()(const EndLease& c) const {
    return "end lease " + plain(number(c.lease)) + (c.expired ? ": expired" : "");
  }
  std::string operator()(const BeginDrill& c) const {
    return "begin a drill of at most " + plain(c.ttl_ms) + " ms";
  }
  std::string operator()(const BeginFault& c) const {
    return "begin a fault of " + plain(c.ttl_ms) + " ms in drill " + plain(c.drill);
  }
  std::string operator()(const EndDrill& c) const {
    return "end drill " + plain(c.drill) + ": " + c.ending;
  }
  std::string operator()(const Recover& c) const {
    return "recover: generation " + plain(c.generation) + " begins";
  }
  std::string operator()(const NoteSuperseded& c) const {
    return name_of(c.backend) + " shows that a newer map has superseded this one";
  }
  std::string operator()(const BeginMove& c) const {
    return plain(c.slots.size()) + " slots of " + name_of(c.pool) + " begin to move";
  }
  std::string operator()(const EndMove& c) const {
    return plain(c.slots.size()) + " slots of " + name_of(c.pool) +
           (c.back ? " stay where they were" : " have moved");
  }
  std::string operator()(const ThawSlots& c) const {
    return "recover the frozen slots of " + name_of(c.pool) +
           (c.is_automatic ? " from the synced logs of their servers"
                           : " from the copies that are left");
  }
  std::string operator()(const RaiseVersion& c) const {
    return "raise the cluster version from " + plain(map_.cluster_version) + " to " +
           plain(c.cluster_version);
  }
  std::string operator()(const NoteRelease& c) const {
    return "member " + name_of(c.member) + " runs release " + c.release;
  }
  std::string operator()(const NotePools& c) const {
    std::string names;
    for (const FilePool& pool : c.pools) names += " " + pool.name;
    return "the file of member " + name_of(c.member) + " has the pools:" + names;
  }
  std::string operator()(const SetShard& c) const {
    std::string text = "shard " + name_of(c.pool, c.next.name) + " in view " + plain(c.next.view) +
                       ": " + name_of(c.next.primary.backend) + " is primary";
    for (const ShardReplica& replica : c.next.replicas) {
      text += ", " + name_of(replica.server.backend) + " (" + to_string(replica.stage) + ")";
    }
    return c.next.failover_target == BackendSerial{}
               ? text
               : text + "; " + name_of(c.next.failover_target) + " takes over";
  }
  std::string operator()(const RemoveShard& c) const {
    return "remove shard " + name_of(c.pool, c.name) + " from " + name_of(c.pool);
  }
  std::string operator()(const AdoptServers& c) const {
    return "adopt the data of " + plain(c.backends.size()) + " servers of " + name_of(c.pool);
  }
  std::string operator()(const NoteLoss& c) const {
    return "note what failover " + plain(c.number) + " of " + name_of(c.pool) + " lost";
  }
  std::string operator()(const AcknowledgeLosses& c) const {
    return "acknowledge the losses of " + name_of(c.pool) + " up to number " + plain(c.number);
  }
  std::string operator()(const NoteBusyScripts& c) const {
    const BusyScripts& record = c.record;
    if (record.patterns.empty()) return "no script waits for " + record.backend + " any more";
    const std::string script = "script " + record.patterns.front().name + " of " + record.pool;
    if (record.refuses() && record.is_running)
      return "refuse the new scripts of a user while " + script + " runs on " + record.backend;
    return record.refuses() ? "refuse " + script + ", which keeps " + record.backend + " busy"
                            : script + " waits, because " + record.backend + " is silent";
  }
  std::string operator()(const AllowScript& c) const {
    return "allow script " + c.name + " of " + c.pool;
  }
  std::string operator()(const NoteUnmarked& c) const {
    return "note servers without a foreign mark: " +
           std::to_string(c.servers.size() + c.ids.size());
  }
  std::string operator()(const NoteJoinRefusal& c) const {
    return c.join_refusal.text.empty()
               ? "nothing keeps " + name_of(c.backend) + " from being a replica"
               : name_of(c.backend) + " is not a replica: " + c.join_refusal.text;
  }
  std::string operator()(const BeginMigration& c) const {
    return "begin to migrate the keys of " + name_of(c.pool);
  }
  std::string operator()(const SetMigrationState& c) const {
    const auto runner = map_.sessions.find(c.runner);
    return "the migration of " + name_of(c.pool) + " is " + to_string(c.state) +
           (runner == map_.sessions.end() ? ", without a runner"
                                          : ", run by " + runner->second.name);
  }
  std::string operator()(const UpdateMigration& c) const {
    if (c.skips_saves) return "the migration of " + name_of(c.pool) + " waits for no save";
    return c.max_pause_ms == 0 ? "note the progress of the migration of " + name_of(c.pool)
                               : "the migration of " + name_of(c.pool) + " may pause for " +
                                     plain(c.max_pause_ms) + " ms";
  }
  std::string operator()(const CancelMigration& c) const {
    return "cancel the migration of " + name_of(c.pool);
  }
  std::string operator()(const EndMigration& c) const {
    return "end the migration of " + name_of(c.pool);
  }
  std::string operator()(const NoteOrphans& c) const {
    if (c.since == 0) return "the servers of " + name_of(c.pool) + " may have orphaned keys";
    return "the servers of " + name_of(c.pool) + " have " + plain(c.count) + " orphaned keys";
  }
  std::string operator()(const SetPolicies& c) const {
    return "change the key policies of " + name_of(c.pool);
  }
  std::string operator()(const NoteOwnWrites& c) const {
    return "session " + plain(number(c.session)) + " has compared its writes with the restarts";
  }
  std::string operator()(const NotePolicies& c) const {
    return "session " + plain(number(c.session)) + " has the key policies of epoch " +
           plain(c.epoch);
  }
  std::string operator()(const AdvanceRollout& c) const {
    return "advance the rollout of " + name_of(c.pool);
  }
  std::string operator()(const RequestSave& c) const {
    std::string text = c.skips ? "go on without the save of" : "ask for a save of";
    for (const BackendSerial server : c.servers) text += " " + name_of(server);
    return text;
  }
  std::string operator()(const NoteSave& c) const {
    return name_of(c.backend) + (c.problem.empty() ? " has saved" : " " + c.problem);
  }
  std::string operator()(const RaiseGcWatermarks& c) const {
    return "raise the GC watermarks of " + plain(c.slots.size()) + " slots of " + name_of(c.pool);
  }
  std::string operator()(const NoteEvidence& c) const {
    return "proxy " + c.evidence.seen_by + " has evidence that " + name_of(c.backend) +
           " is faulty";
  }
  std::string operator()(const DrainFaultyBackend& c) const {
    return "drain " + name_of(c.backend) + ", which is faulty";
  }

 private:
  std::string name_of(PoolSerial serial, const std::string& shard) const {
    const auto pool = map_.pools.find(serial);
    return pool == map_.pools.end() ? shard : shown_shard_name(pool->second, shard);
  }
  std::string name_of(MemberId id) const { return cluster::name_of(map_, id); }
  std::string name_of(PoolSerial serial) const {
    const auto pool = map_.pools.find(serial);
    return pool == map_.pools.end() ? "pool " + plain(number(serial)) : pool->second.spec.name;
  }
  std::string name_of(BackendSerial serial) const {
    const auto backend = map_.backends.find(serial);
    if (backend == map_.backends.end()) return "backend " + plain(number(serial));
    return name_of(backend->second.pool) + "/" + backend->second.spec.name;
  }
  std::string slots(PoolSerial pool, uint32_t first, uint32_t count) const {
    return "slots " + plain(first) + ".." + plain(first + std::max(count, 1u) - 1) + " of " +
           name_of(pool);
  }
  std::string because(Cause cause, const std::vector<MemberId>& agreeing_voters) const {
    if (cause == Cause::kOperator) return ", requested by an operator";
    if (cause == Cause::kOperatorForced) return ", forced by an operator";
    std::string text = ", after health checks by members";
    for (const MemberId id : agreeing_voters) text += " " + name_of(id);
    return text;
  }

  const ClusterMap& map_;
};

}  // namespace

std::string name_of(const ClusterMap& map, MemberId id) {
  const auto member = map.members.find(id);
  return member != map.members.end() && !member->second.name.empty() ? member->second.name
                                                                     : plain(number(id));
}

std::string describe(const ClusterMap& map, const Change& change) {
  return std::visit(Describer(map), change);
}

}  // namespace quorate::cluster
