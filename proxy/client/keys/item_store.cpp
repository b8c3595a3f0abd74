#include "proxy/client/keys/item_store.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <string>

#include "backends/memcached/own_requests.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/keys/listing.h"
#include "proxy/common/clock.h"

namespace quorate::keys {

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
    if (refusal) server_.refuse_listing(*refusal, "lru_crawler metadump");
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
      if (!line.starts_with("VA ")) {
        server_.disconnect();
        server_.refuse(line, named_key(keys[done]));
      }
      const std::string head = line + "\r\n";
      const memcached::MetaReply reply = memcached::read_meta_reply(head);
      Item item{keys[done], input.block(reply.size), static_cast<uint32_t>(reply.flags)};
      if (reply.seconds >= 0) {
        const auto now_s = static_cast<int64_t>(common::unix_seconds());
        item.expires_s = now_s + std::min(reply.seconds, INT32_MAX - now_s);
      }
      // A restore would make a stale item look fresh.
      if (!reply.is_stale) sink(item);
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

uint64_t ItemStore::write(std::span<const Item> items, bool only_if_new) {
  uint64_t stored = 0;
  retry_policy_.run([&] {
    std::string requests;
    for (const Item& item : items) append_item(requests, item, only_if_new);
    server_.send(requests, items.size());
    for (; !items.empty(); items = items.subspan(1)) {
      const std::string line = server_.next_reply().line();
      if (line.starts_with("HD")) {
        ++stored;
      } else if (!only_if_new || !line.starts_with("NS")) {
        server_.disconnect();
        server_.refuse(line, named_key(items.front().key));
      }
    }
  });
  return stored;
}

}  // namespace quorate::keys
