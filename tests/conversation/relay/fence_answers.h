// FenceAnswers: answers the fences of one backend connection as a correct server would, between
// the replies that a conversation writes down. So only conversations about fences mention them.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "tests/simulation/relay/relay_loop.h"

namespace quorate::conversation {

/// Returns what a correct server answers to `fence`.
std::string reply_to(const link::Fence& fence, std::string_view server_version);

class FenceAnswers {
 public:
  /// Removes new fences from what the relay has sent, and answers those whose turn it is.
  void take_from(simulation::Socket& socket, std::string_view server_version);
  /// Returns `bytes`, which the backend says next, with the fences' replies at their places.
  std::string mix_into(link::Flavor flavor, std::string_view bytes);

 private:
  struct Owed {
    uint32_t position;
    std::string reply;
  };
  void append_due(std::string& out);

  std::deque<Owed> owed_;
  uint64_t taken_until_ = 0;  // offset in the link's requests
  uint32_t replies_ = 0;
  std::string unfinished_;  // the beginning of a reply
};

}  // namespace quorate::conversation
