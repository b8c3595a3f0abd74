#include "proxy/client/keys/listing.h"

#include <algorithm>
#include <charconv>
#include <string_view>
#include <utility>

#include "backends/wire/resp_tree.h"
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
  const std::string_view text = line.substr(4, line.find_first_of(" \r\n") - 4);
  std::string key;
  for (size_t i = 0; i < text.size(); ++i) {
    auto byte = static_cast<unsigned char>(text[i]);
    if (byte == '%' && text.size() - i > 2) {
      std::from_chars(text.data() + i + 1, text.data() + i + 3, byte, 16);
      i += 2;
    }
    key.push_back(static_cast<char>(byte));
  }
  return key;
}

}  // namespace

void ask_for_page(client::BlockingClient& server, const std::string& cursor, bool with_types) {
  // A server of a quorum pool counts each key and its meta.
  const std::string count = std::to_string(kKeysPerScanPage * (with_types ? 2 : 1));
  server.send(with_types ? client::redis_command({"sCAN", cursor, "COUNT", count, "WITHTYPES"})
                         : client::redis_command({"sCAN", cursor, "COUNT", count}));
}

base::Result<std::vector<std::string>, std::string> receive_page(client::BlockingClient& server,
                                                                 std::string& cursor,
                                                                 std::vector<std::string>* types) {
  const std::string reply = server.receive();
  const auto tree = wire::parse_resp_tree(reply);
  if (!tree || tree.value().elements.size() != (types == nullptr ? 2 : 3)) {
    return base::Failure{refusal_in(reply)};
  }
  const auto& parts = tree.value().elements;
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
  server.send("lru_crawler metadump hash\r\n");
  std::string line = server.receive();
  if (may_miss_keys && line.starts_with("BADCLASS")) {
    server.send("lru_crawler metadump all\r\n");
    line = server.receive();
  }
  for (; line != "END\r\n"; line = server.receive()) {
    std::string key = key_in_dump(line);
    if (key.empty() || key.size() > limits::kMemcachedKeyBytes) return refusal_in(line);
    if (!visit(std::move(key))) break;
  }
  return std::nullopt;
}

}  // namespace quorate::keys
