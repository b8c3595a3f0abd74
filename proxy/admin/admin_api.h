// AdminApi: what the admin port answers.
//
//   GET  /livez            the process runs
//   GET  /readyz           it serves: 200, or 503; with ?verbose, why
//   GET  /metrics          Prometheus text
//   GET  /api/v1/status    pools and backends, as JSON
//   GET  /api/v1/members   the group's members, as its leader sees them
//   GET  /api/v1/ring      what every pool's ring is made of, and its epoch
//   POST /api/v1/change    what an operator wants changed (process/operator_command.h); needs the
//                          token; 503: no leader, 504: nobody knows whether it was done
//   POST /api/v1/strays    counts or deletes strays (process/stray_job.h); needs the token
//   POST /api/v1/reload    reads the configuration again; needs the token
//   POST /api/v1/unpause   ends CLIENT PAUSE in the pool that the body names; needs the token
#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "proxy/admin/gate.h"
#include "proxy/admin/http_server.h"

namespace quorate::admin {

struct Readiness {
  bool ready = false;
  std::vector<std::string> lines;  ///< "[+]pool cache: 3 of 3 backends answer"
};

struct ReloadOutcome {
  bool ok = false;
  std::vector<std::string> changes;  ///< one line each; empty: nothing changed
  std::string diagnostics;           ///< warnings, or what is wrong with the file
};

/// What the process behind the port can do. Called on the control thread.
class Operations {
 public:
  virtual ~Operations() = default;
  virtual Readiness readiness() = 0;
  virtual void metrics(std::function<void(std::string)> answer) = 0;
  virtual void status(std::function<void(std::string json)> answer) = 0;
  virtual void members(std::function<void(std::string json)> answer) = 0;
  virtual std::string ring() = 0;
  /// Returns the HTTP status and JSON.
  virtual std::pair<int, std::string> strays(const std::string& body) = 0;
  virtual void change(const std::string& body,
                      std::function<void(int status, std::string json)> answer) = 0;
  virtual ReloadOutcome reload() = 0;
  /// Ends CLIENT PAUSE in the pool `name`; empty: in all. Returns false if there is no such pool.
  virtual bool unpause(const std::string& name) = 0;
};

Handler make_admin_api(Operations& operations, Gate& gate, std::string token);

}  // namespace quorate::admin
