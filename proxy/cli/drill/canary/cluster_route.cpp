// ClusterRoute: the way to the nodes of a Redis Cluster.
//
// It follows MOVED and ASK. After a failure it reads the slots again from another node, so it finds
// the replica that takes over.
#include <algorithm>
#include <map>
#include <mutex>
#include <utility>

#include "backends/redis/redirection.h"
#include "backends/wire/hiredis_reader/hiredis_reader.h"
#include "backends/wire/resp_write.h"
#include "consensus/ring/placement.h"
#include "proxy/cli/drill/canary/route.h"
#include "proxy/common/clock.h"

namespace quorate::canaries {

namespace {

constexpr int64_t kClusterSlots = 16384;
constexpr size_t kMaxNodes = 4096;
constexpr int kMaxRedirections = 5;
constexpr base::Duration kBetweenLooks = std::chrono::milliseconds(50);

/// An empty host stands for the host of the node that has sent it.
config::Address node_at(const config::Address& sender, std::string_view host, int64_t port) {
  constexpr size_t kLongestHost = 255;
  return {
      .host = host.empty() || host == "?" ? sender.host : std::string(host.substr(0, kLongestHost)),
      .port = static_cast<uint16_t>(port),
      .tls = sender.tls};
}

std::vector<std::string> with_asking(const std::vector<std::string>& commands) {
  std::vector<std::string> all;
  for (const std::string& command : commands) {
    all.push_back(wire::encode_command({"ASKING"}));
    all.push_back(command);
  }
  return all;
}

void drop_replies_to_asking(Replies& replies) {
  std::vector<std::string> rest;
  for (size_t i = 1; i < replies.all.size(); i += 2) rest.push_back(std::move(replies.all[i]));
  replies.all = std::move(rest);
}

class ClusterRoute final : public Route {
 public:
  ClusterRoute(std::vector<config::Address> seeds, std::vector<HandshakeStep> handshake,
               base::Duration timeout)
      : connections_(cluster::Protocol::kRedis, std::move(handshake), timeout),
        nodes_(std::move(seeds)),
        node_of_slot_(kClusterSlots) {}

  /// Reads the slots. Returns why that failed, or nullopt. Must be called first.
  std::optional<std::string> discover() {
    if (auto why = read_slots()) return why;
    std::map<uint16_t, uint16_t> primaries;
    for (const uint16_t node : node_of_slot_) {
      first_primary_of_slot_.push_back(
          primaries.try_emplace(node, static_cast<uint16_t>(primaries.size())).first->second);
    }
    primary_count_ = static_cast<uint32_t>(primaries.size());
    return std::nullopt;
  }

  Answer ask(const std::string& key, const std::vector<std::string>& commands) override {
    using Kind = redis::Redirection::Kind;
    const uint16_t slot = ring::redis_cluster_slot(key);
    std::unique_lock lock(mutex_);
    config::Address node = nodes_[node_of_slot_[slot]];
    bool is_asking = false;
    for (int redirections = 0;; ++redirections) {
      lock.unlock();
      Answer answer = connections_.ask(node, is_asking ? with_asking(commands) : commands);
      lock.lock();
      if (answer && is_asking) drop_replies_to_asking(answer.value());
      if (!answer || answer.value().all.empty()) {
        has_doubts_ = true;
        return answer;
      }
      const std::string& reply = answer.value().all[0];
      if (!wire::is_error(reply)) return answer;
      has_doubts_ = true;
      const redis::Redirection redirection = redis::redirection_of(reply);
      is_asking = redirection.kind == Kind::kAsk;
      if ((!is_asking && redirection.kind != Kind::kMoved) || redirections == kMaxRedirections) {
        return answer;
      }
      node = node_at(node, redirection.host, redirection.port);
      if (!is_asking) node_of_slot_[slot] = index_of(node);
    }
  }

  void maintain() override {
    std::unique_lock lock(mutex_);
    if (!has_doubts_ || common::monotonic_now() < next_look_) return;
    has_doubts_ = false;
    next_look_ = common::monotonic_now() + kBetweenLooks;
    lock.unlock();
    read_slots();
  }

  void rediscover() override {
    connections_.close_idle();
    read_slots();
  }

  uint32_t node_count() const override { return primary_count_; }
  uint32_t node_of(const std::string& key) const override {
    return first_primary_of_slot_[ring::redis_cluster_slot(key)];
  }

 private:
  std::optional<std::string> read_slots() {
    constexpr size_t kMaxTries = 3;
    std::unique_lock lock(mutex_);
    std::vector<config::Address> nodes = connections_.by_health(nodes_, turn_++);
    lock.unlock();
    nodes.resize(std::min(nodes.size(), kMaxTries));
    std::optional<std::string> why;
    for (const config::Address& node : nodes) {
      const Answer answer = connections_.ask(node, {wire::encode_command({"CLUSTER", "SLOTS"})});
      if (answer && answer.value().problem.empty() && take_slots(node, answer.value().all[0])) {
        return std::nullopt;
      }
      why = answer ? node.text() + " names no slots" : answer.error();
    }
    return why;
  }

  /// Returns false if `reply` is not the reply to CLUSTER SLOTS of a working cluster.
  bool take_slots(const config::Address& sender, const std::string& reply) {
    const auto tree = wire::parse_with_hiredis(reply);
    if (!tree) return false;
    const std::lock_guard lock(mutex_);
    int64_t slots = 0;
    // A range is [first slot, last slot, primary, replica…], and a node is [host, port, …].
    for (const wire::RespTree& range : tree->elements) {
      if (range.elements.size() < 3) return false;
      const int64_t first = range.elements[0].integer;
      const int64_t last = range.elements[1].integer;
      if (first < 0 || last < first || last >= kClusterSlots) return false;
      slots += last - first + 1;
      if (slots > kClusterSlots) return false;
      for (size_t i = 2; i < range.elements.size(); ++i) {
        const auto& node = range.elements[i].elements;
        if (node.size() < 2) return false;
        const uint16_t index = index_of(node_at(sender, node[0].text, node[1].integer));
        if (i == 2)
          std::fill(node_of_slot_.begin() + first, node_of_slot_.begin() + last + 1, index);
      }
    }
    return slots != 0;
  }

  /// Returns the node's index. REQUIRES: the mutex is held.
  uint16_t index_of(const config::Address& node) {
    const auto found = std::ranges::find(nodes_, node);
    if (found != nodes_.end()) return static_cast<uint16_t>(found - nodes_.begin());
    if (nodes_.size() >= kMaxNodes) return 0;
    nodes_.push_back(node);
    return static_cast<uint16_t>(nodes_.size() - 1);
  }

  Connections connections_;
  // The primaries at the start. They spread the keys, and never change.
  uint32_t primary_count_ = 1;
  std::vector<uint16_t> first_primary_of_slot_;

  std::mutex mutex_;
  std::vector<config::Address> nodes_;  ///< all that were ever named; bounded
  std::vector<uint16_t> node_of_slot_;
  bool has_doubts_ = false;
  base::Instant next_look_{};
  size_t turn_ = 0;
};

}  // namespace

RouteResult route_to_cluster(std::vector<config::Address> seeds,
                             std::vector<HandshakeStep> handshake, base::Duration timeout) {
  auto route = std::make_unique<ClusterRoute>(std::move(seeds), std::move(handshake), timeout);
  if (auto why = route->discover()) return base::Failure{std::move(*why)};
  return std::unique_ptr<Route>(std::move(route));
}

}  // namespace quorate::canaries
