#include "backends/redis/lease_script.h"

#include <algorithm>
#include <chrono>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr std::string_view kLeaseScript =
#include "backends/redis/lease_script.inc"
    ;
constexpr std::string_view kMissScript =
#include "backends/redis/miss_script.inc"
    ;
constexpr std::string_view kMissScriptSha1 =
#include "backends/redis/miss_script.inc.sha1"
    ;

constexpr size_t kWordsBeforeKeys = 3;  // EVAL, the script, and the number of keys
constexpr size_t kWordsBehindKeys = 3;  // ARGV[1] to ARGV[3]

bool names_lease_script(std::string_view command, std::string_view script) {
  if (command == "EVALSHA") return script == kMissScriptSha1;
  return command == "EVAL" && (script == kLeaseScript || script == kMissScript);
}

}  // namespace

void append_lease_call(std::string& out, const cluster::KeyPolicies& policies,
                       const link::PoolLimits& limits, cluster::ClusterVersion version,
                       std::span<const std::string_view> command, LeaseCall call) {
  const std::string name = base::lower(command.front());
  const size_t step = name == "mset" ? 2 : 1;
  const bool has_many = step == 2 || name == "mget" || name == "del" || name == "unlink";
  const size_t keys = has_many ? (command.size() - 1) / step : 1;

  wire::append_array(out, kWordsBeforeKeys + keys + kWordsBehindKeys + command.size());
  wire::append_bulk(out, call == LeaseCall::kMiss ? "EVALSHA" : "EVAL");
  wire::append_bulk(out, call == LeaseCall::kCommand ? kLeaseScript
                         : call == LeaseCall::kMiss  ? kMissScriptSha1
                                                     : kMissScript);
  wire::append_bulk(out, std::to_string(keys));
  for (size_t i = 0; i < keys; ++i) wire::append_bulk(out, command[1 + i * step]);
  for (const base::Duration time : {limits.lease_timeout, limits.lease_wait})
    wire::append_bulk(out, std::to_string(time / std::chrono::milliseconds(1)));
  const bool has_bounds = version >= 4;
  std::string prefixes(has_bounds ? 2 * keys : keys, '\0');
  for (size_t i = 0; i < keys; ++i) {
    const size_t number = policies.lease_prefix_number(command[1 + i * step]);
    prefixes[i] = static_cast<char>(number);
    if (!has_bounds || number == 0) continue;
    const size_t length = policies.lease_prefixes[number - 1].size();
    prefixes[keys + i] = static_cast<char>(std::min<size_t>(length, UINT8_MAX));
  }
  wire::append_bulk(out, prefixes);
  wire::append_bulk(out, name);
  for (const std::string_view word : command.subspan(1)) wire::append_bulk(out, word);
}

std::optional<std::span<const std::string_view>> command_in_lease_call(
    std::span<const std::string_view> request) {
  if (request.size() <= kWordsBeforeKeys || !names_lease_script(request[0], request[1]))
    return std::nullopt;
  // A client can send the same script, with any arguments.
  const auto keys = base::parse_integer<uint32_t>(request[2]);
  const size_t begin = kWordsBeforeKeys + size_t{keys.value_or(0)} + kWordsBehindKeys;
  if (!keys || begin + 1 >= request.size()) return std::nullopt;
  return request.subspan(begin);
}

}  // namespace quorate::redis
