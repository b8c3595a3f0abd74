#include "proxy/client/keys/listing.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/format.h"
#include "consensus/base/limits.h"

namespace quorate::keys {

namespace {

std::string refusal_in(std::string_view reply) {
  constexpr size_t kLongest = 200;
  return std::string(reply.substr(0, std::min(reply.find_first_of("\r\n"), kLongest)));
}

/// Returns the key of a line "key=a%20b exp=…", or "" for another line.
std::string key_in_dump(std::string_view line) {
  if (!line.starts_with("key=")) return {};
  return base::percent_decoded(line.substr(4, line.find_first_of(" \r\n") - 4));
}

}  // namespace

void ask_for_page(client::BlockingClient& server, const std::string& cursor, bool with_types) {
  // A server of a quorum pool counts each key and its meta.
  const std::string count = std::to_string(kKeysPerScanPage * (with_types ? 2 : 1));
  server.send(
      with_types
          ? wire::encode_command({wire::own_spelling("SCAN"), cursor, "COUNT", count, "WITHTYPES"})
          : wire::encode_command({wire::own_spelling("SCAN"), cursor, "COUNT", count}));
}

base::Result<std::vector<std::string>, wire::RespTree> receive_page(
    client::BlockingClient& server, std::string& cursor, std::vector<std::string>* types) {
  wire::RespTree reply = server.receive_tree();
  if (reply.elements.size() != (types == nullptr ? 2 : 3)) return base::Failure{std::move(reply)};
  const auto& parts = reply.elements;
  cursor = parts[0].text;
  std::vector<std::string> page;
  for (const wire::RespTree& key : parts[1].elements) page.emplace_back(key.text);
  if (types == nullptr) return page;
  types->clear();
  for (const wire::RespTree& type : parts[2].elements) types->emplace_back(type.text);
  return page;
}

std::optional<std::string> dump_keys(client::BlockingClient& server,
                                     const std::function<bool(std::string key)>& visit,
                                     bool may_miss_keys) {
  // "hash" lists every item. "all", for older servers, may miss items that move between the LRUs.
  std::string line = server.exchange("lru_crawler metadump hash\r\n");
  if (may_miss_keys && line.starts_with("BADCLASS"))
    line = server.exchange("lru_crawler metadump all\r\n");
  // Newer servers give this answer while their hash table grows.
  if (line.starts_with("ERROR locked")) return "BUSY " + refusal_in(line);
  for (; line != "END\r\n"; line = server.receive()) {
    std::string key = key_in_dump(line);
    if (key.empty() || key.size() > limits::kMemcachedKeyBytes) return refusal_in(line);
    if (!visit(std::move(key))) break;
  }
  return std::nullopt;
}

}  // namespace quorate::keys
