#include "proxy/client/keys/rewriter.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "backends/memcached/own_requests.h"
#include "proxy/client/keys/error.h"

namespace quorate::keys {

namespace {

constexpr size_t kTransactionsAtOnce = 16;
constexpr uint64_t kRewrittenBytesAtOnce = uint64_t{4} << 20;
constexpr int kMaxConflicts = 50;
constexpr const char* kChangesTooOften = "clients change it too often";

}  // namespace

Rewriter::Rewriter(const Endpoint& endpoint, cluster::KeyPolicies policies, bool reads_replicas,
                   RetryPolicy& retry_policy, OnFailure on_failure)
    : policies_(std::move(policies)),
      reads_replicas_(reads_replicas),
      retry_policy_(retry_policy),
      on_failure_(std::move(on_failure)),
      store_(endpoint, retry_policy) {
  while (servers_.size() < kTransactionsAtOnce) servers_.emplace_back(endpoint);
}

bool Rewriter::may_be_outdated(const std::string& key, std::string_view start, uint64_t size) {
  const cluster::KeyPolicy policy = policies_.of(key);
  if (policy.encrypts()) {
    const auto id = codec::key_id_of(start);
    return !id || policies_.key_ids.empty() || *id != policies_.key_ids.front();
  }
  const auto format = codec::format_of(start);
  if (format == codec::Format::kCompressed) return !policy.compresses();
  if (format != codec::Format::kEscaped && start.starts_with(codec::kMagic)) return true;
  if (!policy.compresses() || !compresses_) return false;
  if (start.size() < size) {
    return size >= codec::kMinCompressedValue &&
           size <= codec::kMaxCompressedValue + codec::kHeaderBytes;
  }
  return codec_.encode(policy, {}, key, start.substr(format ? codec::kHeaderBytes : 0)) != start;
}

bool Rewriter::must_rewrite(const std::string& key, std::string_view stored) {
  // Whoever can write to a server could otherwise get any value encrypted.
  if (policies_.of(key).is_strict() && !codec::key_id_of(stored)) {
    on_failure_(key, "it is not encrypted, and encrypt is \"strict\"");
    return false;
  }
  return may_be_outdated(key, stored, stored.size());
}

uint64_t Rewriter::rewrite_strings(uint32_t database, const Words& keys) {
  for (Server& server : servers_) server.use(database);
  uint64_t rewritten = 0;
  for (std::vector<Wanted> left = read_headers(keys); !left.empty();) {
    size_t count = 1;
    uint64_t bytes = left.back().size;
    while (count < std::min(left.size(), servers_.size()) &&
           (bytes += left[left.size() - 1 - count].size) < kRewrittenBytesAtOnce) {
      ++count;
    }
    retry_policy_.run([&] {
      try {
        run_transactions(std::span(left).last(count), rewritten);
      } catch (const TransientError&) {
        for (Server& server : servers_) server.disconnect();  // which ends its transaction
        throw;
      }
    });
    std::erase_if(left, [](const Wanted& one) { return one.is_done; });
  }
  return rewritten;
}

std::vector<Rewriter::Wanted> Rewriter::read_headers(const Words& keys) {
  std::vector<Words> commands;
  for (const std::string& key : keys) {
    commands.push_back({"GETRANGE", key, "0", std::to_string(codec::kHeaderAndKeyIdBytes - 1)});
    commands.push_back({"STRLEN", key});
  }
  std::vector<RespTree> replies;
  retry_policy_.run([&] {
    replies.clear();
    servers_.front().send(commands);
    while (replies.size() < commands.size()) replies.push_back(servers_.front().receive());
  });
  std::vector<Wanted> outdated;
  for (size_t i = 0; i < keys.size(); ++i) {
    const RespTree& header = replies[2 * i];
    const RespTree& length = replies[2 * i + 1];
    if (has_failed(keys[i], header) || has_failed(keys[i], length)) continue;
    const auto size = static_cast<uint32_t>(number_in(length));
    if (reads_replicas_ || may_be_outdated(keys[i], header.text, size))
      outdated.push_back({keys[i], size});
  }
  return outdated;
}

void Rewriter::run_transactions(std::span<Wanted> keys, uint64_t& rewritten) {
  for (size_t i = 0; i < keys.size(); ++i) {
    if (!keys[i].is_done)
      servers_[i].send({{"WATCH", keys[i].key}, {"GET", keys[i].key}, {"MULTI"}});
  }
  std::vector<size_t> writing;
  std::vector<size_t> discarding;
  for (size_t i = 0; i < keys.size(); ++i) {
    if (keys[i].is_done) continue;
    Server& server = servers_[i];
    const std::string& key = keys[i].key;
    server.require(server.receive(), named_key(key));
    RespTree stored = server.receive();
    server.require(server.receive(), "MULTI");  // without it, SET would not depend on WATCH
    if (has_failed(key, stored) || !stored.is_text() || !must_rewrite(key, stored.text)) {
      keys[i].is_done = true;
      server.send(std::vector<Words>{{"DISCARD"}});
      discarding.push_back(i);
    } else {
      server.send({{"SET", key, std::move(stored.text), "XX", "KEEPTTL"}, {"EXEC"}});
      writing.push_back(i);
    }
  }
  for (const size_t i : discarding) servers_[i].require(servers_[i].receive(), "DISCARD");
  for (const size_t i : writing) {
    Wanted& wanted = keys[i];
    const RespTree queued = servers_[i].receive();
    RespTree result = servers_[i].receive();
    if (result.kind == RespTree::Kind::kNil && !queued.is_error()) {
      if (++wanted.conflicts < kMaxConflicts) continue;
      on_failure_(wanted.key, kChangesTooOften);
    } else if (!has_failed(wanted.key, queued) && !has_failed(wanted.key, result) &&
               !has_failed(wanted.key, element(result, 0))) {
      ++rewritten;
    }
    wanted.is_done = true;
  }
}

bool Rewriter::has_failed(const std::string& key, const RespTree& reply) {
  constexpr std::string_view kGeneralError = "ERR ";
  if (!reply.is_error()) return false;
  if (reply.text.starts_with("WRONGTYPE")) {
    if (policies_.of(key).encrypts()) on_failure_(key, "it is not a string");
  } else if (reply.text.starts_with(kGeneralError)) {
    on_failure_(key, printable(reply.text.substr(kGeneralError.size())));
  } else {
    servers_.front().refuse(reply.text, named_key(key));
  }
  return true;
}

uint64_t Rewriter::rewrite_items(Words keys) {
  std::erase_if(keys, [this](const std::string& key) {
    if (memcached::has_meta_form(key)) return false;
    on_failure_(key, "only the binary protocol can name it");
    return true;
  });
  uint64_t rewritten = 0;
  for (int attempts = 0; attempts < kMaxConflicts && !keys.empty(); ++attempts) {
    std::vector<Item> items;
    store_.read(std::exchange(keys, {}), [&](const Item& item) {
      // A server makes an empty item by itself, which stands for a miss.
      if (item.value.empty() && (item.is_stale || policies_.of(item.key).is_strict())) return;
      if (!must_rewrite(item.key, item.value)) return;
      if (item.is_stale) return on_failure_(item.key, "it is stale; store it again or delete it");
      if (item.token == 0) return on_failure_(item.key, "its server runs without CAS (-C)");
      items.push_back(item);
    });
    const Words replies = store_.compare_and_set(items);
    for (size_t i = 0; i < items.size(); ++i) {
      if (replies[i] == "STORED" || replies[i] == "HD") {
        ++rewritten;
      } else if (replies[i] == "EXISTS" || replies[i] == "EX") {
        keys.push_back(items[i].key);
      } else if (replies[i] != "NOT_FOUND" && replies[i] != "NF") {
        on_failure_(items[i].key, printable(replies[i].substr(replies[i].find(' ') + 1)));
      }
    }
  }
  for (const std::string& key : keys) on_failure_(key, kChangesTooOften);
  return rewritten;
}

}  // namespace quorate::keys
