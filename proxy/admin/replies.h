// The types of the admin port's replies, with one reader and one writer. Each type lists its fields
// once, in fields():
//
//   required   every release writes the field
//   added      the field is always written, but an older release may lack it
//   optional   the field is left out while it has its default value
//
// The reader ignores unknown fields, so a release may add some. The types without an instance of
// json_of() name only the fields that the command line needs; the pages write more.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "consensus/base/result.h"

namespace quorate::admin {

struct SlotsReply {
  uint64_t held = 0;
  uint64_t wanted = 0;

  void fields(auto& io) {
    io.required("held", held);
    io.required("wanted", wanted);
  }
};

struct StatsReply {
  std::optional<double> rate{};
  std::optional<double> error_rate{};
  std::optional<double> p50_us{};
  std::optional<double> p99_us{};

  void fields(auto& io) {
    io.required("rate", rate);
    io.required("error_rate", error_rate);
    io.added("p50_us", p50_us);
    io.added("p99_us", p99_us);
  }
};

struct BackendReply {
  std::string name{};
  std::string address{};
  std::string state{};
  uint64_t weight = 0;
  std::string zone{};
  bool spare = false;
  bool drained = false;
  bool in_use = true;
  std::string reason{};
  uint64_t since_ms = 0;
  std::string shard{};
  std::string role{};
  std::optional<SlotsReply> slots{};
  std::optional<StatsReply> stats{};
  std::string run_id{};
  std::string version{};
  std::optional<std::string> stands_in_for{};
  bool off_ring = false;  ///< a migration adds or removes its node, which owns no keys now
  std::string damage{};

  void fields(auto& io) {
    io.required("name", name);
    io.required("address", address);
    io.required("state", state);
    io.added("weight", weight);
    io.optional("zone", zone);
    io.optional("spare", spare);
    io.optional("drained", drained);
    io.added("in_use", in_use);
    io.added("reason", reason);
    io.added("since_ms", since_ms);
    io.optional("shard", shard);
    io.optional("role", role);
    io.optional("slots", slots);
    io.added("stats", stats);
    io.optional("run_id", run_id);
    io.optional("version", version);
    io.optional("stands_in_for", stands_in_for);
    io.optional("off_ring", off_ring);
    io.optional("damage", damage);
  }
};

struct ReplicaReply {
  std::string address{};
  std::string stage{};
  std::optional<uint64_t> lag_bytes{};
  std::optional<uint64_t> lag_ms{};

  void fields(auto& io) {
    io.required("address", address);
    io.required("stage", stage);
    io.optional("lag_bytes", lag_bytes);
    io.optional("lag_ms", lag_ms);
  }
};

struct ShardReply {
  std::string name{};
  uint64_t view = 0;
  std::string primary{};
  std::vector<ReplicaReply> replicas{};
  uint64_t copies = 0;
  bool only_one_copy = false;
  bool fencing = false;
  std::string removed_unfenced{};
  std::string failover_target{};

  void fields(auto& io) {
    io.required("name", name);
    io.required("view", view);
    io.required("primary", primary);
    io.required("replicas", replicas);
    io.required("copies", copies);
    io.required("only_one_copy", only_one_copy);
    io.optional("fencing", fencing);
    io.optional("removed_unfenced", removed_unfenced);
    io.optional("failover_target", failover_target);
  }
};

struct FailoverReply {
  uint64_t number = 0;
  std::optional<uint64_t> time{};
  std::string shard{};
  std::string cause{};
  std::string from{};
  std::string to{};
  std::string stage{};
  std::string lost{};
  std::optional<uint64_t> writes{};
  std::optional<uint64_t> bytes{};
  uint64_t keys = 0;
  std::string member{};
  std::string file{};

