// The replies of the admin port. The proxy writes each of them, and the command line reads it, by
// the same struct (json_fields.h). The status and the traffic have files of their own.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

#include "consensus/base/result.h"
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

  JSON_FIELDS(name, epoch, hash, distribution, hash_tag, points, omit_empty(prefixes),
              named("members", nodes), omit_empty(replicas), omit_empty(slots))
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
  std::string state{};
  std::optional<uint64_t> applied{};
  std::optional<uint64_t> behind{};
  std::optional<double> last_contact{};
  std::optional<std::string> release{};
  std::optional<uint64_t> known_cluster_version{};
  std::string zone{};
  std::optional<double> down_seconds{};
  std::optional<uint64_t> epoch{};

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

struct ChangeReply {
  bool ok = false;
  std::string what{};
  std::vector<std::string> consequences{};
  std::string pool{};
  uint64_t index = 0;
  uint64_t epoch = 0;

  JSON_FIELDS(ok, what, consequences, omit_empty(pool), omit_empty(index), omit_empty(epoch))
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

  JSON_FIELDS(address, keys, orphans, returning, leaving, deleted, partial, problem)
};

struct SweepReply {
  bool ok = false;
  uint64_t id = 0;
  std::string pool{};
  bool done = false;
  std::optional<std::vector<SweptServerReply>> servers{};

  JSON_FIELDS(ok, id, pool, done, omit_empty(servers))
};

struct ReloadReply {
  bool ok = false;
  std::vector<std::string> changes{};
  std::string diagnostics{};

  JSON_FIELDS(ok, changes, diagnostics)
};

struct UpgradeReply {
  uint64_t old_pid = 0;
  std::string old_release{};
  uint64_t new_pid = 0;
  std::string new_release{};
  uint64_t clients_moved = 0;
  uint64_t clients_staying = 0;

  JSON_FIELDS(old_pid, old_release, new_pid, new_release, clients_moved, clients_staying)
};

struct DrillReply {
  uint64_t number = 0;
  std::string verdict{};
  std::string title{};
  std::string by{};

  JSON_FIELDS(number, verdict, defaulted(title), defaulted(by))
};

struct DrillsReply {
  std::vector<DrillReply> drills{};

  JSON_FIELDS(drills)
};

/// Returns the reply, or which field is missing or has another type.
template <class Reply>
base::Result<Reply, std::string> read_reply(const nlohmann::ordered_json& json) {
  return common::read_json<Reply>(json.dump());
}

template <class Reply>
nlohmann::ordered_json json_of(const Reply& reply) {
  return nlohmann::ordered_json::parse(common::write_json(reply));
}

}  // namespace quorate::admin
