// ScriptErrors: decides who has written an error, the server or a client's script, and counts it.
//
// A script can write and then return any error, with the server's exact words. So its error causes
// no retry, no reconnect and no alarm, unless the server has given the same code to a *probe*: a
// command of the proxy that changes nothing.
//
//   before the script   In pools that retry refused requests, a probe directly precedes each script
//                       (redis/common/script_probes.h). If the server has refused the probe, it has
//                       refused the script, too.
//   after the error     Otherwise a probe follows the error. For a second after the server's own
//                       refusal, the same error of a script counts as the server's.
//
// Invariant: after judge(), Pending::runs_script is set only if the error may be the script's own.
#pragma once

#include "proxy/relay/backends/backends.h"
#include "proxy/relay/backends/links.h"
#include "proxy/relay/backends/requests.h"
#include "proxy/relay/clients/clients.h"
#include "proxy/relay/dialect.h"
#include "proxy/relay/shards/primaries.h"
#include "proxy/relay/turn.h"

namespace quorate::relay {

struct ScriptErrorsDependencies {
  Dialects& dialects_;
  Turn& turn_;
  Backends& backends_;
  Clients& clients_;
  SyncMarkers& sync_markers_;
  Requests& requests_;
  Links& links_;
  Primaries& primaries_;
};

class ScriptErrors : ScriptErrorsDependencies {
 public:
  explicit ScriptErrors(const ScriptErrorsDependencies& dependencies)
      : ScriptErrorsDependencies(dependencies) {}

  /// Takes the error with `code`, which answers the link's oldest request or is a part of that
  /// reply.
  void judge(link::Link& link, link::ErrorCode code);

 private:
  bool is_from_server(const link::Link& link, link::ErrorCode code) const;
  bool retries_refusals(const link::Link& link) const;
  void probe_after(link::Link& link, link::ErrorCode code);
};

}  // namespace quorate::relay
