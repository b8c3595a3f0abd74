#include "backends/wire/memcached/memcached_match.h"

#include <algorithm>
#include <array>
#include <string>

#include "backends/wire/memcached/memcached_binary.h"
#include "backends/wire/memcached/memcached_reply.h"
#include "consensus/base/text.h"

namespace quorate::wire {

using base::cut_at;

namespace {

std::string_view line_at_front(std::string_view bytes) {
  std::string_view line = bytes.substr(0, bytes.find('\n'));
  if (line.ends_with('\r')) line.remove_suffix(1);
  return line;
}

/// Returns the flag that begins with `letter`; empty if there is none.
std::string_view flag_among(std::string_view flags, char letter) {
  while (!flags.empty()) {
    const std::string_view flag = cut_at(flags, ' ');
    if (flag.starts_with(letter)) return flag;
  }
  return {};
}

/// Returns true if the keys of the hits are a subsequence of `keys`.
bool hits_match(std::string_view keys, std::string_view reply) {
  while (reply.starts_with("VALUE ")) {
    std::string_view line = line_at_front(reply);
    const size_t line_size = line.size() + 2;
    cut_at(line, ' ');
    const std::string_view key = cut_at(line, ' ');
    do {
      if (keys.empty()) return false;
    } while (cut_at(keys, ' ') != key);
    cut_at(line, ' ');
    const size_t size = base::parse_integer<uint32_t>(cut_at(line, ' ')).value_or(0);
    reply.remove_prefix(std::min(reply.size(), line_size + size + 2));
  }
  return true;
}

std::string from_base64(std::string_view text) {
  std::string decoded(text.size(), '\0');
  decoded.resize(decode_base64(text, decoded.data()));
  return decoded;
}

/// A plain key comes back in base64 if the item was stored with a base64 key.
bool is_same_key(std::string_view shown, std::string_view key) {
  return shown == key || from_base64(shown) == key;
}

/// A key that was sent in base64 may come back decoded, blanks included.
bool shows_key(std::string_view line, std::string_view letter, std::string_view key) {
  const std::string padded = std::string(" ").append(line).append(" ");
  const auto shows = [&](std::string_view form) {
    return padded.find(std::string(" ").append(letter).append(form).append(" ")) != padded.npos;
  };
  return shows(key) || shows(from_base64(key));
}

bool meta_kind_matches(char verb, bool wants_value, TextReplyKind kind) {
  switch (kind) {
    case TextReplyKind::kMetaValue: return wants_value;
    case TextReplyKind::kMetaDone: return verb != 'e' && !(verb == 'g' && wants_value);
    case TextReplyKind::kMetaMiss: return verb == 'g' || verb == 'e';
    case TextReplyKind::kMetaDebug: return verb == 'e';
    case TextReplyKind::kMetaNotStored:
    case TextReplyKind::kMetaExists:
    case TextReplyKind::kMetaNotFound: return verb != 'g' && verb != 'e';
    default: return false;
  }
}

bool meta_matches(char verb, std::string_view words, TextReplyKind kind, std::string_view line) {
  const std::string_view key = cut_at(words, ' ');
  // With C, newer servers leave out a value that the client has already.
  const bool may_omit = kind == TextReplyKind::kMetaDone && !flag_among(words, 'C').empty();
  if (!meta_kind_matches(verb, !may_omit && !flag_among(words, 'v').empty(), kind)) return false;
  cut_at(line, ' ');
  // Servers differ in whether they return flags with a miss.
  if (line.empty()) return true;
  const bool is_base64 = !flag_among(words, 'b').empty();
  if (verb == 'e')
    return is_base64 ? shows_key(line, "", key) : is_same_key(cut_at(line, ' '), key);
  const bool wants_key = !flag_among(words, 'k').empty();
  if (wants_key && is_base64) return shows_key(line, "k", key);
  const std::string_view shown = flag_among(line, 'k');
  if (shown.empty() ? wants_key : !wants_key || !is_same_key(shown.substr(1), key)) return false;
  const std::string_view opaque = flag_among(line, 'O');
  // A client might believe a second key or opaque, and so take the value for that of another key.
  const auto repeats = [line](std::string_view flag) {
    if (flag.empty()) return false;
    const auto end = static_cast<size_t>(flag.data() - line.data()) + flag.size();
    return !flag_among(line.substr(end), flag.front()).empty();
  };
  return opaque == flag_among(words, 'O') && !repeats(shown) && !repeats(opaque);
}

}  // namespace

bool text_reply_matches(std::string_view request, std::string_view reply) {
  const TextReplyKind kind = classify_text_reply(reply);
  if (kind == TextReplyKind::kError) return true;
  std::string_view words = line_at_front(request);
  const std::string_view verb = cut_at(words, ' ');
  if (verb.starts_with('g')) {
    if (verb.starts_with("gat")) cut_at(words, ' ');
    return kind == TextReplyKind::kEnd ||
           (kind == TextReplyKind::kValues && hits_match(words, reply));
  }
  const std::string_view line = line_at_front(reply);
  if (verb.size() == 2) return meta_matches(verb[1], words, kind, line);
  if (verb == "delete") return line == "DELETED" || line == "NOT_FOUND";
  if (verb == "touch") return line == "TOUCHED" || line == "NOT_FOUND";
  if (verb == "incr" || verb == "decr") return base::is_digit(reply[0]) || line == "NOT_FOUND";
  constexpr auto kStoring =
      std::to_array<std::string_view>({"set", "add", "cas", "replace", "append", "prepend"});
  if (std::ranges::find(kStoring, verb) != kStoring.end()) {
    return line == "STORED" || line == "NOT_STORED" || line == "EXISTS" || line == "NOT_FOUND";
  }
  // The commands about the server get many kinds of replies, but never a value.
  return kind != TextReplyKind::kValues && kind != TextReplyKind::kMetaValue &&
         line.starts_with("VERSION ") == (verb == "version");
}

bool binary_reply_matches(std::string_view request, std::string_view reply) {
  // The headers of requests and replies have one layout.
  const BinaryReplyHeader asked = read_binary_reply_header(request.data());
  const BinaryReplyHeader told = read_binary_reply_header(reply.data());
  if (told.opcode != asked.opcode || told.opaque != asked.opaque) return false;
  const size_t key_at = kBinaryHeaderBytes + told.extras_size;
  const bool has_key = told.key_size != 0 && told.opcode != BinaryOpcode::kStat &&
                       key_at + told.key_size <= reply.size();
  return !has_key || reply.substr(key_at, told.key_size) ==
                         request.substr(kBinaryHeaderBytes + asked.extras_size, asked.key_size);
}

size_t remove_meta_flag(char* reply, size_t size, char letter) {
  std::string_view line = line_at_front({reply, size});
  if (cut_at(line, ' ').size() != 2) return 0;  // an error
  const std::string_view flag = flag_among(line, letter);
  if (flag.empty()) return 0;
  // The flag b follows a key in base64.
  const bool has_b =
      letter == 'k' &&
      line.substr(static_cast<size_t>(flag.data() - line.data()) + flag.size()).starts_with(" b");
  const size_t removed = 1 + flag.size() + (has_b ? 2 : 0);
  std::memmove(reply + removed, reply, static_cast<size_t>(flag.data() - 1 - reply));
  return removed;
}

bool is_plain_stats_topic(std::string_view topic) {
  constexpr auto kPlain = std::to_array<std::string_view>(
      {"", "settings", "items", "slabs", "sizes", "extstore", "reset", "detail on", "detail off"});
  return std::ranges::find(kPlain, topic) != kPlain.end();
}

}  // namespace quorate::wire
