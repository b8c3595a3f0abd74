// cache_load: the clients of a cache, for bench/warming:
//
//   cache_load KEYS CONNECTIONS ADDRESS…
//
// The program stores all keys, and prints "filled". Then each connection reads keys with a Zipf
// distribution. One request in twenty is a write, and a miss is followed by a write too. A value
// begins with its version. A read is stale if a newer version was acknowledged before it began.
//
// Every 100 ms, the program prints "reads hits stale errors". A line of addresses on its input
// moves the connections there. The end of the input ends it.
#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <iostream>
#include <iterator>
#include <random>
#include <sstream>
#include <string>
#include <vector>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"

namespace quorate::bench {
namespace {

constexpr double kExponent = 0.99;
constexpr size_t kValueBytes = 100;
constexpr uint64_t kRequestsPerWrite = 20;
constexpr std::chrono::milliseconds kBetweenLines{100};

void append_set(std::string& out, size_t key, uint32_t version) {
  std::string value = std::to_string(version);
  value.resize(kValueBytes, ' ');
  append_key(out.append("set "), key);
  out.append(" 0 0 " + std::to_string(kValueBytes) + "\r\n").append(value).append("\r\n");
}

void fill(const std::string& address, size_t keys) {
  constexpr size_t kPipeline = 200;
  constexpr std::string_view kStored = "STORED\r\n";
  Connection connection(address);
  for (size_t first = 0; first < keys; first += kPipeline) {
    std::string expected;
    for (size_t key = first; key < std::min(keys, first + kPipeline); ++key) {
      append_set(connection.output, key, 0);
      expected += kStored;
    }
    connection.flush();
    for (connection.input.clear(); connection.input.size() < expected.size();) connection.receive();
    if (connection.input != expected) fail("a key was not stored");
  }
}

class Load final : public ClosedLoop {
 public:
  Load(size_t keys, size_t connections, std::vector<std::string> addresses)
      : ClosedLoop(10'000), addresses_(std::move(addresses)), keys_(keys) {
    double sum = 0;
    for (size_t rank = 1; rank <= keys; ++rank)
      sums_.push_back(sum += std::pow(static_cast<double>(rank), -kExponent));
    for (size_t i = 0; i < connections; ++i) {
      const std::string& address = addresses_[i % addresses_.size()];
      watch(i, clients_.emplace_back(Client{Connection(address), address}).connection.descriptor);
    }
  }

 private:
  struct Key {
    uint32_t sent = 0;
    uint32_t acknowledged = 0;
    bool is_written = false;  ///< one write at a time, so that the versions have an order
  };
  struct Client {
    Connection connection;
    std::string address;
    size_t key = 0;
    uint32_t least = 0;
    bool writes = false;
    bool has_missed = false;
  };

  bool prepare(size_t number) override {
    if (addresses_.empty()) return false;
    Client& client = clients_[number];
    if (const std::string& address = addresses_[number % addresses_.size()];
        address != client.address) {
      ::close(client.connection.descriptor);
      client = {Connection(address), address};
      watch(number, client.connection.descriptor);
    }
    if (!client.has_missed) {
      const double point = std::uniform_real_distribution<>(0, sums_.back())(random_);
      client.key = static_cast<size_t>(std::ranges::lower_bound(sums_, point) - sums_.begin());
    }
    Key& key = keys_[client.key];
    client.writes = (client.has_missed || random_() % kRequestsPerWrite == 0) && !key.is_written;
    client.has_missed = false;
    client.least = key.acknowledged;
    client.connection.input.clear();
    if (client.writes) {
      key.is_written = true;
      append_set(client.connection.output, client.key, ++key.sent);
    } else {
      append_key(client.connection.output.append("get "), client.key);
      client.connection.output += "\r\n";
    }
    return true;
  }

  void send(size_t number) override { clients_[number].connection.flush(); }

  bool receive(size_t number, size_t /*connection*/) override {
    Client& client = clients_[number];
    client.connection.receive();
    const std::string& reply = client.connection.input;
    const bool is_hit = reply.starts_with("VALUE ");
    if (!reply.ends_with(is_hit ? "END\r\n" : "\r\n")) return false;
    Key& key = keys_[client.key];
    if (client.writes) {
      key.is_written = false;
      if (reply == "STORED\r\n") key.acknowledged = key.sent;
      errors_ += reply == "STORED\r\n" ? 0 : 1;
      return true;
    }
    ++reads_;
    client.has_missed = reply == "END\r\n";
    errors_ += is_hit || client.has_missed ? 0 : 1;
    hits_ += is_hit ? 1 : 0;
    if (is_hit && std::stoul(reply.substr(reply.find('\n') + 1)) < client.least) ++stale_;
    return true;
  }

  void after_wait() override {
    if (elapsed() < next_line_) return;
    next_line_ += kBetweenLines;
    std::printf("%zu %zu %zu %zu\n", reads_, hits_, stale_, errors_);
    std::fflush(stdout);
    reads_ = hits_ = stale_ = errors_ = 0;
    pollfd input{.fd = STDIN_FILENO, .events = POLLIN, .revents = 0};
    if (::poll(&input, 1, 0) <= 0) return;
    std::string line;
    std::getline(std::cin, line);
    std::istringstream words(line);
    addresses_.assign(std::istream_iterator<std::string>(words), {});
  }

  std::vector<std::string> addresses_;
  std::vector<Key> keys_;
  std::vector<double> sums_;
  std::vector<Client> clients_;
  std::mt19937_64 random_{1};  // NOLINT: each run has the same requests
  Clock::duration next_line_ = kBetweenLines;
  size_t reads_ = 0;
  size_t hits_ = 0;
  size_t stale_ = 0;
  size_t errors_ = 0;
};

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) {
  namespace bench = quorate::bench;
  if (count < 4) bench::fail("usage: KEYS CONNECTIONS ADDRESS...");
  const size_t keys = std::stoul(words[1]);
  bench::fill(words[3], keys);
  bench::Load load(keys, std::stoul(words[2]), {words + 3, words + count});
  std::puts("filled");
  std::fflush(stdout);
  load.run();
}
