#include "proxy/client/keys/server.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <chrono>

#include "proxy/client/keys/error.h"
#include "proxy/exit_code.h"

namespace quorate::keys {

namespace {

constexpr std::chrono::seconds kLongestSilence{60};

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

}  // namespace

void Server::send(std::string_view requests, size_t count) {
  if (!is_ready_ || unread_ != 0) connect();
  if (database_ != wanted_database_) {
    require(exchange({"SELECT", std::to_string(wanted_database_)}), "SELECT");
    database_ = wanted_database_;
  }
  write(requests);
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

Reply Server::receive() {
  Reply reply = next_reply().reply();
  if (reply.is_error() && (may_pass(reply.text) || reply.text.starts_with("NOAUTH"))) {
    disconnect();  // a pool closes the connection after some errors
    refuse(reply.text, "");
  }
  return reply;
}

Reply Server::ask(const Words& command) {
  send(std::vector<Words>{command});
  return receive();
}

Reply Server::require(Reply reply, std::string_view subject) const {
  if (reply.is_error()) refuse(reply.text, subject);
  return reply;
}

void Server::refuse(std::string_view error, std::string_view subject) const {
  std::string sentence = name() + ": ";
  if (!subject.empty()) sentence.append(subject).append(": ");
  sentence += printable(error.substr(0, error.find(", with args")));  // these may be a password
  if (may_pass(error)) throw TransientError(sentence);
  const bool needs_login = error.starts_with("NOAUTH") || error.starts_with("NOPERM") ||
                           error.starts_with("CLIENT_ERROR unauthenticated");
  throw Error(needs_login ? sentence + " (" + endpoint_.login_advice + ")" : sentence);
}

bool Server::has_input() const {
  return is_ready_ && socket_ && (input_.has_bytes() || socket_->has_input());
}

void Server::disconnect() {
  socket_.reset();
  is_ready_ = false;
}

void Server::connect() {
  disconnect();
  auto connected = client::BlockingSocket::connect(endpoint_.address, kLongestSilence);
  if (!connected) lose(connected.error());
  socket_.emplace(std::move(connected).value());
  input_ = Input(
      [this](std::string& bytes) {
        const std::string problem = socket_ ? socket_->receive_more(bytes) : "not connected";
        if (!problem.empty()) lose(problem);
        return true;
      },
      endpoint_.max_value_bytes);
  unread_ = 0;
  database_ = 0;
  if (!endpoint_.password.empty() || !endpoint_.user.empty()) log_in();
  if (!endpoint_.run_id.empty() && info_field(require(exchange({"INFO", "server"}), "INFO").text,
                                              "run_id") != endpoint_.run_id) {
    throw Error(name() + " has restarted, and may have lost keys");
  }
  is_ready_ = true;
}

void Server::lose(const std::string& problem) {
  disconnect();
  const std::string advised = endpoint_.with_tls_advice(problem);
  // Waiting does not repair a certificate.
  if (advised != problem) throw Error(name() + ": " + advised, kExitUnreachable);
  throw TransientError(name() + ": " + problem, kExitUnreachable);
}

void Server::log_in() {
  const std::string& user = endpoint_.user;
  if (!endpoint_.is_memcached) {
    const std::string& password = endpoint_.password;
    require(exchange(user.empty() ? Words{"AUTH", password} : Words{"AUTH", user, password}),
            "AUTH");
    return;
  }
  const std::string login = (user.empty() ? "default" : user) + " " + endpoint_.password;
  write(fmt::format("set login 0 0 {}\r\n{}\r\n", login.size(), login));
  if (const std::string reply = input_.line(); reply != "STORED") refuse(reply, "login");
}

void Server::write(std::string_view bytes) {
  const std::string problem = socket_ ? socket_->send(bytes) : "not connected";
  if (!problem.empty()) lose(problem);
}

Reply Server::exchange(const Words& command) {
  std::string bytes;
  append_words(bytes, command);
  write(bytes);
  return receive();
}

std::string info_field(std::string_view info, std::string_view name) {
  const std::string start = "\n" + std::string(name) + ":";
  const size_t found = info.find(start);
  if (found == std::string_view::npos) return {};
  info.remove_prefix(found + start.size());
  return std::string(info.substr(0, info.find('\r')));
}

}  // namespace quorate::keys
