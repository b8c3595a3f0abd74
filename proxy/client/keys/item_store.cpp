#include "proxy/client/keys/item_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <sstream>
#include <string>
#include <utility>

#include "backends/memcached/own_requests.h"
#include "backends/wire/memcached/memcached_text.h"
#include "consensus/base/limits.h"
#include "consensus/base/text.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/keys/listing.h"
#include "proxy/common/clock.h"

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

void ItemStore::list(const std::function<void(const std::string&)>& visit,
                     const std::function<void()>& on_restart) {
  retry_policy_.run([&] {
    server_.disconnect();
    on_restart();
    const auto refusal = dump_keys(server_.connection(), [&](const std::string& key) {
      retry_policy_.check();
      visit(key);
      return true;
    });
    if (refusal) server_.abandon(*refusal, "lru_crawler metadump");
  });
}

void ItemStore::read(const Words& keys, const std::function<void(const Item&)>& sink) {
  size_t done = 0;
  std::string returns;  // gives back each right to recache that a read has won
  size_t return_count = 0;
  retry_policy_.run([&] {
    std::string requests;
    for (size_t i = done; i < keys.size(); ++i) {
      memcached::begin_meta(requests, "mg", keys[i]);
      requests += " v f t c u\r\n";  // with u, the item keeps its place in the LRU
    }
    server_.send(requests, keys.size() - done);
    for (; done < keys.size(); ++done) {
      Input& input = server_.next_reply();
      const std::string line = input.line();
      if (line == "EN") continue;
      if (!line.starts_with("VA ")) server_.abandon(line, named_key(keys[done]));
      const std::string head = line + "\r\n";
      const memcached::MetaReply reply = memcached::read_meta_reply(head);
      Item item{keys[done], input.block(reply.size), static_cast<uint32_t>(reply.flags)};
      if (reply.seconds >= 0) {
        const auto now_s = static_cast<int64_t>(common::unix_seconds());
        item.expires_s = now_s + std::min(reply.seconds, INT32_MAX - now_s);
      }
      item.token = reply.token;
      item.is_stale = reply.is_stale;
      sink(item);
      if (!reply.is_won) continue;
      memcached::begin_meta(returns, "md", keys[done]);
      returns += fmt::format(" I C{}\r\n", reply.token);
      ++return_count;
    }
  });
  if (return_count == 0) return;
  retry_policy_.run([&] {
    server_.send(returns, return_count);
    // A refusal means that a client has changed the item, or that the user may not write.
    for (size_t i = 0; i < return_count; ++i) server_.next_reply().line();
  });
}

std::vector<bool> ItemStore::write(
    std::span<const Item> items, bool only_if_new,
    const std::function<bool(const Item&, std::string_view)>& skips) {
  std::vector<bool> stored;
  retry_policy_.run([&] {
    std::string requests;
    for (const Item& item : items) append_item(requests, item, only_if_new);
    server_.send(requests, items.size());
    for (; !items.empty(); items = items.subspan(1)) {
      const std::string line = server_.next_reply().line();
      const bool is_stored = line.starts_with("HD");
      if (!is_stored && !(only_if_new && line.starts_with("NS")) && !skips(items.front(), line))
        server_.abandon(line, named_key(items.front().key));
      stored.push_back(is_stored);
    }
  });
  return stored;
}

Words ItemStore::compare_and_set(std::span<const Item> items) {
  constexpr int64_t kLongestTtl = int64_t{30} * 24 * 3600;  // a larger number is a point in time
  Words replies;
  retry_policy_.run([&] {
    const auto now_s = static_cast<int64_t>(common::unix_seconds());
    std::string requests;
    for (const Item& item : items.subspan(replies.size())) {
      // A duration does not depend on the clock of this machine.
      const int64_t ttl = std::max<int64_t>(item.expires_s - now_s, 1);
      const int64_t expiry = item.expires_s == 0 || ttl > kLongestTtl ? item.expires_s : ttl;
      // Unlike `ms`, a `cas` whose value is too large does not delete the item.
      if (memcached::is_plain_key(item.key)) {
        requests += fmt::format("cas {} {} {} {} {}", item.key, item.flags, expiry,
                                item.value.size(), item.token);
      } else {
        memcached::begin_meta(requests, "ms", item.key, item.value.size());
        requests += fmt::format(" F{} T{} C{}", item.flags, expiry, item.token);
      }
      requests.append("\r\n").append(item.value).append("\r\n");
    }
    server_.send(requests, items.size() - replies.size());
    while (replies.size() < items.size()) {
      std::string line = server_.next_reply().line();
      if (may_pass(line)) server_.abandon(line, named_key(items[replies.size()].key));
      replies.push_back(std::move(line));
    }
  });
  return replies;
}

}  // namespace quorate::keys
