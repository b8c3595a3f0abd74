#include "backends/wire/command_error.h"

#include <algorithm>
#include <cstddef>

#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::wire {
namespace {

constexpr size_t kLongestEcho = 128;

/// Appends `text` as C's "%.*s" would print it, with spaces in place of line ends.
void append_echo(std::string& out, std::string_view text, size_t longest) {
  text = text.substr(0, std::min(longest, text.find('\0')));
  for (const char c : text) out += c == '\r' || c == '\n' ? ' ' : c;
}

/// -ERR unknown command 'foo', with args beginning with: 'a' 'b' \r\n
/// The name and each argument are cut at a zero byte. The name is limited to 128 bytes, and all
/// arguments together to about 128 bytes. Line ends become spaces. REQUIRES: args is not empty.
void append_unknown_command(std::string& out, std::span<const std::string_view> args) {
  ASSERT(!args.empty());
  out += "-ERR unknown command '";
  append_echo(out, args[0], kLongestEcho);
  out += "', with args beginning with: ";
  // Quotes and blanks count too, so the last argument may reach a few bytes beyond the limit.
  const size_t begin = out.size();
  for (const std::string_view arg : args.subspan(1)) {
    const size_t used = out.size() - begin;
    if (used >= kLongestEcho) break;
    out += '\'';
    append_echo(out, arg, kLongestEcho - used);
    out += "' ";
  }
  out += "\r\n";
}

/// -ERR unknown subcommand 'foo'. Try CLIENT HELP.\r\n
/// REQUIRES: at least two args.
void append_unknown_subcommand(std::string& out, std::span<const std::string_view> args) {
  ASSERT(args.size() >= 2);
  out += "-ERR unknown subcommand '";
  append_echo(out, args[1], kLongestEcho);
  out += "'. Try ";
  std::ranges::transform(args[0], std::back_inserter(out), base::ascii_upper);
  out += " HELP.\r\n";
}

/// -ERR wrong number of arguments for 'config|get' command\r\n
void append_wrong_arity(std::string& out, const CommandSpec& spec) {
  // A refused EXEC also reports that the transaction is discarded.
  out += spec.id == RedisCommand::kExec ? "-EXECABORT Transaction discarded because of: " : "-ERR ";
  out += "wrong number of arguments for '";
  out += spec.name;
  out += "' command\r\n";
}

}  // namespace

void append_command_error(std::string& out, const CommandLookup& lookup,
                          std::span<const std::string_view> args) {
  switch (lookup.error) {
    case CommandError::kNone: ASSERT(lookup.error != CommandError::kNone); break;
    case CommandError::kUnknownCommand: append_unknown_command(out, args); break;
    case CommandError::kUnknownSubcommand: append_unknown_subcommand(out, args); break;
    case CommandError::kWrongArity: append_wrong_arity(out, *lookup.spec); break;
  }
}

}  // namespace quorate::wire
