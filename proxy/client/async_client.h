// AsyncClient: sends requests to servers from the control loop, without blocking. A connection is:
//
//   open() ─► dial ─► ask(), any number of times ─► end(), or one call of OnFailure
//
// A connection is never reopened, so all its replies come from one server process. The caller
// builds the requests and checks the replies.
//
// Invariants: no callback runs within a call of this class, or after its connection has ended; a
// callback may call any method; a connection holds a bounded number of bytes; the id of a
// connection that has ended is ignored, and is never used again.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "backends/io/dialer.h"
#include "backends/io/stream.h"
#include "backends/link/reply_framer.h"
#include "consensus/base/error.h"
#include "consensus/base/time.h"
#include "proxy/relay/shared/serving_plan.h"

namespace quorate::client {

enum class ConnectionId : uint64_t {};  // 0: none

inline constexpr size_t kMaxConnectionBytes = size_t{1} << 20;

class AsyncClient final : private io::Stream::Listener {
 public:
  using Replies = std::vector<std::string>;
  using OnReplies = std::function<void(const Replies&)>;
  using OnBytes = std::function<void(std::string_view)>;
  /// The connection has ended. Requests that were asked may have been executed.
  using OnFailure = std::function<void(const base::Error& why)>;

  AsyncClient(uv_loop_t* loop, io::ReadBuffer& buffer);
  ~AsyncClient() override;

  /// Dials the server. The connection fails after `timeout`, unless set_timeout() moves that time.
  ConnectionId open(const relay::BackendPlan& server, link::Flavor flavor, base::Duration timeout,
                    OnFailure on_failure);
  /// Like open(), and logs in to Redis with RESP2. The connection stays in database 0. A refused
  /// login fails the connection.
  ConnectionId open_redis(const relay::BackendPlan& server, base::Duration timeout,
                          OnFailure on_failure);
  /// Sends AUTH on a connection of open_redis() if `server` has another login by now. A server may
  /// end the connections of a former login. After a refusal, the next call tries again.
  void renew_login(ConnectionId id, const relay::BackendPlan& server);

  /// Sends `requests`, also before the dial has ended. `on_replies` gets their `count` replies.
  /// REQUIRES: count > 0.
  void ask(ConnectionId id, std::string_view requests, size_t count, OnReplies on_replies);
  /// `on_reply` gets each reply that answers no request, such as a message of a subscription.
  /// Without listen(), such a reply fails the connection.
  void listen(ConnectionId id, OnBytes on_reply);
  /// The connection fails if the replies to one ask() exceed `bytes` (kMaxConnectionBytes).
  void set_max_bytes(ConnectionId id, size_t bytes);
  /// The connection fails `timeout` from now.
  void set_timeout(ConnectionId id, base::Duration timeout);
  /// Closes the connection. OnFailure is not called.
  void end(ConnectionId id);
  bool is_open(ConnectionId id) const { return connections_.contains(id); }

  /// Ends all connections. The loop must keep running until the handles are closed.
  void close();

 private:
  struct Connection;

  void on_read(io::Stream& stream, const char* bytes, size_t count) override;
  void on_end(io::Stream& stream, int status) override;
  void on_written(io::Stream& stream, size_t count) override;

  Connection* find(ConnectionId id) const;
  void on_dialed(ConnectionId id, io::Stream* stream, const base::Error& why);
  void take(Connection& connection, const link::ReplyPiece& piece);
  void fail(Connection& connection, const base::Error& why);
  static void write(Connection& connection);
  static void fail_after(Connection& connection, base::Duration wait);

  uv_loop_t* loop_;
  io::Dialer dialer_;
  std::map<ConnectionId, Connection*> connections_;
  uint64_t last_id_ = 0;
};

}  // namespace quorate::client
