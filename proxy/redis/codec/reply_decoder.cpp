#include "proxy/redis/codec/reply_decoder.h"

#include <algorithm>
#include <cstring>

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

namespace {

/// A client library may take a reply of any type for a value, so an unexpected one must not pass.
constexpr std::string_view kUnexpectedType = "-ERR cannot decode the server's reply\r\n";
constexpr std::string_view kNotQueued =
    "-ERR the server has not queued the command, and may have executed it\r\n";

ValuePlace first_place_of(std::string_view note) {
  ValuePlace place;
  std::memcpy(&place, note.data(), sizeof place);
  return place;
}

}  // namespace

void ValuePlace::append_to(std::string& note, std::string_view name) {
  name_size = static_cast<uint32_t>(name.size());
  note.append(reinterpret_cast<const char*>(this), sizeof *this).append(name);
}

void ReplyDecoder::next_place() {
  if (note_.empty()) return place_.reset();
  place_ = first_place_of(note_);
  name_ = note_.substr(sizeof(ValuePlace), place_->name_size);
  note_.remove_prefix(sizeof(ValuePlace) + name_.size());
}

std::string_view ReplyDecoder::on_reply(Session& session, std::string_view note,
                                        std::string_view reply) {
  if (reply.empty() || reply.front() == '-') return reply;
  if (note.empty()) return reply == "+QUEUED\r\n" ? reply : kNotQueued;
  session_ = &session;
  note_ = note;
  exceeded_.reset();
  unsent_bytes_ = 0;
  out_.clear();
  next_place();
  if (place_->command == ValuePlace::kNone) {
    decode_command(reply);
  } else {
    decode_array(reply, &ValuePlace::command,
                 [this](std::string_view one) { decode_command(one); });
  }
  return exceeded_ ? on_too_large(session, note, *exceeded_) : out_;
}

template <class Decode>
void ReplyDecoder::decode_array(std::string_view reply, uint32_t ValuePlace::*index,
                                Decode decode) {
  wire::RespCursor cursor(reply);
  wire::RespElement header;
  if (!cursor.read(header) || !header.is_array()) {
    out_.append(header.is_nil() || header.is_error() ? reply : kUnexpectedType);
    return;
  }
  wire::append_array(out_, static_cast<size_t>(header.count));
  const uint32_t command = place_->command;
  const auto is_in_array = [&] {
    return place_ && (index == &ValuePlace::command || place_->command == command);
  };
  for (uint32_t i = 0; is_in_array() && !exceeded_; ++i) {
    const std::string_view element = cursor.skip();
    if (element.empty()) break;
    if ((*place_).*index == i) {
      decode(element);
    } else {
      out_.append(element);
    }
  }
  out_.append(cursor.rest());
}

void ReplyDecoder::decode_command(std::string_view reply) {
  if (place_->element == ValuePlace::kNone) return decode_value(reply);
  const uint32_t command = place_->command;
  decode_array(reply, &ValuePlace::element, [this](std::string_view one) { decode_value(one); });
  while (place_ && place_->command == command) next_place();  // after an error
}

void ReplyDecoder::decode_value(std::string_view reply) {
  const ValuePlace place = *place_;
  const std::string_view name = name_;
  next_place();
  wire::RespElement stored;
  const bool is_framed = wire::RespCursor(reply).read(stored);
  if (is_framed && (stored.is_error() || stored.is_nil())) {
    out_.append(place.is_length && stored.is_nil() ? ":0\r\n" : reply);
    return;
  }
  if (!is_framed || !stored.is_bulk()) {
    out_.append(kUnexpectedType);
    return;
  }
  const auto value = relay_.values.decode(place.key, name, stored.text);
  const size_t size = value ? value.value().size() : 0;
  const bool is_sent = value && !place.is_length;
  if (!is_sent) unsent_bytes_ += value ? size : codec::decompression_work(stored.text);
  const size_t work = std::max(out_.size() + (is_sent ? size : 0), unsent_bytes_);
  // A single error is more useful than the name of a limit.
  if (value || unsent_bytes_ > codec::kMaxCompressedValue)
    exceeded_ = relay_.values.limit_for(*session_, work);
  if (exceeded_) return;
  if (size > limits::kReadBytes) relay_.output.note_large_value(*session_, size);
  if (is_sent) return wire::append_bulk(out_, value.value());
  if (value) return wire::append_integer(out_, static_cast<int64_t>(size));
  wire::append_error(out_,
                     "ERR " + value.error() + (place.is_write ? "; the command was executed" : ""));
}

std::string_view ReplyDecoder::on_too_large(Session&, std::string_view note,
                                            link::ClientLimit limit) {
  if (note.empty()) return kNotQueued;
  const ValuePlace place = first_place_of(note);
  const bool may_have_written = place.is_write || place.command != ValuePlace::kNone;
  out_.assign("-ERR a reply with values under ")
      .append(place.key.setting())
      .append(" is too large for ")
      .append(link::kClientLimitKeys[static_cast<size_t>(limit)])
      .append(may_have_written ? "; the command was executed\r\n" : "\r\n");
  return out_;
}

bool ReplyDecoder::needs_reply(std::string_view note, std::string_view start) {
  if (note.empty()) return true;
  const ValuePlace place = first_place_of(note);
  const size_t line_end = start.find('\n');
  if (place.command != ValuePlace::kNone || place.element != ValuePlace::kNone || place.is_length ||
      place.key.is_strict() || !start.starts_with('$') || line_end == start.npos) {
    return true;
  }
  return codec::kMagic.starts_with(start.substr(line_end + 1, codec::kMagic.size()));
}

void ReplyDecoder::trim() {
  trim_scratch(out_);
  relay_.values.trim();
}

}  // namespace quorate::redis
