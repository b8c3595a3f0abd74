#include "consensus/cluster/cluster_codec.h"

#include "consensus/base/fields.h"
#include "consensus/cluster/changes/change_steps.h"

namespace quorate::cluster {
namespace {

using base::Failure;
using base::Is;
using base::Result;

struct Format {
  // ---- Enums, each with its last value.

  static void fields(auto& io, Is<MemberRole> auto& m) { io.choice(m, MemberRole::kObserver); }
  static void fields(auto& io, Is<Protocol> auto& m) { io.choice(m, Protocol::kMemcached); }
  static void fields(auto& io, Is<Consistency> auto& m) { io.choice(m, Consistency::kByzantine); }
  static void fields(auto& io, Is<OnEject> auto& m) { io.choice(m, OnEject::kSpare); }
  static void fields(auto& io, Is<BackendState> auto& m) { io.choice(m, BackendState::kRemoved); }
  static void fields(auto& io, Is<SlotPhase> auto& m) { io.choice(m, SlotPhase::kJoint); }
  static void fields(auto& io, Is<ReplicaStage> auto& m) { io.choice(m, ReplicaStage::kInSync); }
  static void fields(auto& io, Is<LossCause> auto& m) { io.choice(m, LossCause::kLostQuorum); }
  static void fields(auto& io, Is<LossStage> auto& m) { io.choice(m, LossStage::kHarmless); }
  static void fields(auto& io, Is<Persistence> auto& m) { io.choice(m, Persistence::kAlways); }
  static void fields(auto& io, Is<ReleaseStage> auto& m) { io.choice(m, ReleaseStage::kReleased); }
  static void fields(auto& io, Is<LeaseKind> auto& m) { io.choice(m, LeaseKind::kFault); }
  static void fields(auto& io, Is<SessionEnd> auto& m) { io.choice(m, SessionEnd::kExpired); }
  static void fields(auto& io, Is<Cause> auto& m) { io.choice(m, Cause::kOperatorForced); }
  static void fields(auto& io, Is<MigrationState> auto& m) {
    io.choice(m, MigrationState::kCancelling);
  }
  static void fields(auto& io, Is<OrphanPolicy> auto& m) { io.choice(m, OrphanPolicy::kKeep); }
  static void fields(auto& io, Is<Feature> auto& m) { io.choice(m, Feature::kEncrypt); }
  static void fields(auto& io, Is<RolloutStage> auto& m) { io.choice(m, RolloutStage::kStrict); }
  static void fields(auto& io, Is<RolloutState> auto& m) { io.choice(m, RolloutState::kRewritten); }
  static void fields(auto& io, Is<ring::HashKind> auto& m) {
    io.choice(m, ring::HashKind{ring::kHashKinds - 1});
  }
  static void fields(auto& io, Is<ring::Distribution> auto& m) {
    io.choice(m, ring::Distribution{ring::kDistributions - 1});
  }

  // ---- The map.

