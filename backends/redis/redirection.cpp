#include "backends/redis/redirection.h"

#include <algorithm>
#include <array>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

using Kind = Redirection::Kind;

/// Parses "3999 10.0.0.1:6381", "3999 ::1:6381" or "3999 :6381". An unknown host is "?".
Redirection elsewhere(Kind kind, std::string_view target) {
  const size_t blank = target.find(' ');
  const size_t colon = target.rfind(':');
  if (blank == std::string_view::npos || colon == std::string_view::npos || colon <= blank) {
    return {.kind = Kind::kLater};
  }
  const auto port = base::parse_integer<uint16_t>(target.substr(colon + 1));
  const std::string_view host = target.substr(blank + 1, colon - blank - 1);
  if (!port || host == "?") return {.kind = Kind::kLater};
  return {.kind = kind, .host = host, .port = *port};
}

}  // namespace

Redirection redirection_of(std::string_view reply) {
  const std::string_view error = reply.substr(0, reply.find("\r\n"));
  const auto is = [error](std::string_view code) { return error.substr(1).starts_with(code); };
  if (error.empty()) return {};
  if (is("MOVED ")) return elsewhere(Kind::kMoved, error.substr(7));
  if (is("ASK ")) return elsewhere(Kind::kAsk, error.substr(5));
  if (is("TRYAGAIN ") || is("CLUSTERDOWN ")) return {.kind = Kind::kLater};
  if (is("READONLY ") || is("UNBLOCKED force ")) return {.kind = Kind::kPrimary};
  if (is("LOADING ") || is("MASTERDOWN ")) return {.kind = Kind::kNotHere};
  return {};
}

void append_write_probe(std::string& out, std::string_view key) {
  wire::append_command(out, {"SETRANGE", key, "0", ""});
}

bool has_replica_error(std::string_view replies) {
  constexpr auto kErrors = std::to_array<std::string_view>({
      "-READONLY ",
      "-MASTERDOWN ",
      "-UNBLOCKED force ",
      "-EXECABORT Transaction discarded because of: READONLY ",
      "-EXECABORT Transaction discarded because of: MASTERDOWN ",
  });
  while (!replies.empty()) {
    const std::string_view line = replies.substr(0, replies.find("\r\n"));
    // Other errors repeat a client's arguments, so only the beginning of a line counts.
    if (std::ranges::any_of(kErrors, [line](auto error) { return line.starts_with(error); }))
      return true;
    size_t size = line.size() + 2;
    if (line.starts_with('$') || line.starts_with('=')) {
      if (const auto value = base::parse_integer<uint32_t>(line.substr(1)))
        size += size_t{*value} + 2;
    }
    replies.remove_prefix(std::min(replies.size(), size));
  }
  return false;
}

}  // namespace quorate::redis
