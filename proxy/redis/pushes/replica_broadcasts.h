// ReplicaBroadcasts: CLIENT TRACKING with BCAST in a quorum pool. The session listens to every
// server on a connection of its own (invalidations.h). This class translates between the client's
// keys and the servers' keys: every new version of a key changes the key's meta, so the servers
// watch the metas, and no other key is passed on.
//
// Each replica reports a write, and each report is passed on. So the last report comes after a
// majority has the write, and a client that reads again gets the new value.
//
// NOLOOP: a server cannot tell which client has written. So the session remembers its recent SETs.
// The first report of such a key from a replica is dropped, if that replica holds the SET's value.
#pragma once

#include <string>
#include <string_view>

#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/invalidation_queue.h"

namespace quorate::redis {

class ReplicaBroadcasts final : public QuestionReceiver {
 public:
  ReplicaBroadcasts(Core& relay, InvalidationQueue& queue)
      : QuestionReceiver(relay), queue_(queue) {}

  /// Returns the prefix that the servers watch for a client's prefix.
  static std::string servers_prefix(std::string_view prefix);
  /// Returns a server's error with the client's prefixes in place of the servers' prefixes.
  static std::string clients_error(std::string_view error);

  /// Takes the RESP array of keys that a server has reported on the session's link.
  void on_reported(Session& session, link::Link& link, std::string_view keys);

  static void remember_write(Session& session, std::string_view key, std::string_view value);
  static void forget_write(Session& session, std::string_view key);

 private:
  /// Returns true if the report may be about the session's own write, and the replica was asked.
  bool asks_for_value(Session& session, link::Link& link, std::string_view key);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;

  InvalidationQueue& queue_;
};

}  // namespace quorate::redis
