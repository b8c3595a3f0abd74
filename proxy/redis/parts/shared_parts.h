// SharedParts: the parts that many command families use: the gate of scripts, the way to quorum
// pools, the messages that servers send unasked, and the ways to forward or answer a command.
#pragma once

#include <functional>
#include <utility>

#include "proxy/redis/busy/script_calls.h"
#include "proxy/redis/busy/script_gate.h"
#include "proxy/redis/busy/script_kills.h"
#include "proxy/redis/busy/script_watch.h"
#include "proxy/redis/busy/urgent_requests.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/pool_server.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/connection/users.h"
#include "proxy/redis/data/databases.h"
#include "proxy/redis/data/forwarder.h"
#include "proxy/redis/pushes/feeds.h"
#include "proxy/redis/pushes/invalidation_queue.h"
#include "proxy/redis/pushes/invalidations.h"
#include "proxy/redis/pushes/monitors.h"
#include "proxy/redis/pushes/replica_broadcasts.h"
#include "proxy/redis/pushes/subscriptions.h"
#include "proxy/redis/pushes/topics.h"
#include "proxy/redis/pushes/tracked_keys.h"
#include "proxy/redis/quorum/quorum_driver.h"
#include "proxy/redis/workload/workload_recorder.h"

namespace quorate::redis {

struct SharedParts {
  SharedParts(Core& core, ClientOperations::OnTried on_tried,
              ClientOperations::OnChecked on_checked)
      : relay(core),
        quorum_driver(relay, script_gate, key_waiters, invalidation_queue, tracked_keys,
                      std::move(on_tried), std::move(on_checked)) {}

  Core& relay;
  FailedQuestions failed;
  OwnReplies replies{relay, failed};
  WorkloadRecorder workload{relay};

  UrgentRequests urgent{relay};
  ScriptCalls script_calls{relay.facts.ended_scripts};
  ScriptWatch script_watch{relay, script_calls, urgent};
  ScriptGate script_gate{relay, script_calls, script_watch};
  ScriptKills script_kills{relay, urgent};

  InvalidationQueue invalidation_queue{relay};
  TrackedKeys tracked_keys{
      {.of_reader = limits::kTrackedBytesOfClient, .in_sum = limits::kTrackedBytes},
      std::bind_front(&InvalidationQueue::add_read, &invalidation_queue)};
  ReplicaBroadcasts replica_broadcasts{relay, invalidation_queue};

  // Events reach these receivers in this order.
  KeyWaiters key_waiters{relay};
  QuorumDriver quorum_driver;
  Topics topics;
  Feeds feeds{relay, topics};
  Subscriptions subscriptions{relay, topics, feeds};
  Invalidations invalidations{relay, replies, invalidation_queue, tracked_keys, replica_broadcasts};
  Monitors monitors{relay, replies};

  PoolServer server{relay, failed};
  Databases databases{relay, invalidations, failed, replies};
  Forwarder forwarder{relay, replies, databases, script_gate};
  Users users{relay, subscriptions, replies};
};

}  // namespace quorate::redis
