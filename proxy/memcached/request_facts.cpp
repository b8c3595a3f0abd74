#include "proxy/memcached/request_facts.h"

#include <algorithm>
#include <optional>
#include <string_view>

namespace quorate::memcached {

namespace {

struct KnownRequest {
  std::string_view name;
  link::CommandClass command_class;
  wire::TextVerb verb;
  std::optional<wire::BinaryOpcode> opcode{};
};

constexpr auto kReads = link::CommandClass::kRead;
constexpr auto kWrites = link::CommandClass::kWrite;
constexpr auto kNeither = link::CommandClass::kOther;

constexpr KnownRequest kKnownRequests[] = {
    {"get", kReads, wire::TextVerb::kGet, wire::BinaryOpcode::kGet},
    {"get", kReads, wire::TextVerb::kGet, wire::BinaryOpcode::kGetK},
    {"set", kWrites, wire::TextVerb::kSet, wire::BinaryOpcode::kSet},
    {"gets", kReads, wire::TextVerb::kGets},
    {"gat", kReads, wire::TextVerb::kGat, wire::BinaryOpcode::kGat},
    {"gat", kReads, wire::TextVerb::kGat, wire::BinaryOpcode::kGatK},
    {"gats", kReads, wire::TextVerb::kGats},
    {"add", kWrites, wire::TextVerb::kAdd, wire::BinaryOpcode::kAdd},
    {"replace", kWrites, wire::TextVerb::kReplace, wire::BinaryOpcode::kReplace},
    {"append", kWrites, wire::TextVerb::kAppend, wire::BinaryOpcode::kAppend},
    {"prepend", kWrites, wire::TextVerb::kPrepend, wire::BinaryOpcode::kPrepend},
    {"cas", kWrites, wire::TextVerb::kCas},
    {"incr", kWrites, wire::TextVerb::kIncr, wire::BinaryOpcode::kIncrement},
    {"decr", kWrites, wire::TextVerb::kDecr, wire::BinaryOpcode::kDecrement},
    {"delete", kWrites, wire::TextVerb::kDelete, wire::BinaryOpcode::kDelete},
    {"touch", kWrites, wire::TextVerb::kTouch, wire::BinaryOpcode::kTouch},
    {"mg", kReads, wire::TextVerb::kMetaGet},
    {"ms", kWrites, wire::TextVerb::kMetaSet},
    {"md", kWrites, wire::TextVerb::kMetaDelete},
    {"ma", kWrites, wire::TextVerb::kMetaArithmetic},
    {"me", kReads, wire::TextVerb::kMetaDebug},
    {"mn", kNeither, wire::TextVerb::kMetaNoop, wire::BinaryOpcode::kNoop},
    {"flush_all", kNeither, wire::TextVerb::kFlushAll, wire::BinaryOpcode::kFlush},
    {"version", kNeither, wire::TextVerb::kVersion, wire::BinaryOpcode::kVersion},
    {"stats", kNeither, wire::TextVerb::kStats, wire::BinaryOpcode::kStat},
};

relay::CommandFacts facts_of_known(const KnownRequest* known, std::string_view key, size_t keys) {
  if (known == std::end(kKnownRequests)) return {};
  if (known->command_class == kNeither) return {.name = known->name};
  if (keys == 0) return {};  // the request is malformed
  return {known->name, known->command_class, key, static_cast<uint32_t>(keys)};
}

}  // namespace

relay::CommandFacts facts_of_request(const wire::TextRequest& request, uint64_t choice) {
  const size_t keys = request.keys.size();
  return facts_of_known(std::ranges::find(kKnownRequests, request.verb, &KnownRequest::verb),
                        keys != 0 ? request.keys[choice % keys] : std::string_view(), keys);
}

relay::CommandFacts facts_of_request(const wire::BinaryRequest& request) {
  const std::optional opcode = request.loud;
  return facts_of_known(std::ranges::find(kKnownRequests, opcode, &KnownRequest::opcode),
                        request.key, request.key.empty() ? 0 : 1);
}

}  // namespace quorate::memcached
