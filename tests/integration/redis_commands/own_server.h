// A private redis-server on a free loopback port. The server dies with the test, even if the test
// is killed.
#pragma once

#include <hiredis/hiredis.h>
#include <sys/types.h>

#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::test {

struct ReplyDeleter {
  void operator()(redisReply* reply) const { freeReplyObject(reply); }
};
using Reply = std::unique_ptr<redisReply, ReplyDeleter>;
using Args = std::vector<std::string>;

class OwnServer {
 public:
  /// Starts the server and waits for a reply. Throws std::runtime_error after 20 s.
  OwnServer();
  ~OwnServer();
  OwnServer(const OwnServer&) = delete;
  OwnServer& operator=(const OwnServer&) = delete;

  Reply call(const Args& args);
  /// Returns the replies to `commands`, which are sent as one pipeline.
  std::vector<Reply> call_all(std::span<const Args> commands);
  /// Returns the raw bytes of the reply.
  std::string call_raw(const Args& args);
  /// Returns the raw bytes of the next `replies` replies, after sending `bytes` unchanged.
  std::string exchange(std::string_view bytes, size_t replies);

 private:
  struct Closer {
    void operator()(redisContext* context) const { redisFree(context); }
  };

  pid_t process_ = 0;
  std::unique_ptr<redisContext, Closer> connection_;
};

}  // namespace quorate::test
