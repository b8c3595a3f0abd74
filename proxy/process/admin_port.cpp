#include "proxy/process/admin_port.h"

#include <cerrno>
#include <utility>

#include "proxy/admin/tls_note.h"
#include "proxy/common/log.h"
#include "proxy/config/text_of.h"
#include "proxy/member/random.h"
#include "proxy/process/listeners.h"

namespace quorate::process {

std::optional<std::string> AdminPort::bind() {
  if (settings_.admin.listen) {
    const common::ListenSpec spec = admin_spec(settings_.admin);
    const auto opened = sockets_.open(spec, 1);
    if (!opened.ok()) return opened.error();
    socket_ = opened.value();
    key_ = spec.key;
  }
  incident_tracker_.set_admin_port(port());
  return std::nullopt;
}

std::optional<std::string> AdminPort::serve() {
  if (socket_ == nullptr) return std::nullopt;
  if (port() == inherited_port_) {
    token_ = {inherited_token_, admin::lock_token(port())};
  } else if (auto acquired = admin::acquire_token(port())) {
    token_ = std::move(acquired).value();
  } else {
    // Without a token file, the admin port still serves its pages but accepts no change.
    common::log_warn("no token for the admin port", {{"why", acquired.error()}});
    token_ = {member::random_hex(64)};
  }
  if (!server_) server_.emplace(loop_, buffer_, api_);
  apply_tls();
  const int status = server_->listen(socket_->copy());
  if (status == 0) return std::nullopt;
  return uv_strerror(status);
}

void AdminPort::on_tick(const control::Tick&) {
  if (former_port_ != 0 && admin::remove_token(former_port_)) former_port_ = 0;
}

void AdminPort::close() {
  if (server_) server_->close();
  token_.lock = {};
  if (socket_ != nullptr && port() != inherited_port_) admin::remove_token(port());
}

std::optional<std::string> AdminPort::prepare(const config::AdminSettings& next, bool is_dry_run) {
  if (config::text_of(next.listen) == config::text_of(settings_.admin.listen)) return std::nullopt;
  move_ = Move{};
  if (!next.listen) return std::nullopt;
  common::ListenSpec spec = admin_spec(next);
  if (socket_ != nullptr) spec.leaving = {key_};
  int error = EADDRINUSE;
  if (!sockets_.is_open(spec.key)) {
    const auto opened = sockets_.open(spec, 1);
    if (!opened.ok()) return opened.error() + " (admin.listen)";
    move_ = Move{opened.value(), spec.key};
    // The server sets the real backlog.
    error = is_dry_run || move_->socket->is_replacement() ? 0 : move_->socket->listen(1);
  }
  if (error == 0) return std::nullopt;
  return common::cannot_listen(spec, error) + " (admin.listen)";
}

void AdminPort::commit() {
  if (!move_) {
    if (socket_ != nullptr) apply_tls();
    return;
  }
  if (socket_ != nullptr) {
    server_->stop_listening();
    token_.lock = {};
    admin::remove_token(port());
    sockets_.close(key_);
  }
  socket_ = move_->socket;
  key_ = move_->key;
  move_.reset();
  incident_tracker_.set_admin_port(port());
  if (const auto why = serve()) {
    common::log_error("cannot listen",
                      {{"address", admin_spec(settings_.admin).text}, {"why", *why}});
  }
}

void AdminPort::abandon() {
  if (move_ && move_->socket != nullptr) sockets_.close(move_->key);
  move_.reset();
}

void AdminPort::begin_takeover(uint16_t port, std::string token) {
  inherited_port_ = port;
  inherited_token_ = std::move(token);
}

void AdminPort::end_takeover() {
  const uint16_t former = std::exchange(inherited_port_, uint16_t{0});
  if (former != port()) former_port_ = former;
}

void AdminPort::hand_over() {
  if (socket_ == nullptr) return;
  server_->wind_down();
  socket_ = nullptr;  // so the token file stays
  token_.lock = {};
  sockets_.close(key_);
}

void AdminPort::apply_tls() {
  server_->set_tls(settings_.admin.tls);
  const auto why = admin::leave_tls_note(port(), settings_, config_file_);
  if (why) {
    common::log_warn("commands will need --cacert for the admin port", {{"why", *why}});
  }
}

}  // namespace quorate::process
