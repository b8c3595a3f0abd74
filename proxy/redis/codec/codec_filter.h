// CodecFilter: the filter that compresses and encrypts the values of listed keys. It runs before
// the prefix rules, so one command may have keys of several pools, each with its pool's policy.
//
// After QUORATE RAW a client reads stored values, and may write them. Such a value is decoded and
// encoded again, so this mode cannot store plaintext, or a value that nobody can read.
#pragma once

#include <optional>
#include <string>

#include "backends/wire/key_walk.h"
#include "proxy/redis/codec/reply_decoder.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/filters/filter.h"

namespace quorate::redis {

class CodecFilter final : public Filter {
 public:
  CodecFilter(Core& relay, OwnReplies& replies)
      : relay_(relay), replies_(replies), decoder_(relay) {}

  bool is_needed(const PoolPlan& pool) const override {
    return relay_.values.any_target(pool, &PoolPlan::has_codec);
  }
  DispatchResult run(const Command& command, const Next& next) override;

 private:
  /// Returns the client's error if the command may read listed keys that it does not declare.
  std::optional<std::string> refusal_of_undeclared(const Command& command,
                                                   const wire::KeyWalk& keys) const;
  /// Returns the client's error, or else fills note_. Fills frame_ if the command changes.
  std::optional<std::string> encode(const Command& command, const wire::KeyWalk& keys);
  /// Returns the client's error if the command is refused for one of its keys.
  std::optional<std::string> refusal_of_class(const Command& command, const relay::ListedKey& key,
                                              const CodecClass& use) const;
  /// These two take the key at `index`. The first returns the client's error.
  std::optional<std::string> encode_values(const Command& command, const relay::ListedKey& key,
                                           const CodecClass& use, uint32_t index);
  void note_reply(const Command& command, const relay::ListedKey& key, const CodecClass& use,
                  uint32_t index);
  relay::Values::Result stored_value(const Session& session, const relay::ListedKey& key,
                                     std::string_view name, std::string_view value,
                                     codec::Field field);
  /// Appends the arguments before `index` to frame_, and then `argument`.
  void replace(Arguments arguments, size_t index, std::string_view argument);
  DispatchResult send(const Command& command, const Next& next);

  Core& relay_;
  OwnReplies& replies_;
  ReplyDecoder decoder_;
  std::string frame_;  // the changed command
  size_t copied_ = 0;  // the arguments that frame_ has
  size_t decompressed_bytes_ = 0;
  wire::Request framed_;
  std::string note_;
};

}  // namespace quorate::redis