  void fields(auto& io) {
    io.required("number", number);
    io.added("time", time);
    io.required("shard", shard);
    io.required("cause", cause);
    io.required("from", from);
    io.required("to", to);
    io.required("stage", stage);
    io.required("lost", lost);
    io.optional("writes", writes);
    io.optional("bytes", bytes);
    io.optional("keys", keys);
    io.optional("member", member);
    io.optional("file", file);
  }
};

struct FailoversReply {
  uint64_t count = 0;
  uint64_t counted_writes = 0;
  uint64_t estimated_writes = 0;
  std::vector<FailoverReply> newest{};

  void fields(auto& io) {
    io.required("count", count);
    io.required("counted_writes", counted_writes);
    io.required("estimated_writes", estimated_writes);
    io.required("newest", newest);
  }
};

struct SlotCountsReply {
  uint64_t total = 0;
  uint64_t in_place = 0;
  uint64_t moving = 0;
  uint64_t waiting = 0;
  uint64_t held = 0;
  uint64_t frozen = 0;
  uint64_t unserved = 0;

  void fields(auto& io) {
    io.required("total", total);
    io.required("in_place", in_place);
    io.required("moving", moving);
    io.required("waiting", waiting);
    io.required("held", held);
    io.required("frozen", frozen);
    io.added("unserved", unserved);
  }
};

struct ReplicationReply {
  uint64_t replicas = 0;
  SlotCountsReply slots{};
  uint64_t owned_slots = 0;
  uint64_t unowned_slots = 0;
  std::vector<std::string> warnings{};

  void fields(auto& io) {
    io.required("replicas", replicas);
    io.required("slots", slots);
    io.added("owned_slots", owned_slots);
    io.added("unowned_slots", unowned_slots);
    io.added("warnings", warnings);
  }
};

struct PrefixReply {
  std::string prefix{};
  std::string pool{};
  std::string consistency{};

  void fields(auto& io) {
    io.required("prefix", prefix);
    io.optional("pool", pool);
    io.optional("consistency", consistency);
  }
};

struct PoolSettingsReply {
  std::string consistency = "none";
  uint64_t replicas = 1;
  std::string on_eject = "keep";
  uint64_t min_up = 1;
  std::optional<uint64_t> probe_interval_ms{};

  void fields(auto& io) {
    io.added("consistency", consistency);
    io.added("replicas", replicas);
    io.added("on_eject", on_eject);
    io.added("min_up", min_up);
    io.added("probe_interval_ms", probe_interval_ms);
  }
};

struct TimeoutsReply {
  std::optional<uint64_t> busy_ms{};
  std::optional<uint64_t> request_ms{};
  std::optional<uint64_t> eject_ms{};

  void fields(auto& io) {
    io.added("busy_ms", busy_ms);
    io.added("request_ms", request_ms);
    io.added("eject_ms", eject_ms);
  }
};

struct DiscoveryReply {
  std::string kind{};
  std::vector<std::string> primaries{};

  void fields(auto& io) {
    io.required("kind", kind);
    io.required("primaries", primaries);
  }
};

struct WeightReply {
  std::string name{};
  uint64_t from = 0;
  uint64_t to = 0;

  void fields(auto& io) {
    io.required("name", name);
    io.required("from", from);
    io.required("to", to);
  }
};

/// A migration that has ended has the state "done" or "cancelled", and only its progress.
struct MigrationReply {
  uint64_t id = 0;
  std::string state{};
  std::string runner{};
  uint64_t max_pause_ms = 0;
  std::vector<std::string> added{};    ///< addresses
  std::vector<std::string> leaving{};  ///< addresses
  std::vector<WeightReply> weights{};
  uint64_t keys_to_scan = 0;
  uint64_t keys_scanned = 0;
  uint64_t keys_copied = 0;
  uint64_t keys_deleted = 0;
  uint64_t round_ms = 0;
  uint64_t pause_ms = 0;
  uint64_t attempts = 0;
  uint64_t pauses = 0;
  std::string problem{};

