#include "proxy/control/migration/io/key_copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <utility>

#include "backends/redis/lease_script.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/format.h"
#include "consensus/base/saturating.h"
#include "consensus/base/text.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/migration/copier_task.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

using Route = MigrationRoutes::Route;

constexpr size_t kKeysInBatch = 500;
/// A server may limit the replies that wait for a client.
constexpr uint64_t kBytesInBatch = uint64_t{512} << 10;
/// sweep_rate is meant for quorum pools, where the copy of a key costs several times as much.
constexpr uint64_t kCopiesPerSweptKey = 5;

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

/// Returns the codes in a reply of FUNCTION LIST, by the names of their libraries.
std::map<std::string, std::string> libraries_in(wire::RespTree& list) {
  std::map<std::string, std::string> codes;
  for (wire::RespTree& library : list.elements)
    codes[keys::field(library, "library_name").text] = keys::field(library, "library_code").text;
  return codes;
}

}  // namespace

KeyCopier::KeyCopier(const MigrationSite& site, NodeConnections& nodes,
                     keys::RetryPolicy& retry_policy, SharedCopierCounts& counts)
    : site_(site),
      nodes_(nodes),
      retry_policy_(retry_policy),
      reader_policy_(base::Duration(), {[](const std::string&) {}, [] { return std::nullopt; }}),
      counts_(counts) {
  for (auto& [index, node] : nodes_) {
    states_[index] = {
        .has_exact_expiry = !node.keyspace().ask(0, {"PEXPIRETIME", "~q:0"}).is_error(),
        .has_max_memory = node.room().has_value(),
        .clock_ms = clock_of(node.keyspace())};
    look_at(index);
  }
}

ServerActivity::Changes KeyCopier::look_at(size_t node) {
  NodeConnection& server = nodes_.at(node);
  const std::vector<wire::RespTree> sections = server.keyspace().ask_all(
      0, wire::encode_command({"INFO", "stats"}) + wire::encode_command({"INFO", "commandstats"}),
      2);
  redis::Info info;
  for (const wire::RespTree& section : sections) info.add(section.text);
  ServerActivity::Changes changes = states_.at(node).activity.look(info);
  if (!changes.reset.empty())
    throw keys::TransientError(server.server().label + " " + changes.reset);
  return changes;
}

void KeyCopier::require_no_evictions(size_t node) {
  NodeConnection& target = nodes_.at(node);
  std::optional<ServerActivity>& activity = states_.at(node).since_first_copy;
  if (!activity) activity.emplace();
  const std::string stats = target.keyspace().info("stats");
  if (!activity->look(redis::Info(stats)).has_evicted) return;
  throw keys::Error(target.server().label + " has evicted keys, so it has no room for the copies");
}

void KeyCopier::listen() {
  retry_policy_.check();
  for (auto& [index, source] : sources_) source.feed.listen();
  constexpr std::chrono::milliseconds kPingInterval{300};  // the shortest `timeout` is a second
  const base::Instant now = common::monotonic_now();
  if (now < next_ping_) return;
  next_ping_ = now + kPingInterval;
  for (auto& [index, node] : nodes_) node.keyspace().ask(0, {"PING"});
}

void KeyCopier::pace(size_t keys) {
  constexpr std::chrono::milliseconds kSlice{10};
  const base::Duration length = base::Duration(std::chrono::seconds(1)) * keys /
                                (site_.pool->limits.sweep_rate * kCopiesPerSweptKey);
  for (base::Instant now; (now = common::monotonic_now()) < paced_until_; listen()) {
    std::this_thread::sleep_for(std::min<base::Duration>(paced_until_ - now, kSlice));
  }
  paced_until_ = common::monotonic_now() + length;
}

