#include "proxy/client/keys/item.h"

#include <fmt/format.h>

#include <cstddef>
#include <optional>
#include <sstream>

#include "backends/memcached/own_requests.h"
#include "backends/wire/memcached/memcached_text.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"
#include "proxy/client/keys/error.h"

namespace quorate::keys {

void append_item(std::string& out, const Item& item, bool only_if_new) {
  memcached::begin_meta(out, "ms", item.key, item.value.size());
  out += fmt::format(" F{} T{}{}\r\n", item.flags, item.expires_s, only_if_new ? " ME" : "");
  out.append(item.value).append("\r\n");
}

Item parse_item(Input& input) {
  const std::string line = input.line();
  std::istringstream words(line);
  Item item;
  std::string verb;
  size_t size = 0;
  // A key may contain other white space than blanks.
  std::getline(std::getline(words, verb, ' '), item.key, ' ') >> size;
  std::optional<uint32_t> flags;
  std::optional<uint32_t> expiry;
  for (std::string word; words >> word;) {
    if (word.front() == 'F') flags = base::parse_integer<uint32_t>(word.substr(1));
    if (word.front() == 'T') expiry = base::parse_integer<uint32_t>(word.substr(1));
    if (word != "b") continue;
    const std::string encoded = item.key;
    item.key.resize(wire::decode_base64(encoded, item.key.data()));
  }
  if (verb != "ms" || !flags || !expiry || item.key.empty() ||
      item.key.size() > limits::kMemcachedKeyBytes || !memcached::has_meta_form(item.key)) {
    throw Error("the file has a command that no backup has: " + printable(line));
  }
  item.flags = *flags;
  item.expires_s = *expiry;
  item.value = input.block(size);
  return item;
}

}  // namespace quorate::keys
