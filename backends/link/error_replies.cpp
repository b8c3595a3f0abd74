#include "backends/link/error_replies.h"

#include <algorithm>
#include <array>

#include "backends/wire/resp_cursor.h"
#include "consensus/base/error.h"

namespace quorate::link {

namespace {

/// Returns the first line of an error without its type, or nullopt if the reply is no error.
std::optional<std::string_view> error_text(Flavor flavor, std::string_view reply) {
  if (!may_be_error(flavor, reply)) return std::nullopt;
  if (flavor == Flavor::kMemcachedBinary) return reply.substr(wire::kBinaryHeaderBytes);
  if (is_resp(flavor)) reply.remove_prefix(reply[0] == '-' ? 1 : reply.find('\n') + 1);
  return reply.substr(0, reply.find('\r'));
}

std::optional<ErrorCode> code_of_line(std::string_view line) {
  if (line.starts_with("SERVER_ERROR")) {
    if (line.starts_with("SERVER_ERROR object too large")) return ErrorCode::kTooLarge;
    const bool lacks_memory = line.starts_with("SERVER_ERROR out of memory") ||
                              line.starts_with("SERVER_ERROR Out of memory");
    return lacks_memory ? ErrorCode::kOom : ErrorCode::kServerError;
  }
  if (line.starts_with("CLIENT_ERROR")) {
    const bool is_login = line.starts_with("CLIENT_ERROR unauthenticated") ||
                          line.starts_with("CLIENT_ERROR authentication");
    return is_login ? ErrorCode::kNoauth : ErrorCode::kClientError;
  }
  if (line.starts_with("ERROR")) return ErrorCode::kErr;
  return std::nullopt;
}

std::optional<ErrorCode> code_of_status(wire::BinaryStatusCode status) {
  using Status = wire::BinaryStatusCode;
  switch (status) {
    case Status::kOk:
    case Status::kNotFound:
    case Status::kExists:
    case Status::kNotStored:
    case Status::kAuthContinue: return std::nullopt;
    case Status::kTooLarge: return ErrorCode::kTooLarge;
    case Status::kInvalid:
    case Status::kNotNumeric: return ErrorCode::kClientError;
    case Status::kAuthError: return ErrorCode::kNoauth;
    case Status::kUnknownCommand: return ErrorCode::kErr;
    case Status::kOutOfMemory: return ErrorCode::kOom;
    case Status::kInternal:
    case Status::kTemporary: break;
  }
  return ErrorCode::kServerError;
}

/// Returns nullopt unless `text` is one of the proxy's errors about a backend. These errors have
/// the general code of their protocol, so only their words tell them apart.
std::optional<Failure> failure_of_own_error(std::string_view text) {
  for (const std::string_view code : {"ERR ", "SERVER_ERROR "}) {
    if (text.starts_with(code)) text.remove_prefix(code.size());
  }
  using enum base::ErrorKind;
  const auto is = [text](base::ErrorKind kind) { return base::tells_of(text, kind); };
  if (text.starts_with("INDETERMINATE") || is(kExecutedTransaction)) return Failure::kUnknown;
  if (is(kOfBackend)) return is(kTimedOut) ? Failure::kTimeout : Failure::kUnavailable;
  if (is(kAllConnectionsInUse) || is(kPoolNotServed)) return Failure::kUnavailable;
  if (is(kRepliesDoNotFit)) return Failure::kRefused;
  if (is(kExceedsMaxSplit) || is(kTooManyKeys)) return Failure::kClientError;
  return std::nullopt;
}

Failure failure_of_code(ErrorCode code, std::string_view text) {
  switch (code) {
    case ErrorCode::kOom: return Failure::kOom;
    case ErrorCode::kClusterdown: return Failure::kClusterdown;
    case ErrorCode::kTryagain:
    case ErrorCode::kMoved:
    case ErrorCode::kAsk: return Failure::kTryagain;
    case ErrorCode::kReadonly:
    case ErrorCode::kLoading:
    case ErrorCode::kMisconf:
    case ErrorCode::kBusy:
    case ErrorCode::kMasterdown:
    case ErrorCode::kNoreplicas:
    case ErrorCode::kServerError: return Failure::kRefused;
    case ErrorCode::kNoauth:
    case ErrorCode::kNoperm:
    case ErrorCode::kWrongpass: return Failure::kClientDenied;
    case ErrorCode::kWrongtype: return Failure::kClientWrongtype;
    case ErrorCode::kNoscript: return Failure::kClientNoscript;
    case ErrorCode::kExecabort: return Failure::kClientExecabort;
    case ErrorCode::kErr:
    case ErrorCode::kClientError:
    case ErrorCode::kTooLarge:
    case ErrorCode::kOther: break;
  }
  const bool was_sent_away =
      text.starts_with("UNBLOCKED ") && !text.starts_with("UNBLOCKED client unblocked via");
  return was_sent_away ? Failure::kUnavailable : Failure::kClientError;
}

/// Returns the reason of an EXECABORT that names one, and the server's error inside a script's
/// error of Redis 6. Any other error is returned as it is.
std::string_view cause_of(std::string_view error) {
  if (error.starts_with("ERR Error running script")) {
    if (const size_t at = error.find(": -"); at != error.npos) return error.substr(at + 3);
  }
  constexpr std::string_view kAborted = "EXECABORT Transaction discarded because of: ";
  return error.starts_with(kAborted) ? error.substr(kAborted.size()) : error;
}

}  // namespace

ErrorCode code_of_text(std::string_view error) {
  const auto code_of_word = [](std::string_view text) {
    const auto found = std::ranges::find(kErrorCodeNames, text.substr(0, text.find(' ')));
    return found != kErrorCodeNames.end() ? static_cast<ErrorCode>(found - kErrorCodeNames.begin())
                                          : ErrorCode::kOther;
  };
  const ErrorCode cause = code_of_word(cause_of(error));
  return cause != ErrorCode::kOther ? cause : code_of_word(error);
}

bool tells_of_refused_login(std::string_view text) {
  constexpr auto kSigns = std::to_array<std::string_view>(
      {"WRONGPASS", "NOAUTH", "ERR AUTH", "invalid password", "authenticat", "Auth failure"});
  return std::ranges::any_of(
      kSigns, [text](std::string_view sign) { return text.find(sign) != text.npos; });
}

std::string_view public_part_of(std::string_view error) {
  const ErrorCode code = code_of_text(error.substr(error.starts_with('-') ? 1 : 0));
  if (code == ErrorCode::kOther || code == ErrorCode::kErr) return "an error";
  return kErrorCodeNames[static_cast<size_t>(code)];
}

std::optional<ErrorCode> code_of_reply(Flavor flavor, std::string_view reply) {
  const auto text = error_text(flavor, reply);
  if (!text) return std::nullopt;
  if (is_resp(flavor)) return code_of_text(*text);
  if (flavor == Flavor::kMemcachedText) return code_of_line(*text);
  return code_of_status(wire::read_binary_reply_header(reply.data()).status);
}

std::optional<Failure> failure_of_reply(Flavor flavor, std::string_view reply) {
  const auto code = code_of_reply(flavor, reply);
  if (!code) return std::nullopt;
  const std::string_view text = cause_of(error_text(flavor, reply).value_or(""));
  return failure_of_own_error(text).value_or(failure_of_code(*code, text));
}

std::vector<ErrorCode> inner_errors(std::string_view reply) {
  std::vector<ErrorCode> codes;
  if (reply.find("\n-") == reply.npos) return codes;
  wire::RespCursor cursor(reply);
  for (wire::RespElement element; cursor.read(element);) {
    if (element.is_error()) codes.push_back(code_of_text(element.text));
  }
  return codes;
}

}  // namespace quorate::link
