#include "proxy/memcached/codec/reply_decoder.h"

#include <algorithm>
#include <cstring>

#include "backends/link/error_replies.h"
#include "backends/wire/memcached/memcached_reply.h"
#include "consensus/base/release.h"
#include "consensus/base/text.h"

namespace quorate::memcached {

using wire::BinaryOpcode;
using wire::BinaryStatusCode;
using wire::TextReplyKind;

namespace {

constexpr std::string_view kUnfitReply = "the backend's reply does not fit the request";
constexpr size_t kItemFlagsBytes = 4;

HookedRequest hooked_request_of(std::string_view note) {
  HookedRequest request;
  std::memcpy(&request, note.data() + note.size() - sizeof request, sizeof request);
  return request;
}

/// Returns the first line of a text reply, without its line end.
std::string_view line_of(std::string_view reply) { return reply.substr(0, reply.find('\n') - 1); }

/// Returns the data of a line with data.
std::string_view data_of(std::string_view block) {
  block.remove_prefix(line_of(block).size() + 2);
  return block.substr(0, block.size() - 2);
}

/// Appends `line`, with `number` in place of the text from `at` to the next space.
void append_with_number(std::string& out, std::string_view line, size_t at, size_t number) {
  base::append_number(out.append(line.substr(0, at)), number);
  out.append(line.substr(std::min(line.find(' ', at), line.size())));
}

/// Writes the sizes of the key and of the body into the header of a binary reply.
void set_sizes(std::string& packet, size_t key_size) {
  constexpr size_t kLastOfKeySize = 3;
  constexpr size_t kLastOfBodySize = 11;
  packet[kLastOfKeySize] = static_cast<char>(key_size);
  const size_t body_size = packet.size() - wire::kBinaryHeaderBytes;
  for (size_t i = 0; i < 4; ++i)
    packet[kLastOfBodySize - i] = static_cast<char>(body_size >> 8 * i);
}

}  // namespace

void append_noted_key(std::string& note, const relay::ListedKey& key, std::string_view name) {
  note.append(reinterpret_cast<const char*>(&key), sizeof key);
  note.append(1, static_cast<char>(name.size())).append(name);
}

void append_codec_error(std::string& out, const Session& session, const HookedRequest& request,
                        BinaryStatusCode status, std::string_view sentence) {
  if (session.flavor == link::Flavor::kMemcachedBinary)
    return wire::append_binary_reply(request.opcode, request.opaque, status, sentence, out);
  out.append(status == BinaryStatusCode::kInvalid ? "CLIENT_ERROR " : "SERVER_ERROR ");
  if (status == BinaryStatusCode::kTooLarge) out.append("object too large for cache: ");
  if (status == BinaryStatusCode::kOutOfMemory) out.append("out of memory storing object: ");
  out.append(sentence).append("\r\n");
}

void ReplyDecoder::begin(Session& session, std::string_view note) {
  session_ = &session;
  request_ = hooked_request_of(note);
  note_ = note.substr(0, note.size() - sizeof request_);
  out_.clear();
}

void ReplyDecoder::next_key() {
  std::memcpy(&key_, note_.data(), sizeof key_);
  name_ = note_.substr(sizeof key_ + 1, static_cast<uint8_t>(note_[sizeof key_]));
  note_.remove_prefix(sizeof key_ + 1 + name_.size());
}

std::string_view ReplyDecoder::on_reply(Session& session, std::string_view note,
                                        std::string_view reply) {
  using enum HookedRequest::Kind;
  if (reply.empty()) return reply;
  begin(session, note);
  const bool is_text = request_.kind != kBinaryGet && request_.kind != kDelete;
  if (is_text && link::code_of_reply(session.flavor, reply)) return reply;
  switch (request_.kind) {
    case kRetrieval: return decode_retrieval(reply);
    case kMetaGet: return decode_meta(reply);
    case kBinaryGet: return decode_binary(reply);
    case kMetaSet: append_flags(line_of(reply), request_.value_size); return out_.append("\r\n");
    case kDelete:
    case kNone: break;
  }
  return note_;
}

std::string_view ReplyDecoder::decode_retrieval(std::string_view reply) {
  wire::ValueCursor cursor(reply);
  for (wire::ValueBlock block; cursor.next(block);) {
    do {
      if (note_.empty()) return fail(kUnfitReply);
      next_key();
    } while (name_ != block.key);
    if (!key_) {
      out_.append(block.bytes);
      continue;
    }
    if (counts_as_miss(data_of(block.bytes))) continue;
    const auto value = decode(data_of(block.bytes));
    if (!value) return out_;
    // VALUE <key> <flags> <bytes>
    const std::string_view line = line_of(block.bytes);
    const size_t flags_at = static_cast<size_t>(block.key.data() - line.data()) + name_.size() + 1;
    append_with_number(out_, line, line.find(' ', flags_at) + 1, value->size());
    out_.append("\r\n").append(*value).append("\r\n");
  }
  const TextReplyKind end = wire::classify_text_reply(cursor.rest());
  if (end != TextReplyKind::kEnd && end != TextReplyKind::kError) return fail(kUnfitReply);
  return out_.append(cursor.rest());
}

std::string_view ReplyDecoder::decode_meta(std::string_view reply) {
  const TextReplyKind kind = wire::classify_text_reply(reply);
  // With the flag C, newer servers leave out a value that the client has already.
  if (kind == TextReplyKind::kMetaMiss ||
      (kind == TextReplyKind::kMetaDone && !request_.wants_size))
    return reply;
  if (kind != TextReplyKind::kMetaValue) return fail(kUnfitReply);
  next_key();
  const std::string_view line = line_of(reply);  // VA <bytes> <flags>
  std::string_view flags = line.substr(std::min(line.find(' ', 3), line.size()));
  std::optional<std::string_view> value = data_of(reply);
  if (!counts_as_miss(*value)) {
    value = decode(*value);
    if (!value) return out_;
  } else if (!request_.vivifies || !(flags.ends_with(" W") || flags.find(" Z") != flags.npos)) {
    if (request_.is_quiet) return {};
    for (out_ = "EN"; !flags.empty();) {
      const std::string_view flag = base::cut_at(flags, ' ');
      if (flag.find_first_of("Okb") == 0) out_.append(" ").append(flag);
    }
    return out_.append("\r\n");
  }
  out_ = request_.wants_value ? "VA " : "HD";
  if (request_.wants_value) base::append_number(out_, value->size());
  append_flags(flags, value->size());
  if (request_.wants_value) out_.append("\r\n").append(*value);
  return out_.append("\r\n");
}

void ReplyDecoder::append_flags(std::string_view flags, size_t size) {
  // The flags keep the order of the request. A key may come back with spaces in it.
  const size_t at = request_.has_size_behind_key ? flags.rfind(" s") : flags.find(" s");
  if (!request_.wants_size || at == flags.npos) return static_cast<void>(out_.append(flags));
  append_with_number(out_, flags, at + 2, size);
}

std::string_view ReplyDecoder::decode_binary(std::string_view reply) {
  const wire::BinaryReplyHeader header = wire::read_binary_reply_header(reply.data());
  next_key();
  if (header.status != BinaryStatusCode::kOk) {
    // Some clients ignore the status, and take the bytes behind a key for its value.
    const bool has_only_key = reply.substr(wire::kBinaryHeaderBytes) == name_;
    return header.extras_size == 0 && (header.key_size == 0 || has_only_key) ? reply
                                                                             : fail(kUnfitReply);
  }
  const bool shows_key =
      request_.opcode == BinaryOpcode::kGetK || request_.opcode == BinaryOpcode::kGetKQ ||
      request_.opcode == BinaryOpcode::kGatK || request_.opcode == BinaryOpcode::kGatKQ;
  const std::string_view name = shows_key ? name_ : std::string_view();
  // A client may take further extras, or an unexpected key, for the start of the value.
  const size_t key_at = wire::kBinaryHeaderBytes + kItemFlagsBytes;
  if (header.extras_size != kItemFlagsBytes || reply.substr(key_at, header.key_size) != name)
    return fail(kUnfitReply);
  const std::string_view stored = reply.substr(key_at + name.size());
  if (counts_as_miss(stored)) {
    if (request_.is_quiet) return {};
    constexpr auto kMiss = BinaryStatusCode::kNotFound;
    wire::append_binary_reply(request_.opcode, request_.opaque, kMiss,
                              shows_key ? name : wire::binary_status_text(kMiss), out_);
    set_sizes(out_, name.size());
    return out_;
  }
  const auto value = decode(stored);
  if (!value) return out_;
  out_.append(reply.substr(0, key_at + name.size())).append(*value);
  set_sizes(out_, name.size());
  return out_;
}

std::optional<std::string_view> ReplyDecoder::decode(std::string_view stored) {
  const auto value = relay_.values.decode(key_, name_, stored);
  if (!value) {
    fail(value.error());
  } else if (const auto limit =
                 relay_.values.limit_for(*session_, out_.size() + value.value().size())) {
    fail(*limit);
  } else {
    if (value.value().size() > limits::kReadBytes)
      relay_.output.note_large_value(*session_, value.value().size());
    return value.value();
  }
  return std::nullopt;
}

std::string_view ReplyDecoder::fail(std::string_view sentence) {
  out_.clear();
  append_codec_error(out_, *session_, request_, BinaryStatusCode::kInternal, sentence);
  return out_;
}

std::string_view ReplyDecoder::fail(link::ClientLimit limit) {
  return fail(std::string("a reply with values under ")
                  .append(request_.policy.setting())
                  .append(" is too large for ")
                  .append(link::kClientLimitKeys[static_cast<size_t>(limit)]));
}

std::string_view ReplyDecoder::on_too_large(Session& session, std::string_view note,
                                            link::ClientLimit limit) {
  begin(session, note);
  return fail(limit);
}

bool ReplyDecoder::needs_reply(std::string_view note, std::string_view start) {
  const HookedRequest request = hooked_request_of(note);
  if (!request.may_stream) return true;
  size_t value_at = start.find('\n') + 1;
  if (request.kind == HookedRequest::Kind::kBinaryGet) {
    if (start.size() < wire::kBinaryHeaderBytes) return true;
    const wire::BinaryReplyHeader header = wire::read_binary_reply_header(start.data());
    value_at = wire::kBinaryHeaderBytes + header.extras_size + header.key_size;
  }
  return value_at == 0 || value_at > start.size() ||
         codec::kMagic.starts_with(start.substr(value_at, codec::kMagic.size()));
}

void ReplyDecoder::trim() {
  if (out_.capacity() > limits::kMiB) base::release(out_);
  relay_.values.trim();
}

}  // namespace quorate::memcached
