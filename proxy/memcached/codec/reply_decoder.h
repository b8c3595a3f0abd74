// ReplyDecoder: the hook that puts the clients' values into a memcached reply. The request's own
// keys decide how a value is decoded, and never a key that the server names.
//
// A server makes an empty item for `mg … N` and `md … x`. In the stage "strict" that item counts as
// a miss, because a server could forge it. Only the reply to `mg … N` may show it, with W or Z.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_binary.h"
#include "proxy/relay/core.h"
#include "proxy/session/reply_hooks.h"

namespace quorate::memcached {

using session::Session;

/// The facts about a request that its hook needs. They are the last bytes of the note.
struct HookedRequest {
  enum class Kind : uint8_t {
    kNone,       ///< the request needs no hook
    kRetrieval,  ///< the note has all keys of the request, in order
    kMetaGet,    ///< the note has the key
    kBinaryGet,  ///< the note has the key
    kMetaSet,    ///< the reply may state the size of the value
    kDelete,     ///< replaces a refused set; the note has the client's error
  };

  Kind kind = Kind::kNone;
  cluster::KeyPolicy policy{};  ///< of a listed key
  bool may_stream = false;      ///< a large value without the codec's header needs no hook
  bool is_quiet = false;
  bool wants_value = false;          ///< kMetaGet: the flag v
  bool wants_size = false;           ///< kMetaGet: the flag s
  bool has_size_behind_key = false;  ///< meta: the flag k comes before the flag s
  bool vivifies = false;             ///< kMetaGet: the flag N
  wire::BinaryOpcode opcode{};
  uint32_t opaque = 0;
  uint32_t value_size = 0;  ///< kMetaSet
};

void append_noted_key(std::string& note, const relay::ListedKey& key, std::string_view name);
/// Appends an error in the session's protocol. In text, only kInvalid is a CLIENT_ERROR.
void append_codec_error(std::string& out, const Session& session, const HookedRequest& request,
                        wire::BinaryStatusCode status, std::string_view sentence);

class ReplyDecoder final : public session::ReplyHandler {
 public:
  explicit ReplyDecoder(relay::Core& relay) : relay_(relay) {}

  std::string_view on_reply(Session& session, std::string_view note,
                            std::string_view reply) override;
  std::string_view on_too_large(Session& session, std::string_view note,
                                link::ClientLimit limit) override;
  bool needs_reply(std::string_view note, std::string_view start) override;
  void trim() override;

 private:
  void begin(Session& session, std::string_view note);
  /// Moves key_ and name_ to the note's next key.
  void next_key();
  std::string_view decode_retrieval(std::string_view reply);
  std::string_view decode_meta(std::string_view reply);
  std::string_view decode_binary(std::string_view reply);
  /// Returns the client's value. Otherwise out_ is the client's error.
  std::optional<std::string_view> decode(std::string_view stored);
  bool counts_as_miss(std::string_view stored) const { return stored.empty() && key_.is_strict(); }
  /// Appends the flags of a meta reply, with `size` as the flag s.
  void append_flags(std::string_view flags, size_t size);
  std::string_view fail(std::string_view sentence);
  std::string_view fail(link::ClientLimit limit);

  relay::Core& relay_;
  std::string out_;
  // The state of one on_reply():
  Session* session_ = nullptr;
  HookedRequest request_;
  std::string_view note_;
  relay::ListedKey key_;
  std::string_view name_;
};

}  // namespace quorate::memcached
