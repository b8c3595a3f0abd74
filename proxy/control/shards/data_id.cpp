#include "proxy/control/shards/data_id.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_tree.h"
#include "consensus/cluster/mark_check.h"
#include "consensus/ring/hash.h"

namespace quorate::control {
namespace {

/// ARGV: the value that the look has read, and the new one or "". It answers 0 if the server
/// refuses the write. Like the scripts that hide the key, it selects a database and declares no
/// key. A full server lets a script write after it has deleted.
constexpr std::string_view kWriteScript =
    "redis.call('SELECT',0) local key='~q:view' "
    "local old=redis.call('TYPE',key).ok=='string' and redis.call('GETRANGE',key,0,511) or '' "
    "if ARGV[2]=='' or old~=ARGV[1] then return 1 end "
    "if old~='' then redis.pcall('DEL',key) end "
    "return redis.pcall('SET',key,ARGV[2]).err and 0 or 1";
static_assert(cluster::kViewKey == "~q:view" && cluster::kMaxMarkBytes == 512);

constexpr base::Duration kFirstIdBackoff = std::chrono::seconds(1);
constexpr base::Duration kLongestIdBackoff = std::chrono::minutes(2);

bool has_other_data(const cluster::ClusterMap& map, const cluster::Backend& backend,
                    const OwnKeys& seen) {
  return seen.data != backend.unmarked_data &&
         mark_check_of(map, backend).refusal_for_data_id(seen.value);
}

/// Returns true if a backend that shares the server has this id.
bool is_shared_id(const cluster::ClusterMap& map, const OwnKeys& seen, uint64_t id) {
  return std::ranges::any_of(map.backends, [&](const auto& one) {
    return one.second.data_id == id && one.second.unmarked_data == seen.data;
  });
}

uint64_t new_data_id(const OwnKeys& seen, uint64_t former) {
  return ring::hash_of(ring::HashKind::kXxh3, seen.data + ' ' + std::to_string(former)) | 1;
}

}  // namespace

bool writes_data_ids(const cluster::ClusterMap& map, const cluster::Pool& pool) {
  // A pool with shards always hides the key.
  if (!pool.shards.empty()) return true;
  return std::ranges::none_of(map.backends_in(pool.serial), [](const cluster::Backend* one) {
    const bool gets_looks = one->state != cluster::BackendState::kEjected &&
                            one->state != cluster::BackendState::kRemoved;
    return one->data_id == 0 && (one->refuses_data_id || gets_looks);
  });
}

failover::ServerReport report_of_data_id(const cluster::ClusterMap& map,
                                         const cluster::Backend& backend, const OwnKeys& seen) {
  failover::ServerReport report;
  if (!has_other_data(map, backend, seen)) return report;
  cluster::Origin& found = report.foreign.origin;
  const uint64_t id = cluster::data_id_in(seen.value, map.cluster);
  for (const auto& [serial, other] : map.backends) {
    if (other.data_id != id || other.state == cluster::BackendState::kRemoved) continue;
    if (!found || other.pool == backend.pool) found = origin_of(map, other);
  }
  report.join_refusal = "has the data of " +
                        (found ? to_string(found, map.cluster) : "a former backend") +
                        ": give each server its own address again";
  if (found.serial == backend.pool)
    report.join_refusal += ", or keep the new addresses with quorate pool adopt -p " + found.pool;
  report.join_refusal +=
      "; only if this data belongs here, delete its key " + std::string(cluster::kViewKey);
  return report;
}

void DataIdCheck::on_look(const cluster::ClusterMap& map, const cluster::Backend& backend,
                          const OwnKeys& seen, base::Instant now) {
  shown_id_ = cluster::data_id_in(seen.value, map.cluster);
  is_own_id_ = shown_id_ != 0 && shown_id_ == backend.data_id;
  if (std::exchange(data_, seen.data) != seen.data) first_look_ = now;
  last_look_ = now;
}

bool DataIdCheck::is_clone_of(const DataIdCheck& other) const {
  return other.is_own_id_ && other.shown_id_ == shown_id_ && other.last_look_ > first_look_ &&
         other.data_ != data_;
}

DataIdScript DataIdCheck::script(const cluster::ClusterMap& map, const cluster::Backend& backend,
                                 const OwnKeys& seen, bool is_clone) const {
  if (last_look_ < next_script_ || seen.data.empty() || seen.refuses_id ||
      has_other_data(map, backend, seen) ||
      mark_check_of(map, backend).refusal_for_deleting(seen.mark)) {
    return {};
  }
  DataIdScript script{.id = backend.data_id};
  bool writes = false;
  if (backend.data_id == 0) {
    script.id = shown_id_ != 0 ? shown_id_ : new_data_id(seen, 0);
  } else if (shown_id_ == 0) {
    // The mark of a shard stays.
    writes = !seen.mark && writes_data_ids(map, map.pools.at(backend.pool));
  } else if (shown_id_ == backend.data_id) {
    // Until the map has the new id, only data that it knows may show it.
    writes = is_clone && seen.data == backend.unmarked_data;
    if (writes) script.id = new_data_id(seen, shown_id_);
  } else if (is_shared_id(map, seen, shown_id_)) {
    script.id = shown_id_;
  } else {
    writes = script.is_repair = true;
  }
  script.commands.add({wire::own_spelling("EVAL"), kWriteScript, "0", seen.value,
                       writes ? cluster::with_data_id(seen.value, map.cluster, script.id) : ""});
  return script;
}

void DataIdCheck::on_reply(std::string_view reply) {
  const bool is_refused = wire::tree_of(reply).integer == 0 && !redis::is_transient_error(reply);
  backoff_ =
      is_refused ? std::clamp(2 * backoff_, kFirstIdBackoff, kLongestIdBackoff) : base::Duration();
  next_script_ = last_look_ + backoff_;
}

std::optional<cluster::NoteUnmarked::DataId> note_of_data_id(const cluster::ClusterMap& map,
                                                             const cluster::Backend& backend,
                                                             const OwnKeys& seen, uint64_t id,
                                                             std::string_view reply) {
  if (reply.empty() ? !seen.refuses_id : redis::is_transient_error(reply)) return std::nullopt;
  cluster::NoteUnmarked::DataId note{backend.serial, backend.spec.address, backend.data_id, true};
  if (seen.hides_mark || wire::is_error(reply)) {
    note.id = 0;
  } else if (wire::tree_of(reply).integer != 0) {
    note.id = id;
    note.is_refused = seen.mark && seen.mark->origin != origin_of(map, backend) &&
                      seen.mark->origin != backend.adopted;
  }
  if (note.id == backend.data_id && note.is_refused == backend.refuses_data_id) return std::nullopt;
  return note;
}

}  // namespace quorate::control
