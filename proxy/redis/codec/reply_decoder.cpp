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

void ValuePlace::append_to(std::string& note, std::string_view name, Arguments fields) {
  const size_t begin = note.size();
  const size_t end_of_name = note.append(sizeof *this, '\0').append(name).size();
  for (const std::string_view field : fields) wire::append_bulk(note, field);
  name_size = static_cast<uint32_t>(name.size());
  fields_size = note.size() - end_of_name;
  std::memcpy(&note[begin], this, sizeof *this);
}

void ReplyDecoder::next_place() {
  if (note_.empty()) return place_.reset();
  place_ = first_place_of(note_);
  name_ = note_.substr(sizeof(ValuePlace), place_->name_size);
  fields_ = note_.substr(sizeof(ValuePlace) + name_.size(), place_->fields_size);
  note_.remove_prefix(sizeof(ValuePlace) + name_.size() + fields_.size());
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
void ReplyDecoder::decode_array(std::string_view reply, uint32_t ValuePlace::* index,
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
  if (place_->element == ValuePlace::kNone) return decode_place(reply);
  const uint32_t command = place_->command;
  decode_array(reply, &ValuePlace::element, [this](std::string_view one) { decode_place(one); });
  while (place_ && place_->command == command) next_place();  // after an error
}

void ReplyDecoder::decode_place(std::string_view reply) {
  using enum CodecClass::Reply;
  const size_t begin = out_.size();
  if (place_->reply == kValue || place_->reply == kLength || reply.starts_with('-')) {
    decode_value(reply, fields_.empty() ? std::nullopt : wire::text_of_bulk(fields_));
  } else if (!(place_->reply == kValues ? decode_values(reply) : decode_pairs(reply))) {
    out_.erase(begin).append(kUnexpectedType);
  }
  next_place();
}

bool ReplyDecoder::decode_values(std::string_view reply) {
  wire::RespCursor cursor(reply);
  wire::RespCursor fields(fields_);
  wire::RespElement element;
  if (!cursor.read(element) || !element.is_array()) return false;
  wire::append_array(out_, static_cast<size_t>(element.count));
  for (int64_t left = element.count; left > 0 && !exceeded_; --left) {
    if (!fields.read(element)) return false;
    decode_value(cursor.skip(), element.text);
  }
  return true;
}

bool ReplyDecoder::decode_pairs(std::string_view reply) {
  const size_t begin = out_.size();
  const bool keeps_fields = place_->reply != CodecClass::Reply::kValuesOfPairs;
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  const auto pass_array_of_two = [&] {
    wire::append_array(out_, 2);
    return cursor.read(element) && element.is_array() && element.count == 2;
  };
  if (place_->reply == CodecClass::Reply::kScan) {
    if (!pass_array_of_two() || !cursor.read(element) || !element.is_bulk()) return false;
    wire::append_bulk(out_, element.text);
  }
  if (!cursor.read(element) || (!element.is_array() && element.type != '%')) return false;
  // In RESP3, HRANDFIELD has an array for each pair.
  const bool is_nested = element.is_array() && keeps_fields && cursor.rest().starts_with('*');
  const bool is_flat = element.is_array() && !is_nested;
  if (is_flat && element.count % 2 != 0) return false;
  int64_t pairs = is_flat ? element.count / 2 : element.count;
  wire::append_header(out_, keeps_fields ? element.type : '*',
                      keeps_fields ? element.count : pairs);
  for (; pairs > 0 && !exceeded_; --pairs) {
    if ((is_nested && !pass_array_of_two()) || !cursor.read(element) || !element.is_bulk())
      return false;
    if (keeps_fields) wire::append_bulk(out_, element.text);
    const std::string_view stored = cursor.skip();
    if (!wire::text_of_bulk(stored)) return false;
    // The error becomes the whole reply, because libraries would take it for the field's value.
    if (const size_t end = out_.size(); !decode_value(stored, element.text)) {
      unsent_bytes_ += end - begin;
      out_.erase(begin, end - begin);
      break;
    }
  }
  return true;
}

bool ReplyDecoder::decode_value(std::string_view reply, codec::Field field) {
  const ValuePlace& place = *place_;
  const bool is_length = place.reply == CodecClass::Reply::kLength;
  wire::RespElement stored;
  const bool is_framed = wire::RespCursor(reply).read(stored);
  if (is_framed && (stored.is_error() || stored.is_nil())) {
    out_.append(is_length && stored.is_nil() ? ":0\r\n" : reply);
    return stored.is_nil();
  }
  if (!is_framed || !stored.is_bulk()) {
    out_.append(kUnexpectedType);
    return false;
  }
  const auto value = relay_.values.decode(place.key, name_, stored.text, field);
  const size_t size = value ? value.value().size() : 0;
  const bool is_sent = value && !is_length;
  if (!is_sent) unsent_bytes_ += value ? size : codec::decompression_work(stored.text);
  if (field && place.key.encrypt) unsent_bytes_ += name_.size();  // the cipher has read it again
  const size_t work = std::max(out_.size() + (is_sent ? size : 0), unsent_bytes_);
  // A single error is more useful than the name of a limit.
  if (value || work > codec::kMaxCompressedValue)
    exceeded_ = relay_.values.limit_for(*session_, work);
  if (exceeded_) return true;
  if (size > limits::kReadBytes) relay_.output.note_large_value(*session_, size);
  if (is_sent) {
    wire::append_bulk(out_, value.value());
  } else if (value) {
    wire::append_integer(out_, static_cast<int64_t>(size));
  } else {
    wire::append_error(
        out_, "ERR " + value.error() + (place.is_write ? "; the command was executed" : ""));
  }
  return value.ok();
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
  if (place.command != ValuePlace::kNone || place.element != ValuePlace::kNone ||
      place.reply != CodecClass::Reply::kValue || place.key.is_strict() ||
      !start.starts_with('$') || line_end == start.npos) {
    return true;
  }
  return codec::kMagic.starts_with(start.substr(line_end + 1, codec::kMagic.size()));
}

void ReplyDecoder::trim() {
  trim_scratch(out_);
  relay_.values.trim();
}

}  // namespace quorate::redis
