// zipf_load: a closed loop of GET and SET on keys with a Zipf distribution, for bench/near_cache:
//
//   zipf_load ADDRESS KEYS WRITES_PER_THOUSAND CONNECTIONS PIPELINE REQUESTS SEED
//
// The program uses one thread. Each connection sends PIPELINE commands and waits for their replies.
// The output is "gets p50 p99", with the latencies of a pipeline in microseconds. The keys are
// "key:0" and so on, as DEBUG POPULATE makes them, and must have values of 100 bytes.
#include <algorithm>
#include <cmath>
#include <cstdio>
#include <random>
#include <string>
#include <vector>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"

namespace quorate::bench {
namespace {

constexpr double kExponent = 0.99;
constexpr size_t kValueBytes = 100;

struct Client : Connection {
  using Connection::Connection;

  std::string expected;
};

class Commands {
 public:
  Commands(size_t keys, size_t writes_per_thousand, uint64_t seed)
      : writes_per_thousand_(writes_per_thousand), random_(seed) {
    double sum = 0;
    for (size_t rank = 1; rank <= keys; ++rank)
      sums_.push_back(sum += std::pow(static_cast<double>(rank), -kExponent));
  }

  /// Queues a command, and a reply of the size that it will get.
  void add_to(Client& client) {
    const double point = std::uniform_real_distribution<>(0, sums_.back())(random_);
    const std::string key =
        "key:" +
        std::to_string(std::lower_bound(sums_.begin(), sums_.end(), point) - sums_.begin());
    const bool writes = random_() % 1000 < writes_per_thousand_;
    client.output += writes ? "*3\r\n$3\r\nSET\r\n" : "*2\r\n$3\r\nGET\r\n";
    client.output += bulk(key) + (writes ? value_ : "");
    client.expected += writes ? "+OK\r\n" : value_;
    gets += writes ? 0 : 1;
  }

  size_t gets = 0;

 private:
  static std::string bulk(const std::string& text) {
    return "$" + std::to_string(text.size()) + "\r\n" + text + "\r\n";
  }

  const size_t writes_per_thousand_;
  const std::string value_ = bulk(std::string(kValueBytes, 'x'));
  std::mt19937_64 random_;
  std::vector<double> sums_;
};

class Load final : public ClosedLoop {
 public:
  Load(Commands& commands, const std::string& address, size_t connections, size_t pipeline,
       size_t requests)
      : ClosedLoop(10'000),
        commands_(commands),
        pipeline_(pipeline),
        pipelines_left_(requests / pipeline) {
    for (size_t i = 0; i < connections; ++i) watch(i, clients_.emplace_back(address).descriptor);
  }

 private:
  bool prepare(size_t number) override {
    if (pipelines_left_ == 0) return false;
    --pipelines_left_;
    Client& client = clients_[number];
    client.input.clear();
    client.expected.clear();
    for (size_t i = 0; i < pipeline_; ++i) commands_.add_to(client);
    return true;
  }

  void send(size_t number) override { clients_[number].flush(); }

  bool receive(size_t number, size_t /*connection*/) override {
    Client& client = clients_[number];
    client.receive();
    if (client.input.size() < client.expected.size()) return false;
    if (client.input.size() != client.expected.size() || client.input[0] != client.expected[0])
      fail("unexpected reply: " + client.input.substr(0, 80));
    return true;
  }

  Commands& commands_;
  const size_t pipeline_;
  size_t pipelines_left_;
  std::vector<Client> clients_;
};

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) {
  namespace bench = quorate::bench;
  if (count != 8)
    bench::fail("usage: ADDRESS KEYS WRITES_PER_THOUSAND CONNECTIONS PIPELINE REQUESTS SEED");
  const auto number = [words](int index) { return std::stoul(words[index]); };
  bench::Commands commands(number(2), number(3), number(7));
  bench::Load load(commands, words[1], number(4), number(5), number(6));
  load.run();
  std::printf("%zu %.1f %.1f\n", commands.gets, load.latency_us(load.answered() / 2),
              load.latency_us(load.answered() * 99 / 100));
}
