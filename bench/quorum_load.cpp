// quorum_load: a closed loop of SET on N connections, for bench/quorum:
//
//   quorum_load --host A --port P --connections N --requests N --keys N --value-size BYTES
//                   [--owners FILE]
//
// The program uses one thread and epoll. Each connection sends SET and
// waits for the reply. The output is "sets-per-second p50 p99", with latencies in microseconds.
// The program exits with code 1 unless SET returns +OK.
// Keys look like redis-benchmark's and are drawn from a fixed seed. Pipelining and reconnecting are
// not supported.
//
// FILE has a port for each key. As with a cluster client, each of the N clients then has a
// connection to each of these ports, and sends a SET to the port of its key.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <fstream>
#include <map>
#include <random>
#include <string>
#include <vector>

namespace {

using Clock = std::chrono::steady_clock;

[[noreturn]] void fail(const std::string& why) {
  std::fprintf(stderr, "quorum_load: %s\n", why.c_str());
  std::exit(1);
}

class Options {
 public:
  Options(int count, char** words) {
    for (int i = 1; i + 1 < count; i += 2) given_[words[i]] = words[i + 1];
  }
  std::string text(const std::string& name) const {
    const auto found = given_.find(name);
    if (found == given_.end()) fail(name + " is needed");
    return found->second;
  }
  uint32_t figure(const std::string& name) const {
    const int value = std::atoi(text(name).c_str());
    if (value <= 0) fail(name + " needs a number");
    return static_cast<uint32_t>(value);
  }
  bool has(const std::string& name) const { return given_.contains(name); }

 private:
  std::map<std::string, std::string> given_;
};

int connect_to(const Options& options, uint32_t port) {
  const int descriptor = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(static_cast<uint16_t>(port));
  const bool known = ::inet_pton(AF_INET, options.text("--host").c_str(), &address.sin_addr) == 1;
  if (descriptor < 0 || !known ||
      ::connect(descriptor, reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) {
    fail("cannot connect");
  }
  const int on = 1;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  return descriptor;
}

class Loop {
 public:
  explicit Loop(const Options& options)
      : requests_(options.figure("--requests")),
        keys_(options.figure("--keys")),
        value_(options.figure("--value-size"), 'x'),
        epoll_(::epoll_create1(EPOLL_CLOEXEC)) {
    latencies_.reserve(requests_);
    read_ports(options);
    connections_.resize(options.figure("--connections") * ports_.size());
    for (uint32_t i = 0; i < connections_.size(); ++i) {
      connections_[i].descriptor = connect_to(options, ports_[i % ports_.size()]);
      epoll_event event{.events = EPOLLIN, .data = {.u32 = i}};
      ::epoll_ctl(epoll_, EPOLL_CTL_ADD, connections_[i].descriptor, &event);
    }
  }

  void run() {
    const auto start = Clock::now();
    for (size_t client = 0; client < connections_.size() / ports_.size(); ++client) ask(client);
    epoll_event events[256];
    while (latencies_.size() < requests_) {
      const int count = ::epoll_wait(epoll_, events, 256, -1);
      for (int i = 0; i < count; ++i) take(events[i].data.u32);
    }
    const double seconds = std::chrono::duration<double>(Clock::now() - start).count();
    std::printf("%.0f %.1f %.1f\n", static_cast<double>(latencies_.size()) / seconds,
                percentile(0.50), percentile(0.99));
  }

 private:
  struct Connection {
    int descriptor = -1;
    Clock::time_point asked{};
    std::string reply{};
  };

  void read_ports(const Options& options) {
    port_of_key_.resize(keys_);
    if (!options.has("--owners")) return ports_.push_back(options.figure("--port"));
    std::ifstream file(options.text("--owners"));
    for (size_t& index : port_of_key_) {
      uint32_t port = 0;
      if (!(file >> port)) fail("--owners needs a port for each key");
      index = static_cast<size_t>(std::ranges::find(ports_, port) - ports_.begin());
      if (index == ports_.size()) ports_.push_back(port);
    }
  }

  void ask(size_t client) {
    if (asked_ == requests_) return;
    ++asked_;
    const auto number = static_cast<unsigned>(random_() % keys_);
    Connection& connection = connections_[client * ports_.size() + port_of_key_[number]];
    char key[32];
    std::snprintf(key, sizeof key, "key:%012u", number);
    command_ = "*3\r\n$3\r\nSET\r\n$16\r\n";
    command_.append(key).append("\r\n$").append(std::to_string(value_.size())).append("\r\n");
    command_.append(value_).append("\r\n");
    connection.asked = Clock::now();
    // A command is far smaller than an empty socket buffer.
    if (::send(connection.descriptor, command_.data(), command_.size(), MSG_NOSIGNAL) !=
        static_cast<ssize_t>(command_.size())) {
      fail("a connection does not take a command");
    }
  }

  void take(size_t index) {
    Connection& connection = connections_[index];
    char buffer[4096];
    const ssize_t count = ::recv(connection.descriptor, buffer, sizeof buffer, 0);
    if (count <= 0) fail("a connection was closed");
    connection.reply.append(buffer, static_cast<size_t>(count));
    if (!expected_.starts_with(connection.reply)) {
      fail("unexpected reply: " + connection.reply.substr(0, 80));
    }
    if (connection.reply.size() < expected_.size()) return;
    connection.reply.clear();
    latencies_.push_back(std::chrono::duration<double>(Clock::now() - connection.asked).count());
    ask(index / ports_.size());
  }

  double percentile(double part) {
    const auto nth = latencies_.begin() +
                     static_cast<ptrdiff_t>(part * static_cast<double>(latencies_.size() - 1));
    std::nth_element(latencies_.begin(), nth, latencies_.end());
    return *nth * 1e6;
  }

  const size_t requests_;
  const uint32_t keys_;
  const std::string value_;
  const int epoll_;
  const std::string expected_ = "+OK\r\n";
  std::vector<uint32_t> ports_;
  std::vector<size_t> port_of_key_;      // indexes into ports_
  std::vector<Connection> connections_;  // by client, and then by port
  std::vector<double> latencies_;        // seconds
  std::mt19937 random_{42};
  size_t asked_ = 0;
  std::string command_;
};

}  // namespace

int main(int count, char** words) { Loop(Options(count, words)).run(); }
