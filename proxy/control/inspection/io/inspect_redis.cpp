#include <hiredis/hiredis.h>

#include <algorithm>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/redis/requirements.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/blocking_socket.h"
#include "proxy/control/inspection/io/inspect_backend.h"

namespace quorate::control {
namespace {

struct FreeReader {
  void operator()(redisReader* reader) const { redisReaderFree(reader); }
};
struct FreeReply {
  void operator()(void* reply) const { freeReplyObject(reply); }
};
using Reply = std::unique_ptr<redisReply, FreeReply>;

/// A sequence of commands that ends at the first error.
class Conversation {
 public:
  Conversation(client::BlockingSocket socket, Inspection& inspection)
      : socket_(std::move(socket)), inspection_(inspection) {}

  /// Returns the reply, which may be an error, or null if the connection has failed.
  Reply exchange(const std::vector<std::string>& arguments) {
    constexpr size_t kLongestReply = size_t{1} << 20;
    std::string bytes;
    wire::append_array(bytes, arguments.size());
    for (const std::string& argument : arguments) wire::append_bulk(bytes, argument);
    if (failure_.empty()) failure_ = socket_.send(bytes);
    for (size_t received = 0; failure_.empty(); received += bytes.size()) {
      void* reply = nullptr;
      bytes.clear();
      if (redisReaderGetReply(reader_.get(), &reply) != REDIS_OK) {
        failure_ = reader_->errstr;
      } else if (reply != nullptr) {
        return Reply(static_cast<redisReply*>(reply));
      } else {
        failure_ = received > kLongestReply ? "the reply is too long" : socket_.receive_more(bytes);
        redisReaderFeed(reader_.get(), bytes.data(), bytes.size());
      }
    }
    return nullptr;
  }

  /// Returns the reply. On an error, records the problem under the command's name and returns null.
  Reply ask(const std::vector<std::string>& arguments) {
    Reply reply = exchange(arguments);
    if (!reply) {
      inspection_.problem = arguments[0] + ": " + failure_;
    } else if (reply->type == REDIS_REPLY_ERROR) {
      inspection_.problem = arguments[0] + ": " + std::string(reply->str, reply->len);
      reply.reset();
    }
    return reply;
  }

 private:
  client::BlockingSocket socket_;
  std::unique_ptr<redisReader, FreeReader> reader_{redisReaderCreate()};
  std::string failure_;  ///< of the connection
  Inspection& inspection_;
};

std::string_view text_in(const redisReply& reply) {
  return {reply.str == nullptr ? "" : reply.str, reply.len};
}

// Returns the value of "name:value" in an INFO reply.
std::string field(std::string_view info, std::string_view name) {
  size_t at = 0;
  while (at < info.size()) {
    const size_t end = std::min(info.find("\r\n", at), info.size());
    const std::string_view line = info.substr(at, end - at);
    if (line.size() > name.size() && line.starts_with(name) && line[name.size()] == ':') {
      return std::string(line.substr(name.size() + 1));
    }
    at = end + 2;
  }
  return {};
}

// Sends the same handshake as the data path: AUTH, SELECT, PING. Returns false on an error.
bool shake_hands(Conversation& conversation, const config::BackendSettings& backend) {
  if (!backend.password.empty()) {
    std::vector<std::string> auth{"AUTH"};
    if (!backend.user.empty()) auth.push_back(backend.user);
    auth.push_back(backend.password);
    if (!conversation.ask(auth)) return false;
  }
  if (backend.db != 0 && !conversation.ask({"SELECT", std::to_string(backend.db)})) return false;
  return conversation.ask({"PING"}) != nullptr;
}

}  // namespace

Inspection inspect_redis(const config::BackendSettings& backend, RedisRole needed,
                         base::Duration timeout) {
  Inspection inspection;
  auto socket = client::BlockingSocket::connect(backend.address, timeout);
  if (!socket) {
    inspection.problem = "cannot connect: " + socket.error();
    return inspection;
  }
  if (const tls::Peer* peer = socket.value().peer()) inspection.peer = *peer;
  Conversation conversation(std::move(socket).value(), inspection);
  if (!shake_hands(conversation, backend)) return inspection;
  const Reply reply = conversation.ask({"INFO"});
  if (!reply) return inspection;
  const std::string_view info = text_in(*reply);
  inspection.version = field(info, "valkey_version");
  if (inspection.version.empty()) inspection.version = field(info, "redis_version");
  inspection.run_id = field(info, "run_id");
  inspection.role = field(info, "role");
  inspection.eviction_policy = field(info, "maxmemory_policy");
  if (inspection.role == "slave" && needed == RedisRole::kPrimary) {
    inspection.problem = "is a replica of " + field(info, "master_host") + ":" +
                         field(info, "master_port") + ": writes are refused";
  }
  const bool is_node = field(info, "cluster_enabled") == "1";
  if (is_node != (needed == RedisRole::kClusterNode)) {
    inspection.problem = is_node ? "runs in cluster mode: the pool needs discovery = \"cluster\""
                                 : "does not run in cluster mode";
  }
  const bool is_sentinel = !field(info, "sentinel_masters").empty();
  if (is_sentinel) inspection.role = "sentinel";
  if (is_sentinel != (needed == RedisRole::kSentinel)) {
    inspection.problem = is_sentinel ? "is a sentinel: the pool needs discovery = \"sentinel\""
                                     : "is not a sentinel";
  }
  if (needed == RedisRole::kPrimary && inspection.ok() &&
      field(info, "min_slaves_good_slaves") == "0") {
    inspection.problem = redis::kNeedsReplicas;
  }
  return inspection;
}

}  // namespace quorate::control