void KeyCopier::scan(size_t Route::*end, bool shows_progress, const Visit& visit) {
  std::vector<size_t> chosen;
  uint64_t to_scan = 0;
  for (auto& [index, node] : nodes_) {
    if (!(end == &Route::owner ? node.node().is_owner : node.node().gets_copies)) continue;
    chosen.push_back(index);
    for (const auto& size : node.sizes()) to_scan += size.second;
  }
  if (shows_progress) counts_.to_scan = to_scan;
  for (const size_t index : chosen) {
    nodes_.at(index).scan([&](uint32_t database, keys::Words& page) {
      const size_t listed = page.size();
      std::erase_if(page, [&](const std::string& key) {
        return !(end == &Route::owner ? site_.routes->is_original_at(key, index)
                                      : site_.routes->is_copy_at(key, index));
      });
      listen();
      pace(page.size());
      if (!page.empty()) visit(index, database, page);
      if (shows_progress) counts_.scanned = std::min(counts_.scanned + listed, to_scan);
      return true;
    });
  }
  if (shows_progress) counts_.scanned = to_scan;
}

void KeyCopier::check_targets() {
  scan(&Route::copy, false, [this](size_t node, uint32_t, const keys::Words& page) {
    throw keys::Error("one of them is " + keys::named_key(page.front()),
                      nodes_.at(node).server().label +
                          " has orphaned keys that it would receive: repeat the command with "
                          "--delete-orphans or --keep-orphans");
  });
}

void KeyCopier::keep_orphans() {
  scan(&Route::copy, false, [this](size_t node, uint32_t database, keys::Words& page) {
    NodeConnection& holder = nodes_.at(node);
    in_groups(node, database, std::move(page), [&](std::span<const keys::KeyFacts> group) {
      std::map<size_t, std::vector<keys::Record>> by_owner;
      for (keys::Record& record : keys::dump_records(holder.keyspace(), database, group,
                                                     states_.at(node).has_exact_expiry)) {
        if (!record.exists()) continue;
        const size_t owner = site_.routes->route_of(record.key)->owner;
        keys::shift_expiry(record, clock_shift_ms(node, owner));
        record.commands.front().pop_back();  // without REPLACE, the owner's key stays
        by_owner[owner].push_back(std::move(record));
      }
      for (const auto& [index, records] : by_owner) {
        NodeConnection& owner = nodes_.at(index);
        owner.keyspace().write(holder.database_at(owner, database), records);
      }
    });
  });
}

void KeyCopier::delete_copies(bool is_cleanup) {
  scan(&Route::copy, is_cleanup, [&](size_t node, uint32_t database, keys::Words& page) {
    std::set<size_t> owners;
    for (const std::string& key : page) owners.insert(site_.routes->route_of(key)->owner);
    for (const size_t owner : owners) {
      if (is_cleanup && nodes_.contains(owner)) nodes_.at(owner).keyspace().ask(0, {"PING"});
    }
    page.insert(page.begin(), "UNLINK");
    const int64_t deleted = keys::number_in(nodes_.at(node).keyspace().require(database, page));
    if (is_cleanup) counts_.deleted += static_cast<uint32_t>(deleted);
  });
  // SWAPDB may have put keys behind the cursor.
  for (const auto& entry : nodes_) look_at(entry.first);
}

void KeyCopier::start_feed() {
  const auto owners =
      std::ranges::count(site_.routes->nodes(), true, &MigrationRoutes::Node::is_owner);
  const size_t backlog = site_.max_memory / 16 / static_cast<size_t>(std::max<int64_t>(owners, 1));
  for (auto& [index, node] : nodes_) {
    if (!node.node().is_owner) continue;
    const auto leaves = [this, owner = index](const std::string& key) {
      return site_.routes->is_original_at(key, owner);
    };
    Source& source =
        sources_.try_emplace(index, node.endpoint(), backlog, retry_policy_).first->second;
    source.feed.keep_only(leaves);
    source.feed.catch_up();
  }
  copy_functions();
}

void KeyCopier::copy_all() {
  scan(&Route::owner, true, [this](size_t node, uint32_t database, keys::Words& page) {
    copy(node, database, std::move(page));
    for (auto& [index, source] : sources_) {
      if (source.feed.is_half_full() || source.feed.has_gap()) copy_changed_keys(index);
    }
  });
}

