// BlockingFamilies: the families of the commands that wait, such as BLPOP and WAIT.
#pragma once

#include <functional>

#include "proxy/redis/blocking/blocking.h"
#include "proxy/redis/blocking/blocking_rounds.h"
#include "proxy/redis/blocking/blocking_steps.h"
#include "proxy/redis/blocking/key_checks.h"
#include "proxy/redis/blocking/key_poller.h"
#include "proxy/redis/blocking/key_search.h"
#include "proxy/redis/blocking/last_stream_ids.h"
#include "proxy/redis/blocking/pops.h"
#include "proxy/redis/blocking/unblocker.h"
#include "proxy/redis/blocking/write_marks.h"
#include "proxy/redis/migration/interrupter.h"
#include "proxy/redis/parts/shared_parts.h"

namespace quorate::redis {

struct BlockingFamilies {
  BlockingFamilies(Core& core, SharedParts& parts) : relay(core), shared(parts) {}

  Core& relay;
  SharedParts& shared;

  BlockingRounds rounds{relay, shared.key_waiters, queues,
                        std::bind_front(&BlockingSteps::on_reply, &steps)};
  KeyChecks key_checks{relay, shared.quorum_driver.operations()};
  KeySearch key_search{relay, key_checks};
  KeyPoller key_poller{relay, shared.key_waiters, key_checks, shared.quorum_driver.tracking()};
  WriteMarks marks{relay, rounds};
  BlockingSteps steps{{relay, rounds, key_search, shared.forwarder, marks}};
  Unblocker unblocker{relay, rounds};
  PopQueues queues{relay, std::bind_front(&ShardTries::send, &shard_tries)};
  ShardTries shard_tries{relay, queues};
  QuorumTries quorum_tries{relay, shared.quorum_driver.operations(), rounds};
  Pops pops{{relay, shared.replies, shared.databases, rounds, shared.key_waiters, key_search,
             queues, shard_tries, quorum_tries, steps}};
  LastStreamIds last_ids{relay};
  Blocking commands{{relay, shared.invalidations, rounds, shared.replies, shared.databases, marks,
                     steps, unblocker, pops, last_ids}};
  Interrupter interrupter{relay};
};

}  // namespace quorate::redis
