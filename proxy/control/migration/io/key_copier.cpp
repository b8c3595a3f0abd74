#include "proxy/control/migration/io/key_copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <thread>
#include <utility>

#include "backends/redis/connection_names.h"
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

/// Returns the lowest of the server's limits on a request or a reply, as far as it tells them.
uint64_t lowest_limit_of(keys::Keyspace& server, const std::string& config_command) {
  uint64_t lowest = UINT64_MAX;
  for (const char* name :
       {"proto-max-bulk-len", "client-query-buffer-limit", "client-output-buffer-limit"}) {
    const wire::RespTree reply = server.ask(0, {config_command, "GET", name});
    std::string_view words = reply.text_of(name);
    if (words.starts_with("normal ")) base::cut_at(words, ' ');
    const uint64_t limit = base::parse_integer<uint64_t>(base::cut_at(words, ' ')).value_or(0);
    if (limit != 0) lowest = std::min(lowest, limit);
  }
  return lowest;
}

/// Passes the keys to `visit` in batches. Only a batch of one key may exceed kBytesInBatch.
void in_batches(std::span<keys::KeyFacts> rest,
                const std::function<void(std::span<keys::KeyFacts>)>& visit) {
  while (!rest.empty()) {
    size_t count = 1;
    uint64_t bytes = rest.front().bytes;
    while (count < rest.size() && (bytes += rest[count].bytes) <= kBytesInBatch) ++count;
    visit(rest.first(count));
    rest = rest.subspan(count);
  }
}

/// Runs `copy`, and adds to its errors that the size of this key may be the reason.
void blame_size(const keys::KeyFacts& facts, const std::function<void()>& copy) {
  if (facts.bytes <= kBytesInBatch) return copy();
  const auto sentence = [&](const keys::Error& error) {
    return fmt::format("{}, during the copy of {}", error.what(), keys::named_key(facts.key));
  };
  const auto transient = [&](const keys::Error& error) {
    return keys::TransientError(
        sentence(error),
        fmt::format(
            "{}, during the copy of a key with {} bytes. One of its elements may exceed the "
            "server's client-query-buffer-limit, proto-max-bulk-len or "
            "client-output-buffer-limit",
            error.problem().text, base::format_count(facts.bytes)));
  };
  try {
    copy();
  } catch (const keys::TransientError& error) {
    throw transient(error);
  } catch (const keys::RepeatedError& error) {
    throw transient(error);
  } catch (const keys::Error& error) {
    const bool is_too_long =
        std::string_view(error.what()).find("ERR string exceeds") != std::string_view::npos;
    throw keys::Error(sentence(error),
                      is_too_long ? "a string is longer than its target's proto-max-bulk-len"
                                  : error.problem().text);
  }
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
      counts_(counts),
      large_bytes_(std::min(keys::kLargeKeyBytes, site.max_key_bytes())) {
  for (auto& [index, node] : nodes_) {
    states_[index] = {
        .has_exact_expiry = !node.keyspace().ask(0, {"PEXPIRETIME", "~q:0"}).is_error(),
        .has_max_memory = node.room().has_value(),
        .clock_ms = clock_of(node.keyspace()),
        .usage_kind = keys::usage_kind_at(node.keyspace())};
    // A dump may be somewhat larger than the key.
    const uint64_t limit = lowest_limit_of(node.keyspace(), site_.config_command) / 2;
    large_bytes_ = std::max(std::min(large_bytes_, limit), kBytesInBatch);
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
  expiries_.listen();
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
      if (is_large(group.front())) return keep_large_orphan(node, database, group.front());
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

void KeyCopier::keep_large_orphan(size_t node, uint32_t database, const keys::KeyFacts& facts) {
  // Clients use the owner, so the parts go into a hidden key. That expires if this runner dies.
  const std::string partial = std::string(redis::kPartialKeyPrefix) + "0";
  const size_t index = site_.routes->route_of(facts.key)->owner;
  keys::Keyspace& owner = nodes_.at(index).keyspace();
  const uint32_t there = nodes_.at(node).database_at(nodes_.at(index), database);
  if (owner.exist(there, {facts.key}).front()) return;
  keys::Words expiry = {"PERSIST", partial};
  const keys::Words renewal = {"EXPIRE", partial, "20"};
  const auto lost = [] {
    return keys::TransientError("an orphaned key has changed during its copy");
  };
  bool has_begun = false;
  const auto sink = [&](keys::Record& part) {
    keys::shift_expiry(part, clock_shift_ms(node, index));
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
    listen();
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
  expiries_.start(retry_policy_);
  copy_functions();
}

void KeyCopier::copy_all() {
  scan(&Route::owner, true, [this](size_t node, uint32_t database, keys::Words& page) {
    copy(node, database, std::move(page));
    relieve_feeds();
  });
}

void KeyCopier::relieve_feeds() {
  for (auto& [index, source] : sources_) {
    if (source.feed.is_half_full() || source.feed.has_gap()) copy_changed_keys(index);
  }
}

base::Problem KeyCopier::copy_changes(base::Instant deadline) {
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
      copy(node, database, std::move(page), &LargeCopy::may_have_changed);
    }
  }
  for (const auto& entry : sources_) copy_large_keys(entry.first, deadline);
  if (has_new_functions) copy_functions();
  expiries_.catch_up();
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
  keys::Keyspace& server = nodes_.at(node).keyspace();
  auto facts = keys::describe_keys(server, database, std::move(keys), states_.at(node).usage_kind);
  in_batches(facts, [&](std::span<keys::KeyFacts> estimated) {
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
      listen();
    });
  });
}

