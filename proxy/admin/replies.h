// The replies of the admin port. The proxy writes each of them, and the command line reads it, by
// the same struct (json_fields.h). The status, the traffic and the commands have files of their
// own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proxy/admin/status_reply.h"
#include "proxy/common/json_fields.h"

namespace quorate::admin {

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

  JSON_FIELDS(name, weight, zone, on_ring, state, refuses, server, address, omit_empty(shard))
};

struct SlotRunReply {
  uint64_t first = 0;
  uint64_t count = 0;
  std::string owner{};
  std::vector<std::string> backends{};
  std::optional<std::vector<std::string>> moves_to{};

  JSON_FIELDS(first, count, owner, backends, omit_empty(moves_to))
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
  std::optional<ShardingReply> sharding{};

  JSON_FIELDS(name, epoch, hash, distribution, hash_tag, points, omit_empty(prefixes),
              named("members", nodes), omit_empty(replicas), omit_empty(slots),
              omit_empty(sharding))
};

struct RingsReply {
  uint64_t index = 0;
  std::vector<RingReply> pools{};

  JSON_FIELDS(index, pools)
};

struct MemberReply {
  std::string name{};
  uint64_t id = 0;
  std::string address{};
  std::string state{};  ///< the role or "leader", and remarks such as " (snapshot)"
  std::optional<uint64_t> applied{};
  std::optional<uint64_t> behind{};
  std::optional<double> last_contact{};
  std::optional<std::string> release{};
  std::optional<uint64_t> known_cluster_version{};
  std::string zone{};
  std::optional<double> down_seconds{};
  std::optional<uint64_t> epoch{};

  bool is_leader() const { return state.starts_with("leader"); }
  bool votes() const { return is_leader() || state.starts_with("voter"); }

  JSON_FIELDS(name, id, address, state, applied, behind, last_contact, release,
              known_cluster_version, zone, omit_empty(down_seconds), omit_empty(epoch))
};

struct MembersReply {
  uint64_t term = 0;
  uint64_t cluster_version = 0;
  std::vector<std::string> version_waits_for{};
  std::vector<MemberReply> members{};

  JSON_FIELDS(term, cluster_version, defaulted(version_waits_for), members)
};

/// The members are those of control::TimelineEvent.
struct EventReply {
  struct Client {
    std::string user{};
    std::string address{};

    JSON_FIELDS(user, address)
  };
  struct Loss {
    uint64_t number = 0;
    bool exact = false;
    std::vector<std::string> keys{};
    std::string file{};

    JSON_FIELDS(number, exact, keys, file)
  };

  uint64_t time_ms = 0;
  std::string kind{};
  std::string level{};
  std::string pool{};
  std::string backend{};
  std::string member{};
  std::vector<std::string> seen_by{};
  uint64_t epoch = 0;
  std::string text{};
  std::optional<uint64_t> count{};
  std::optional<Client> client{};
  std::optional<Loss> loss{};

  JSON_FIELDS(time_ms, kind, level, pool, backend, member, seen_by, epoch, text, omit_empty(count),
              omit_empty(client), flatten(loss))
};

struct TimelineReply {
  uint64_t now_ms = 0;
  uint64_t forgotten_until_ms = 0;
  std::vector<EventReply> events{};

  JSON_FIELDS(now_ms, forgotten_until_ms, events)
};

struct ReloadReply {
  bool ok = false;
  std::vector<std::string> changes{};        ///< one line for each change
  std::string diagnostics{};                 ///< warnings and errors about the file
  std::vector<std::string> other_members{};  ///< the names of those that do the same
  /// One line for each other member that takes no part in ReloadRequest::includes_members.
  std::vector<std::string> refusing_members{};
  std::vector<std::string> silent_members{};

  JSON_FIELDS(ok, changes, diagnostics, omit_empty(other_members), omit_empty(refusing_members),
              omit_empty(silent_members))
};

}  // namespace quorate::admin