base::Problem KeyCopier::copy_changes() {
  const uint64_t before = counts_.copied;
  largest_ = {};
  bool has_new_functions = false;
  uint64_t unchanged = 0;
  for (const auto& entry : nodes_) {
    const size_t node = entry.first;
    const ServerActivity::Changes changes = look_at(node);
    const auto source = sources_.find(node);
    if (source == sources_.end()) continue;
    has_new_functions = has_new_functions || changes.functions;
    source->second.feed.catch_up();
    copy_changed_keys(node);
    if (!changes.streams && !changes.groups) continue;
    const keys::StreamNames& streams =
        changes.streams ? source->second.streams : source->second.streams_with_groups;
    for (auto& [database, page] : streams.pages()) {
      unchanged += page.size();
      copy(node, database, std::move(page));
    }
  }
  if (has_new_functions) copy_functions();
  for (const auto& [index, state] : states_) {
    if (state.since_first_copy) require_no_evictions(index);
  }
  std::string count = base::counted(counts_.copied - before, "key");
  if (unchanged != 0) {
    count += ", of which " + base::counted(unchanged, "stream") +
             " are copied in each round, because consumer groups are in use";
  }
  if (!largest_.exists) return {count};
  return {fmt::format("{}; the largest has {} bytes", count, base::format_count(largest_.bytes)),
          "the largest is " + keys::named_key(largest_.key)};
}

void KeyCopier::copy_changed_keys(size_t node) {
  Source& source = sources_.at(node);
  NodeConnection& server = nodes_.at(node);
  if (const auto gap = source.feed.take_gap()) {
    throw keys::TransientError(server.server().label + ": " + *gap);
  }
  const keys::Words changed = source.feed.take_keys();
  if (changed.empty()) return;
  // The feed names no database, and a key may be the first of its database.
  for (const auto& size : server.sizes()) source.databases.insert(size.first);
  for (size_t begin = 0; begin < changed.size(); begin += kKeysInBatch) {
    const auto some =
        std::span(changed).subspan(begin, std::min(kKeysInBatch, changed.size() - begin));
    for (const uint32_t database : source.databases)
      copy(node, database, {some.begin(), some.end()});
  }
}

void KeyCopier::in_groups(size_t node, uint32_t database, keys::Words keys,
                          const std::function<void(std::span<const keys::KeyFacts>)>& visit) {
  const auto facts =
      keys::describe_keys(nodes_.at(node).keyspace(), database, std::move(keys), true);
  for (std::span<const keys::KeyFacts> rest = facts; !rest.empty();) {
    if (rest.front().bytes > site_.max_key_bytes()) {
      throw keys::Error(
          keys::named_key(rest.front().key),
          fmt::format("a key has {} bytes, more than a quarter of a proxy's max_memory",
                      base::format_count(rest.front().bytes)));
    }
    size_t count = 1;
    uint64_t bytes = rest.front().bytes;
    while (count < rest.size() && (bytes += rest[count].bytes) <= kBytesInBatch) ++count;
    visit(rest.first(count));
    rest = rest.subspan(count);
    listen();
  }
}

void KeyCopier::copy(size_t node, uint32_t database, keys::Words keys) {
  sources_.at(node).databases.insert(database);
  in_groups(node, database, std::move(keys), [&](std::span<const keys::KeyFacts> group) {
    const keys::KeyFacts& largest = *std::ranges::max_element(group, {}, &keys::KeyFacts::bytes);
    if (largest.bytes > largest_.bytes) largest_ = largest;
    note_streams(node, database, group);
    require_room(group);
    try {
      copy_group(node, database, group);
    } catch (const keys::TransientError& error) {
      if (largest.bytes <= kBytesInBatch) throw;
      throw keys::TransientError(
          fmt::format("{}, during the copy of {}", error.what(), keys::named_key(largest.key)),
          fmt::format("{}, during the copy of a key with {} bytes. That may exceed the server's "
                      "client-query-buffer-limit, proto-max-bulk-len or client-output-buffer-limit",
                      error.problem().text, base::format_count(largest.bytes)));
    }
  });
}

