// A private memcached for one test, on a unix socket in a temporary folder. Ends with the test.
#pragma once

#include <sys/types.h>

#include <string>
#include <string_view>

namespace quorate::test {

class MemcachedServer {
 public:
  MemcachedServer();
  MemcachedServer(const MemcachedServer&) = delete;
  MemcachedServer& operator=(const MemcachedServer&) = delete;
  ~MemcachedServer();

  /// Returns the descriptor of a new connection.
  int connect() const;

  /// Returns the server's replies to `bytes` on a new connection, read until the server closes.
  std::string say(std::string_view bytes) const;

 private:
  std::string folder_;
  std::string path_;
  pid_t pid_ = -1;
};

void send_all(int descriptor, std::string_view bytes);
/// Returns false if the peer has closed. Appends the next received bytes to `bytes`.
bool receive(int descriptor, std::string& bytes);

}  // namespace quorate::test
