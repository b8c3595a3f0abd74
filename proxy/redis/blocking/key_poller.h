// KeyPoller: checks the keys that sleeping commands wait for, whenever WaitedKeys says that they
// are due, and gives the results to KeyWaiters. The cost depends on the number of different keys,
// not on the number of clients.
#pragma once

#include "proxy/redis/blocking/key_checks.h"
#include "proxy/redis/common/key_waiters.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class KeyPoller final : public Receiver, private KeyChecks::Asker {
 public:
  KeyPoller(Core& relay, KeyWaiters& waiters, KeyChecks& checks)
      : Receiver(relay.receivers), relay_(relay), waiters_(waiters), checks_(checks) {}

  void on_time() override;

 private:
  void check(const KeyWaiters::Group& group, WaitedKeys& waited);
  void on_checked(const KeyChecks::Question& question, const KeyChecks::Key& key,
                  bool may_exist) override;

  Core& relay_;
  KeyWaiters& waiters_;
  KeyChecks& checks_;
};

}  // namespace quorate::redis
