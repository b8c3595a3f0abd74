// Runs a real redis-server or memcached as a child of the test. Each server has a unix socket in
// its own folder, so ports cannot clash. A server ends with its object or with the test program.
// Fakes cover the cases that real servers cannot.
#pragma once

#include <sys/types.h>

#include <atomic>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

namespace quorate::cli::testing {

/// A folder below the system's temporary one, removed with the object.
class TemporaryFolder {
 public:
  TemporaryFolder();
  ~TemporaryFolder();
  TemporaryFolder(const TemporaryFolder&) = delete;
  TemporaryFolder& operator=(const TemporaryFolder&) = delete;

  std::string path(const std::string& name) const { return (path_ / name).string(); }
  void write(const std::string& name, const std::string& text) const;

 private:
  std::filesystem::path path_;
};

class RealServer {
 public:
  /// Starts `command` and waits until `socket` accepts; fails the test when it does not.
  RealServer(std::vector<std::string> command, std::string socket);
  ~RealServer();
  RealServer(const RealServer&) = delete;
  RealServer& operator=(const RealServer&) = delete;

  const std::string& socket() const { return socket_; }
  void freeze() const;
  void thaw() const;

 private:
  std::string socket_;
  pid_t child_ = -1;
};

/// Listens on a free port of 127.0.0.1, lets clients connect, and never replies.
class SilentListener {
 public:
  SilentListener();
  ~SilentListener();
  SilentListener(const SilentListener&) = delete;
  SilentListener& operator=(const SilentListener&) = delete;

  std::string port() const;

 private:
  int descriptor_ = -1;
};

/// Returns a port of 127.0.0.1 that is free at the moment.
std::string free_port();

RealServer start_redis(const TemporaryFolder& folder, const std::string& name,
                       const std::vector<std::string>& options = {});
RealServer start_memcached(const TemporaryFolder& folder, const std::string& name);

/// A fake memcached that answers SASL PLAIN and version in the binary protocol. A real server
/// would need a user database and a plug-in. Like a real one, it serves its clients concurrently.
class FakeSaslMemcached {
 public:
  /// `credentials` has the form of SASL PLAIN: NUL, user, NUL, password.
  FakeSaslMemcached(std::string socket, std::string credentials);
  ~FakeSaslMemcached();
  FakeSaslMemcached(const FakeSaslMemcached&) = delete;
  FakeSaslMemcached& operator=(const FakeSaslMemcached&) = delete;

  const std::string& socket() const { return socket_; }
  /// Returns how many connections it has accepted.
  int connections() const { return connections_; }

 private:
  void serve(int client) const;

  std::string socket_;
  std::string credentials_;
  int listener_ = -1;
  std::atomic<int> connections_ = 0;
  std::thread thread_;
};

}  // namespace quorate::cli::testing
