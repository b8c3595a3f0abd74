// ReplyDecoder: the hook that puts the clients' values into a reply. Its note lists the places in
// the reply that have a stored value, in the order of the reply. An empty note is for a command
// inside MULTI: a server that has refused MULTI would send its stored values in place of +QUEUED.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/redis/codec/codec_classes.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/session/reply_hooks.h"

namespace quorate::redis {

/// The place of one key's stored values in a reply. In a note, the key's name follows, and then the
/// fields that the command names, as bulk strings.
struct ValuePlace {
  static constexpr uint32_t kNone = UINT32_MAX;

  uint32_t command = kNone;  ///< the index in the reply of EXEC
  uint32_t element = kNone;  ///< the index in the reply of MGET
  uint32_t name_size = 0;
  size_t fields_size = 0;
  relay::ListedKey key{};
  CodecClass::Reply reply{};
  bool is_write = false;

  void append_to(std::string& note, std::string_view name, Arguments fields);
};

class ReplyDecoder final : public session::ReplyHandler {
 public:
  explicit ReplyDecoder(Core& relay) : relay_(relay) {}

  std::string_view on_reply(Session& session, std::string_view note,
                            std::string_view reply) override;
  std::string_view on_too_large(Session& session, std::string_view note,
                                link::ClientLimit limit) override;
  bool needs_reply(std::string_view note, std::string_view start) override;
  void trim() override;

 private:
  /// Appends the array `reply`, with `decode` for each element that the note has a place in.
  template <class Decode>
  void decode_array(std::string_view reply, uint32_t ValuePlace::* index, Decode decode);
  void decode_command(std::string_view reply);
  /// Appends the reply for place_, and moves on.
  void decode_place(std::string_view reply);
  /// These return false if the reply has an unexpected form.
  bool decode_values(std::string_view reply);
  bool decode_pairs(std::string_view reply);
  /// Returns false if it has appended an error.
  bool decode_value(std::string_view reply, codec::Field field);
  /// Moves place_, name_ and fields_ to the note's next place.
  void next_place();

  Core& relay_;
  std::string out_;
  // The state of one on_reply():
  Session* session_ = nullptr;
  std::string_view note_;
  std::optional<ValuePlace> place_;
  std::string_view name_;
  std::string_view fields_;
  size_t unsent_bytes_ = 0;  // decoded for STRLEN or in vain; the limits also bound this work
  std::optional<link::ClientLimit> exceeded_;
};

}  // namespace quorate::redis
