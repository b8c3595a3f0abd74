// AdminPort: the socket, the token file and the HTTP server of the admin port, from the start
// through reloads and upgrades. The routes are in admin_api.h. A component of Process.
#pragma once

#include <uv.h>

#include <cstdint>
#include <optional>
#include <string>

#include "proxy/admin/http_server.h"
#include "proxy/admin/token.h"
#include "proxy/common/listening_sockets.h"
#include "proxy/control/incidents/io/incident_tracker.h"
#include "proxy/control/io/component.h"

namespace quorate::process {

struct AdminPortDependencies {
  uv_loop_t* loop_;
  io::ReadBuffer& buffer_;
  const config::Settings& settings_;
  const std::string& config_file_;
  common::ListeningSockets& sockets_;
  control::IncidentTracker& incident_tracker_;
  const admin::Handler& api_;
};

class AdminPort final : public control::Component, AdminPortDependencies {
 public:
  explicit AdminPort(const AdminPortDependencies& dependencies)
      : AdminPortDependencies(dependencies) {}

  /// These two return an error text, or nullopt. They do nothing if the port is turned off.
  std::optional<std::string> bind();
  std::optional<std::string> serve();
  void on_tick(const control::Tick&) override;
  void close() override;

  /// Returns 0 if the port is turned off.
  uint16_t port() const { return socket_ != nullptr ? socket_->port() : uint16_t{0}; }
  const std::string& token() const { return token_.text; }

  // A reload has two steps, as in Listeners.
  /// Returns an error text, or nullopt. Opens the socket of another address. commit() or abandon()
  /// must follow in both cases.
  std::optional<std::string> prepare(const config::AdminSettings& next, bool is_dry_run);
  /// Open connections stay. REQUIRES: the settings are the new ones.
  void commit();
  void abandon();

  // The new process of an upgrade.
  /// Until end_takeover(), the token file of `port` belongs to the old process, and its token stays
  /// in use.
  void begin_takeover(uint16_t port, std::string token);
  void end_takeover();

  // The old process.
  /// Leaves the socket and the token file to the new process, and answers the last requests.
  void hand_over();
  bool is_unused() const { return !server_ || server_->is_unused(); }

 private:
  struct Move {
    const common::ListeningSocket* socket = nullptr;  ///< nullptr turns the port off
    std::string key{};
  };

  void apply_tls();

  const common::ListeningSocket* socket_ = nullptr;
  std::string key_;  ///< of socket_
  admin::Token token_;
  std::optional<Move> move_;     ///< between prepare() and commit(), if the address changes
  uint16_t inherited_port_ = 0;  ///< of the old process, during a takeover
  std::string inherited_token_;
  uint16_t former_port_ = 0;  ///< its token file goes when the old process has unlocked it
  std::optional<admin::HttpServer> server_;
};

}  // namespace quorate::process