void KeyCopier::note_streams(size_t node, uint32_t database, std::span<const keys::KeyFacts> keys) {
  Source& source = sources_.at(node);
  std::vector<const std::string*> streams;
  std::string requests;
  for (const keys::KeyFacts& one : keys) {
    source.streams.remove(database, one.key);
    source.streams_with_groups.remove(database, one.key);
    if (!one.is_stream) continue;
    streams.push_back(&one.key);
    keys::append_words(requests, {"XINFO", "GROUPS", one.key});
  }
  const auto groups = nodes_.at(node).keyspace().ask_all(database, requests, streams.size(), true);
  for (size_t i = 0; i < streams.size(); ++i) {
    source.streams.add(database, *streams[i]);
    if (groups[i].is_error() || !groups[i].elements.empty())
      source.streams_with_groups.add(database, *streams[i]);
  }
  if (source.streams.is_complete()) return;
  throw keys::Error("the names of the streams need more than a sixteenth of max_memory");
}

void KeyCopier::require_room(std::span<const keys::KeyFacts> keys) {
  std::map<size_t, uint64_t> by_target;
  for (const keys::KeyFacts& one : keys)
    by_target[site_.routes->route_of(one.key)->copy] += one.bytes;
  for (const auto& [index, bytes] : by_target) {
    NodeConnection& target = nodes_.at(index);
    if (bytes == 0 || !states_.at(index).has_max_memory || target.room().value_or(bytes) >= bytes)
      continue;
    throw keys::Error(target.server().label + " has no room for further keys within its maxmemory");
  }
}

void KeyCopier::copy_group(size_t node, uint32_t database, std::span<const keys::KeyFacts> keys) {
  const keys::Words names = copy_dumps(node, database, keys);
  if (names.empty()) return;
  std::optional<keys::KeyReader>& reader = sources_.at(node).reader;
  if (!reader) {
    keys::Endpoint endpoint = nodes_.at(node).endpoint();
    endpoint.connects_once = false;  // it only reads, and the feed notices a restart
    reader.emplace(endpoint, reader_policy_);
  }
  reader->read(database, names,
               [&](std::vector<keys::Record>& records) { write(node, database, records); });
}

keys::Words KeyCopier::copy_dumps(size_t node, uint32_t database,
                                  std::span<const keys::KeyFacts> keys) {
  Source& source = sources_.at(node);
  keys::Words left;
  std::vector<keys::KeyFacts> dumped;
  for (const keys::KeyFacts& one : keys) {
    // The expiries of a hash's fields are inside its dump, where they cannot be shifted.
    const bool needs_shift =
        one.is_hash && clock_shift_ms(node, site_.routes->route_of(one.key)->copy) != 0;
    source.has_refused_dumps || needs_shift ? left.push_back(one.key) : dumped.push_back(one);
  }
  auto records = keys::dump_records(nodes_.at(node).keyspace(), database, dumped,
                                    states_.at(node).has_exact_expiry);
  try {
    write(node, database, records);
  } catch (const keys::Error& error) {
    if (!keys::is_refusal_of_dump(error.what())) throw;
    source.has_refused_dumps = true;
    for (keys::KeyFacts& one : dumped) left.push_back(std::move(one.key));
  }
  return left;
}

void KeyCopier::write(size_t node, uint32_t database, std::vector<keys::Record>& records) {
  std::map<size_t, std::vector<keys::Record>> by_target;
  for (keys::Record& record : records) {
    const size_t target = site_.routes->route_of(record.key)->copy;
    keys::shift_expiry(by_target[target].emplace_back(std::move(record)),
                       clock_shift_ms(node, target));
  }
  for (const auto& [index, some] : by_target) {
    NodeConnection& target = nodes_.at(index);
    if (!states_.at(index).since_first_copy) require_no_evictions(index);
    target.keyspace().write(nodes_.at(node).database_at(target, database), some);
    counts_.copied += static_cast<uint64_t>(std::ranges::count_if(some, &keys::Record::exists));
  }
}

