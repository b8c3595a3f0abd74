// The routes of the admin port. Every POST needs the token (token.h), and is audited (audit.h).
// A GET shows the names of keys only with the token (client_data.h). An operator's certificate
// counts as the token (access_control.h).
//
//   GET  /                 the page, whose other files are below /page/ (page/files.h)
//   GET  /drills/N.html    the report of a drill, as a page
//   GET  /livez            200 while the process runs
//   GET  /readyz           200 if the proxy is ready, else 503; ?verbose adds the reasons
//   GET  /metrics          Prometheus text; ?full has all details also with many backends
//   GET  /api/v1/status    pools and backends, as JSON
//   GET  /api/v1/members   the group's members, as its leader sees them
//   GET  /api/v1/timeline  what this proxy has seen happen; ?since_ms=N leaves older events out
//   GET  /api/v1/ring      the nodes and the epoch of every pool's ring
//   GET  /api/v1/where     ?pool=&key=: the servers of a key, and its fate if one of them dies
//   GET  /api/v1/shares    ?pool=: the share of the keys that each node of the ring holds
//   GET  /api/v1/history   requests, errors and p99 of each pool in the last ten minutes
//   GET  /api/v1/top       stats by backend and command; with the token also hot and large keys.
//                          Stats are those of all proxies; ?scope=local has only this one
//   GET  /api/v1/server    ?pool=&backend=: a server's memory, keys, replication and history
//   GET  /api/v1/slowlog   ?pool=&count=: slow commands; with the token also their keys and clients
//   GET  /api/v1/export    the agreed pools as TOML; ?pool= selects one
//   GET  /api/v1/config    the running configuration as TOML, without secrets; needs the token
//   GET  /api/v1/map       the encoded cluster map, for `quorate apply`; needs the token
//   GET  /api/v1/limits    the limits of the process and its machine, as text; needs the token
//   POST /api/v1/change    runs an operator's command (control/changes/operator_request.h);
//                          503 means no leader, 504 an unknown outcome
//   POST /api/v1/drill     begins, feeds and ends a drill (drill/api/io/drill_api.h)
//        /api/v1/drills    the reports of drills, and /api/v1/drill/observations (drill_routes.h)
//   POST /api/v1/orphans   counts or deletes orphaned keys (control/api/io/orphan_job.h)
//   POST /api/v1/reload    reloads the configuration; /api/v1/reload/check changes nothing
//   POST /api/v1/upgrade   starts the new program; the body is empty, or a timeout in milliseconds
//   POST /api/v1/unpause   ends CLIENT PAUSE in the pool that the body names
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/admin/access_control.h"
#include "proxy/admin/audit.h"
#include "proxy/admin/drill_routes.h"
#include "proxy/admin/http_server.h"

namespace quorate::admin {

struct Readiness {
  bool ready = false;
  std::vector<std::string> lines;  ///< "[+]pool cache: 3 of 3 backends answer"
};

// The body of a reload has one of these words for each flag.
inline constexpr const char* kAllowHiddenKeys = "allow-hidden-keys";
inline constexpr const char* kForcePolicies = "force";

struct ReloadRequest {
  bool is_dry_run = false;
  bool allows_hidden_keys = false;  ///< new pools start even if they hide keys
  bool force = false;               ///< see control::refusal_for_policies()
};

struct ReloadOutcome {
  bool ok = false;
  std::vector<std::string> changes;  ///< one line for each change
  std::string diagnostics;           ///< warnings and errors about the file
};

/// The source of the GET routes. Called on the control thread.
class Pages {
 public:
  virtual ~Pages() = default;
  virtual Readiness readiness() = 0;
  virtual void metrics(bool is_full, std::function<void(std::string)> answer) = 0;
  virtual void status(bool shows_client_data, std::function<void(std::string json)> answer) = 0;
  virtual void members(std::function<void(std::string json)> answer) = 0;
  virtual std::string ring() = 0;
  virtual void history(std::function<void(std::string json)> answer) = 0;
  virtual void top(bool with_keys, bool is_local, std::function<void(std::string json)> answer) = 0;
  /// Answers "" if the pool has no backend with this name or address.
  virtual void server(const std::string& pool, const std::string& backend,
                      std::function<void(std::string json)> answer) = 0;
  /// These two return nullopt if the pool is unknown.
  virtual std::optional<std::string> where(std::string_view pool, std::string_view key) = 0;
  virtual std::optional<std::string> shares(std::string_view pool) = 0;
  virtual std::string timeline(uint64_t since_ms) = 0;
  /// Returns nullopt if the pool is unknown. An empty `pool` means all pools.
  virtual std::optional<std::string> agreed_pools(std::string_view pool) = 0;
  /// Takes `pool` in the same way.
  virtual std::optional<std::string> slowlog(std::string_view pool, size_t count,
                                             bool with_client_data) = 0;
  virtual std::string configuration() = 0;
  virtual std::string encoded_map() = 0;
  virtual std::string limits() = 0;
};

/// The target of the POST routes. Called on the control thread.
class Commands {
 public:
  virtual ~Commands() = default;
  /// Returns the HTTP status and JSON.
  virtual std::pair<int, std::string> orphans(const std::string& body) = 0;
  virtual void change(const std::string& body,
                      std::function<void(int status, std::string json)> answer) = 0;
  virtual void order_drill(const std::string& body,
                           std::function<void(int status, std::string json)> answer) = 0;
  virtual Drills& drills() = 0;
  /// Answers when all workers use the new configuration.
  virtual void reload(ReloadRequest request, std::function<void(ReloadOutcome)> answer) = 0;
  virtual void begin_upgrade(const std::string& body,
                             std::function<void(int status, std::string json)> answer) = 0;
  /// Returns false if the pool is unknown. Ends CLIENT PAUSE; an empty `name` means all pools.
  virtual bool unpause(const std::string& name) = 0;
  virtual void audit(const AuditRecord& record) = 0;
};

/// All arguments must outlive the handler. The token may change meanwhile.
Handler make_admin_api(Pages& pages, Commands& commands, AccessControl& access,
                       const std::string& token);

}  // namespace quorate::admin
