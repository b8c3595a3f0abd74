#include "backends/link/sync_marker.h"

#include <algorithm>
#include <charconv>

#include "backends/wire/memcached/memcached_binary.h"

namespace quorate::link {

namespace {

constexpr std::string_view kWordHeader = "$24\r\n";
static_assert(sizeof(SyncMarker::letters) == 24);

/// Returns the value of the word's last eight hex digits.
uint32_t opaque_of(std::string_view word) {
  uint32_t opaque = 0;
  std::from_chars(word.data() + word.size() - 8, word.data() + word.size(), opaque, 16);
  return opaque;
}

void append_noop(std::string_view word, unsigned char magic, std::string& out) {
  const size_t at = out.size();
  wire::append_binary_reply(wire::BinaryOpcode::kNoop, opaque_of(word), {}, {}, out);
  out[at] = static_cast<char>(magic);
}

}  // namespace

void SyncMarker::choose(SyncForm chosen, uint64_t random) {
  form = chosen;
  replies_left = form == SyncForm::kManyVersions ? kManyVersions : 1;
  std::ranges::copy(kWordPrefix, letters.begin());
  for (size_t i = kWordPrefix.size(); i < letters.size(); ++i, random >>= 4) {
    letters[i] = "0123456789ABCDEF"[random & 15];
  }
}

void SyncMarker::append_request(std::string& out) const {
  switch (form) {
    case SyncForm::kEcho:
    case SyncForm::kUnknownCommand:
      out.append(form == SyncForm::kEcho ? "*2\r\n$4\r\nECHO\r\n" : "*1\r\n");
      out.append(kWordHeader).append(word()).append("\r\n");
      return;
    case SyncForm::kNoop: return append_noop(word(), wire::kBinaryRequestMagic, out);
    case SyncForm::kVersion:
    case SyncForm::kManyVersions:
      for (size_t i = 0; i < replies_left; ++i) out.append("version\r\n");
      return;
  }
}

void SyncMarker::append_mark(std::string_view version, std::string& out) const {
  switch (form) {
    case SyncForm::kEcho: out.append(kWordHeader).append(word()).append("\r\n"); return;
    case SyncForm::kUnknownCommand: out.append(word()); return;
    case SyncForm::kNoop: return append_noop(word(), wire::kBinaryReplyMagic, out);
    case SyncForm::kVersion:
    case SyncForm::kManyVersions:
      for (size_t i = 0; i < replies_left; ++i) {
        out.append("VERSION ").append(version).append("\r\n");
      }
      return;
  }
}

size_t SyncMarker::reply_begin(std::string_view bytes, size_t mark) const {
  if (form != SyncForm::kUnknownCommand) return mark;
  return std::min(mark, bytes.rfind('-', mark));
}

bool SyncMarker::is_answered_by(std::string_view reply) const {
  switch (form) {
    case SyncForm::kEcho:
      return reply.starts_with(kWordHeader) && reply.substr(kWordHeader.size()).starts_with(word());
    case SyncForm::kUnknownCommand: return reply.starts_with('-') && reply.contains(word());
    case SyncForm::kNoop: {
      const auto header = wire::read_binary_reply_header(reply.data());
      return header.opcode == wire::BinaryOpcode::kNoop && header.opaque == opaque_of(word());
    }
    case SyncForm::kVersion:
    case SyncForm::kManyVersions: break;
  }
  return reply.starts_with("VERSION ");
}

SyncRefusal sync_refusal(std::string_view reply) {
  if (reply.starts_with("-NOPERM ") || reply.starts_with("-ERR unknown command")) {
    return SyncRefusal::kForGood;
  }
  for (const std::string_view code : {"-BUSY ", "-LOADING ", "-MASTERDOWN ", "-NOAUTH "}) {
    if (reply.starts_with(code)) return SyncRefusal::kForNow;
  }
  return SyncRefusal::kNone;
}

}  // namespace quorate::link
