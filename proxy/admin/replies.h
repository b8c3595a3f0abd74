// The fields that the replies of the admin port have in every release. The command line reads each
// reply into its type before it uses the reply. Other fields are ignored, so a release may add
// some.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include <nlohmann/json.hpp>

namespace quorate::admin {

struct BackendReply {
  std::string name;
  std::string address;
  std::string state;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(BackendReply, name, address, state)

struct PoolReply {
  std::string name;
  std::string protocol;
  uint64_t epoch = 0;
  std::vector<BackendReply> backends;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(PoolReply, name, protocol, epoch, backends)

struct ClusterReply {
  std::string role;
  uint64_t applied = 0;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ClusterReply, role, applied)

struct StatusReply {
  ClusterReply cluster;
  std::vector<PoolReply> pools;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(StatusReply, cluster, pools)

struct MemberReply {
  std::string name;
  std::string address;
  std::string state;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(MemberReply, name, address, state)

struct MembersReply {
  std::vector<MemberReply> members;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(MembersReply, members)

struct ChangeReply {
  bool ok = false;
  std::string what;
  std::vector<std::string> consequences;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ChangeReply, ok, what, consequences)

struct ReloadReply {
  bool ok = false;
  std::vector<std::string> changes;
  std::string diagnostics;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(ReloadReply, ok, changes, diagnostics)

struct UpgradeReply {
  uint64_t new_pid = 0;
  std::string new_release;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(UpgradeReply, new_pid, new_release)

struct DrillsReply {
  std::vector<nlohmann::json> drills;
};
NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE(DrillsReply, drills)

}  // namespace quorate::admin
