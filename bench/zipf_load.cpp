// zipf_load: a closed loop of GET and SET on keys with a Zipf distribution, for bench/near_cache:
//
//   zipf_load ADDRESS KEYS WRITES_PER_THOUSAND CONNECTIONS PIPELINE REQUESTS SEED
//
// The program uses one thread. Each connection sends PIPELINE commands and waits for their replies.
// The output is "gets p50 p99", with the latencies of a pipeline in microseconds. The keys are
// "key:0" and so on, as DEBUG POPULATE makes them, and must have values of 100 bytes.
#include <sys/epoll.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <random>
#include <string>
#include <vector>

#include "bench/common/connection.h"

namespace {

using Clock = std::chrono::steady_clock;
using quorate::bench::fail;

constexpr double kExponent = 0.99;
constexpr size_t kValueBytes = 100;

struct Client : quorate::bench::Connection {
  using Connection::Connection;

  std::string expected;
  Clock::time_point asked{};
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

}  // namespace

int main(int count, char** words) {
  if (count != 8)
    fail("usage: ADDRESS KEYS WRITES_PER_THOUSAND CONNECTIONS PIPELINE REQUESTS SEED");
  const auto number = [words](int index) { return std::stoul(words[index]); };
  Commands commands(number(2), number(3), number(7));
  const size_t pipeline = number(5);
  const size_t batches = number(6) / pipeline;

  size_t asked = 0;
  const auto ask = [&](Client& client) {
    if (asked == batches) return;
    ++asked;
    client.input.clear();
    client.expected.clear();
    for (size_t i = 0; i < pipeline; ++i) commands.add_to(client);
    client.asked = Clock::now();
    client.flush();
  };
  const int epoll = ::epoll_create1(EPOLL_CLOEXEC);
  std::vector<Client> clients;
  for (uint32_t i = 0; i < number(4); ++i) {
    epoll_event event{.events = EPOLLIN, .data = {.u32 = i}};
    ::epoll_ctl(epoll, EPOLL_CTL_ADD, clients.emplace_back(words[1]).descriptor, &event);
  }
  for (Client& client : clients) ask(client);

  std::vector<double> latencies;
  epoll_event events[256];
  while (latencies.size() < batches) {
    const int ready = ::epoll_wait(epoll, events, 256, 10'000);
    if (ready == 0) fail("a reply is missing, or too short");
    for (int i = 0; i < ready; ++i) {
      Client& client = clients[events[i].data.u32];
      client.receive();
      if (client.input.size() < client.expected.size()) continue;
      if (client.input.size() != client.expected.size() || client.input[0] != client.expected[0])
        fail("unexpected reply: " + client.input.substr(0, 80));
      latencies.push_back(
          std::chrono::duration<double, std::micro>(Clock::now() - client.asked).count());
      ask(client);
    }
  }
  std::sort(latencies.begin(), latencies.end());
  std::printf("%zu %.1f %.1f\n", commands.gets, latencies[batches / 2],
              latencies[batches * 99 / 100]);
}