  void fields(auto& io) {
    io.required("id", id);
    io.required("state", state);
    io.optional("runner", runner);
    io.optional("max_pause_ms", max_pause_ms);
    io.optional("added", added);
    io.optional("leaving", leaving);
    io.optional("weights", weights);
    io.required("keys_to_scan", keys_to_scan);
    io.required("keys_scanned", keys_scanned);
    io.required("keys_copied", keys_copied);
    io.required("keys_deleted", keys_deleted);
    io.required("round_ms", round_ms);
    io.required("pause_ms", pause_ms);
    io.required("attempts", attempts);
    io.required("pauses", pauses);
    io.required("problem", problem);
  }
};

struct ListedPrefixReply {
  std::string prefix{};
  std::string stage{};  ///< as in the file: "read" or "on"; "read", "write" or "strict"

  void fields(auto& io) {
    io.required("prefix", prefix);
    io.required("stage", stage);
  }
};

/// The key policies of a pool, as this proxy uses them.
struct PoliciesReply {
  std::vector<ListedPrefixReply> compress{};
  std::vector<ListedPrefixReply> encrypt{};
  std::vector<std::string> key_ids{};          ///< the first key encrypts
  std::vector<std::string> missing_key_ids{};  ///< those that this proxy lacks
  uint64_t rollout_epoch = 0;
  std::string rollout_state = "complete";  ///< or "adopting", "fencing", "rewritten"
  uint64_t codec_epoch = 0;  ///< of the last rollout that has changed compression or encryption
  std::vector<std::string> lease_prefixes{};
  std::vector<std::string> near_cache_prefixes{};

  void fields(auto& io) {
    io.required("compress", compress);
    io.required("encrypt", encrypt);
    io.required("key_ids", key_ids);
    io.required("missing_key_ids", missing_key_ids);
    io.required("rollout_epoch", rollout_epoch);
    io.required("rollout_state", rollout_state);
    io.optional("codec_epoch", codec_epoch);
    io.optional("lease_prefixes", lease_prefixes);
    io.optional("near_cache_prefixes", near_cache_prefixes);
  }
};

struct PoolReply {
  std::string name{};
  std::string protocol{};
  uint64_t epoch = 0;
  std::vector<BackendReply> backends{};
  std::vector<std::string> listen{};
  std::vector<ShardReply> shards{};
  std::optional<FailoversReply> failovers{};
  std::optional<ReplicationReply> replication{};
  std::vector<std::string> warnings{};
  bool healthy = true;
  std::vector<std::string> listen_tls{};
  std::vector<PrefixReply> prefixes{};
  PoolSettingsReply settings{};
  TimeoutsReply timeouts{};
  std::string reads{};
  std::optional<DiscoveryReply> discovery{};
  std::optional<MigrationReply> migration{};
  std::optional<MigrationReply> last_migration{};
  std::optional<PoliciesReply> policies{};

  void fields(auto& io) {
    io.required("name", name);
    io.required("protocol", protocol);
    io.required("epoch", epoch);
    io.required("backends", backends);
    io.optional("listen", listen);
    io.optional("shards", shards);
    io.optional("failovers", failovers);
    io.optional("replication", replication);
    io.optional("warnings", warnings);
    io.added("healthy", healthy);
    io.optional("listen_tls", listen_tls);
    io.optional("prefixes", prefixes);
    io.added("settings", settings);
    io.added("timeouts", timeouts);
    io.optional("reads", reads);
    io.optional("discovery", discovery);
    io.optional("migration", migration);
    io.optional("last_migration", last_migration);
    io.optional("policies", policies);
  }
};

struct ClusterReply {
  std::string role{};
  std::string name{};
  std::string member{};
  bool has_leader = false;
  bool is_leader = false;
  std::optional<uint64_t> term{};
  uint64_t applied = 0;
  std::optional<uint64_t> behind{};
  uint64_t epoch = 0;
  std::optional<uint64_t> cluster_version{};
  std::vector<std::string> version_waits_for{};
  std::vector<std::string> differences{};

