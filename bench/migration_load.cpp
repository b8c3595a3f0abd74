// migration_load: clients that check every reply, for bench/migration:
//
//   migration_load KEYS CLIENTS HOST:PORT…
//
// The program writes all keys, with values of 100 bytes, and prints "filled". Then each client
// sends GET and SET for keys of its own, and rests 10 ms after each reply. The clients are spread
// over the addresses. They follow MOVED and ASK to the other addresses, as a client of Redis
// Cluster does.
//
// For each line of its input, the program prints a line of JSON: what the clients of each address
// have seen since the last such line. At the end of its input, it reads all keys and prints one
// more.
#include <unistd.h>

#include <algorithm>
#include <chrono>
#include <deque>
#include <random>
#include <string_view>
#include <vector>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"

namespace quorate::bench {
namespace {

constexpr size_t kValueSize = 100;
constexpr size_t kPipeline = 1000;
constexpr std::chrono::milliseconds kRest{10};
constexpr std::chrono::seconds kLongestSilence{120};

std::string padded(size_t number, size_t size) {
  const std::string digits = std::to_string(number);
  return std::string(size - digits.size(), '0') + digits;
}
std::string name_of(size_t key) { return "key:" + padded(key, 12); }
std::string value_of(size_t key, uint32_t version) {
  return padded(version, 10) + padded(key, kValueSize - 10);
}

struct Request {
  enum class Kind { kGet, kSet, kAsking };
  Kind kind{};
  size_t key = 0;
  Clock::time_point began{};
};

/// After an error, a key may have any version from the last acknowledged one on.
struct Versions {
  uint32_t acknowledged = 0;
  uint32_t sent = 0;
};

struct Tally {
  std::vector<double> milliseconds;
  size_t errors = 0;
  size_t wrong = 0;
};

struct Link {
  Connection connection;
  size_t client = 0;
  std::deque<Request> requests{};
};

class Load {
 public:
  Load(size_t keys, size_t clients, std::vector<std::string> addresses)
      : addresses_(std::move(addresses)),
        clients_(clients),
        versions_(keys),
        tallies_(addresses_.size()),
        owners_(kSlots, kUnknown) {
    for (size_t client = 0; client < clients; ++client) {
      for (const std::string& address : addresses_) {
        links_.push_back({Connection(address), client});
        poller_.watch(links_.back().connection.descriptor, links_.size() - 1);
      }
    }
  }

  void run() {
    use_all_keys(Request::Kind::kSet);
    if (tallies_[0].errors != 0) fail("not all keys were written");
    tallies_[0] = {};
    std::puts("filled");
    std::fflush(stdout);
    poller_.watch(STDIN_FILENO, kInput);
    is_loading_ = true;
    for (size_t client = 0; client < clients_; ++client)
      resting_.emplace_back(Clock::now(), client);
    while (is_loading_ || waiting_ != 0) turn();
    use_all_keys(Request::Kind::kGet);
    report();
  }

 private:
  static constexpr size_t kUnknown = SIZE_MAX;
  static constexpr size_t kInput = SIZE_MAX;

  void use_all_keys(Request::Kind kind) {
    for (size_t key = 0; key < versions_.size();) {
      for (size_t i = 0; i < kPipeline && key < versions_.size(); ++i) ask(0, kind, key++);
      while (waiting_ != 0) turn();
    }
  }

  void turn() {
    const Clock::time_point now = Clock::now();
    for (; is_loading_ && !resting_.empty() && resting_.front().first <= now;
         resting_.pop_front()) {
      const size_t client = resting_.front().second;
      const size_t key = random_() % (versions_.size() / clients_) * clients_ + client;
      ask(client, random_() % 2 == 0 ? Request::Kind::kGet : Request::Kind::kSet, key);
    }
    for (Link& link : links_) link.connection.flush();
    const bool has_heard = poller_.wait(
        1, [this](size_t tag) { tag == kInput ? read_input() : read_replies(links_[tag]); });
    if (has_heard) heard_ = now;
    if (now - heard_ > kLongestSilence) fail("no reply comes");
  }

  void ask(size_t client, Request::Kind kind, size_t key) {
    if (kind == Request::Kind::kSet) ++versions_[key].sent;
    ++waiting_;
    const size_t owner = is_cluster_ ? owners_[slot_of(name_of(key))] : kUnknown;
    send(client, owner == kUnknown ? client % addresses_.size() : owner, {kind, key, Clock::now()});
  }

