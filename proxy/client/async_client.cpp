#include "proxy/client/async_client.h"

#include <algorithm>
#include <chrono>
#include <deque>
#include <optional>
#include <utility>

#include "backends/io/resolved_addresses.h"
#include "backends/redis/handshake.h"
#include "backends/wire/resp_tree.h"
#include "consensus/base/assert.h"
#include "proxy/client/blocking_client.h"
#include "proxy/client/endpoints.h"

namespace quorate::client {

// Freed when its timer is closed, so a callback that ends the connection does not free it.
struct AsyncClient::Connection {
  struct Question {
    size_t count;
    OnReplies on_replies;
  };

  AsyncClient* async_client;
  ConnectionId id;
  link::ReplyFramer framer;
  OnFailure on_failure;
  std::string host;
  uint16_t port;
  bool has_tls;
  std::pair<std::string, std::string> login;  // the user and the password
  uv_timer_t timer{};
  io::Stream* stream = nullptr;
  std::optional<base::Error> cannot_write;
  std::string unsent;
  std::deque<Question> questions;
  OnBytes on_reply;
  std::string unread;
  std::string reply;  // the pieces of the current reply
  Replies replies;    // the replies to the first question
  size_t held = 0;    // the bytes in `reply` and `replies`
  size_t max_held = kMaxConnectionBytes;
};

AsyncClient::AsyncClient(uv_loop_t* loop, io::ReadBuffer& buffer)
    : loop_(loop), dialer_(loop, *this, buffer) {}

AsyncClient::~AsyncClient() { ASSERT(connections_.empty()); }

ConnectionId AsyncClient::open(const relay::BackendPlan& server, link::Flavor flavor,
                               base::Duration timeout, OnFailure on_failure) {
  const ConnectionId id{++last_id_};
  auto* connection = new Connection{
      this,        id,          link::ReplyFramer(flavor),     std::move(on_failure),
      server.host, server.port, static_cast<bool>(server.tls), {server.user, server.password}};
  connections_[id] = connection;
  uv_timer_init(loop_, &connection->timer);
  connection->timer.data = connection;
  fail_after(*connection, timeout);
  dialer_.dial_backend(
      endpoint_of(server), timeout,
      [this, id](io::Stream* stream, const base::Error& why) { on_dialed(id, stream, why); });
  return id;
}

ConnectionId AsyncClient::open_redis(const relay::BackendPlan& server, base::Duration timeout,
                                     OnFailure on_failure) {
  const ConnectionId id = open(server, link::Flavor::kResp2, timeout, std::move(on_failure));
  const link::Greeting greeting =
      redis::greeting(link::Flavor::kResp2, {.user = server.user, .password = server.password});
  ask(id, greeting.bytes, greeting.replies, [this, id](const Replies& replies) {
    for (const std::string& reply : replies) {
      const auto verdict = redis::judge_greeting_reply(link::Flavor::kResp2, reply);
      if (!verdict.refusal.empty()) return fail(*find(id), {.text = verdict.refusal});
    }
  });
  return id;
}

void AsyncClient::renew_login(ConnectionId id, const relay::BackendPlan& server) {
  Connection* connection = find(id);
  const std::pair login(server.user, server.password);
  if (connection == nullptr || connection->login == login || server.password.empty()) return;
  // A password that the file protects with TLS is never sent in plain text.
  if (server.tls && !connection->has_tls) return;
  ask(id, login_request(config::Protocol::kRedis, server.user, server.password), 1,
      [connection, login](const Replies& replies) {
        if (wire::tree_of(replies[0]).is_ok()) connection->login = login;
      });
}

void AsyncClient::ask(ConnectionId id, std::string_view requests, size_t count,
                      OnReplies on_replies) {
  ASSERT(count > 0);
  Connection* connection = find(id);
  if (connection == nullptr) return;
  connection->questions.push_back({count, std::move(on_replies)});
  connection->unsent.append(requests);
  write(*connection);
}

void AsyncClient::listen(ConnectionId id, OnBytes on_reply) {
  if (Connection* connection = find(id)) connection->on_reply = std::move(on_reply);
}

void AsyncClient::set_max_bytes(ConnectionId id, size_t bytes) {
  if (Connection* connection = find(id)) connection->max_held = bytes;
}

void AsyncClient::set_timeout(ConnectionId id, base::Duration timeout) {
  Connection* connection = find(id);
  if (connection != nullptr && !connection->cannot_write) fail_after(*connection, timeout);
}

void AsyncClient::end(ConnectionId id) {
  Connection* connection = find(id);
  if (connection == nullptr) return;
  connections_.erase(id);
  if (connection->stream != nullptr) connection->stream->close();
  uv_close(reinterpret_cast<uv_handle_t*>(&connection->timer),
           [](uv_handle_t* handle) { delete static_cast<Connection*>(handle->data); });
}

void AsyncClient::close() {
  dialer_.close();
  while (!connections_.empty()) end(connections_.begin()->first);
}

AsyncClient::Connection* AsyncClient::find(ConnectionId id) const {
  const auto found = connections_.find(id);
  return found != connections_.end() ? found->second : nullptr;
}

void AsyncClient::fail(Connection& connection, const base::Error& why) {
  end(connection.id);
  connection.on_failure(why);
}

void AsyncClient::fail_after(Connection& connection, base::Duration wait) {
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(wait).count();
  uv_update_time(connection.timer.loop);
  uv_timer_start(
      &connection.timer,
      [](uv_timer_t* timer) {
        auto& late = *static_cast<Connection*>(timer->data);
        late.async_client->fail(
            late, late.cannot_write.value_or(base::Error{.text = "no answer in time"}));
      },
      static_cast<uint64_t>(std::max<int64_t>(ms, 0)), 0);
}

void AsyncClient::on_dialed(ConnectionId id, io::Stream* stream, const base::Error& why) {
  Connection* connection = find(id);
  if (connection == nullptr) {
    if (stream != nullptr) stream->close();
    return;
  }
  if (stream == nullptr) return fail(*connection, why);
  connection->stream = stream;
  stream->owner = connection;
  stream->tune(0);
  stream->want_reading(true);
  write(*connection);
}

void AsyncClient::write(Connection& connection) {
  if (connection.stream == nullptr || connection.stream->is_writing() || connection.unsent.empty())
    return;
  if (io::ResolvedAddresses::of_process().has_left(connection.host, connection.port,
                                                   connection.stream->peer_ip())) {
    connection.cannot_write = why_address_is_left();
    return fail_after(connection, {});
  }
  std::string bytes = std::exchange(connection.unsent, {});
  uv_buf_t buffer = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
  const ssize_t written = connection.stream->try_write(&buffer, 1);
  if (written >= 0) {
    buffer = uv_buf_init(buffer.base + written, static_cast<unsigned>(buffer.len - written));
    if (buffer.len == 0 || connection.stream->start_write(&buffer, 1, true) == 0) return;
  }
  connection.cannot_write = base::Error{.text = "cannot write"};
  fail_after(connection, {});
}

void AsyncClient::on_written(io::Stream& stream, size_t) {
  write(*static_cast<Connection*>(stream.owner));
}

void AsyncClient::on_end(io::Stream& stream, int status) {
  fail(*static_cast<Connection*>(stream.owner), why_server_ended(stream, status));
}

void AsyncClient::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& connection = *static_cast<Connection*>(stream.owner);
  const std::string input = std::move(connection.unread.append(bytes, count));
  connection.unread.clear();
  connection.framer.begin_bytes(input.data(), input.data() + input.size());
  while (is_open(connection.id)) {
    link::ReplyPiece piece;
    const link::ReadResult result = connection.framer.scan_piece(piece, false);
    if (result == link::ReadResult::kPiece) {
      take(connection, piece);
      continue;
    }
    connection.unread = connection.framer.unread();
    if (result == link::ReadResult::kBroken || connection.unread.size() > kMaxConnectionBytes) {
      fail(connection, {.text = "breaks the protocol"});
    }
    return;
  }
}

void AsyncClient::take(Connection& connection, const link::ReplyPiece& piece) {
  connection.held += piece.size;
  if (connection.held > connection.max_held)
    return fail(connection, {.text = "sends a reply that is too long"});
  connection.reply.append(piece.view());
  if (!piece.last) return;
  std::string reply = std::exchange(connection.reply, {});
  if (connection.questions.empty()) {
    connection.held = 0;
    return connection.on_reply ? connection.on_reply(reply)
                               : fail(connection, {.text = "sends a reply to no request"});
  }
  connection.replies.push_back(std::move(reply));
  if (connection.replies.size() < connection.questions.front().count) return;
  const OnReplies on_replies = std::move(connection.questions.front().on_replies);
  connection.questions.pop_front();
  connection.held = 0;
  on_replies(std::exchange(connection.replies, {}));
}

}  // namespace quorate::client