  static void fields(auto& io, Is<Nonce> auto& m) { io.unbounded(m.high, m.low); }
  static void fields(auto& io, Is<FilePool> auto& m) {
    io(m.name, m.has_tls, m.client_address, m.has_client_tls, m.mac_key_id);
    if (io.version() >= 4) io(m.sentinel_address, m.has_sentinel_tls);
  }
  static void fields(auto& io, Is<Member> auto& m) {
    io(m.id, m.name, m.address, m.role);
    if (io.version() >= 2) io(m.release);
    if (io.version() >= 3) io(m.zone, m.has_named_pools, m.pools);
  }
  static void fields(auto& io, Is<PoolKeys> auto& m) {
    io(m.pool, m.ids);
    if (io.version() >= 4) io(m.asked, m.asked_except);
  }
  static void fields(auto& io, Is<Session> auto& m) {
    io(m.id, m.nonce, m.member, m.name, m.address, m.coordinator, m.ttl_ms);
    if (io.version() >= 3) io(m.zone, m.policies_epoch, m.has_named_keys, m.keys);
    if (io.version() >= 4) io(m.checked_index);
  }
  static void fields(auto& io, Is<ring::PlacementSpec> auto& m) {
    io(m.hash, m.distribution, m.hash_tag, m.points);
    if (io.version() >= 4) io(m.sharded_prefixes, m.default_shard);
  }
  static void fields(auto& io, Is<DetectionSpec> auto& m) {
    io(m.interval_ms, m.deadline_ms, m.count, m.readmit_count, m.backoff_ms, m.backoff_max_ms,
       m.steady_ms);
  }
  static void fields(auto& io, Is<PrefixRule> auto& m) { io(m.prefix, m.consistency, m.pool); }
  static void fields(auto& io, Is<ListedPrefix> auto& m) { io(m.feature, m.prefix, m.stage); }
  static void fields(auto& io, Is<KeyPolicies> auto& m) {
    io(m.prefixes, m.key_ids, m.lease_prefixes, m.near_cache_prefixes);
    if (io.version() >= 4) io(m.compress_except, m.encrypt_except, m.lease_except);
  }
  static void fields(auto& io, Is<Rollout> auto& m) {
    io(m.epoch, m.state, m.fence, m.fencing_epoch, m.former, m.problem, m.codec_epoch,
       m.was_rewritten);
  }
  static void fields(auto& io, Is<PoolSpec> auto& m) {
    io(m.name, m.protocol, m.consistency, m.on_eject, m.replicas, m.min_up, m.placement,
       m.detection);
    if (io.version() >= 4) io(m.is_becoming_none);
    if (io.version() >= 3) io(m.bounded_loss, m.prefixes, m.policies, m.mac_key_id);
    if (io.version() >= 4) io(m.min_copies);
  }
  static void fields(auto& io, Is<base::Version> auto& m) {
    io(m.term.number, m.term.session, m.counter);
  }
  static void fields(auto& io, Is<SlotRun> auto& m) {
    io(m.first, m.count, m.configuration, m.owner, m.phase, m.replica_set, m.next, m.only_onward);
  }
  static void fields(auto& io, Is<SlotReplicas::Place> auto& m) {
    io(m.backend, m.joined, m.former);
  }
  static void fields(auto& io, Is<SlotReplicas> auto& m) {
    io(m.count);
    for (auto& place : m.places) io(place);
  }
  static void fields(auto& io, Is<ShardServer> auto& m) { io(m.backend, m.run_id); }
  static void fields(auto& io, Is<ShardReplica> auto& m) { io(m.server, m.stage, m.is_promotable); }
  static void fields(auto& io, Is<ServerLimits> auto& m) {
    io(m.min_replicas, m.max_lag_s, m.serves_stale, m.sync_delay_s, m.is_read_only,
       m.ignores_max_memory);
    io.unbounded(m.backlog_bytes, m.hard_bytes, m.soft_bytes, m.soft_s);
  }
  static void fields(auto& io, Is<Origin> auto& m) { io(m.cluster, m.serial, m.pool, m.part); }
  static void fields(auto& io, Is<DataMark> auto& m) {
    io(m.view, m.fence, m.origin);
    io.unbounded(m.layout);
  }
  static void fields(auto& io, Is<Checkpoint> auto& m) {
    io(m.is_set);
    io.unbounded(m.writes, m.offset);
  }
  static void fields(auto& io, Is<ManagedServer> auto& m) {
    io(m.server, m.address, m.own, m.protected_above, m.fence, m.has_diverged, m.is_persistent,
       m.released, m.removed_shard);
    io.unbounded(m.protected_after, m.apply_errors);
    if (io.version() >= 4) io(m.own_diskless_load, m.in_sync_until);
    if (io.version() >= 4) io.unbounded(m.rewrites);
  }
  static void fields(auto& io, Is<Rollback> auto& m) {
    io(m.from_view, m.to_view);
    io.unbounded(m.keys);
    if (io.version() >= 4) io.unbounded(m.sequence);
    if (io.version() >= 4) io(m.is_from_log);
  }
  static void fields(auto& io, Is<StreamEnd> auto& m) {
    io(m.replid);
    io.unbounded(m.offset);
  }
  static void fields(auto& io, Is<ForcedRecovery> auto& m) {
    io(m.generation, m.known_view, m.last_view, m.chosen, m.mark, m.stream, m.former_stream,
       m.is_complete);
    io.unbounded(m.sequence);
  }
  static void fields(auto& io, Is<Shard> auto& m) {
    io(m.name, m.index, m.view, m.since, m.primary, m.replicas, m.failover_target, m.replid,
       m.managed, m.fence, m.is_fencing, m.is_new, m.unverified, m.is_provisional, m.rollbacks);
    if (io.version() >= 4) io(m.min_copies, m.eligible);
    if (io.version() >= 4) io(m.was_none);
    if (io.version() >= 4) io(m.mark_key, m.given_up, m.recovery);
    if (io.version() >= 4) io(m.sequence_since, m.writers_known_since);
  }
  static void fields(auto& io, Is<LossBounds> auto& m) {
    io(m.keys_before, m.keys_after, m.counted_at, m.since, m.until);
  }
  static void fields(auto& io, Is<LossFindings> auto& m) {
    io(m.stage, m.unix_seconds, m.has_size, m.writes, m.bytes, m.keys, m.stream, m.offset, m.remark,
       m.member, m.file);
    if (io.version() >= 4) io(m.bounds);
  }
  static void fields(auto& io, Is<RestartProof> auto& m) {
    io(m.index, m.kept.view, m.is_synced, m.knows_writers);
    io.unbounded(m.kept.sequence);
  }
  static void fields(auto& io, Is<Loss> auto& m) {
    io(m.number, m.shard, m.view, m.cause, m.former, m.successor, m.former_address,
       m.successor_address, m.findings);
    if (io.version() >= 4) io(m.proof);
    if (io.version() >= 4) io(m.is_expected);
  }
  static void fields(auto& io, Is<Losses> auto& m) {
    io(m.records, m.count, m.counted_writes, m.counted_bytes, m.estimated_writes);
    if (io.version() >= 4) io(m.acknowledged, m.dropped);
  }
  static void fields(auto& io, Is<JoinRefusal> auto& m) {
    io(m.text, m.failed_joins, m.next_attempt, m.foreign, m.warning);
    if (io.version() >= 4) io(m.is_mark_changed, m.ignored);
  }
  static void fields(auto& io, Is<MigrationNode> auto& m) { io(m.name, m.weight, m.holder); }
  static void fields(auto& io, Is<MigrationRing> auto& m) { io(m.placement, m.nodes); }
  static void fields(auto& io, Is<MigrationServer> auto& m) { io(m.server, m.view); }
  static void fields(auto& io, Is<MigrationProgress> auto& m) {
    io(m.keys_to_scan, m.keys_scanned, m.keys_copied, m.keys_deleted, m.round_ms, m.pause_ms,
       m.attempts, m.pauses, m.problem);
    if (io.version() >= 4) io(m.saving, m.client_data);
  }
  static void fields(auto& io, Is<Migration> auto& m) {
    io(m.id, m.epoch, m.state, m.runner, m.max_pause_ms, m.orphans, m.has_copies, m.other,
       m.off_ring, m.servers, m.cancel_reason, m.progress);
    if (io.version() >= 4)
      io(m.cutover_epoch, m.skips_saves, m.is_forced, m.lost_nodes, m.has_one_database);
  }
  static void fields(auto& io, Is<EndedMigration> auto& m) { io(m.id, m.is_done, m.progress); }
  static void fields(auto& io, Is<Orphans> auto& m) { io(m.since, m.count); }
  static void fields(auto& io, Is<Pool> auto& m) {
    io(m.serial, m.spec, m.epoch, m.slots, m.replica_sets);
    if (io.version() >= 3) io(m.shards, m.losses);
    if (io.version() >= 4) io(m.removed_view);
    if (io.version() >= 3) io(m.is_plain_text, m.excluded_owners, m.release, m.rollout);
    if (io.version() >= 3) io(m.migration, m.last_migration, m.migration_fence, m.orphans);
    if (io.version() >= 3) io(m.gc_watermarks);
    if (io.version() >= 4) io(m.ring_changes);
    if (io.version() >= 4) io(m.predates_min_copies);
    if (io.version() >= 4) io(m.distant_voters);
    if (io.version() >= 4) io(m.numbered_shards);
  }
  static void fields(auto& io, Is<BackendSpec> auto& m) {
    io(m.name, m.address, m.zone, m.weight, m.spare);
    if (io.version() >= 3) io(m.shard, m.replicate_from);
  }
  static void fields(auto& io, Is<FaultEvidence> auto& m) {
    io(m.what, m.key, m.seen_by, m.unix_seconds);
  }
  static void fields(auto& io, Is<Saves> auto& m) {
    io(m.requested, m.finished, m.least, m.problem, m.awaited, m.skipped_in);
  }
  static void fields(auto& io, Is<Resolution::Vote> auto& m) { io(m.voter, m.ip); }
  static void fields(auto& io, Is<Resolution> auto& m) { io(m.ip, m.former_ip, m.votes); }
  static void fields(auto& io, Is<Backend> auto& m) {
    io(m.serial, m.pool, m.spec, m.state, m.by_operator, m.run_id, m.incarnation, m.stands_in_for,
       m.flaps);
    if (io.version() >= 3) io(m.join_refusal, m.adopted, m.evidence, m.evidence_cleared);
    if (io.version() >= 4) io.unbounded(m.data_id);
    if (io.version() >= 4) io(m.refuses_data_id);
    if (io.version() >= 4)
      io(m.unmarked_data, m.forgeries, m.former_incarnation, m.persistence, m.saves, m.replaces,
         m.busy_threshold_ms, m.resolution);
  }
  static void fields(auto& io, Is<Lease> auto& m) {
    io(m.id, m.nonce, m.kind, m.holder, m.ttl_ms, m.what);
    if (io.version() >= 3) io(m.drill);
  }
  static void fields(auto& io, Is<ScriptPattern> auto& m) {
    io(m.name, m.keys, m.arguments);
    if (io.version() >= 4) io(m.user);
  }
  static void fields(auto& io, Is<BusyScripts> auto& m) {
    io(m.id, m.pool, m.backend, m.wait_until_ms, m.patterns);
    if (io.version() >= 4) io(m.is_running);
  }
  static void fields(auto& io, Is<ClusterMap> auto& m) {
    io.assign(m.cluster_version, io.version());
    io(m.cluster, m.generation, m.index, m.epoch);
    io.table(m.members, &Member::id);
    io.table(m.sessions, &Session::id);
    io.table(m.pools, &Pool::serial);
    io.table(m.backends, &Backend::serial);
    io.table(m.leases, &Lease::id);
    io(m.next_member, m.next_session, m.next_pool, m.next_backend, m.next_lease);
    if (io.version() >= 3) io(m.last_drill, m.drill_ending, m.busy_scripts);
    if (io.version() >= 4) io(m.superseded_at, m.newer_generation);
  }

