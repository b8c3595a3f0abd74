#include "proxy/memcached/codec/codec_filter.h"

#include <algorithm>
#include <array>
#include <memory>

#include "backends/wire/memcached/memcached_line.h"
#include "consensus/base/release.h"
#include "proxy/memcached/binary_request.h"

namespace quorate::memcached {

using wire::BinaryStatusCode;
using wire::TextVerb;

namespace {

/// Returns the place of the first meta flag that begins with `start`, or 0.
size_t place_of_flag(const wire::TextRequest& request, std::string_view start) {
  for (size_t i = request.verb == TextVerb::kMetaSet ? 2 : 1; i < request.words.size(); ++i) {
    if (request.words[i].starts_with(start)) return i;
  }
  return 0;
}

cluster::Feature feature_of(const relay::ListedKey& key) {
  return key.encrypt ? cluster::Feature::kEncrypt : cluster::Feature::kCompress;
}

/// Returns true for a value that `incr` accepts: a number, and any text after a blank or a NUL.
bool begins_with_number(std::string_view value) {
  uint64_t number = 0;
  bool is_plain = true;
  return wire::read_unsigned(value.substr(0, value.find('\0')), number, is_plain);
}

}  // namespace

std::string_view refused_by_codec(const wire::TextRequest& request, cluster::Feature feature) {
  const bool is_encrypted = feature == cluster::Feature::kEncrypt;
  switch (request.verb) {
    case TextVerb::kAppend: return "append";
    case TextVerb::kPrepend: return "prepend";
    case TextVerb::kIncr: return is_encrypted ? "incr" : "";
    case TextVerb::kDecr: return is_encrypted ? "decr" : "";
    case TextVerb::kMetaArithmetic: return is_encrypted ? "ma" : "";
    case TextVerb::kMetaSet:
      if (place_of_flag(request, "MA") != 0) return "ms MA";
      return place_of_flag(request, "MP") != 0 ? "ms MP" : "";
    default: return {};
  }
}

std::string_view refused_by_codec(const wire::BinaryRequest& request, cluster::Feature feature) {
  const bool is_encrypted = feature == cluster::Feature::kEncrypt;
  switch (request.loud) {
    case wire::BinaryOpcode::kAppend: return "append";
    case wire::BinaryOpcode::kPrepend: return "prepend";
    case wire::BinaryOpcode::kIncrement: return is_encrypted ? "incr" : "";
    case wire::BinaryOpcode::kDecrement: return is_encrypted ? "decr" : "";
    default: return {};
  }
}

// --- text and meta ---

void CodecFilter::change(wire::TextRequest& request, std::optional<link::ClientLimit> exceeded) {
  if (wire::is_retrieval(request.verb)) return note_retrieval(request.keys);
  if (request.keys.empty()) return;
  const relay::ListedKey key = relay_.values.find(*session_, request.key());
  if (!key && !exceeded) return;
  is_silent_ = request.noreply;
  const bool is_arithmetic = request.verb == TextVerb::kIncr || request.verb == TextVerb::kDecr ||
                             request.verb == TextVerb::kMetaArithmetic;
  if (!serves(key, wire::is_storage(request.verb) || is_arithmetic)) return;
  if (!key.has_policy() && !exceeded) return;
  if (const std::string_view name = refused_by_codec(request, feature_of(key)); !name.empty())
    return refuse_command(name, key);
  if (request.verb == TextVerb::kMetaGet || request.verb == TextVerb::kMetaSet) {
    // The changed line is longer, and a server closes the connection after too long a line.
    constexpr size_t kMaxGrowth = 8;
    if (request.line_size + kMaxGrowth > limits::kMemcachedLineBytes)
      return refuse(BinaryStatusCode::kInvalid, "line too long");
    change_meta(request, key);
  }
  if (!wire::is_storage(request.verb)) return;

  const auto size = static_cast<size_t>(request.value_size);
  std::string_view value(frame_ + request.line_size, exceeded ? 0 : size);
  if (session_->is_raw && value.starts_with(codec::kMagic)) {
    const auto decoded = relay_.values.decode({{}, key.pool}, request.key(), value);
    if (!decoded) return refuse(BinaryStatusCode::kInternal, decoded.error());
    value = decoded.value();
  }
  if (exceeded) {
    refuse_large(key, *exceeded);
  } else if (const auto stored = encode(key, request.key(), value)) {
    request.value_size = static_cast<int64_t>(stored->size());
    wire::append_canonical(request, changed_);
    request.line_size = changed_.size();
    frame_ = changed_.append(*stored).append("\r\n").data();
    request.size = changed_.size();
    request.as_is = true;
    return;
  }
  if (request.verb != TextVerb::kSet && request.verb != TextVerb::kMetaSet) return;
  hooked_.kind = HookedRequest::Kind::kDelete;
  request.verb = request.verb == TextVerb::kSet ? TextVerb::kDelete : TextVerb::kMetaDelete;
  request.words.assign(1, request.key());
  if (request.key_is_base64) request.words.emplace_back("b");
  request.as_is = request.quiet = request.has_foreign_flag = false;
  request.size = request.line_size;
}

void CodecFilter::change_meta(wire::TextRequest& request, const relay::ListedKey& key) {
  const size_t size_place = place_of_flag(request, "s");
  const size_t key_place = place_of_flag(request, "k");
  hooked_.wants_size = size_place != 0;
  hooked_.has_size_behind_key = key_place != 0 && key_place < size_place;
  if (request.verb == TextVerb::kMetaSet) {
    hooked_.value_size = static_cast<uint32_t>(request.value_size);
    if (hooked_.wants_size) note_key(HookedRequest::Kind::kMetaSet, key, request.key());
    return;
  }
  if (session_->is_raw) return;
  hooked_.wants_value = place_of_flag(request, "v") != 0;
  if (!hooked_.wants_value && !hooked_.wants_size) return;
  note_key(HookedRequest::Kind::kMetaGet, key, request.key());
  hooked_.is_quiet = request.quiet;
  hooked_.vivifies = place_of_flag(request, "N") != 0;
  hooked_.may_stream = hooked_.wants_value && !key.is_strict();
  if (hooked_.wants_size) {
    // With the flag C, newer servers may leave out the value.
    if (const size_t place = place_of_flag(request, "C"); place != 0) {
      request.words.erase(request.words.begin() + static_cast<ptrdiff_t>(place));
      request.as_is = false;
    }
  }
  if (hooked_.wants_value) return;
  request.words.emplace_back("v");  // only the value tells its size
  request.as_is = false;
}

void CodecFilter::note_retrieval(std::span<const std::string_view> keys) {
  for (const std::string_view name : keys) {
    const relay::ListedKey key = relay_.values.find(*session_, name);
    if (!serves(key, false)) return;
    note_key(HookedRequest::Kind::kRetrieval, key, name);
  }
  // A server could add a listed key to the reply, behind a large value.
  if (keys.size() > 1 && hooked_.kind == HookedRequest::Kind::kNone && !session_->is_raw) {
    hooked_.policy = relay_.values.of_any_key(*session_, "");
    if (hooked_.policy.is_strict()) hooked_.kind = HookedRequest::Kind::kRetrieval;
  }
  hooked_.may_stream = keys.size() == 1 && !hooked_.policy.is_strict();
}

// --- binary ---

void CodecFilter::change(wire::BinaryRequest& request, std::optional<link::ClientLimit> exceeded) {
  using enum wire::BinaryOpcode;
  if (!names_item(request)) return;
  const relay::ListedKey key = relay_.values.find(*session_, request.key);
  if (!key && !exceeded) return;
  hooked_.opcode = request.opcode;
  hooked_.opaque = request.opaque;
  hooked_.is_quiet = request.quiet;
  constexpr std::array kStoring{kSet, kAdd, kReplace, kAppend, kPrepend, kIncrement, kDecrement};
  if (!serves(key, std::ranges::contains(kStoring, request.loud))) return;
  if (!key.has_policy() && !exceeded) return;
  if (const std::string_view name = refused_by_codec(request, feature_of(key)); !name.empty())
    return refuse_command(name, key);
  switch (request.loud) {
    case kGet:
    case kGetK:
    case kGat:
    case kGatK:
      hooked_.may_stream = !key.is_strict();
      return note_key(HookedRequest::Kind::kBinaryGet, key, request.key);
    case kSet:
    case kAdd:
    case kReplace: break;
    default: return;
  }

  const auto size = static_cast<size_t>(request.value_size);
  if (exceeded) {
    refuse_large(key, *exceeded);
  } else if (const auto stored = encode(key, request.key, {frame_ + request.value_offset, size})) {
    request.value_size = static_cast<int64_t>(stored->size());
    wire::append_loud(request, changed_);
    frame_ = changed_.append(*stored).data();
    request.size = changed_.size();
    return;
  }
  if (request.loud != kSet) return;
  hooked_.kind = HookedRequest::Kind::kDelete;
  const size_t delete_size = wire::kBinaryHeaderBytes + request.key.size();
  request = {.opcode = kDelete,
             .loud = kDelete,
             .opaque = request.opaque,
             .key = request.key,
             .size = delete_size,
             .value_offset = delete_size};
}

// --- all protocols ---

void CodecFilter::collect(Session& session, const session::LargeInput::Scanner& scanner,
                          std::string_view start) {
  session.large = std::make_unique<session::LargeInput>(scanner, session::LargeInput::Sink::kHold);
  session.large->held = start;
  // The codec's result, the changed frame, the dialect's form of it, and the link's copy.
  session.large->cost.per_byte = 4;
}

void CodecFilter::begin(Session& session, const char* frame) {
  session_ = &session;
  frame_ = frame;
  hooked_ = {};
  is_silent_ = false;
  changed_.clear();
  note_.clear();
  refusal_.clear();
}

void CodecFilter::note_key(HookedRequest::Kind kind, const relay::ListedKey& key,
                           std::string_view name) {
  if (session_->is_raw) return;
  append_noted_key(note_, {key, key.pool}, name);  // a read ignores `awaits_encryption`
  if (!key.has_policy()) return;
  hooked_.kind = kind;
  hooked_.policy = key;
}

bool CodecFilter::serves(const relay::ListedKey& key, bool stores_value) {
  auto refusal = relay_.values.refusal_for(key);
  if (key.awaits_encryption && stores_value) refusal = relay_.values.refusal_of_plaintext(key);
  if (refusal) refuse(BinaryStatusCode::kTemporary, *refusal);
  return !refusal;
}

std::optional<std::string_view> CodecFilter::encode(relay::ListedKey key, std::string_view name,
                                                    std::string_view value) {
  if (key.compresses() && value.size() >= codec::kMinCompressedValue && begins_with_number(value))
    key.compress = cluster::RolloutStage::kRead;
  const auto stored = relay_.values.encode(*session_, key, name, value);
  if (stored) return stored.value();
  refuse(BinaryStatusCode::kTooLarge, stored.error());
  return std::nullopt;
}

void CodecFilter::refuse(BinaryStatusCode status, std::string_view sentence) {
  hooked_.kind = HookedRequest::Kind::kNone;
  append_codec_error(refusal_, *session_, hooked_, status, sentence);
}

void CodecFilter::refuse_command(std::string_view name, const relay::ListedKey& key) {
  refuse(BinaryStatusCode::kInvalid, std::string("'")
                                         .append(name)
                                         .append("' is not available on a key under ")
                                         .append(key.setting()));
}

void CodecFilter::refuse_large(const relay::ListedKey& key, link::ClientLimit limit) {
  refuse(limit == link::ClientLimit::kMaxMemory ? BinaryStatusCode::kOutOfMemory
                                                : BinaryStatusCode::kTooLarge,
         std::string("a value under ")
             .append(key.setting())
             .append(" is too large for ")
             .append(link::kClientLimitKeys[static_cast<size_t>(limit)]));
}

bool CodecFilter::answer_or_hook(uint32_t slot) {
  if (hooked_.kind == HookedRequest::Kind::kDelete) note_ = refusal_;
  if (hooked_.kind != HookedRequest::Kind::kNone) {
    note_.append(reinterpret_cast<const char*>(&hooked_), sizeof hooked_);
    session_->own_hooks().add(slot, decoder_, note_);
    return false;
  }
  if (refusal_.empty()) return false;
  answer_refusal();
  return true;
}

void CodecFilter::answer_refusal() {
  session_->skip_next_reply = is_silent_;
  relay_.output.reply_own_error(*session_, refusal_);
}

relay::DispatchResult CodecFilter::end(uint32_t slot, relay::DispatchResult progress) {
  if (hooked_.kind != HookedRequest::Kind::kNone && session_->slots.next() == slot)
    session_->hooks->remove_last(slot);
  relay_.values.end_command(progress.is_done() && refusal_.empty());
  for (std::string* buffer : {&changed_, &note_}) {
    if (buffer->capacity() > limits::kMiB) base::release(*buffer);
  }
  relay_.values.trim();
  return progress;
}

}  // namespace quorate::memcached