keys::KeyReader& KeyCopier::reader_at(size_t node) {
  keys::Endpoint endpoint = nodes_.at(node).endpoint();
  endpoint.connects_once = false;  // it only reads, and the node's connection notices a restart
  return readers_.try_emplace(node, endpoint, reader_policy_).first->second;
}

void KeyCopier::copy(size_t node, uint32_t database, keys::Words keys, bool LargeCopy::*flag) {
  Source& source = sources_.at(node);
  source.databases.insert(database);
  // Such a key may be small or gone by now, but its parts may be under way.
  std::erase_if(keys, [&](const std::string& key) {
    const auto found = source.large.find({database, key});
    if (found != source.large.end()) found->second.*flag = true;
    return found != source.large.end();
  });
  in_groups(node, database, std::move(keys), [&](std::span<const keys::KeyFacts> group) {
    if (is_large(group.front())) {
      source.large.try_emplace({database, group.front().key});
    } else {
      copy_group(node, database, group);
    }
  });
}

void KeyCopier::copy_large_keys(size_t node, base::Instant deadline) {
  auto& large = sources_.at(node).large;
  std::vector<std::pair<uint32_t, std::string>> names;  // the map changes meanwhile
  for (auto& [name, state] : large) {
    state.is_of_this_round = false;
    if (state.has_changed || state.may_have_changed) names.push_back(name);
  }
  for (const auto& name : names) {
    LargeCopy& state = large.at(name);
    if (state.bytes > largest_.bytes) largest_ = {name.second, true, "", state.bytes};
    // The feed is silent about consumer groups, and they are usually much smaller than a stream.
    if (std::exchange(state.may_have_changed, false) && !state.has_changed) {
      const auto now = reader_at(node).digest_of(name.first, {name.second, "stream", true},
                                                 [this] { listen(); });
      state.has_changed =
          !now || now->groups != state.digest.groups || now->counters != state.digest.counters;
    }
    if (state.has_changed && common::monotonic_now() + state.took < deadline)
      copy_large_key(node, name.first, name.second);
  }
}

void KeyCopier::copy_large_key(size_t node, uint32_t database, const std::string& key) {
  auto& large = sources_.at(node).large;
  in_groups(node, database, {key}, [&](std::span<const keys::KeyFacts> group) {
    const keys::KeyFacts& facts = group.front();
    if (is_large(facts)) {
      if (facts.bytes > largest_.bytes) largest_ = facts;
      note_streams(node, database, group);
      blame_size(facts, [&] { copy_parts(node, database, facts, large.at({database, key})); });
      return expiries_.on_copied(group);
    }
    // RESTORE would free the old copy at once, which blocks the target.
    std::vector<keys::Record> deletion = {{key}};
    write(node, database, deletion);
    large.erase({database, key});
    copy_group(node, database, group);
  });
}