std::map<std::string, std::string> KeyCopier::libraries_at(size_t node) {
  keys::Keyspace& server = nodes_.at(node).keyspace();
  const std::string memory = server.info("memory");
  if (redis::Info(memory).number("number_of_libraries") == 0) return {};
  wire::RespTree list = server.require(0, {"FUNCTION", "LIST", "WITHCODE"});
  return libraries_in(list);
}

std::string KeyCopier::exchange_library(size_t node, const std::string& name,
                                        const std::string& code) {
  const std::string requests =
      wire::encode_command({"MULTI"}) +
      wire::encode_command({"FUNCTION", "LIST", "LIBRARYNAME", name, "WITHCODE"}) +
      (code.empty() ? wire::encode_command({"FUNCTION", "DELETE", name})
                    : wire::encode_command({"FUNCTION", "LOAD", "REPLACE", code})) +
      wire::encode_command({"EXEC"});
  wire::RespTree replies = nodes_.at(node).keyspace().ask_all(0, requests, 4).back();
  // The change fails only if a client has deleted the library, or moved its functions to another.
  return keys::element(replies, 1).is_error() ? code
                                              : libraries_in(keys::element(replies, 0))[name];
}

void KeyCopier::copy_functions() {
  if (sources_.empty()) return;
  for (const auto& [name, code] : libraries_at(sources_.begin()->first)) {
    for (auto& [index, node] : nodes_) {
      if (!node.node().is_off_ring) continue;
      node.keyspace().require(0, {"FUNCTION", "LOAD", "REPLACE", code});
    }
  }
}

void KeyCopier::prepare_cutover() {
  for (auto& [index, node] : nodes_) {
    if (node.node().is_owner && site_.pool->has_leases()) copy_uncounted_misses(index);
  }
}

void KeyCopier::renew_guards() {
  // On a server that has all keys, a guard would fail a function for nothing.
  const bool needs_guards = !site_.routes->uses_one_node() && site_.pool->limits.check_script_keys;
  const auto* placement = needs_guards ? &site_.routes->used_spec() : nullptr;
  full_servers_.clear();
  for (auto& [index, node] : nodes_) {
    if (node.node().is_off_ring) continue;
    try {
      for (const auto& library : libraries_at(index)) {
        renew_guard(library.second, placement, [&, at = index](const std::string& code) {
          listen();
          return exchange_library(at, library.first, code);
        });
      }
    } catch (const keys::Error& error) {
      if (std::string_view(error.what()).find(": OOM ") == std::string_view::npos) throw;
      full_servers_.push_back(node.server().label);
    }
  }
}

std::string KeyCopier::clean_up() {
  delete_copies(true);
  if (!full_servers_.empty()) renew_guards();
  if (full_servers_.empty()) return {};
  return "the functions have their old guards, because " + listed(full_servers_) +
         " had no free memory. Make room, and load the libraries again";
}

void KeyCopier::copy_uncounted_misses(size_t source) {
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
            std::to_string(base::saturating_add(*end, clock_shift_ms(source, index)));
        target.keyspace().require(server.database_at(target, size.first),
                                  {"EVAL", std::string(redis::kTakeUncountedMisses), "1",
                                   redis::lease_sum_key(prefixes[i]), shifted});
      }
    }
  }
}

int64_t KeyCopier::clock_shift_ms(size_t from, size_t to) const {
  // A smaller difference may come from the measurement, and expiries should stay exact.
  constexpr int64_t kNoiseMs = 100;
  const int64_t shift = states_.at(to).clock_ms - states_.at(from).clock_ms;
  return std::abs(shift) <= kNoiseMs ? 0 : shift;
}

}  // namespace quorate::control
