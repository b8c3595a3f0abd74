// TransactionPlan: what a command of several keys reads and changes, key by key, and how its reply
// is made. A plan knows Redis' rules, and nothing of locks or servers. It never changes, so every
// attempt of the transaction uses the same plan.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/watched.h"
#include "backends/redis/quorum/write_plan.h"

namespace quorate::redis {

class TransactionPlan {
 public:
  struct Key {
    std::string_view name;  ///< points into the plan
    bool is_written = false;
    std::optional<Watched> watched{};
  };
  /// What an attempt has found so far.
  struct Findings {
    std::vector<BaseState> states;     ///< one for each key
    std::vector<std::string> replies;  ///< one for each read that decide() has asked for, in RESP3
    /// The oldest Redis release of the pool, if its servers run different releases.
    std::optional<uint32_t> oldest_release;
  };
  /// A step without its transaction's id.
  struct Task {
    uint32_t key = 0;  ///< an index into keys()
    QuorumCommand step;
  };
  struct Decision {
    std::vector<Task> reads;    ///< if there are any, the caller runs them and asks again
    std::vector<Task> changes;  ///< at most one for each key that is_written
    std::string reply;          ///< in RESP3; empty if it needs the replies of the changes
  };

  /// REQUIRES: command.has_several_keys().
  static std::shared_ptr<const TransactionPlan> of(const QuorumCommand& command);
  virtual ~TransactionPlan() = default;
  TransactionPlan(const TransactionPlan&) = delete;
  TransactionPlan& operator=(const TransactionPlan&) = delete;

  const std::vector<Key>& keys() const { return keys_; }
  /// Returns the messages to publish once the transaction has succeeded (script_effects.h).
  const std::string& messages() const { return messages_; }
  /// Returns an upper bound of the steps that the transaction runs at a time.
  size_t weight() const { return command_.arguments().count() + command_.watched_keys().size(); }

  virtual Decision decide(const Findings& findings) const = 0;
  /// Returns the reply that decide() left empty, or "" if a result is missing or malformed.
  /// `results` has the reply of each change, in their order.
  virtual std::string reply_to(const Findings& findings,
                               std::span<const std::string> results) const = 0;

 protected:
  explicit TransactionPlan(const QuorumCommand& command);

  const QuorumCommand& command() const { return command_; }
  /// Returns the index of the key, which is added if it is new. `name` points into command().
  uint32_t add_key(std::string_view name, bool is_written);
  void add_message(std::span<const std::string_view> words);

 private:
  const QuorumCommand command_;
  std::vector<Key> keys_;
  std::unordered_map<std::string_view, uint32_t> indexes_;
  std::string messages_;
};

}  // namespace quorate::redis
