#include "proxy/client/keys/server.h"

#include <algorithm>
#include <array>

#include "backends/link/error_replies.h"
#include "backends/redis/events/keyspace_event.h"
#include "backends/redis/info.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/error.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/exit_code.h"

namespace quorate::keys {

namespace {

config::Protocol protocol_at(const Endpoint& endpoint) {
  return endpoint.is_memcached ? config::Protocol::kMemcached : config::Protocol::kRedis;
}

}  // namespace

bool may_pass(std::string_view error) {
  constexpr std::array<std::string_view, 11> kStarts = {"TRYAGAIN",
                                                        "CLUSTERDOWN",
                                                        "INDETERMINATE",
                                                        "ERR backend",
                                                        "LOADING",
                                                        "BUSY ",
                                                        "MASTERDOWN",
                                                        "READONLY",
                                                        "SERVER_ERROR backend",
                                                        "SERVER_ERROR INDETERMINATE",
                                                        "NOREPLICAS"};
  return std::ranges::any_of(kStarts, [&](std::string_view one) { return error.starts_with(one); });
}

client::BlockingClient& Server::connection() {
  if (!is_ready_ || unread_ != 0) connect();
  if (database_ != wanted_database_) {
    require(exchange(wire::encode_command({"SELECT", std::to_string(wanted_database_)})), "SELECT");
    database_ = wanted_database_;
  }
  if (!client_) lose();
  return *client_;
}

void Server::abandon(std::string_view error, std::string_view subject) {
  if (!client_ || !client_->ok()) lose();
  disconnect();
  refuse(error, subject);
}

void Server::send(std::string_view requests, size_t count) {
  connection();
  if (!endpoint_.is_memcached && !endpoint_.subscribes && has_old_login()) log_in_again();
  endpoint_.hides_misses ? write(redis::without_key_misses(requests)) : write(requests);
  unread_ = count;
}

void Server::send(const std::vector<Words>& commands) {
  std::string bytes;
  for (const Words& words : commands) append_words(bytes, words);
  send(bytes, commands.size());
}

Input& Server::next_reply() {
  if (unread_ != 0) --unread_;
  return input_;
}

RespTree Server::receive() {
  RespTree reply = next_reply().reply();
  if (reply.is_error() && (may_pass(reply.text) || reply.is_error("NOAUTH")))
    abandon(reply.text, "");  // a pool closes the connection after some errors
  return reply;
}

RespTree Server::receive_about(std::string_view key) {
  RespTree reply = receive();
  if (reply.is_error()) refuse(reply.text, named_key(key));
  return reply;
}

RespTree Server::ask(const Words& command) {
  send(std::vector<Words>{command});
  return receive();
}

RespTree Server::require(RespTree reply, std::string_view subject) const {
  if (reply.is_error()) refuse(reply.text, subject);
  return reply;
}

void Server::refuse(std::string_view error, std::string_view subject) const {
  std::string sentence = name() + ": ";
  if (!subject.empty()) sentence.append(subject).append(": ");
  sentence += printable(error.substr(0, error.find(", with args")));  // these may be a password
  const std::string summary = name() + " answers with " + std::string(link::public_part_of(error));
  if (may_pass(error)) throw TransientError(sentence, summary);
  const bool needs_login = error.starts_with("NOAUTH") || error.starts_with("NOPERM") ||
                           error.starts_with("CLIENT_ERROR unauthenticated");
  throw Error(needs_login ? sentence + " (" + endpoint_.login_advice + ")" : sentence, summary);
}

bool Server::has_input() const {
  return is_ready_ && client_ && (input_.has_bytes() || client_->has_input());
}

void Server::disconnect() {
  if (client_ && endpoint_.canceller) endpoint_.canceller->remove(client_->descriptor());
  client_.reset();
  is_ready_ = false;
}

void Server::connect() {
  disconnect();
  if (std::exchange(has_connected_, true) && endpoint_.connects_once) lose();
  if (endpoint_.renew_login) endpoint_.renew_login(endpoint_);
  login_ = {endpoint_.user, endpoint_.password};
  has_tls_ = static_cast<bool>(endpoint_.address.tls);
  auto& opened = client_.emplace(endpoint_.address, protocol_at(endpoint_), endpoint_.timeout);
  if (!opened.ok()) lose();
  if (endpoint_.canceller) endpoint_.canceller->add(opened.descriptor());
  opened.set_max_reply_bytes(endpoint_.max_value_bytes);
  const base::Instant end =
      endpoint_.lifetime ? common::monotonic_now() + *endpoint_.lifetime : base::kNever;
  const auto read = [this, end](std::string& bytes) {
    if (common::monotonic_now() > end) {
      disconnect();
      throw TransientError(name() + " answers too slowly");
    }
    if (client_) bytes += client_->receive_bytes(SIZE_MAX);
    if (!client_ || !client_->ok()) lose();
    return true;
  };
  input_ = Input(read, endpoint_.max_value_bytes);
  unread_ = 0;
  database_ = 0;
  if (!endpoint_.password.empty() || !endpoint_.user.empty()) log_in();
  if (!endpoint_.connection_name.empty()) {
    require(exchange(wire::encode_command({"HELLO", "2", "SETNAME", endpoint_.connection_name})),
            "HELLO");
  }
  if (endpoint_.is_no_touch) exchange(wire::encode_command({client_command(), "NO-TOUCH", "ON"}));
  if (endpoint_.is_raw) ask_for_stored_values();
  for (const std::string& event : endpoint_.hidden_events)
    require(exchange(wire::encode_command({"QUORATE", "HIDE", event})), "QUORATE HIDE");
  if (!endpoint_.run_id.empty()) {
    const RespTree info = require(exchange(wire::encode_command({"INFO", "server"})), "INFO");
    if (info_field(info.text, "run_id") != endpoint_.run_id) {
      throw Error(name() + " has restarted, and may have lost keys");
    }
  }
  is_ready_ = true;
}

void Server::lose() {
  const auto [kind, problem] =
      client_ ? client_->cause().value_or(base::Error()) : base::Error{.text = "not connected"};
  const bool has_bad_reply = client_ && client_->has_bad_reply();
  disconnect();
  if (has_bad_reply) throw Error(name() + ": " + problem);
  // Waiting does not repair a certificate.
  if (!endpoint_.tls_advice.empty() && base::tells_of(problem, base::ErrorKind::kTlsCertificate))
    throw Error(name() + ": " + problem + endpoint_.tls_advice, kExitUnreachable);
  // With close_on_failure, a pool does not say that its backend has failed.
  const bool is_closed_by_pool = endpoint_.is_pool && kind == base::ErrorKind::kClosed;
  const char* hint = is_closed_by_pool ? " (a server may be down: see `quorate status`)" : "";
  throw TransientError(name() + ": " + problem + hint, kExitUnreachable);
}

void Server::log_in() {
  const bool needs_user = endpoint_.is_memcached && endpoint_.user.empty();
  const std::string request = client::login_request(
      protocol_at(endpoint_), needs_user ? "default" : endpoint_.user, endpoint_.password);
  if (endpoint_.is_memcached) return require_line(request, "STORED", "login");
  require(exchange(request), "AUTH");
}

bool Server::has_old_login() {
  if (!endpoint_.renew_login || common::monotonic_now() < next_look_at_login_) return false;
  next_look_at_login_ = common::monotonic_now() + std::chrono::milliseconds(200);
  endpoint_.renew_login(endpoint_);
  return !endpoint_.password.empty() && login_ != std::pair(endpoint_.user, endpoint_.password);
}

/// After a refusal, the connection keeps its login.
void Server::log_in_again() {
  if (endpoint_.address.tls && !has_tls_) return;  // the password must not travel in plain text
  const std::string request =
      client::login_request(config::Protocol::kRedis, endpoint_.user, endpoint_.password);
  if (exchange(request).is_ok()) login_ = {endpoint_.user, endpoint_.password};
}

void Server::ask_for_stored_values() {
  if (endpoint_.is_memcached) return require_line(raw_command(endpoint_), "OK", "QUORATE RAW");
  write(raw_command(endpoint_));
  if (const RespTree reply = input_.reply(); !reply.is_ok()) refuse(reply.summary(), "QUORATE RAW");
}

void Server::require_line(std::string_view request, std::string_view line,
                          std::string_view subject) {
  write(request);
  if (const std::string reply = input_.line(); reply != line) refuse(reply, subject);
}

void Server::write(std::string_view bytes) {
  if (client_) client_->send(bytes);
  if (!client_ || !client_->ok()) lose();
}

RespTree Server::exchange(std::string_view command) {
  write(command);
  return receive();
}

std::string raw_command(const Endpoint& endpoint) {
  return endpoint.is_memcached ? "QUORATE RAW\r\n" : wire::encode_command({"QUORATE", "RAW"});
}

std::string info_field(std::string_view info, std::string_view name) {
  return std::string(redis::Info(info)[name]);
}

}  // namespace quorate::keys
