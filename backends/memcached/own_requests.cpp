#include "backends/memcached/own_requests.h"

#include <algorithm>
#include <array>

#include "backends/wire/memcached/memcached_text.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"

namespace quorate::memcached {

namespace {

/// Removes and returns the text before the first `separator`.
std::string_view take_until(std::string_view& text, std::string_view separator) {
  const std::string_view taken = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(text.size(), taken.size() + separator.size()));
  return taken;
}

std::string big_endian(uint32_t number) {
  std::string bytes;
  for (int shift = 24; shift >= 0; shift -= 8) bytes += static_cast<char>(number >> shift);
  return bytes;
}

struct Packet {
  wire::BinaryStatusCode status{};
  std::string_view key;
  std::string_view value;
};

/// Removes and returns the first packet. Returns nullopt unless `reply` begins with a whole packet.
std::optional<Packet> take_packet(std::string_view& reply) {
  if (reply.size() < wire::kBinaryHeaderBytes ||
      static_cast<unsigned char>(reply[0]) != wire::kBinaryReplyMagic) {
    return std::nullopt;
  }
  const wire::BinaryReplyHeader header = wire::read_binary_reply_header(reply.data());
  const std::string_view body = reply.substr(wire::kBinaryHeaderBytes, header.body_size);
  const size_t value_at = size_t{header.extras_size} + header.key_size;
  if (body.size() != header.body_size || body.size() < value_at) return std::nullopt;
  reply.remove_prefix(wire::kBinaryHeaderBytes + body.size());
  return Packet{header.status, body.substr(header.extras_size, header.key_size),
                body.substr(value_at)};
}

}  // namespace

void append_packet(std::string& out, wire::BinaryOpcode opcode, std::string_view extras,
                   std::string_view key, std::string_view value) {
  out += static_cast<char>(wire::kBinaryRequestMagic);
  out += static_cast<char>(opcode);
  out += big_endian(static_cast<uint32_t>(key.size() << 16 | extras.size() << 8));
  out.append(2, '\0');
  out += big_endian(static_cast<uint32_t>(extras.size() + key.size() + value.size()));
  out.append(12, '\0').append(extras).append(key).append(value);
}

bool is_plain_key(std::string_view key) {
  return key.find_first_of(std::string_view(" \r\n\0", 4)) == std::string_view::npos;
}

CommandSet command_set_of(std::string_view version) {
  std::array<uint32_t, 3> numbers{};
  for (uint32_t& number : numbers) {
    const std::string_view part = take_until(version, ".");
    const std::string_view digits = part.substr(0, part.find_first_not_of("0123456789"));
    number = base::parse_integer<uint32_t>(digits).value_or(0);
  }
  // Earlier releases of 1.6 have another form of "ms", and would execute a value as commands.
  return numbers >= std::array<uint32_t, 3>{1, 6, 10} ? CommandSet::kMeta : CommandSet::kText;
}

bool has_meta_form(std::string_view key) {
  return key.size() <= limits::kMemcachedKeyBytes / 4 * 3 || is_plain_key(key);
}

void append_delete(std::string& out, CommandSet command_set, std::string_view key) {
  if (command_set == CommandSet::kBinary)
    return append_packet(out, wire::BinaryOpcode::kDelete, {}, key);
  if (is_plain_key(key)) {
    out.append("delete ").append(key);
  } else {
    begin_meta(out, "md", key);
  }
  out.append("\r\n");
}

void append_flush(std::string& out, CommandSet command_set, int64_t delay) {
  if (command_set == CommandSet::kBinary) {
    return append_packet(out, wire::BinaryOpcode::kFlush, big_endian(static_cast<uint32_t>(delay)));
  }
  out.append("flush_all");
  if (delay != 0) base::append_number(out.append(" "), delay);
  out.append("\r\n");
}

void append_set(std::string& out, CommandSet command_set, std::string_view key,
                std::string_view value, uint32_t seconds) {
  if (command_set == CommandSet::kBinary) {
    return append_packet(out, wire::BinaryOpcode::kSet, big_endian(0) + big_endian(seconds), key,
                         value);
  }
  base::append_number(out.append("set ").append(key).append(" 0 "), seconds);
  base::append_number(out.append(" "), value.size());
  out.append("\r\n").append(value).append("\r\n");
}