  // ---- Changes.

  static void fields(auto& io, Is<FoundCluster> auto& m) { io(m.cluster); }
  static void fields(auto& io, Is<AddMember> auto& m) { io(m.name, m.address); }
  static void fields(auto& io, Is<DescribeMember> auto& m) { io(m.member, m.name, m.address); }
  static void fields(auto& io, Is<RemoveMember> auto& m) { io(m.member); }
  static void fields(auto& io, Is<NotePools> auto& m) { io(m.member, m.pools); }
  static void fields(auto& io, Is<OpenSession> auto& m) {
    io(m.nonce, m.member, m.name, m.address, m.coordinator, m.ttl_ms);
    if (io.version() >= 3) io(m.zone);
  }
  static void fields(auto& io, Is<EndSession> auto& m) { io(m.session, m.cause); }
  static void fields(auto& io, Is<DefinePool> auto& m) { io(m.spec, m.backends, m.only_if_absent); }
  static void fields(auto& io, Is<RemovePool> auto& m) { io(m.pool); }
  static void fields(auto& io, Is<ReleasePool> auto& m) {
    io(m.pool, m.stage, m.epoch, m.shard_indexes);
  }
  static void fields(auto& io, Is<AddBackend> auto& m) {
    io(m.pool, m.spec);
    if (io.version() >= 4) io(m.replaces);
  }
  static void fields(auto& io, Is<EjectBackend> auto& m) {
    io(m.backend, m.cause, m.was_steady, m.agreeing_voters);
  }
  static void fields(auto& io, Is<ReadyBackend> auto& m) {
    io(m.backend, m.cause, m.agreeing_voters);
    if (io.version() >= 4) io(m.by_drain_role);
  }
  static void fields(auto& io, Is<DrainBackend> auto& m) {
    io(m.backend, m.force);
    if (io.version() >= 4) io(m.by_drain_role);
  }
  static void fields(auto& io, Is<RemoveBackend> auto& m) { io(m.backend); }
  static void fields(auto& io, Is<NoteIdentity> auto& m) {
    io(m.backend, m.expected_run_id, m.run_id);
  }
  static void fields(auto& io, Is<VoteForAddresses::Vote> auto& m) {
    io(m.address, m.expected_ip, m.ip);
  }
  static void fields(auto& io, Is<VoteForAddresses> auto& m) { io(m.voter, m.votes); }
  static void fields(auto& io, Is<AdmitBackend> auto& m) {
    io(m.backend, m.expected, m.incarnation);
  }
  static void fields(auto& io, Is<DismissBackend> auto& m) {
    io(m.backend, m.expected, m.for_good);
  }
  static void fields(auto& io, Is<SetSlotOwner> auto& m) { io(m.pool, m.first, m.count, m.owner); }
  static void fields(auto& io, Is<RaiseSlotConfiguration> auto& m) { io(m.pool, m.first, m.count); }
  static void fields(auto& io, Is<TakeLease> auto& m) {
    io(m.nonce, m.kind, m.holder, m.ttl_ms, m.what);
  }
  static void fields(auto& io, Is<RenewLease> auto& m) { io(m.lease); }
  static void fields(auto& io, Is<EndLease> auto& m) { io(m.lease, m.expired); }
  static void fields(auto& io, Is<Recover> auto& m) {
    io(m.generation, m.least_session, m.raise_epochs_by, m.raise_configurations_by);
  }
  static void fields(auto& io, Is<NoteSuperseded> auto& m) {
    io(m.backend, m.generation, m.configuration);
  }
  static void fields(auto& io, Is<BeginMove::Slot> auto& m) {
    io(m.slot, m.configuration, m.replica_set);
  }
  static void fields(auto& io, Is<BeginMove> auto& m) { io(m.pool, m.slots); }
  static void fields(auto& io, Is<EndMove::Slot> auto& m) { io(m.slot, m.configuration); }
  static void fields(auto& io, Is<EndMove> auto& m) { io(m.pool, m.slots, m.back); }
  static void fields(auto& io, Is<ThawSlots::Returned> auto& m) {
    io(m.backend, m.run_id);
    if (io.version() >= 4) io(m.incarnation);
  }
  static void fields(auto& io, Is<ThawSlots> auto& m) {
    io(m.pool, m.returned);
    if (io.version() >= 4) io(m.is_automatic);
  }
  static void fields(auto& io, Is<ReadmitBackend> auto& m) {
    io(m.backend, m.run_id, m.incarnation);
  }
  static void fields(auto& io, Is<NotePersistence::Server> auto& m) {
    io(m.backend, m.run_id, m.persistence);
  }
  static void fields(auto& io, Is<NotePersistence::BusyThreshold> auto& m) {
    io(m.backend, m.time_ms);
  }
  static void fields(auto& io, Is<NotePersistence> auto& m) { io(m.servers, m.busy_thresholds); }
  static void fields(auto& io, Is<RaiseVersion> auto& m) { io(m.cluster_version); }
  static void fields(auto& io, Is<NoteRelease> auto& m) { io(m.member, m.release); }
  static void fields(auto& io, Is<SetShard::OutsideWrites> auto& m) {
    io(m.server, m.count, m.stream, m.offset);
  }
  static void fields(auto& io, Is<SetShard> auto& m) { io(m.pool, m.next, m.outside); }
  static void fields(auto& io, Is<NoteOwnWrites::Missing> auto& m) {
    io(m.pool, m.number, m.is_certain);
  }
  static void fields(auto& io, Is<NoteOwnWrites> auto& m) { io(m.session, m.index, m.missing); }
  static void fields(auto& io, Is<AdoptServers> auto& m) { io(m.pool, m.backends); }
  static void fields(auto& io, Is<RemoveShard> auto& m) { io(m.pool, m.name); }
  static void fields(auto& io, Is<NoteLoss> auto& m) { io(m.pool, m.number, m.findings); }
  static void fields(auto& io, Is<AcknowledgeLosses> auto& m) { io(m.pool, m.number); }
  static void fields(auto& io, Is<NoteJoinRefusal> auto& m) { io(m.backend, m.join_refusal); }
  static void fields(auto& io, Is<NoteUnmarked::Server> auto& m) {
    io(m.backend, m.data, m.was_forged);
  }
  static void fields(auto& io, Is<NoteUnmarked::DataId> auto& m) {
    io(m.backend, m.address);
    io.unbounded(m.id);
    io(m.is_refused);
  }
  static void fields(auto& io, Is<NoteUnmarked> auto& m) { io(m.servers, m.ids); }
  static void fields(auto& io, Is<BeginDrill> auto& m) {
    io(m.nonce, m.least_number, m.ttl_ms, m.what);
  }
  static void fields(auto& io, Is<BeginFault> auto& m) { io(m.nonce, m.drill, m.ttl_ms, m.what); }
  static void fields(auto& io, Is<EndDrill> auto& m) { io(m.drill, m.ending); }
  static void fields(auto& io, Is<NoteBusyScripts> auto& m) { io(m.record); }
  static void fields(auto& io, Is<ExcludeOwners> auto& m) { io(m.pool, m.sessions); }
  static void fields(auto& io, Is<SetDistantVoters::Voter> auto& m) {
    io(m.member, m.round_trip_ms);
  }
  static void fields(auto& io, Is<SetDistantVoters> auto& m) { io(m.pool, m.voters); }
  static void fields(auto& io, Is<HandOverSlots> auto& m) { io(m.session); }
  static void fields(auto& io, Is<AllowScript> auto& m) { io(m.pool, m.name); }
  static void fields(auto& io, Is<BeginMigration> auto& m) {
    io(m.pool, m.from, m.ring, m.added, m.max_pause_ms, m.orphans);
    if (io.version() >= 4) io(m.skips_saves, m.is_forced, m.has_one_database);
  }
  static void fields(auto& io, Is<SetMigrationState> auto& m) {
    io(m.pool, m.epoch, m.state, m.runner, m.has_copies, m.servers);
    if (io.version() >= 4) io(m.lost_nodes);
  }
  static void fields(auto& io, Is<UpdateMigration> auto& m) {
    io(m.pool, m.id, m.max_pause_ms, m.progress);
    if (io.version() >= 4) io(m.skips_saves);
  }
  static void fields(auto& io, Is<CancelMigration> auto& m) { io(m.pool, m.id, m.force, m.reason); }
  static void fields(auto& io, Is<EndMigration> auto& m) { io(m.pool, m.epoch, m.progress); }
  static void fields(auto& io, Is<NoteOrphans> auto& m) { io(m.pool, m.since, m.count); }
  static void fields(auto& io, Is<SetPolicies> auto& m) { io(m.pool, m.from, m.policies, m.force); }
  static void fields(auto& io, Is<NotePolicies> auto& m) { io(m.session, m.epoch, m.keys); }
  static void fields(auto& io, Is<AdvanceRollout> auto& m) {
    io(m.pool, m.epoch, m.state, m.force, m.problem);
  }
  static void fields(auto& io, Is<RequestSave> auto& m) {
    io(m.pool, m.servers, m.replaced, m.least, m.skips);
  }
  static void fields(auto& io, Is<NoteSave> auto& m) { io(m.backend, m.request, m.problem); }
  static void fields(auto& io, Is<RaiseGcWatermarks::Slot> auto& m) { io(m.slot, m.watermark); }
  static void fields(auto& io, Is<RaiseGcWatermarks> auto& m) { io(m.pool, m.slots); }
  static void fields(auto& io, Is<NoteEvidence> auto& m) {
    io(m.backend, m.evidence_cleared, m.evidence);
  }
  static void fields(auto& io, Is<DrainFaultyBackend> auto& m) { io(m.backend); }
  static void fields(auto& io, std::same_as<Change> auto& m) { io(static_cast<ChangeVariant&>(m)); }
  static void fields(auto& io, std::same_as<const Change> auto& m) {
    io(static_cast<const ChangeVariant&>(m));
  }
};

/// A map begins with its cluster version plus this number, because release 0.1.0 wrote a 3.
constexpr uint16_t kMapHeadOffset = 2;

/// Returns the cluster version at the beginning of `bytes`, or 0 if there is none.
ClusterVersion version_in_head(std::string_view bytes, uint16_t offset) {
  const auto head = base::ByteReader(bytes).get<uint16_t>();
  return head > offset ? static_cast<ClusterVersion>(head - offset) : ClusterVersion{0};
}

std::string encode_versioned(const auto& value, ClusterVersion cluster_version, uint16_t offset) {
  std::string out;
  base::FieldWriter<Format>{out, cluster_version}(static_cast<uint16_t>(cluster_version + offset),
                                                  value);
  return out;
}

template <class Value>
Result<Value, DecodeError> decode_versioned(std::string_view bytes, uint16_t offset) {
  if (bytes.size() <= sizeof(uint16_t)) return Failure{DecodeError::kTruncated};
  const ClusterVersion cluster_version = version_in_head(bytes, offset);
  if (cluster_version < kFirstClusterVersion || cluster_version > kNewestClusterVersion)
    return Failure{DecodeError::kUnknownVersion};
  return base::decode_fields<Format, Value>(bytes.substr(sizeof(uint16_t)), cluster_version);
}

}  // namespace

std::string encode(const Change& change) {
  return encode_versioned(change, version_needed_by(change), 0);
}

Result<Change, DecodeError> decode_change(std::string_view bytes) {
  auto change = decode_versioned<Change>(bytes, 0);
  if (change && version_needed_by(change.value()) != version_in_head(bytes, 0)) {
    return Failure{DecodeError::kMalformed};
  }
  return change;
}

std::string encode(const ClusterMap& map) {
  return encode_versioned(map, map.cluster_version, kMapHeadOffset);
}

Result<ClusterMap, DecodeError> decode_map(std::string_view bytes) {
  auto map = decode_versioned<ClusterMap>(bytes, kMapHeadOffset);
  if (map && problem_with(map.value())) return Failure{DecodeError::kMalformed};
  return map;
}

std::optional<std::string> too_old_for_map(std::string_view bytes, const Program& reader) {
  const ClusterVersion used = version_in_head(bytes, kMapHeadOffset);
  if (used <= reader.cluster_version) return std::nullopt;
  return too_old(reader, used);
}

Result<std::optional<Change>, std::string> read_committed(const ClusterMap& map,
                                                          std::string_view bytes,
                                                          const Program& reader) {
  if (version_in_head(bytes, 0) > map.cluster_version) return std::optional<Change>();
  auto change = decode_change(bytes);
  if (!change) {
    return Failure{"release " + reader.release + " cannot read a change of the cluster (" +
                   to_string(change.error()) + "): upgrade quorate"};
  }
  const auto* raise = std::get_if<RaiseVersion>(&change.value());
  if (raise != nullptr && raise->cluster_version > reader.cluster_version)
    return Failure{too_old(reader, raise->cluster_version)};
  return std::optional(std::move(change).value());
}

}  // namespace quorate::cluster
