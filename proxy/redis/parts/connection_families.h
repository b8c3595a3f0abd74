// ConnectionFamilies: the families of the commands about a connection or the proxy, and of
// transactions.
#pragma once

#include "proxy/redis/connection/client_commands.h"
#include "proxy/redis/connection/client_modes.h"
#include "proxy/redis/connection/client_questions.h"
#include "proxy/redis/connection/cluster_emulation.h"
#include "proxy/redis/connection/connection_commands.h"
#include "proxy/redis/connection/exec_replies.h"
#include "proxy/redis/connection/info_command.h"
#include "proxy/redis/connection/listed_proxies.h"
#include "proxy/redis/connection/local_commands.h"
#include "proxy/redis/connection/pubsub.h"
#include "proxy/redis/connection/quorate_command.h"
#include "proxy/redis/connection/read_transactions.h"
#include "proxy/redis/connection/tracking_commands.h"
#include "proxy/redis/connection/transactions.h"
#include "proxy/redis/parts/blocking_families.h"
#include "proxy/redis/parts/data_families.h"
#include "proxy/redis/sentinel/sentinel_commands.h"

namespace quorate::redis {

struct ConnectionFamilies {
  ConnectionFamilies(Core& core, SharedParts& parts, DataFamilies& data_families,
                     BlockingFamilies& blocking_families)
      : relay(core), shared(parts), data(data_families), blocking(blocking_families) {}

  /// Drops the answers that the session's command has waited for (common/per_command.h).
  [[gnu::always_inline]] void end_command(const Session& session) {
    tracking.end_command(session);
    exec_replies.end_command(session);
  }

  Core& relay;
  SharedParts& shared;
  DataFamilies& data;
  BlockingFamilies& blocking;

  InfoCommand info{relay, shared.replies, shared.server};
  PubSub pubsub{{relay, shared.feeds, shared.subscriptions, shared.replies, shared.databases,
                 shared.forwarder}};
  TrackingCommands tracking{relay, shared.invalidations, shared.monitors, shared.replies};
  ClientQuestions client_questions{relay, tracking, blocking.unblocker};
  ClientModes modes{relay, shared.failed, shared.replies, shared.server};
  ClientCommands client{
      {relay, shared.replies, shared.server, shared.users, modes, tracking, client_questions}};
  ConnectionCommands commands{{relay, shared.subscriptions, shared.invalidations, shared.monitors,
                               shared.replies, shared.server, shared.users}};
  ClusterEmulation cluster{relay, shared.replies, shared.server};
  SentinelCommands sentinel{relay, shared.replies, shared.server, shared.users, client_questions};
  ImpairedProxyCloser impaired_proxy_closer{relay};
  QuorateCommand quorate{relay, shared.replies};
  LocalCommands local{{relay, shared.quorum_driver, shared.replies, shared.databases,
                       shared.forwarder, shared.users, info, pubsub, client, commands, cluster}};
  ExecReplies exec_replies{relay, local};
  ReadTransactions read_transactions{relay, shared.invalidations, shared.databases};
  Transactions transactions{{relay, shared.invalidations, read_transactions, shared.replies,
                             shared.server, shared.forwarder, data.scripts, data.paused_writes,
                             local, exec_replies, shared.script_gate, data.rerouter}};
};

}  // namespace quorate::redis
