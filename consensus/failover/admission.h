// Admission: which Redis servers may be a replica or the primary of a shard. A join empties the
// server, so a server is admitted only if its data is known to be an old copy of the shard.
//
// A refusal is words that continue the server's name, or nullopt.
#pragma once

#include <optional>
#include <string>

#include "consensus/cluster/cluster_map.h"
#include "consensus/failover/server_state.h"

namespace quorate::failover {

/// Returns the steps by which an operator empties the server.
std::string advice_to_empty(const ServerState& server);

/// Returns true if the data of one server has come from the other, or both from a third.
bool are_related(const ServerState& one, const ServerState& other);

/// Returns how far the server's data reaches in the stream that it came from, or 0 if that is
/// unknown, as after a start from an append-only file.
uint64_t offset_of_data(const ServerState& server);

/// Returns where the server's writes end.
cluster::StreamEnd end_of_writes(const ServerState& seen);

/// Returns true if the offsets, or else the marks and sequence numbers, prove that `whole` has each
/// write of `part`. REQUIRES: a sequence number is 0 unless it has counted each write.
bool contains(const ServerState& whole, const ServerState& part);

/// Returns true if a server that the shard knows may have taken writes outside the shard.
bool has_own_writes(const cluster::Shard& shard, const ServerState& primary,
                    cluster::BackendSerial backend, const ServerState& server);

/// Returns true if the server may have the only copy of writes that its primary has lost.
bool is_protected(const cluster::Shard& shard, cluster::BackendSerial backend,
                  const ServerState& server);

/// Refuses if something else than the group decides about the server's role.
std::optional<std::string> refusal_for_role(const ServerState& server);

/// Returns false if the server's replica-priority forbids its promotion.
bool has_priority(const ServerState& server);
/// The refusal of such a server when the shard waits for it.
inline constexpr const char* kLacksPriority =
    "has the newest data of its shard, but its replica-priority is 0: the shard waits for its "
    "primary, or until you run CONFIG SET replica-priority 100 here";

/// Refuses if the server could not be promoted now, although it has all writes. A failover and a
/// switchover ask this. So does each poll before them: the answer is ShardReplica::is_promotable.
std::optional<std::string> refusal_for_promotion(const ServerState& server);

/// Refuses if another backend names the same process under another address.
std::optional<std::string> refusal_for_twin(const cluster::ClusterMap& map,
                                            cluster::BackendSerial backend,
                                            const ServerState& server);

/// Returns true if `server` has the shard's mark, or is the process of `known` and was not
/// released.
bool has_data_of_shard(const cluster::ManagedServer& known, const ServerState& server);

/// Returns true if the server has skipped a replicated command that it could not run. Redis then
/// advances the offset all the same. `known` may be nullptr.
bool has_apply_errors(const cluster::ManagedServer* known, const ServerState& server);

/// Returns true if the cluster may take the server over, and replace its data with `primary`'s.
bool may_be_overwritten(const cluster::Shard& shard, const ServerState& primary,
                        cluster::BackendSerial backend, const ServerState& server);

/// Refuses if the server could not apply every command that `primary` may send.
std::optional<std::string> refusal_for_software(const ServerState& primary,
                                                const ServerState& server);

/// Refuses if the server could not keep all keys of a primary with the settings `primary`.
std::optional<std::string> refusal_for_memory(const ServerConfig& primary,
                                              const ServerConfig& server);

/// Refuses if the server must not become a replica of `primary`. REQUIRES: it is not foreign.
std::optional<std::string> refusal_for_join(const cluster::Shard& shard, const ServerState& primary,
                                            cluster::BackendSerial backend,
                                            const ServerState& server);

}  // namespace quorate::failover
