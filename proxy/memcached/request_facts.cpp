#include "proxy/memcached/request_facts.h"

#include <algorithm>
#include <optional>
#include <string>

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

relay::CommandText text_of_line(std::string_view start) {
  const size_t line_end = start.find_first_of("\r\n");
  std::string_view line = start.substr(0, line_end);
  const auto take_word = [&line] {
    line.remove_prefix(std::min(line.find_first_not_of(' '), line.size()));
    const std::string_view word = line.substr(0, line.find(' '));
    line.remove_prefix(word.size());
    return word;
  };
  const KnownRequest* known = std::ranges::find(kKnownRequests, take_word(), &KnownRequest::name);
  if (known == std::end(kKnownRequests)) return {.name = {"other"}};
  relay::CommandText text{.name = {std::string(known->name)}};
  if (known->command_class == kNeither) return text;
  if (known->name.starts_with("gat")) take_word();  // the time to live
  text.key = take_word();
  if (line.empty() && line_end == std::string_view::npos) text.key->append("...");
  return text;
}

relay::CommandText text_of_packet(std::string_view start) {
  wire::BinaryRequest request;
  static_cast<void>(
      wire::frame_binary_request(start.data(), start.data() + start.size(), {}, request));
  const KnownRequest* known =
      std::ranges::find(kKnownRequests, std::optional(request.loud), &KnownRequest::opcode);
  if (request.value_offset == 0 || request.closes || known == std::end(kKnownRequests))
    return {.name = {"other"}};
  relay::CommandText text{.name = {std::string(known->name)}};
  if (known->command_class == kNeither) return text;
  // Of an incomplete request, only the header has been read.
  constexpr size_t kPlaceOfExtrasSize = 4;
  const size_t offset = wire::kBinaryHeaderBytes + static_cast<uint8_t>(start[kPlaceOfExtrasSize]);
  text.key = start.substr(std::min(offset, start.size()), request.value_offset - offset);
  if (request.value_offset > start.size()) text.key->append("...");
  return text;
}

}  // namespace quorate::memcached
