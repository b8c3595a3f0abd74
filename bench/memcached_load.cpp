// memcached_load: a closed loop of get or set on N connections, for the side-by-side benchmark:
//
//   memcached_load (--port P | --unix PATH) --operation get|set --connections N --requests N
//                  --keys N --value-size BYTES
//
// The program uses one thread and epoll. Each connection sends a command and waits for the whole
// reply. The output is "requests-per-second p50 p99", with latencies in microseconds. A miss or an
// unexpected reply would falsify the result, so the program then exits with code 1. Keys look like
// redis-benchmark's ("key:000000000042") and are drawn from a fixed seed. Pipelining, the binary
// protocol and reconnecting are not supported.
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
        is_set_(options.text("--operation") == "set"),
        keys_(options.number("--keys")),
        value_(options.number("--value-size"), 'x'),
        requests_left_(options.number("--requests")) {
    reserve(requests_left_);
    const std::string address = options.has("--unix") ? "unix:" + options.text("--unix")
                                                      : "127.0.0.1:" + options.text("--port");
    for (size_t i = 0; i < options.number("--connections"); ++i) {
      watch(i, clients_.emplace_back(address).descriptor);
    }
  }

 private:
  struct Client : Connection {
    using Connection::Connection;

    std::string head;     // the expected beginning of the reply
    size_t expected = 0;  // bytes of the reply
  };

  static constexpr std::string_view kHitTail = "\r\nEND\r\n";

  bool prepare(size_t number) override {
    if (requests_left_ == 0) return false;
    --requests_left_;
    Client& client = clients_[number];
    key_.clear();
    append_key(key_, random_() % keys_);
    client.output.append(is_set_ ? "set " : "get ").append(key_);
    if (is_set_) {
      client.output.append(" 0 0 ").append(size_).append("\r\n").append(value_);
      client.head = "STORED\r\n";
    } else {
      client.head.assign("VALUE ").append(key_).append(" 0 ").append(size_).append("\r\n");
    }
    client.output.append("\r\n");
    client.expected = client.head.size() + (is_set_ ? 0 : value_.size() + kHitTail.size());
    client.input.clear();
    return true;
  }

  void send(size_t number) override { clients_[number].flush(); }

  bool receive(size_t number, size_t /*connection*/) override {
    Client& client = clients_[number];
    client.receive();
    const std::string& reply = client.input;
    // A miss or an error is shorter than the expected reply.
    const bool ends_early = !reply.starts_with("VALUE ") && reply.ends_with("\r\n");
    if (reply.size() < client.expected && !ends_early) return false;
    if (reply.size() != client.expected || !reply.starts_with(client.head) ||
        (!is_set_ && !reply.ends_with(kHitTail))) {
      fail("unexpected reply: " + reply.substr(0, 80));
    }
    return true;
  }

  const bool is_set_;
  const size_t keys_;
  const std::string value_;
  const std::string size_ = std::to_string(value_.size());
  size_t requests_left_;
  std::vector<Client> clients_;
  std::mt19937 random_{42};
  std::string key_;
};

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) {
  quorate::bench::Load load({count,
                             words,
                             {"--port", "--unix", "--operation", "--connections", "--requests",
                              "--keys", "--value-size"}});
  load.run();
  load.print_rate();
}
