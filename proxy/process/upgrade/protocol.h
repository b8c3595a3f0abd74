// The messages between the two processes of an upgrade, and their encoding. Pure.
//
//   old process                                   new process
//   starts the program ─────────────────────────► reads its configuration
//                      ◄───────── Hello ─────────
//                      ─ Socket…, ErrorOutput, Offer ─►  starts, but accepts no connection
//                      ◄─────── Subscribed ───────
//                      ◄───── Waiting…, Ready ───
//                      ──── Script…, Commit ────► accepts connections
//   stops accepting    ◄──────── Serving ────────
//                      ─ Script…, MovedClient… ─►
//                      ◄── Received…, Expects… ──
//                      ─────── Withdrawn… ──────►
//
// Until Serving, the old process can kill the new one and go on. The encoding of Hello never
// changes. Any other change needs a new kFormat, and a program reads the formats of older releases.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "consensus/base/decode_error.h"
#include "consensus/base/limits.h"
#include "consensus/base/result.h"
#include "proxy/session/moved_client.h"

namespace quorate::process::upgrade {

/// Format 2 adds the clients with MovedClient::has_state(), Expects and Withdrawn. A program that
/// reads only format 1 gets none of them.
inline constexpr uint16_t kFormat = 2;
inline constexpr uint16_t kOldestFormat = 1;
inline constexpr size_t kMaxMessageBytes = 32 * limits::kMiB;

struct Hello {
  uint16_t oldest_format = kOldestFormat;  ///< the formats that the new program reads
  uint16_t newest_format = kFormat;
  uint32_t pid = 0;
  std::string release;
};
/// Comes with a listening socket; see common::ListeningSockets::Entry.
struct Socket {
  std::string key;
  bool is_lent = false;  ///< the service manager owns the socket's file
};
/// Comes with the standard error of the old process.
struct ErrorOutput {};
struct Offer {
  /// The cursors of SCAN have the ids of backends; see control::backend_ids_of().
  struct Backend {
    std::string name;
    uint32_t id = 0;
  };
  uint16_t admin_port = 0;  ///< 0 without an admin port
  std::string token;
  /// What is not ready in the old process, such as "pool cache". All else must become ready.
  std::vector<std::string> unready;
  std::vector<std::string> answering;  ///< the pools in which a backend answers the old process
  bool has_log = false;                ///< the old process has the data_dir of a member
  /// Without a cluster: the encoded map, and the encoded DefinePool of each pool in the old file.
  std::string map;
  std::vector<std::string> seeds;
  std::vector<std::string> dns_seeds;  ///< of the pools with resolve = "all", before the lookup
  std::vector<Backend> backends;
};
/// The new process receives the maps of its cluster, or has none.
struct Subscribed {};
/// Why the new process is not ready yet.
struct Waiting {
  std::string reason;
};
struct Ready {
  std::vector<std::string> warnings;
};
struct Script {
  std::string pool;
  std::string body;
};
struct Commit {
  /// A CLIENT PAUSE that has not ended.
  struct Pause {
    std::string pool;
    uint64_t left_ms = 0;
    bool writes_only = false;
  };
  uint64_t next_client_id = 0;
  std::vector<Pause> pauses;
  bool has_been_ready = false;  ///< the old process has answered /readyz with 200
};
struct Serving {};
/// One MovedClient has arrived.
struct Received {};
/// Comes before the Offer, and only from a proxy that others list: see group::Readiness.
struct ReadySince {
  uint64_t time_ms = 0;
};
/// Comes before the Commit, from cluster version 4 on: see control::MinimumStages::encode().
struct Stages {
  std::string encoded;
};
/// Comes before the Offer, from cluster version 4 on: see control::databases_of().
struct Databases {
  std::string text;
};
/// Comes before the Commit, from cluster version 4 on: see control::encode_workload().
struct Workloads {
  std::string encoded;
};
/// The answer to the announcement of a subscriber.
struct Expects {
  uint64_t client_id = 0;
  bool is_subscribed = false;
};
/// An announced subscriber will not come.
struct Withdrawn {
  uint64_t client_id = 0;
};

using Message = std::variant<Hello, Socket, ErrorOutput, Offer, Subscribed, Waiting, Ready, Script,
                             Commit, Serving, session::MovedClient, Received, ReadySince, Stages,
                             Databases, Workloads, Expects, Withdrawn>;

std::string encode(const Message& message);
base::Result<Message, base::DecodeError> decode(std::string_view bytes);

}  // namespace quorate::process::upgrade