void KeyCopier::copy_parts(size_t node, uint32_t database, const keys::KeyFacts& facts,
                           LargeCopy& state) {
  const base::Instant began = common::monotonic_now();
  state = {.has_changed = false, .is_of_this_round = true, .bytes = facts.bytes};
  const bool has_table = keys::is_collection(facts.type) && facts.type != "list";
  uint64_t written = 0;
  const auto sink = [&](keys::Record& part) {
    if (facts.type == "stream") state.digest.add(part);
    if (part.exists()) {
      if (part.commands.back().front() == "HPEXPIREAT") state.has_expiring_fields = true;
      // Any part may double a hash table. A string takes all its room with its first part.
      const uint64_t bytes = part.bytes();
      keys::KeyFacts needed{.key = facts.key, .bytes = bytes + (has_table ? written / 4 : 0)};
      if (facts.type == "string") needed.bytes = written == 0 ? facts.bytes : 0;
      require_room({&needed, 1});
      written += bytes;
    }
    std::vector<keys::Record> records;
    records.push_back(std::move(part));
    write(node, database, records);
    listen();
    relieve_feeds();
  };
  const auto reading = reader_at(node).read_in_parts(database, {facts.key, facts.type}, sink);
  if (reading == keys::KeyReader::Reading::kChanged) state.has_changed = true;
  if (reading == keys::KeyReader::Reading::kComplete) ++counts_.copied;
  state.took = common::monotonic_now() - began;
}

std::optional<base::Problem> KeyCopier::late_large_key() {
  for (auto& [index, source] : sources_) {
    if (!source.large.empty()) source.feed.catch_up();
    for (const auto& [name, state] : source.large) {
      // A client that bypasses the proxies can write in a pause. A field that expires tears
      // nothing.
      const bool may_be_torn =
          state.is_of_this_round && !state.has_expiring_fields && source.feed.covers(name.second);
      if (!state.has_changed && !may_be_torn) continue;
      return base::Problem{
          fmt::format("a key with {} bytes keeps changing", base::format_count(state.bytes)),
          "it is " + keys::named_key(name.second)};
    }
  }
  return std::nullopt;
}

void KeyCopier::note_streams(size_t node, uint32_t database, std::span<const keys::KeyFacts> keys) {
  Source& source = sources_.at(node);
  std::vector<const std::string*> streams;
  std::string requests;
  for (const keys::KeyFacts& one : keys) {
    source.streams.remove(database, one.key);
    source.streams_with_groups.remove(database, one.key);
    if (one.type != "stream") continue;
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
  const keys::KeyFacts& largest = *std::ranges::max_element(keys, {}, &keys::KeyFacts::bytes);
  if (largest.bytes > largest_.bytes) largest_ = largest;
  note_streams(node, database, keys);
  require_room(keys);
  blame_size(largest, [&] {
    const keys::Words names = copy_dumps(node, database, keys);
    if (names.empty()) return;
    reader_at(node).read(database, names, [&](std::vector<keys::Record>& records) {
      write(node, database, records);
    });
  });
  expiries_.on_copied(keys);
  counts_.copied += static_cast<uint64_t>(std::ranges::count(keys, true, &keys::KeyFacts::exists));
}

keys::Words KeyCopier::copy_dumps(size_t node, uint32_t database,
                                  std::span<const keys::KeyFacts> keys) {
  Source& source = sources_.at(node);
  keys::Words left;
  std::vector<keys::KeyFacts> dumped;
  for (const keys::KeyFacts& one : keys) {
    // The expiries of a hash's fields are inside its dump, where they cannot be shifted.
    const bool needs_shift =
        one.type == "hash" && clock_shift_ms(node, site_.routes->route_of(one.key)->copy) != 0;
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

void KeyCopier::hand_over_events(uint64_t epoch, base::Instant deadline) {
  constexpr int kMaxTries = 4;
  const auto publish_at = [&](bool MigrationRoutes::Node::*role) {
    for (auto& [index, node] : nodes_) {
      if (node.node().*role) node.publish({.epoch = epoch, .is_in_pause = true});
    }
  };
  const auto has_changed = [](auto& source) {
    source.second.feed.catch_up();
    return !source.second.feed.is_empty();
  };
  for (int tries = 1;; ++tries) {
    publish_at(&MigrationRoutes::Node::gets_copies);
    expiries_.catch_up();
    publish_at(&MigrationRoutes::Node::is_owner);
    if (!expiries_.is_started() || tries == kMaxTries) return;
    // A key that has expired at its source since the round would expire again at its target.
    if (std::ranges::none_of(sources_, has_changed) && !expiries_.has_changes_at_sources()) return;
    copy_changes(deadline);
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
