// Server: a pool or a Redis server whose keys are copied. It opens a BlockingClient and logs in on
// demand, so a step that has failed can simply be repeated, and it throws each failure as an Error.
// Replies stream through an Input, so a large value is in memory only once.
#pragma once

#include <sys/socket.h>

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/client/blocking_client.h"
#include "proxy/client/keys/input.h"
#include "proxy/client/keys/record.h"
#include "proxy/config/settings.h"

namespace quorate::keys {

/// Lets one thread end the blocking calls that another thread makes on its Servers.
class Canceller {
 public:
  /// Shuts down every socket that is added now or later. Any thread may call it.
  void cancel() {
    const std::lock_guard lock(mutex_);
    is_cancelled_ = true;
    for (const int descriptor : descriptors_) ::shutdown(descriptor, SHUT_RDWR);
  }
  bool is_cancelled() const {
    const std::lock_guard lock(mutex_);
    return is_cancelled_;
  }

  void add(int descriptor) {
    const std::lock_guard lock(mutex_);
    descriptors_.insert(descriptor);
    if (is_cancelled_) ::shutdown(descriptor, SHUT_RDWR);
  }
  /// Must precede the close of the socket, because its number may then go to another one.
  void remove(int descriptor) {
    const std::lock_guard lock(mutex_);
    descriptors_.erase(descriptor);
  }

 private:
  mutable std::mutex mutex_;
  bool is_cancelled_ = false;
  std::set<int> descriptors_;
};

struct Endpoint {
  std::string name;  ///< for messages: "pool sessions", or an address
  config::Address address;
  std::string user;
  std::string password;
  std::string login_advice;  ///< how the operator gives a password
  /// Follows a problem with a certificate. If it is empty, such a problem counts as transient.
  std::string tls_advice{};
  uint64_t max_value_bytes = 0;  ///< see Input
  bool is_pool = false;
  bool is_memcached = false;
  bool is_quorum = false;
  bool is_byzantine = false;  ///< has only strings and no MULTI, and one server may spoil its INFO
  bool is_raw = false;  ///< each connection begins with QUORATE RAW, and so sees stored values
  bool has_mixed_versions = false;  ///< one server may know a command that another lacks
  /// If set, a Redis with another run_id is refused: it has restarted, and may have lost its keys.
  std::string run_id;
  base::Duration timeout = std::chrono::seconds(60);  ///< the longest silence of the server
  std::optional<base::Duration> lifetime{};  ///< a connection reads nothing after this time
  /// If set, a lost connection stays lost. Whoever ends it can then be sure that nothing follows.
  bool connects_once = false;
  /// Reads do not count as uses of a key, if the server has CLIENT NO-TOUCH (Redis 7.2).
  bool is_no_touch = false;
  bool hides_misses = false;  ///< the read of a missing key makes no `keymiss` event
  Words hidden_events{};      ///< each connection to a pool begins with QUORATE HIDE for these
  std::string connection_name{};
  std::string client_command = "CLIENT";  ///< differs after `rename-command`
  std::shared_ptr<Canceller> canceller{};
  /// Sets the present user, password and TLS settings. An open connection to a Redis then sends
  /// AUTH before other requests, so a MULTI must be sent together with its EXEC. May be empty.
  std::function<void(Endpoint&)> renew_login{};
  bool subscribes = false;  ///< the connection cannot send AUTH
};

class Server {
 public:
  explicit Server(Endpoint endpoint) : endpoint_(std::move(endpoint)) {}
  ~Server() { disconnect(); }
  Server(const Server&) = delete;
  Server& operator=(const Server&) = delete;

  const std::string& name() const { return endpoint_.name; }
  bool is_byzantine() const { return endpoint_.is_byzantine; }
  const std::string& client_command() const { return endpoint_.client_command; }
  /// See Endpoint::hides_misses.
  void hide_misses() { endpoint_.hides_misses = true; }
  /// Chooses the database of the following commands.
  void use(uint32_t database) { wanted_database_ = database; }

  /// Sends `count` requests. If earlier replies were left unread, a new connection is used.
  void send(std::string_view requests, size_t count);
  void send(const std::vector<Words>& commands);
  /// Returns the input, from which the caller must take exactly one reply.
  Input& next_reply();
  /// Returns the next Redis reply, which may be a permanent error.
  RespTree receive();
  RespTree ask(const Words& command);
  /// Returns the next Redis reply, which is about `key`. Throws if it is an error.
  RespTree receive_about(std::string_view key);
  /// Returns `reply`, or throws if it is an error. `subject` names the command or the key.
  RespTree require(RespTree reply, std::string_view subject) const;
  /// Throws the Error for an error reply of either protocol.
  [[noreturn]] void refuse(std::string_view error, std::string_view subject) const;

  /// Returns the connection, logged in and in its database, for the functions of listing.h.
  client::BlockingClient& connection();
  /// Like refuse(), for a reply behind which the connection is of no use, or has failed.
  [[noreturn]] void abandon(std::string_view error, std::string_view subject);

  bool has_input() const;
  void disconnect();
  /// Returns true if Endpoint::renew_login has another login than the open connection. It looks
  /// only five times a second, because the server may refuse that login for a while.
  bool has_old_login();

 private:
  void connect();
  /// Throws the Error for a connection that has ended.
  [[noreturn]] void lose();
  void log_in();
  void log_in_again();
  void ask_for_stored_values();
  /// Sends a request to memcached, and throws unless the reply is this line.
  void require_line(std::string_view request, std::string_view line, std::string_view subject);
  void write(std::string_view bytes);
  RespTree exchange(std::string_view command);

  Endpoint endpoint_;
  std::optional<client::BlockingClient> client_;
  Input input_{nullptr, 0};
  std::pair<std::string, std::string> login_;  // of the open connection: the user and the password
  bool has_tls_ = false;
  base::Instant next_look_at_login_{};
  bool is_ready_ = false;
  bool has_connected_ = false;
  size_t unread_ = 0;
  uint32_t database_ = 0;
  uint32_t wanted_database_ = 0;
};

/// Returns true for an error reply of either protocol after which a step is repeated.
bool may_pass(std::string_view error);
/// Returns QUORATE RAW in the endpoint's protocol.
std::string raw_command(const Endpoint& endpoint);

/// Returns the value of `name` in the text of INFO, or "".
std::string info_field(std::string_view info, std::string_view name);

}  // namespace quorate::keys