  void send(size_t client, size_t address, const Request& request) {
    Link& link = links_[client * addresses_.size() + address];
    link.requests.push_back(request);
    std::string& output = link.connection.output;
    if (request.kind == Request::Kind::kAsking) {
      output += "*1\r\n$6\r\nASKING\r\n";
    } else if (request.kind == Request::Kind::kGet) {
      output += "*2\r\n$3\r\nGET\r\n$16\r\n" + name_of(request.key) + "\r\n";
    } else {
      output += "*3\r\n$3\r\nSET\r\n$16\r\n" + name_of(request.key) + "\r\n$100\r\n" +
                value_of(request.key, versions_[request.key].sent) + "\r\n";
    }
  }

  void read_replies(Link& link) {
    link.connection.receive();
    std::string_view rest = link.connection.input;
    for (size_t end = rest.find("\r\n"); end != std::string_view::npos; end = rest.find("\r\n")) {
      const bool has_value = rest[0] == '$' && rest[1] != '-';
      const size_t size = has_value ? std::strtoul(rest.data() + 1, nullptr, 10) : 0;
      const size_t whole = end + 2 + (has_value ? size + 2 : 0);
      if (rest.size() < whole) break;
      const Request request = link.requests.front();
      link.requests.pop_front();
      if (request.kind != Request::Kind::kAsking &&
          !redirect(link.client, request, rest.substr(0, end)))
        judge(link.client, request, rest[0] == '-', rest.substr(end + 2, size));
      rest.remove_prefix(whole);
    }
    link.connection.input.erase(0, link.connection.input.size() - rest.size());
  }

  bool redirect(size_t client, const Request& request, std::string_view line) {
    const bool is_moved = line.starts_with("-MOVED ");
    if (!is_moved && !line.starts_with("-ASK ")) return false;
    const auto found = std::ranges::find(addresses_, line.substr(line.rfind(' ') + 1));
    if (found == addresses_.end()) fail("unknown node: " + std::string(line));
    const auto address = static_cast<size_t>(found - addresses_.begin());
    is_cluster_ = true;
    if (is_moved) {
      owners_[slot_of(name_of(request.key))] = address;
    } else {
      send(client, address, {Request::Kind::kAsking});
    }
    send(client, address, request);
    return true;
  }

  void judge(size_t client, const Request& request, bool is_error, std::string_view value) {
    const Clock::time_point now = Clock::now();
    Tally& tally = tallies_[client % addresses_.size()];
    Versions& versions = versions_[request.key];
    tally.milliseconds.push_back(
        std::chrono::duration<double, std::milli>(now - request.began).count());
    if (is_error) {
      ++tally.errors;
    } else if (request.kind == Request::Kind::kSet) {
      versions.acknowledged = versions.sent;
    } else {
      uint32_t version = versions.acknowledged;
      while (version <= versions.sent && value != value_of(request.key, version)) ++version;
      if (version > versions.sent) ++tally.wrong;
    }
    --waiting_;
    if (is_loading_) resting_.emplace_back(now + kRest, client);
  }

  void read_input() {
    char byte = 0;
    if (::read(STDIN_FILENO, &byte, 1) == 1) return byte == '\n' ? report() : void();
    poller_.forget(STDIN_FILENO);
    is_loading_ = false;
  }

  void report() {
    for (Tally& tally : tallies_) {
      std::vector<double>& all = tally.milliseconds;
      const auto p99 = all.begin() + static_cast<ptrdiff_t>(all.size() * 99 / 100);
      std::ranges::nth_element(all, p99);
      std::printf(
          R"(%s{"replies": %zu, "p99": %.3f, "longest": %.3f, "errors": %zu, "wrong": %zu})",
          &tally == tallies_.data() ? "[" : ", ", all.size(), all.empty() ? 0 : *p99,
          all.empty() ? 0 : *std::max_element(p99, all.end()), tally.errors, tally.wrong);
      tally = {};
    }
    std::puts("]");
    std::fflush(stdout);
  }

  const std::vector<std::string> addresses_;
  const size_t clients_;
  std::vector<Versions> versions_;
  std::vector<Tally> tallies_;  // by address
  std::vector<size_t> owners_;  // by slot
  Poller poller_;
  std::vector<Link> links_;  // by client, and then by address
  std::deque<std::pair<Clock::time_point, size_t>> resting_;
  std::mt19937 random_{42};
  Clock::time_point heard_ = Clock::now();
  size_t waiting_ = 0;
  bool is_loading_ = false;
  bool is_cluster_ = false;
};

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) {
  if (count < 4) quorate::bench::fail("usage: KEYS CLIENTS HOST:PORT...");
  quorate::bench::Load(std::stoul(words[1]), std::stoul(words[2]), {words + 3, words + count})
      .run();
}
