// TrackingCommands: CLIENT TRACKING, CLIENT CACHING, CLIENT TRACKINGINFO and MONITOR. This class
// parses the commands; Invalidations and Monitors do the work.
//
// The backends check that the options of CLIENT TRACKING ON fit each other and the earlier options.
// The client gets their error. In a quorum pool, the backends check only the prefixes.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/per_command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/invalidations.h"
#include "proxy/redis/pushes/monitors.h"

namespace quorate::redis {

class TrackingCommands {
 public:
  TrackingCommands(Core& relay, Invalidations& invalidations, Monitors& monitors,
                   OwnReplies& replies)
      : relay_(relay), invalidations_(invalidations), monitors_(monitors), replies_(replies) {}

  DispatchResult client_tracking(const Command& command);
  DispatchResult client_caching(const Command& command);
  DispatchResult client_trackinginfo(Session& session);
  /// Starts MONITOR. It shows the commands of all clients, so only configured users may run it.
  DispatchResult monitor(const Command& command);

  /// Takes the workers' answers to the search for the client of REDIRECT.
  void on_located(const Session& session, const std::vector<session::ClientAnswer>& answers);
  /// Ends the effect of CLIENT CACHING after a command, except after a CLIENT command and inside
  /// MULTI. `spec` is nullptr for an unknown command. REQUIRES: session.tracking is set.
  void end_tracked_command(Session& session, const wire::CommandSpec* spec);
  void end_command(const Session& session) { targets_.erase(session); }

 private:
  /// The search for the client that REDIRECT names.
  struct Target {
    bool is_asked = false;  // another event may resume the session before the answer
    bool is_answered = false;
    std::optional<session::ClientPlace> place;
    base::Instant until = base::kNever;  // an upgrade may bring the client
  };

  /// Returns Wait::kNone when the search has ended.
  Wait search(Session& session, Target& target, uint64_t client_id);
  DispatchResult turn_on(Session& session, session::TrackingOptions options,
                         const std::vector<std::string>& prefixes);
  /// Asks all workers for the client with this ID.
  void locate(Session& session, uint64_t client_id);

  Core& relay_;
  Invalidations& invalidations_;
  Monitors& monitors_;
  OwnReplies& replies_;
  PerCommand<Target> targets_;
  std::string text_;  // scratch buffer
};

}  // namespace quorate::redis
