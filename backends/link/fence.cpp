#include "backends/link/fence.h"

#include <algorithm>
#include <charconv>

#include "backends/wire/memcached/memcached_binary.h"

namespace quorate::link {

namespace {

constexpr std::string_view kWordHeader = "$24\r\n";
static_assert(sizeof(Fence::letters) == 24);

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

void Fence::choose(FenceForm chosen, uint64_t random) {
  form = chosen;
  replies_left = form == FenceForm::kManyVersions ? kManyVersions : 1;
  std::ranges::copy(kWordPrefix, letters.begin());
  for (size_t i = kWordPrefix.size(); i < letters.size(); ++i, random >>= 4) {
    letters[i] = "0123456789ABCDEF"[random & 15];
  }
}

void Fence::append_request(std::string& out) const {
  switch (form) {
    case FenceForm::kEcho:
    case FenceForm::kUnknownCommand:
      out.append(form == FenceForm::kEcho ? "*2\r\n$4\r\nECHO\r\n" : "*1\r\n");
      out.append(kWordHeader).append(word()).append("\r\n");
      return;
    case FenceForm::kNoop: return append_noop(word(), wire::kBinaryRequestMagic, out);
    case FenceForm::kVersion:
    case FenceForm::kManyVersions:
      for (size_t i = 0; i < replies_left; ++i) out.append("version\r\n");
      return;
  }
}

void Fence::append_mark(std::string_view version, std::string& out) const {
  switch (form) {
    case FenceForm::kEcho: out.append(kWordHeader).append(word()).append("\r\n"); return;
    case FenceForm::kUnknownCommand: out.append(word()); return;
    case FenceForm::kNoop: return append_noop(word(), wire::kBinaryReplyMagic, out);
    case FenceForm::kVersion:
    case FenceForm::kManyVersions:
      for (size_t i = 0; i < replies_left; ++i) {
        out.append("VERSION ").append(version).append("\r\n");
      }
      return;
  }
}

size_t Fence::reply_begin(std::string_view bytes, size_t mark) const {
  if (form != FenceForm::kUnknownCommand) return mark;
  return std::min(mark, bytes.rfind('-', mark));
}

bool Fence::is_answered_by(std::string_view reply) const {
  switch (form) {
    case FenceForm::kEcho:
      return reply.starts_with(kWordHeader) && reply.substr(kWordHeader.size()).starts_with(word());
    case FenceForm::kUnknownCommand:
      return reply.starts_with('-') && reply.find(word()) != std::string_view::npos;
    case FenceForm::kNoop: {
      const auto header = wire::read_binary_reply_header(reply.data());
      return header.opcode == wire::BinaryOpcode::kNoop && header.opaque == opaque_of(word());
    }
    case FenceForm::kVersion:
    case FenceForm::kManyVersions: break;
  }
  return reply.starts_with("VERSION ");
}

FenceRefusal fence_refusal(std::string_view reply) {
  if (reply.starts_with("-NOPERM ") || reply.starts_with("-ERR unknown command")) {
    return FenceRefusal::kForGood;
  }
  for (const std::string_view code : {"-BUSY ", "-LOADING ", "-MASTERDOWN ", "-NOAUTH "}) {
    if (reply.starts_with(code)) return FenceRefusal::kForNow;
  }
  return FenceRefusal::kNone;
}

}  // namespace quorate::link
