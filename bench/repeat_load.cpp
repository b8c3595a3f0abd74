// repeat_load: sends the same request again and again, for bench/zones:
//
//   repeat_load REQUEST REPLIES CLIENTS RATE SECONDS HOST:PORT…
//
// REQUEST is RESP, and has REPLIES replies, none of them an array. The clients are spread over the
// addresses. With RATE 0, each client waits for its replies (a closed loop). Otherwise the clients
// together send RATE requests a second at random times (a Poisson process), and a latency counts
// from the planned time (an open loop).
//
// The output is JSON: the successes a second during SECONDS, their latencies in milliseconds, and
// the number of requests for each outcome: "ok", an error's code, "closed" or "unanswered".
#include <algorithm>
#include <deque>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"

namespace quorate::bench {
namespace {

constexpr std::chrono::seconds kLastReplies{8};  // the wait after the last request

struct Client {
  int descriptor;
  std::string input{};
  std::string output{};
  std::deque<Clock::time_point> asked{};
  size_t replies = 0;  // to the first request in `asked`
  std::string outcome = "ok";
  bool is_closed = false;
};

/// Returns the size of the first reply, or 0 if it is not complete.
size_t reply_size(std::string_view input) {
  const size_t line = input.find("\r\n");
  if (line == std::string_view::npos) return 0;
  const bool is_bulk = input[0] == '$' && input[1] != '-';
  const size_t size = line + 2 + (is_bulk ? std::stoul(std::string(input.substr(1, line))) + 2 : 0);
  return size <= input.size() ? size : 0;
}

class Load {
 public:
  explicit Load(const std::vector<std::string>& words)
      : request_(words[0]),
        replies_(std::stoul(words[1])),
        rate_(std::stod(words[3])),
        seconds_(std::stod(words[4])) {
    for (size_t number = 0; number < std::stoul(words[2]); ++number) {
      clients_.push_back({dial(words[5 + number % (words.size() - 5)])});
      poller_.watch(clients_.back().descriptor, number);
    }
  }

  void run() {
    began_ = Clock::now();
    const auto on_input = [this](size_t number) { receive(clients_[number]); };
    for (Client& client : clients_) {
      if (rate_ == 0) ask(client, began_);
    }
    std::mt19937_64 random(request_.size());
    double planned = rate_ == 0 ? seconds_ : 0;
    while (Clock::now() < after(seconds_)) {
      poller_.wait_until(after(planned), on_input);
      for (const auto now = Clock::now(); rate_ != 0 && after(planned) <= now;) {
        ask(clients_[random() % clients_.size()], after(planned));
        planned += std::exponential_distribution(rate_)(random);
      }
    }
    in_time_ = latencies_.size();
    const Clock::time_point last = after(seconds_) + kLastReplies;
    while (outcomes_["unanswered"] != 0 && Clock::now() < last) poller_.wait_until(last, on_input);
  }

  void print() {
    std::ranges::sort(latencies_);
    const auto latency_ms = [this](size_t percent) {
      return latencies_.empty() ? 0 : latencies_[latencies_.size() * percent / 100] / 1000;
    };
    std::printf(R"({"rate": %f, "p50": %f, "p99": %f, "outcomes": {"ok": %zu)",
                static_cast<double>(in_time_) / seconds_, latency_ms(50), latency_ms(99),
                latencies_.size());
    for (const auto& [name, count] : outcomes_) std::printf(R"(, "%s": %zu)", name.c_str(), count);
    std::puts("}}");
  }

 private:
  Clock::time_point after(double seconds) const {
    return began_ + std::chrono::nanoseconds(static_cast<int64_t>(seconds * 1e9));
  }

  void ask(Client& client, Clock::time_point planned) {
    ++outcomes_[client.is_closed ? "closed" : "unanswered"];
    if (client.is_closed) return;
    client.asked.push_back(planned);
    send_some(client.descriptor, client.output += request_);
  }

  void receive(Client& client) {
    char buffer[16384];
    const ssize_t count = ::recv(client.descriptor, buffer, sizeof buffer, 0);
    if (count <= 0) {
      poller_.forget(client.descriptor);
      client.is_closed = true;
      outcomes_["unanswered"] -= client.asked.size();
      outcomes_["closed"] += client.asked.size();
      return;
    }
    std::string_view rest = client.input.append(buffer, static_cast<size_t>(count));
    while (const size_t size = reply_size(rest)) {
      if (rest[0] == '-') client.outcome = rest.substr(0, rest.find_first_of(" \r"));
      rest.remove_prefix(size);
      if (++client.replies == replies_) end_request(client);
    }
    client.input.erase(0, client.input.size() - rest.size());
    send_some(client.descriptor, client.output);
  }

  void end_request(Client& client) {
    const Clock::time_point now = Clock::now();
    --outcomes_["unanswered"];
    if (client.outcome == "ok") {
      latencies_.push_back(microseconds(now - client.asked.front()));
    } else {
      ++outcomes_[client.outcome];
    }
    client.asked.pop_front();
    client.replies = 0;
    client.outcome = "ok";
    if (rate_ == 0 && now < after(seconds_)) ask(client, now);
  }

  const std::string request_;
  const size_t replies_;
  const double rate_;
  const double seconds_;
  Poller poller_;
  std::vector<Client> clients_;
  Clock::time_point began_;
  std::vector<double> latencies_;  // of the successes, in microseconds
  size_t in_time_ = 0;             // successes before the end of `seconds_`
  std::map<std::string, size_t> outcomes_;
};

}  // namespace
}  // namespace quorate::bench

int main(int count, char** words) {
  if (count < 7) quorate::bench::fail("usage: REQUEST REPLIES CLIENTS RATE SECONDS HOST:PORT...");
  quorate::bench::Load load({words + 1, words + count});
  load.run();
  load.print();
}