  void fields(auto& io) {
    io.required("role", role);
    io.optional("name", name);
    io.optional("member", member);
    io.optional("has_leader", has_leader);
    io.added("is_leader", is_leader);
    io.added("term", term);
    io.required("applied", applied);
    io.added("behind", behind);
    io.required("epoch", epoch);
    io.added("cluster_version", cluster_version);
    io.optional("version_waits_for", version_waits_for);
    io.optional("differences", differences);
  }
};

struct IncidentReply {
  std::string severity{};
  std::string subject{};
  std::string what{};
  std::string why{};
  uint64_t since_ms = 0;
  std::string next{};
  std::string command{};
  std::vector<std::string> details{};
  std::string client_data{};  ///< only with the token

  void fields(auto& io) {
    io.required("severity", severity);
    io.required("subject", subject);
    io.required("what", what);
    io.required("why", why);
    io.required("since_ms", since_ms);
    io.required("next", next);
    io.added("command", command);
    io.added("details", details);
    io.added("client_data", client_data);
  }
};

struct IncidentsReply {
  std::string headline{};
  uint64_t now_ms = 0;
  std::vector<IncidentReply> active{};
  std::string state{};

  void fields(auto& io) {
    io.required("headline", headline);
    io.required("now_ms", now_ms);
    io.required("active", active);
    io.added("state", state);
  }
};

struct CertificateReply {
  double seconds_left = 0;
  std::string warning{};

  void fields(auto& io) {
    io.required("seconds_left", seconds_left);
    io.optional("warning", warning);
  }
};

struct FaultReply {
  std::string text{};
  uint64_t left_ms = 0;

  void fields(auto& io) {
    io.required("text", text);
    io.required("left_ms", left_ms);
  }
};

struct RunningDrillReply {
  uint64_t number = 0;
  std::string title{};
  std::string by{};
  std::vector<FaultReply> faults{};

  void fields(auto& io) {
    io.required("number", number);
    io.required("title", title);
    io.required("by", by);
    io.required("faults", faults);
  }
};

struct StatusReply {
  std::string version{};
  ClusterReply cluster{};
  std::vector<PoolReply> pools{};
  std::optional<IncidentsReply> incidents{};
  uint64_t pid = 0;
  std::vector<CertificateReply> certificates{};
  std::optional<RunningDrillReply> drill{};

  void fields(auto& io) {
    io.required("version", version);
    io.required("cluster", cluster);
    io.required("pools", pools);
    io.added("incidents", incidents);
    io.added("pid", pid);
    io.optional("certificates", certificates);
    io.added("drill", drill);
  }
};

struct RingNodeReply {
  std::string name{};
  uint64_t weight = 0;
  std::string zone{};
  bool on_ring = false;
  std::string state{};
  bool refuses = false;
  std::string server{};
  std::string address{};
  std::optional<std::string> shard{};

  void fields(auto& io) {
    io.required("name", name);
    io.required("weight", weight);
    io.required("zone", zone);
    io.required("on_ring", on_ring);
    io.required("state", state);
    io.added("refuses", refuses);
    io.required("server", server);
    io.required("address", address);
    io.optional("shard", shard);
  }
};

struct SlotRunReply {
  uint64_t first = 0;
  uint64_t count = 0;
  std::string owner{};
  std::vector<std::string> backends{};
  std::optional<std::vector<std::string>> moves_to{};

  void fields(auto& io) {
    io.required("first", first);
    io.required("count", count);
    io.required("owner", owner);
    io.required("backends", backends);
    io.optional("moves_to", moves_to);
  }
};

struct RingReply {
  std::string name{};
  uint64_t epoch = 0;
  std::string hash{};
  std::string distribution{};
  std::string hash_tag{};
  uint64_t points = 0;
  std::vector<PrefixReply> prefixes{};
  std::vector<RingNodeReply> nodes{};
  std::optional<uint64_t> replicas{};
  std::optional<std::vector<SlotRunReply>> slots{};

  void fields(auto& io) {
    io.required("name", name);
    io.required("epoch", epoch);
    io.required("hash", hash);
    io.required("distribution", distribution);
    io.required("hash_tag", hash_tag);
    io.required("points", points);
    io.optional("prefixes", prefixes);
    io.required("members", nodes);
    io.optional("replicas", replicas);
    io.optional("slots", slots);
  }
};

struct RingsReply {
  uint64_t index = 0;
  std::vector<RingReply> pools{};