void append_get(std::string& out, CommandSet command_set, std::string_view key) {
  if (command_set == CommandSet::kBinary)
    return append_packet(out, wire::BinaryOpcode::kGet, {}, key);
  out.append("get ").append(key).append("\r\n");
}

void append_stats(std::string& out, CommandSet command_set, std::string_view group) {
  if (command_set == CommandSet::kBinary)
    return append_packet(out, wire::BinaryOpcode::kStat, {}, group);
  out.append(group.empty() ? "stats" : "stats ").append(group).append("\r\n");
}

bool is_done(std::string_view reply) {
  if (const auto packet = take_packet(reply)) {
    return packet->status == wire::BinaryStatusCode::kOk ||
           packet->status == wire::BinaryStatusCode::kNotFound;
  }
  // EX answers a delete with a token: the item that was meant is gone.
  constexpr auto kWords =
      std::to_array<std::string_view>({"NOT_FOUND", "DELETED", "HD", "NF", "EX", "OK", "STORED"});
  return std::ranges::find(kWords, reply.substr(0, reply.find_first_of(" \r"))) != kWords.end();
}

std::optional<std::string_view> value_in(std::string_view reply) {
  if (const auto packet = take_packet(reply)) {
    if (packet->status != wire::BinaryStatusCode::kOk) return std::nullopt;
    return packet->value;
  }
  if (!take_until(reply, "\r\n").starts_with("VALUE ")) return std::nullopt;
  return take_until(reply, "\r\n");
}

std::optional<std::string_view> stat_text_in(std::string_view reply, std::string_view name) {
  while (!reply.empty()) {
    std::optional<Packet> stat = take_packet(reply);
    if (!stat) {
      std::string_view line = take_until(reply, "\r\n");
      take_until(line, " ");
      const std::string_view key = take_until(line, " ");
      stat = Packet{.key = key, .value = line};
    }
    if (stat->key == name) return stat->value;
  }
  return std::nullopt;
}

std::optional<uint64_t> stat_in(std::string_view reply, std::string_view name) {
  return base::parse_integer<uint64_t>(stat_text_in(reply, name).value_or(""));
}

std::string process_in(std::string_view reply) {
  const auto pid = stat_in(reply, "pid");
  const auto time = stat_in(reply, "time");
  const auto uptime = stat_in(reply, "uptime");
  if (!pid || !time || !uptime) return {};
  // The server computes both numbers from one reading of its clock, so the difference is steady.
  return std::to_string(*pid) + '@' + std::to_string(*time - *uptime);
}

void begin_meta(std::string& out, std::string_view verb, std::string_view key,
                std::optional<size_t> size) {
  const bool is_plain = is_plain_key(key);
  out.append(verb).append(" ");
  if (is_plain) {
    out.append(key);
  } else {
    wire::append_base64(key, out);
  }
  if (size) base::append_number(out.append(" "), *size);
  if (!is_plain) out.append(" b");
}

MetaReply read_meta_reply(std::string_view reply) {
  std::string_view line = take_until(reply, "\r\n");
  const std::string_view kind = take_until(line, " ");
  MetaReply result;
  result.is_hit = kind == "HD" || kind == "VA";
  if (!result.is_hit) return result;
  if (kind == "VA") {
    result.size = base::parse_integer<uint32_t>(take_until(line, " ")).value_or(0);
    if (reply.size() == result.size + 2) result.value = reply.substr(0, result.size);
  }
  while (!line.empty()) {
    const std::string_view flag = take_until(line, " ");
    if (flag.empty()) continue;
    const std::string_view text = flag.substr(1);
    switch (flag[0]) {
      case 'c': result.token = base::parse_integer<uint64_t>(text).value_or(0); break;
      case 'f': result.flags = base::parse_integer<uint64_t>(text).value_or(0); break;
      // An item that expires while it is read shows a number that has wrapped around.
      case 't': result.seconds = base::parse_integer<int32_t>(text).value_or(0); break;
      case 's': result.size = base::parse_integer<uint32_t>(text).value_or(0); break;
      case 'W': result.is_won = result.is_stale = true; break;
      case 'X':
      case 'Z': result.is_stale = true; break;
      default: break;
    }
  }
  return result;
}

}  // namespace quorate::memcached
