// Values: compresses and encrypts the values of a worker's clients, for all dialects. It finds a
// key's policy, runs the ValueCodec with the pool's keys, and counts. It is the only source of that
// policy for the dialects, and each of its answers includes what this proxy refuses.
//
// A dialect encodes a command before it is routed, and decodes the reply in a hook
// (session/reply_hooks.h). So everything behind the dialect sees ordinary values.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "backends/codec/value_codec.h"
#include "consensus/base/result.h"
#include "proxy/relay/memory.h"
#include "proxy/relay/pools.h"

namespace quorate::relay {

/// The policy of one key. It is false if no list has the key.
struct ListedKey : cluster::KeyPolicy {
  cluster::PoolId pool{};           ///< the pool that has the key; its lists apply
  bool awaits_encryption = false;   ///< a value would be stored as plaintext, against the file
  bool has_untrusted_rule = false;  ///< see control::TrustedRules

  bool has_policy() const { return compress || encrypt; }
  explicit operator bool() const { return has_policy() || awaits_encryption; }
};

class Values {
 public:
  /// An error is a sentence for the client, without a code.
  using Result = base::Result<std::string_view, std::string>;

  Values(const ProcessFacts& facts, Pools& pools, Memory& memory)
      : pools_(pools), memory_(memory), codec_(facts.nonces) {}

  /// Returns true if `has` is true for the pool, or for a pool that one of its rules names.
  bool any_target(const PoolPlan& pool, bool (PoolPlan::*has)() const) const;
  ListedKey find(const Session& session, std::string_view key) const;
  /// Returns all that find() says of any of the session's keys that begins with `start`.
  ListedKey of_any_key(const Session& session, std::string_view start) const;
  /// Returns the client's error if this proxy must not serve `key`: it lacks an encryption key, or
  /// its file lacks the key's rule.
  std::optional<std::string> refusal_for(const ListedKey& key) const;
  /// Returns the client's error for a write to a key that awaits its encryption.
  std::string refusal_of_plaintext(const ListedKey& key) const;

  /// Returns the stored value, which lasts until the next encode(). REQUIRES: no refusal_for(key).
  Result encode(const Session& session, const ListedKey& key, std::string_view name,
                std::string_view value, codec::Field field = {});
  /// Counts the values since the last call as stored, or else forgets them. A command that has to
  /// wait is encoded again.
  void end_command(bool is_sent);
  /// Returns the client's value, which lasts until the next decode(). Counts an error.
  Result decode(const ListedKey& key, std::string_view name, std::string_view stored,
                codec::Field field = {});
  /// Returns the limit that a decoded reply of `size` bytes would exceed.
  std::optional<link::ClientLimit> limit_for(const Session& session, size_t size) const;

  /// Frees the buffers that a large value has left. Ends all views.
  void trim() { codec_.trim(); }
  void on_plan() { codec_.forget_keys(); }

 private:
  struct Compressed {
    cluster::PoolId pool;
    size_t input;
    size_t output;
  };

  Pools& pools_;
  Memory& memory_;
  codec::ValueCodec codec_;
  std::vector<Compressed> uncounted_;
};

}  // namespace quorate::relay