  void fields(auto& io) {
    io.added("index", index);
    io.required("pools", pools);
  }
};

struct MemberReply {
  std::string name{};
  uint64_t id = 0;
  std::string address{};
  std::string state{};
  std::optional<uint64_t> applied{};
  std::optional<uint64_t> behind{};
  std::optional<double> last_contact{};
  std::optional<std::string> release{};
  std::string zone{};
  std::optional<double> down_seconds{};

  void fields(auto& io) {
    io.required("name", name);
    io.required("id", id);
    io.required("address", address);
    io.required("state", state);
    io.added("applied", applied);
    io.added("behind", behind);
    io.added("last_contact", last_contact);
    io.added("release", release);
    io.added("zone", zone);
    io.optional("down_seconds", down_seconds);
  }
};

struct MembersReply {
  uint64_t term = 0;
  std::vector<std::string> version_waits_for{};
  std::vector<MemberReply> members{};

  void fields(auto& io) {
    io.required("term", term);
    io.added("version_waits_for", version_waits_for);
    io.required("members", members);
  }
};

struct ChangeReply {
  bool ok = false;
  std::string what{};
  std::vector<std::string> consequences{};
  std::string pool{};
  uint64_t index = 0;
  uint64_t epoch = 0;

  void fields(auto& io) {
    io.required("ok", ok);
    io.required("what", what);
    io.required("consequences", consequences);
    io.optional("pool", pool);
    io.optional("index", index);
    io.optional("epoch", epoch);
  }
};

struct SweptServerReply {
  std::string address{};
  uint64_t keys = 0;
  uint64_t orphans = 0;
  uint64_t returning = 0;
  uint64_t leaving = 0;
  uint64_t deleted = 0;
  bool partial = false;
  std::string problem{};

  void fields(auto& io) {
    io.required("address", address);
    io.required("keys", keys);
    io.required("orphans", orphans);
    io.required("returning", returning);
    io.required("leaving", leaving);
    io.required("deleted", deleted);
    io.added("partial", partial);
    io.required("problem", problem);
  }
};

struct SweepReply {
  bool ok = false;
  uint64_t id = 0;
  std::string pool{};
  bool done = false;
  std::optional<std::vector<SweptServerReply>> servers{};

  void fields(auto& io) {
    io.required("ok", ok);
    io.required("id", id);
    io.required("pool", pool);
    io.required("done", done);
    io.optional("servers", servers);
  }
};

struct ReloadReply {
  bool ok = false;
  std::vector<std::string> changes{};
  std::string diagnostics{};

  void fields(auto& io) {
    io.required("ok", ok);
    io.required("changes", changes);
    io.required("diagnostics", diagnostics);
  }
};

struct UpgradeReply {
  uint64_t old_pid = 0;
  std::string old_release{};
  uint64_t new_pid = 0;
  std::string new_release{};
  uint64_t clients_moved = 0;
  uint64_t clients_staying = 0;

  void fields(auto& io) {
    io.required("old_pid", old_pid);
    io.required("old_release", old_release);
    io.required("new_pid", new_pid);
    io.required("new_release", new_release);
    io.required("clients_moved", clients_moved);
    io.required("clients_staying", clients_staying);
  }
};

struct DrillReply {
  uint64_t number = 0;
  std::string verdict{};
  std::string title{};
  std::string by{};

  void fields(auto& io) {
    io.required("number", number);
    io.required("verdict", verdict);
    io.added("title", title);
    io.added("by", by);
  }
};

struct DrillsReply {
  std::vector<DrillReply> drills{};

  void fields(auto& io) { io.required("drills", drills); }
};

/// Returns the reply, or which field is missing or has another type.
template <class Reply>
base::Result<Reply, std::string> read_reply(const nlohmann::ordered_json& json);

template <class Reply>
nlohmann::ordered_json json_of(Reply reply);

}  // namespace quorate::admin
