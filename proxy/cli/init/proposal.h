// Proposal: the pool that `quorate init` proposes for the servers that it has seen. Pure.
//
// A proposal neither hides nor overwrites a key. So keys never get a ring that they did not have,
// and only an empty server, or a copy of the primary, becomes a replica.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "consensus/base/result.h"
#include "proxy/config/login.h"
#include "proxy/control/inspection/server_facts.h"

namespace quorate::cli {

using control::MonitoredPrimary;
using control::ServerKind;

struct SurveyedServer : control::ServerFacts {
  config::Address address{};
  config::Login login{};
  bool has_sentinel = false;
  bool has_low_busy_threshold = false;
  bool may_rename_commands = false;  ///< it lacks one of redis::kRenamable
  /// The ACL users that are on, or nullopt if the server does not list them.
  std::optional<std::vector<std::string>> users = std::vector<std::string>();
  std::string marked{};  ///< whose data the mark of a cluster names; empty without a mark
};

struct Proposal {
  config::Protocol protocol = config::Protocol::kRedis;
  config::Consistency consistency = config::Consistency::kNone;
  config::Discovery discovery = config::Discovery::kNone;
  std::string sentinel_name{};
  /// The entries of `backends`. Each list is a shard, with its primary first, or else one server.
  std::vector<std::vector<SurveyedServer>> nodes{};
  config::Login login{};  ///< of the servers that have the keys; clients get the same password
  std::string summary{};  ///< one sentence: what the pool does
  std::vector<std::string> notes{};
};

/// Returns the proposal, or why there is no safe one. `servers` also has the primaries and replicas
/// that the given servers have named. `sentinel_name` is the primary that Sentinels are asked for.
base::Result<Proposal, std::string> propose_pool(const std::vector<SurveyedServer>& servers,
                                                 std::optional<config::Consistency> wanted,
                                                 const std::string& sentinel_name = {});

/// Returns a note for the users of `servers` that could not log in to the proposed pool, and one
/// for the servers that do not list theirs.
std::vector<std::string> notes_on_users(const std::vector<SurveyedServer>& servers,
                                        const Proposal& proposal);

}  // namespace quorate::cli
