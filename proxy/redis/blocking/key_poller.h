// KeyPoller: checks the keys that sleeping commands wait for, whenever WaitedKeys says that they
// are due, and gives the results to KeyWaiters. The cost depends on the number of different keys,
// not on the number of clients.
//
// In a quorum pool, the replicas then report the key's next change, and only that causes the next
// check. A stream is checked only for this purpose.
#pragma once

#include "proxy/redis/blocking/key_checks.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/quorum/replica_tracking.h"

namespace quorate::redis {

class KeyPoller final : public Receiver, private KeyChecks::Asker {
 public:
  KeyPoller(Core& relay, KeyWaiters& waiters, KeyChecks& checks, ReplicaTracking& tracking)
      : Receiver(relay.receivers),
        relay_(relay),
        waiters_(waiters),
        checks_(checks),
        tracking_(tracking) {}

  void on_time() override;

 private:
  void check(const KeyWaiters::Group& group, WaitedKeys& waited);
  void on_checked(const KeyChecks::Question& question, const KeyChecks::Key& key,
                  bool may_exist) override;

  Core& relay_;
  KeyWaiters& waiters_;
  KeyChecks& checks_;
  ReplicaTracking& tracking_;
};

}  // namespace quorate::redis
