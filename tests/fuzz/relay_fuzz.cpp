// Fuzzes the whole relay with hostile clients and servers. The relay must not throw, fail an
// assertion or access invalid memory. The inputs reach every dialect's shape() and render_join().
//
// The first byte of an input chooses the pool. Steps follow, separated by "`". The first byte of a
// step says what happens:
//
//   a, b   a client sends the rest of the step
//   A, B   a backend sends the rest, on a connection that awaits a reply or else on the newest
//   +      the last sender sends 70,000 more bytes, which makes a large command or reply
//   x      the last sender closes its connection
//   t      three seconds pass
//   m      one millisecond passes
//   p      a migration pauses the pool. With more bytes, the servers get a still newer fence
//   c      the cutover, which puts B on the ring or takes it off
#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "backends/wire/memcached/memcached_binary.h"
#include "tests/simulation/relay/plans.h"
#include "tests/simulation/relay/relay_loop.h"

using namespace quorate;
using simulation::Socket;

namespace {

/// Bit 0: memcached. Bit 1: one backend instead of two. Bit 2: redirections are followed.
/// Bit 3, for Redis without bit 2: a migration, in which bit 1 keeps B off the ring.
/// Bit 4: the keys that begin with "a" are compressed, and those with "b" encrypted.
/// Bit 5: the users "default" and "app" (password "p") take turns on one connection.
bool migrates(uint8_t bits) { return (bits & 13) == 8; }

std::shared_ptr<const relay::ServingPlan> plan_of(
    uint8_t bits, uint64_t fence = 0,
    cluster::MigrationState state = cluster::MigrationState::kCopying) {
  const bool is_redis = (bits & 1) == 0;
  auto settings = simulation::default_settings(is_redis ? cluster::Protocol::kRedis
                                                        : cluster::Protocol::kMemcached);
  settings.operator_commands = true;
  settings.follows_servers = is_redis && (bits & 4) != 0;
  std::vector<simulation::BackendSpec> backends = {{.letter = 'A'}};
  if ((bits & 2) == 0 || migrates(bits))
    backends.push_back({.letter = 'B', .on_ring = (bits & 2) == 0});
  if (migrates(bits)) settings.migration = {"p", fence, state, true};
  if ((bits & 32) != 0) {
    static const auto users =
        wire::parse_acl_users("user default on nopass ~* &* +@all\nuser app on >p ~* &* +@all")
            .value();
    settings.users = users;
    settings.limits.user_connections = 1;
  }
  if ((bits & 16) != 0) {
    settings.policies.prefixes = {
        {cluster::Feature::kCompress, "a", cluster::RolloutStage::kWrite},
        {cluster::Feature::kEncrypt, "b", cluster::RolloutStage::kStrict}};
    settings.keyring.keys.emplace_back();
    if (is_redis) settings.policies.lease_prefixes = {"b", "c"};
    if (is_redis) settings.policies.near_cache_prefixes = {"a", "c", "k"};
  }
  return simulation::make_plan(settings, backends);
}

std::string greeting_reply(link::Flavor flavor) {
  if (flavor == link::Flavor::kMemcachedText) return "VERSION 1.6.18\r\n";
  if (flavor != link::Flavor::kMemcachedBinary) return "*2\r\n$2\r\nid\r\n:7\r\n";
  std::string reply;
  wire::append_binary_reply(wire::BinaryOpcode::kVersion, 0, wire::BinaryStatusCode::kOk, "1.6.18",
                            reply);
  return reply;
}

class Scene {
 public:
  explicit Scene(uint8_t pool) : loop_(1, plan_of(pool)), pool_(pool) { settle(); }

  void step(char what, std::string_view bytes) {
    switch (what) {
      case 'a':
      case 'b': send(client(what == 'a' ? 0 : 1), bytes); break;
      case 'A':
      case 'B': send(backend(what == 'A' ? 0 : 1), bytes); break;
      case '+': send(last_, std::string(70'000, 'x')); break;
      case 'x':
        if (last_ != nullptr) last_->ended = true;
        break;
      case 't': loop_.advance_to(loop_.now() + std::chrono::seconds(3)); break;
      case 'm': loop_.advance_to(loop_.now() + std::chrono::milliseconds(1)); break;
      case 'p':
      case 'c':
        if (migrates(pool_)) migrate(what == 'p', !bytes.empty());
        break;
      default: return;
    }
    settle();
  }

 private:
  void migrate(bool pauses, bool is_behind) {
    using enum cluster::MigrationState;
    if (!pauses) pool_ ^= 2;
    if (pauses || !is_paused_) ++fence_;
    is_paused_ = pauses;
    servers_fence_ = fence_ + (is_behind ? 1 : 0);
    loop_.adopt(plan_of(pool_, fence_, pauses ? kPaused : kCleaning));
  }

  Socket* client(size_t number) {
    Socket*& socket = clients_[number];
    if (socket == nullptr || !socket->open) socket = &loop_.accept(0);
    return socket;
  }

  Socket* backend(uint32_t number) {
    Socket* chosen = nullptr;
    loop_.for_each_socket([&](Socket& socket) {
      if (socket.link == nullptr || socket.backend != number) return;
      if (chosen == nullptr || chosen->link->pendings().empty()) chosen = &socket;
    });
    return chosen;
  }

  void send(Socket* socket, std::string_view bytes) {
    last_ = socket;
    if (socket != nullptr && !socket->ended) socket->to_relay.append(bytes);
  }

  /// Runs the loop until the relay stops reading. Accepts every connection and its handshake.
  void settle() {
    for (bool is_busy = true; is_busy;) {
      is_busy = false;
      loop_.flush();
      for (const simulation::Dial& dial : loop_.take_dials()) {
        Socket* socket = loop_.connected(dial);
        if (socket == nullptr) continue;
        socket->to_relay = greeting_reply(socket->link->flavor());
        if (socket->link->greeting_replies_left() == 3)  // the mark and the fence
          socket->to_relay += "_\r\n," + std::to_string(servers_fence_) + "\r\n";
      }
      loop_.flush();
      loop_.for_each_socket([&](Socket& socket) {
        socket.from_relay.clear();
        if (!loop_.read(socket)) return;
        is_busy = true;
        loop_.flush();
      });
    }
  }

  simulation::RelayLoop loop_;
  uint8_t pool_;
  uint64_t fence_ = 0;
  uint64_t servers_fence_ = 0;
  bool is_paused_ = false;
  std::array<Socket*, 2> clients_{};
  Socket* last_ = nullptr;
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  constexpr int kMaxSteps = 32;
  if (size == 0) return 0;
  Scene scene(data[0]);
  std::string_view rest(reinterpret_cast<const char*>(data) + 1, size - 1);
  for (int steps = 0; steps < kMaxSteps && !rest.empty(); ++steps) {
    const std::string_view step = rest.substr(0, rest.find('`'));
    rest.remove_prefix(std::min(rest.size(), step.size() + 1));
    if (!step.empty()) scene.step(step[0], step.substr(1));
  }
  return 0;
}
