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
#include <algorithm>
#include <fstream>
#include <random>
#include <string>
#include <string_view>
#include <vector>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"
#include "bench/common/options.h"

namespace quorate::bench {
namespace {

class Load final : public ClosedLoop {
 public:
  explicit Load(const Options& options)
      : ClosedLoop(kNoTimeout),
        value_(options.number("--value-size"), 'x'),
        requests_left_(options.number("--requests")),
        port_of_key_(options.number("--keys")) {
    reserve(requests_left_);
    read_ports(options);
    for (size_t client = 0; client < options.number("--connections"); ++client) {
      for (const size_t port : ports_) {
        const std::string address = options.text("--host") + ":" + std::to_string(port);
        watch(client, connections_.emplace_back(address).descriptor);
      }
    }
  }

 private:
  static constexpr std::string_view kOk = "+OK\r\n";

  void read_ports(const Options& options) {
    if (!options.has("--owners")) return ports_.push_back(options.number("--port"));
    std::ifstream file(options.text("--owners"));
    for (size_t& index : port_of_key_) {
      size_t port = 0;
      if (!(file >> port)) fail("--owners needs a port for each key");
      index = static_cast<size_t>(std::ranges::find(ports_, port) - ports_.begin());
      if (index == ports_.size()) ports_.push_back(port);
    }
  }

  bool prepare(size_t client) override {
    if (requests_left_ == 0) return false;
    --requests_left_;
    const size_t key = random_() % port_of_key_.size();
    prepared_ = &connections_[client * ports_.size() + port_of_key_[key]];
    std::string& command = prepared_->output;
    command = "*3\r\n$3\r\nSET\r\n$16\r\n";
    append_key(command, key);
    command.append("\r\n$").append(std::to_string(value_.size())).append("\r\n");
    command.append(value_).append("\r\n");
    return true;
  }

  void send(size_t /*client*/) override { prepared_->flush(); }

  bool receive(size_t /*client*/, size_t connection) override {
    connections_[connection].receive();
    std::string& reply = connections_[connection].input;
    if (!kOk.starts_with(reply)) fail("unexpected reply: " + reply.substr(0, 80));
    if (reply.size() < kOk.size()) return false;
    reply.clear();
    return true;
  }

  const std::string value_;
  size_t requests_left_;
  std::vector<size_t> ports_;
  std::vector<size_t> port_of_key_;      // indexes into ports_
  std::vector<Connection> connections_;  // by client, and then by port
  Connection* prepared_ = nullptr;
  std::mt19937 random_{42};
};

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) {
  quorate::bench::Load load(
      {count,
       words,
       {"--host", "--port", "--connections", "--requests", "--keys", "--value-size", "--owners"}});
  load.run();
  load.print_rate();
}
