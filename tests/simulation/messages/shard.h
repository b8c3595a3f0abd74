// Shard: a model of the servers of one shard, of the leader that manages them, and of publishers at
// other proxies. Messages have the numbers 0, 1, 2 …. After a failover, the publishers send again
// what the new primary lacks.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/relay/relay_loop.h"

namespace quorate::messages_simulation {

struct Topic {
  std::string prefix;  ///< of its commands and replies: "", "p" or "s"
  std::string name;

  auto operator<=>(const Topic&) const = default;
};

struct Message {
  Topic channel;
  std::string payload;
  std::optional<uint64_t> number{};  ///< empty for markers and keyspace events

  bool matches(const Topic& topic) const;
};

/// Returns the message with this number. Neighbours on a channel may have the same payload.
Message message_of(uint64_t number);

struct Server {
  enum class Stage : uint8_t { kOut, kJoining, kAwaited, kInSync, kPrimary };

  Stage stage = Stage::kInSync;  ///< in the map
  bool is_dead = false;
  bool is_frozen = false;
  bool is_cut_from_worker = false;
  bool is_cut_from_others = false;
  bool is_linked = true;       ///< it gets the primary's replication stream
  std::deque<Message> stream;  ///< received and not yet applied
  uint64_t applied = 0;        ///< it has the messages below this number
  std::map<simulation::Socket*, std::set<Topic>> connections;

  bool runs() const { return !is_dead && !is_frozen; }
  bool is_sound() const { return runs() && !is_cut_from_others; }
};

class Shard {
 public:
  Shard(base::Random& random, size_t size);

  /// Returns false if the socket has no complete command.
  bool serve(simulation::Socket& socket);
  void replicate(Server& replica);
  void publish();
  /// Sends a message to the subscribers of this server only.
  void announce(Server& server, const Message& message);
  void kill(Server& server);

  /// Takes the leader's next step for this server, if there is one.
  void manage(Server& server);
  void switch_over();
  /// Goes on from a server that is out of sync. The messages that it lacks are lost.
  void roll_back();

  Server& primary() { return servers[primary_]; }
  bool is_healthy() const;
  /// Returns the number below which all messages are acknowledged.
  uint64_t acknowledged() const;

  std::vector<Server> servers;
  std::deque<std::shared_ptr<const relay::ServingPlan>> plans;  ///< on their way to the worker
  uint64_t published = 0;
  uint64_t failovers = 0;
  uint64_t resent = 0;

 private:
  void execute(Server& server, const Message& message);
  void promote(Server& server);
  void set_stage(Server& server, Server::Stage stage);
  void add_plan();

  base::Random& random_;
  size_t primary_ = 0;
  bool has_lost_primary_ = false;
  uint32_t view_ = 1;
  uint32_t since_ = 1;
};

}  // namespace quorate::messages_simulation
