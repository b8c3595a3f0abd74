// JoinedReplies: makes the client's reply from the fragments of a join
// (proxy/relay/clients/join.h).
#pragma once

#include <string>

#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/exec_replies.h"
#include "proxy/redis/connection/info_command.h"
#include "proxy/redis/data/scans.h"

namespace quorate::redis {

class JoinedReplies {
 public:
  JoinedReplies(Core& relay, Scans& scans, InfoCommand& info, ExecReplies& exec_replies)
      : relay_(relay), scans_(scans), info_(info), exec_replies_(exec_replies) {}

  void render(const Session& session, const Join& join, base::ByteChain& out);

 private:
  /// Appends an error to text_ if a fragment is missing or too large, or if a write ran only in
  /// part.
  void append_failure(const Join& join);
  /// Appends the reply to text_ if the proxy changes the backend's reply: PUBLISH, CONFIG GET,
  /// SCAN.
  void append_rewritten(const Session& session, const Join& join);

  Core& relay_;
  Scans& scans_;
  InfoCommand& info_;
  ExecReplies& exec_replies_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
