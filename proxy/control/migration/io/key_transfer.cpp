#include "proxy/control/migration/io/key_transfer.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "backends/redis/connection_names.h"
#include "backends/redis/lease_script.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/saturating.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"

namespace quorate::control {

namespace {

/// Returns how far the server's clock is ahead of this proxy's monotonic clock.
int64_t clock_of(keys::Keyspace& server) {
  constexpr int64_t kLongest = int64_t{1} << 40;  // so that the sum cannot overflow
  base::Duration shortest = base::Duration::max();
  int64_t ahead_ms = 0;
  for (int tries = 0; tries < 3; ++tries) {  // a slow reply tells little
    const base::Instant asked = common::monotonic_now();
    wire::RespTree time = server.require(0, {"TIME"});
    const base::Duration took = common::monotonic_now() - asked;
    if (took >= shortest) continue;
    shortest = took;
    const auto part = [&](size_t i) {
      return std::clamp<int64_t>(keys::number_in(keys::element(time, i)), 0, kLongest);
    };
    ahead_ms = part(0) * 1000 + part(1) / 1000 -
               (asked + took / 2).time_since_epoch() / std::chrono::milliseconds(1);
  }
  return ahead_ms;
}

std::string partial_key() { return std::string(redis::kPartialKeyPrefix) + "0"; }

}  // namespace

KeyTransfer::KeyTransfer(const MigrationSite& site, NodeConnections& nodes,
                         std::function<void()> idle)
    : site_(site),
      nodes_(nodes),
      idle_(std::move(idle)),
      reader_policy_(base::Duration(), {[](const std::string&) {}, [] { return std::nullopt; }}),
      large_bytes_(std::min(keys::kLargeKeyBytes, site.max_key_bytes())) {
  for (auto& [index, node] : nodes_) {
    states_[index] = {
        .has_exact_expiry = !node.keyspace().ask(0, {"PEXPIRETIME", "~q:0"}).is_error(),
        .has_max_memory = node.room().has_value(),
        .clock_ms = clock_of(node.keyspace()),
        .usage_kind = keys::usage_kind_at(node.keyspace())};
    large_bytes_ = node.limits().large_key(large_bytes_);
  }
}

void KeyTransfer::in_groups(size_t node, uint32_t database, keys::Words keys,
                            const std::function<void(Group)>& visit) {
  keys::Keyspace& server = nodes_.at(node).keyspace();
  auto facts = keys::describe_keys(server, database, std::move(keys), states_.at(node).usage_kind);
  in_batches(std::span(facts), [&](std::span<keys::KeyFacts> estimated) {
    // The estimate may have missed a large element.
    if (!is_large(estimated.front())) keys::measure_keys(server, database, estimated);
    in_batches(estimated, [&](std::span<keys::KeyFacts> group) {
      const keys::KeyFacts& first = group.front();
      if (!is_large(first) && first.bytes > site_.max_key_bytes()) {
        throw keys::Error(
            keys::named_key(first.key),
            fmt::format("a module's key has {} bytes, more than a quarter of a proxy's max_memory",
                        base::format_count(first.bytes)));
      }
      visit(group);
      idle_();
    });
  });
}

keys::KeyReader& KeyTransfer::reader_at(size_t node) {
  keys::Endpoint endpoint = nodes_.at(node).endpoint();
  endpoint.connects_once = false;  // it only reads, and the node's connection notices a restart
  return readers_.try_emplace(node, endpoint, reader_policy_).first->second;
}

void KeyTransfer::copy_whole(size_t node, uint32_t database, Group keys) {
  std::map<size_t, uint64_t> by_target;
  for (const keys::KeyFacts& one : keys) by_target[target_of(one.key)] += one.bytes;
  for (const auto& [target, bytes] : by_target) require_room(target, bytes);
  const keys::Words names = copy_dumps(node, database, keys);
  if (names.empty()) return;
  reader_at(node).read(database, names,
                       [&](std::vector<keys::Record>& records) { write(node, database, records); });
}

keys::Words KeyTransfer::copy_dumps(size_t node, uint32_t database, Group keys) {
  NodeState& source = states_.at(node);
  keys::Words left;
  std::vector<keys::KeyFacts> dumped;
  for (const keys::KeyFacts& one : keys) {
    // The expiries of a hash's fields are inside its dump, where they cannot be shifted.
    const bool needs_shift = one.type == "hash" && shift_ms(node, target_of(one.key)) != 0;
    source.has_refused_dumps || needs_shift ? left.push_back(one.key) : dumped.push_back(one);
  }
  auto records =
      keys::dump_records(nodes_.at(node).keyspace(), database, dumped, source.has_exact_expiry);
  try {
    write(node, database, records);
  } catch (const keys::Error& error) {
    if (!keys::is_refusal_of_dump(error.what())) throw;
    source.has_refused_dumps = true;
    for (keys::KeyFacts& one : dumped) left.push_back(std::move(one.key));
  }
  return left;
}

keys::KeyReader::Reading KeyTransfer::copy_parts(size_t node, uint32_t database,
                                                 const keys::KeyFacts& facts,
                                                 const keys::PartSink& on_part) {
  const size_t target = target_of(facts.key);
  nodes_.at(target).require_fit(nodes_.at(node), database, facts);
  uint64_t written = 0;
  return reader_at(node).read_in_parts(database, {facts.key, facts.type}, [&](keys::Record& part) {
    on_part(part);
    if (part.exists()) {
      nodes_.at(target).require_fit(part);
      const uint64_t bytes = part.bytes();
      require_room(target, room_for_part(facts.type, facts.bytes, written, bytes));
      written += bytes;
    }
    write(node, database, {&part, 1});
  });
}

void KeyTransfer::write(size_t node, uint32_t database, std::span<keys::Record> records) {
  std::map<size_t, std::vector<keys::Record>> by_target;
  for (keys::Record& record : records) {
    const size_t target = target_of(record.key);
    keys::shift_expiry(by_target[target].emplace_back(std::move(record)), shift_ms(node, target));
  }
  for (const auto& [index, some] : by_target) {
    NodeConnection& target = nodes_.at(index);
    std::optional<ServerActivity>& activity = states_.at(index).since_first_copy;
    if (!activity) activity.emplace().look(redis::Info(target.keyspace().info("stats")));
    target.keyspace().write(nodes_.at(node).database_at(target, database), some);
  }
}

void KeyTransfer::require_room(size_t target, uint64_t bytes) {
  NodeConnection& node = nodes_.at(target);
  if (bytes == 0 || !states_.at(target).has_max_memory || node.room().value_or(bytes) >= bytes)
    return;
  throw keys::Error(node.server().label + " has no room for further keys within its maxmemory");
}

void KeyTransfer::require_no_evictions() {
  for (auto& [index, node] : nodes_) {
    std::optional<ServerActivity>& activity = states_.at(index).since_first_copy;
    if (!activity || !activity->look(redis::Info(node.keyspace().info("stats"))).has_evicted)
      continue;
    throw keys::Error(node.server().label + " has evicted keys, so it has no room for the copies");
  }
}

void KeyTransfer::keep_orphans(size_t node, uint32_t database, keys::Words keys) {
  NodeConnection& holder = nodes_.at(node);
  in_groups(node, database, std::move(keys), [&](Group group) {
    if (is_large(group.front())) {
      NodeConnection& owner = nodes_.at(site_.routes->route_of(group.front().key)->owner);
      try {
        return keep_large_orphan(node, database, group.front());
      } catch (const keys::Error&) {
        delete_partial_key(owner, holder.database_at(owner, database));
        throw;
      }
    }
    std::map<size_t, std::vector<keys::Record>> by_owner;
    for (keys::Record& record : keys::dump_records(holder.keyspace(), database, group,
                                                   states_.at(node).has_exact_expiry)) {
      if (!record.exists()) continue;
      const size_t owner = site_.routes->route_of(record.key)->owner;
      keys::shift_expiry(record, shift_ms(node, owner));
      record.commands.front().pop_back();  // without REPLACE, the owner's key stays
      by_owner[owner].push_back(std::move(record));
    }
    for (const auto& [index, records] : by_owner) {
      NodeConnection& owner = nodes_.at(index);
      owner.keyspace().write(holder.database_at(owner, database), records);
    }
  });
}

void KeyTransfer::keep_large_orphan(size_t node, uint32_t database, const keys::KeyFacts& facts) {
  // Clients use the owner, so the parts go into a hidden key. That expires if this runner dies.
  const std::string partial = partial_key();
  const size_t index = site_.routes->route_of(facts.key)->owner;
  keys::Keyspace& owner = nodes_.at(index).keyspace();
  const uint32_t there = nodes_.at(node).database_at(nodes_.at(index), database);
  if (owner.exist(there, {facts.key}).front()) return;
  nodes_.at(index).require_fit(nodes_.at(node), database, facts);
  keys::Words expiry = {"PERSIST", partial};
  const keys::Words renewal = {"EXPIRE", partial, "20"};
  const auto lost = [] {
    return keys::TransientError("an orphaned key has changed during its copy");
  };
  bool has_begun = false;
  const auto sink = [&](keys::Record& part) {
    nodes_.at(index).require_fit(part);
    keys::shift_expiry(part, shift_ms(node, index));
    part.key = partial;
    for (keys::Words& words : part.commands) words[words.front() == "XGROUP" ? 2 : 1] = partial;
    if (part.expires_ms >= 0) {
      expiry = part.commands.front();
      return;
    }
    // If the first parts have expired, this one makes a new key without a lifetime.
    const bool is_first = !std::exchange(has_begun, part.exists());
    if (has_begun && is_first) part.commands.push_back(renewal);
    owner.write(there, {&part, 1});
    if (has_begun && owner.require(there, {"PTTL", partial}).integer < 0) throw lost();
    owner.require(there, renewal);
    idle_();
  };
  const auto reading = reader_at(node).read_in_parts(database, {facts.key, facts.type}, sink);
  if (reading == keys::KeyReader::Reading::kChanged) throw lost();
  if (!has_begun) return;
  const std::vector<keys::Words> commands = {
      {"MULTI"}, expiry, {"RENAMENX", partial, facts.key}, {"UNLINK", partial}, {"EXEC"}};
  std::string requests;
  for (const keys::Words& words : commands) keys::append_words(requests, words);
  wire::RespTree replies = owner.ask_all(there, requests, commands.size()).back();
  if (keys::element(replies, 0).integer != 1) throw lost();
}

void KeyTransfer::delete_partial_key(NodeConnection& owner, uint32_t database) {
  // A cancel has shut the node's connection. If a later runner has the key by now, it notices this.
  keys::Endpoint endpoint = owner.endpoint();
  endpoint.canceller = nullptr;
  endpoint.connection_name = redis::kInspectorName;
  endpoint.timeout = std::chrono::seconds(1);
  keys::Keyspace server(endpoint, reader_policy_);
  try {
    // The server may still hold a part, which would make the key again.
    kill_older(server, redis::kCopierName, site_.pool->migration.fence_name, owner.epoch() + 1);
    server.ask(database, {"UNLINK", partial_key()});
  } catch (const keys::Error&) {
    return;  // the key expires
  }
}

void KeyTransfer::copy_uncounted_misses(size_t source) {
  NodeConnection& server = nodes_.at(source);
  const std::vector<std::string>& prefixes = site_.pool->policies.lease_prefixes;
  std::string requests;
  for (const std::string& prefix : prefixes)
    requests += wire::encode_command({"HGET", redis::lease_sum_key(prefix), "full"});
  for (const auto& size : server.sizes()) {
    const auto ends = server.keyspace().ask_all(size.first, requests, prefixes.size());
    for (size_t i = 0; i < prefixes.size(); ++i) {
      const auto end = base::parse_integer<int64_t>(ends[i].text);
      for (auto& [index, target] : nodes_) {
        if (!end || !target.node().gets_copies || index == source) continue;
        const std::string shifted =
            std::to_string(base::saturating_add(*end, shift_ms(source, index)));
        target.keyspace().require(server.database_at(target, size.first),
                                  {"EVAL", std::string(redis::kTakeUncountedMisses), "1",
                                   redis::lease_sum_key(prefixes[i]), shifted});
      }
    }
  }
}

}  // namespace quorate::control
