// KeySearch: finds the next key that a round of a blocking command (session.blocked) must try.
//
// Tries run one after another, in the order of the keys, so that the command pops only once and an
// earlier key wins. With many keys that would take hundreds of round trips. So the search checks
// which keys exist (key_checks.h), and the round skips the others.
#pragma once

#include <cstddef>
#include <cstdint>

#include "proxy/redis/blocking/key_checks.h"
#include "proxy/redis/common/relay_names.h"

namespace quorate::redis {

class KeySearch final : private KeyChecks::Asker {
 public:
  enum class Result : uint8_t {
    kTry,      ///< keys[next] may have an element
    kWait,     ///< the session is scheduled when more is known
    kNothing,  ///< no key is left in this round
  };

  KeySearch(Core& relay, KeyChecks& checks) : relay_(relay), checks_(checks) {}

  /// Moves BlockedCommand::next past the keys that are missing.
  Result advance(Session& session);
  /// Returns the index behind the keys that one try can cover, beginning with `first`.
  size_t end_of_run(const Session& session, size_t first);

 private:
  bool is_worth_checks(const Session& session);
  void check(Session& session);
  void on_checked(const KeyChecks::Question& question, const KeyChecks::Key& key,
                  bool may_exist) override;

  Core& relay_;
  KeyChecks& checks_;
  uint64_t searches_ = 0;
};

}  // namespace quorate::redis
