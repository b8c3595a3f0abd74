// LastStreamIds: replaces each "$" of XREAD BLOCK by the stream's last ID, in a pool with replicas.
// A failover sends the command again, and "$" would then miss the entries that have come meanwhile.
#pragma once

#include <string>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class LastStreamIds final : public Receiver {
 public:
  explicit LastStreamIds(Core& relay) : Receiver(relay.receivers), relay_(relay) {}

  /// Returns the command's wait while `backend` is asked. Otherwise sets `request` to the changed
  /// command, or leaves it empty if nothing changes. A "$" stays if its question has failed.
  Stop resolve(const Command& command, link::Backend& backend, std::string& request);
  void end_command(const Session& session) { reads_.erase(session); }

  void on_reply(link::Link& link, link::Pending& question, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& question, RequestEnd end) override;

 private:
  struct Read {
    std::vector<std::string> words;
    cluster::BackendId backend{};  ///< was asked last
    size_t open_questions = 0;
  };

  void on_answer(const link::Pending& question, std::string_view reply);

  Core& relay_;
  PerCommand<Read> reads_;
};

}  // namespace quorate::redis
