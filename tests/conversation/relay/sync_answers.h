// SyncAnswers: answers the sync markers of one backend connection as a correct server would,
// between the replies that a conversation writes down. So only conversations about sync markers
// mention them.
#pragma once

#include <deque>
#include <string>
#include <string_view>

#include "tests/simulation/relay/relay_loop.h"

namespace quorate::conversation {

/// Returns a correct server's reply to `marker`.
std::string reply_to(const link::SyncMarker& marker, std::string_view server_version);

class SyncAnswers {
 public:
  /// Removes new sync markers from the relay's output, and answers the sync markers that are next
  /// in order.
  void take_from(simulation::Socket& socket, std::string_view server_version);
  /// Returns `bytes`, the backend's next replies, with the replies to sync markers inserted.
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
