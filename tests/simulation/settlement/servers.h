// Servers: a model of a primary and its replica that speaks RESP. They have only lists.
#pragma once

#include <array>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tests/simulation/relay/relay_loop.h"

namespace quorate::settlement_simulation {

using Words = std::vector<std::string>;
using Lists = std::map<std::string, std::deque<std::string>>;

/// A script that never ends. Any other script is an RPUSH of its argument to its key.
inline constexpr std::string_view kLoopingScript = "while true do end";

struct Server {
  Lists lists;
  uint32_t view = 1;
  bool is_dead = false;
  bool is_frozen = false;
  bool is_replica = false;
};

class Servers {
 public:
  /// Returns false if the socket has no whole command. Otherwise executes one.
  bool serve(simulation::Socket& socket);
  /// Returns false if the replica has the whole stream. Otherwise applies one command, or one
  /// transaction.
  bool replicate();
  /// The replica becomes the primary, without the rest of the stream.
  void promote();
  /// The former primary gets a copy of the data, and becomes the replica.
  void resync();
  void forget(simulation::Socket& socket) { connections_.erase(&socket); }

  std::array<Server, 2> all{Server{}, Server{.is_replica = true}};
  uint32_t primary = 0;
  bool refuses_next_publish = false;  ///< as a server whose script ends just after that command
  uint32_t loops = 0;  ///< the runs of kLoopingScript, and of SSCAN, which kills its server

 private:
  struct Connection {
    std::string channel;
    bool is_tracking = false;
    std::set<std::string> tracked;
    std::set<std::string> resp3_channels;
    std::optional<std::vector<Words>> queued;
    bool is_aborted = false;
  };

  std::string answer(simulation::Socket& socket, const Words& words);
  /// Answers the SUBSCRIBE, UNSUBSCRIBE or PUBSUB NUMSUB of a link for waits.
  std::string answer_standby(simulation::Socket& socket, const Words& words);
  size_t subscribers(uint32_t server, const std::string& channel) const;
  /// Returns the reply. Executes RPUSH, LPOP or PUBLISH.
  std::string write(uint32_t server, const Words& words);

  std::map<simulation::Socket*, Connection> connections_;
  std::deque<std::vector<Words>> stream_;
  std::vector<Words> effects_;  // of the present command
};

}  // namespace quorate::settlement_simulation
