// CodecFilter: compresses and encrypts the values of listed keys, for both memcached dialects. It
// changes a framed request before the dispatch, and adds a hook for the reply. So the links and the
// replicas see only stored values.
//
// A server deletes the old item when it refuses a set for its size. So a set that the filter
// refuses for its size is sent as a delete.
//
// After QUORATE RAW a text client reads stored values, and may write them, as in a Redis pool.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_text.h"
#include "proxy/memcached/codec/reply_decoder.h"
#include "proxy/relay/dispatch_result.h"

namespace quorate::memcached {

/// Returns the command's name if it is refused on a key with this feature, because the server would
/// have to look into the stored value. Otherwise the name is empty. Pure, and without allocation.
std::string_view refused_by_codec(const wire::TextRequest& request, cluster::Feature feature);
std::string_view refused_by_codec(const wire::BinaryRequest& request, cluster::Feature feature);

class CodecFilter {
 public:
  explicit CodecFilter(relay::Core& relay) : relay_(relay), decoder_(relay) {}

  /// Returns false if no key of the session can be listed.
  [[gnu::always_inline]] bool is_needed(const Session& session) const {
    if (!session.routes_keys && !session.has_policies) [[likely]]
      return false;
    return relay_.values.any_target(*relay_.pools[session.listener_pool].plan,
                                    &relay::PoolPlan::has_codec);
  }

  /// Returns true if a large value must not stream yet. Its link would drop the bytes of earlier
  /// requests, and nobody could check that their replies name no listed key.
  bool delays_upload(const Session& session) const {
    return is_needed(session) && session.side != nullptr && session.slots.in_flight() != 0;
  }

  /// Refuses `request`, or changes it and calls `send` with its new frame. With `exceeded`, the
  /// value is missing, and `frame` has only the bytes before it.
  template <class Request, class Send>
  relay::DispatchResult run(Session& session, Request& request, const char* frame,
                            std::optional<link::ClientLimit> exceeded, Send send) {
    begin(session, frame);
    const std::string_view bytes(frame, request.size);
    change(request, exceeded);
    if (!refusal_.empty()) relay_.tracer.on_command(session, bytes);  // for the Meter
    return finish(send);
  }
  /// Like run(), for a retrieval that is larger than one read.
  template <class Send>
  relay::DispatchResult retrieve(Session& session, std::span<const std::string_view> keys,
                                 Send send) {
    begin(session, nullptr);
    note_retrieval(keys);
    return finish(send);
  }

  /// Sends the refusal of the last run(), whose delete would have to wait.
  void answer_refusal();

  /// Makes session.large collect the value of a listed key. `start` is the request up to its value.
  static void collect(Session& session, const session::LargeInput::Scanner& scanner,
                      std::string_view start);

 private:
  void begin(Session& session, const char* frame);
  void change(wire::TextRequest& request, std::optional<link::ClientLimit> exceeded);
  void change(wire::BinaryRequest& request, std::optional<link::ClientLimit> exceeded);
  void change_meta(wire::TextRequest& request, const relay::ListedKey& key);
  void note_retrieval(std::span<const std::string_view> keys);
  void note_key(HookedRequest::Kind kind, const relay::ListedKey& key, std::string_view name);
  /// Returns false, and refuses the request, if the proxy must not serve the key, or must not
  /// store plaintext.
  bool serves(const relay::ListedKey& key, bool stores_value);
  /// Returns the stored value, or refuses the request.
  std::optional<std::string_view> encode(relay::ListedKey key, std::string_view name,
                                         std::string_view value);
  void refuse(wire::BinaryStatusCode status, std::string_view sentence);
  void refuse_command(std::string_view name, const relay::ListedKey& key);
  void refuse_large(const relay::ListedKey& key, link::ClientLimit limit);

  template <class Send>
  relay::DispatchResult finish(Send send) {
    const uint32_t slot = session_->slots.next();
    return end(slot, answer_or_hook(slot) ? relay::kDone : send(frame_));
  }
  /// Returns true if the request was refused.
  bool answer_or_hook(uint32_t slot);
  relay::DispatchResult end(uint32_t slot, relay::DispatchResult progress);

  relay::Core& relay_;
  ReplyDecoder decoder_;
  // The state of one run():
  Session* session_ = nullptr;
  const char* frame_ = nullptr;  // the client's frame, or changed_
  std::string changed_;
  HookedRequest hooked_;
  std::string note_;
  std::string refusal_;
  bool is_silent_ = false;
};

}  // namespace quorate::memcached
