#include "proxy/client/keys/rewriter.h"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "backends/memcached/own_requests.h"
#include "backends/redis/field_script.h"
#include "proxy/client/keys/error.h"
#include "proxy/relay/shared/script_cache.h"

namespace quorate::keys {

namespace {

constexpr size_t kTransactionsAtOnce = 16;
constexpr uint64_t kRewrittenBytesAtOnce = uint64_t{4} << 20;
constexpr int kMaxConflicts = 50;
constexpr const char* kChangesTooOften = "clients change it too often";

}  // namespace

Rewriter::Rewriter(const Endpoint& endpoint, cluster::KeyPolicies policies, bool reads_replicas,
                   bool compresses_hashes, RetryPolicy& retry_policy, OnFailure on_failure)
    : policies_(std::move(policies)),
      reads_replicas_(reads_replicas),
      compresses_hashes_(compresses_hashes),
      is_quorum_(endpoint.is_quorum),
      retry_policy_(retry_policy),
      on_failure_(std::move(on_failure)),
      store_(endpoint, retry_policy) {
  while (servers_.size() < kTransactionsAtOnce) servers_.emplace_back(endpoint);
}

bool Rewriter::may_be_outdated(cluster::KeyPolicy policy, std::string_view start, uint64_t size) {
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
  return codec_.encode(policy, {}, {}, start.substr(format ? codec::kHeaderBytes : 0)) != start;
}

bool Rewriter::must_rewrite(const std::string& key, std::string_view stored) {
  // Whoever can write to a server could otherwise get any value encrypted.
  if (policies_.of(key).is_strict() && !codec::key_id_of(stored)) {
    on_failure_(key, "it is not encrypted, and encrypt is \"strict\"");
    return false;
  }
  return may_be_outdated(policies_.of(key), stored, stored.size());
}

uint64_t Rewriter::rewrite_keys(uint32_t database, const Words& keys) {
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
  while (!hashes_.empty()) {
    const auto some = std::span(hashes_).last(std::min(hashes_.size(), servers_.size()));
    retry_policy_.run([&] { scan_hashes(some, rewritten); });
    std::erase_if(hashes_, [](const HashScan& one) { return one.is_done; });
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
    if (is_no_string(keys[i], header) || is_no_string(keys[i], length)) continue;
    const auto size = static_cast<uint32_t>(number_in(length));
    if (reads_replicas_ || may_be_outdated(policies_.of(keys[i]), header.text, size))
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
    if (is_no_string(key, stored) || !stored.is_text() || !must_rewrite(key, stored.text)) {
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

void Rewriter::scan_hashes(std::span<HashScan> hashes, uint64_t& rewritten) {
  for (size_t i = 0; i < hashes.size(); ++i) {
    if (hashes[i].is_done) continue;
    const Words scan{"HSCAN", hashes[i].key, hashes[i].cursor, "COUNT", "100"};
    servers_[i].send(reads_replicas_
                         ? std::vector<Words>{{"WATCH", hashes[i].key}, scan, {"UNWATCH"}}
                         : std::vector<Words>{scan});
  }
  for (size_t i = 0; i < hashes.size(); ++i) {
    HashScan& hash = hashes[i];
    if (hash.is_done) continue;
    if (reads_replicas_) servers_[i].receive_about(hash.key);
    RespTree page = servers_[i].receive();
    if (reads_replicas_) servers_[i].receive_about(hash.key);
    const bool goes_on = !has_failed(hash.key, page) &&
                         rewrite_fields(servers_[i], hash.key, element(page, 1), rewritten);
    hash.cursor = goes_on ? element(page, 0).text : "0";
    hash.is_done = hash.cursor == "0";
  }
}

bool Rewriter::rewrite_fields(Server& server, const std::string& key, RespTree& pairs,
                              uint64_t& rewritten) {
  constexpr size_t kMaxWords = 1500;
  constexpr size_t kMaxBytes = size_t{256} << 10;
  cluster::KeyPolicy policy = policies_.of(key);
  if (!compresses_hashes_) policy.compress.reset();
  for (size_t i = 0; i < pairs.elements.size();) {
    Words call;
    for (size_t bytes = 0;
         i < pairs.elements.size() && call.size() < kMaxWords && bytes < kMaxBytes; i += 2) {
      const std::string& stored = element(pairs, i + 1).text;
      if (!may_be_outdated(policy, stored, stored.size())) continue;
      if (policy.is_strict() && !must_rewrite(key, stored)) return false;
      call.insert(call.end(), {pairs.elements[i].text, stored, relay::script_name(stored)});
      bytes += pairs.elements[i].text.size() + stored.size() + codec::decompression_work(stored);
    }
    if (call.empty()) break;
    call.insert(call.begin(), {"EVAL", std::string(redis::kReplaceFields), "1", key,
                               can_expire_fields(server, key) ? "1" : "0"});
    const RespTree count = server.ask(call);
    if (has_failed(key, count)) return false;
    // Without a count, no further pass would find a hash that a client has just renamed.
    rewritten += std::max<uint64_t>(static_cast<uint64_t>(number_in(count)), 1);
  }
  return true;
}

bool Rewriter::can_expire_fields(Server& server, const std::string& key) {
  return !is_quorum_ &&
         !server.ask({"HPEXPIRETIME", key, "FIELDS", "1", ""}).is_error("ERR unknown command");
}

bool Rewriter::is_no_string(const std::string& key, const RespTree& reply) {
  if (!reply.is_error("WRONGTYPE")) return has_failed(key, reply);
  hashes_.push_back({key});
  return true;
}

bool Rewriter::has_failed(const std::string& key, const RespTree& reply) {
  constexpr std::string_view kGeneralError = "ERR ";
  if (!reply.is_error()) return false;
  if (reply.text.starts_with("WRONGTYPE")) {
    if (policies_.of(key).encrypts()) on_failure_(key, "it is not a string or a hash");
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
