#include "proxy/control/migration/io/key_copier.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>
#include <utility>

#include "backends/wire/resp_write.h"
#include "consensus/base/format.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"
#include "proxy/control/migration/io/libraries.h"
#include "proxy/control/phrases.h"

namespace quorate::control {

namespace {

using Route = MigrationRoutes::Route;

constexpr size_t kKeysInBatch = 500;

LargeKeys::Groups groups_in(const keys::Digest& digest) { return {digest.groups, digest.counters}; }

}  // namespace

KeyCopier::KeyCopier(const MigrationSite& site, NodeConnections& nodes,
                     keys::RetryPolicy& retry_policy, SharedCopierCounts& counts)
    : site_(site), nodes_(nodes), retry_policy_(retry_policy), counts_(counts) {
  for (const auto& entry : nodes_) look_at(entry.first);
}

ServerActivity::Changes KeyCopier::look_at(size_t node) {
  NodeConnection& server = nodes_.at(node);
  const std::vector<wire::RespTree> sections = server.keyspace().ask_all(
      0, wire::encode_command({"INFO", "stats"}) + wire::encode_command({"INFO", "commandstats"}),
      2);
  redis::Info info;
  for (const wire::RespTree& section : sections) info.add(section.text);
  ServerActivity::Changes changes = activities_[node].look(info);
  if (!changes.reset.empty())
    throw keys::TransientError(server.server().label + " " + changes.reset);
  return changes;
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
  for (base::Instant now; (now = common::monotonic_now()) < paced_until_; listen()) {
    std::this_thread::sleep_for(std::min<base::Duration>(paced_until_ - now, kSlice));
  }
  paced_until_ = common::monotonic_now() + time_for_keys(keys, site_.pool->limits.sweep_rate);
}

void KeyCopier::scan(size_t Route::* end, bool shows_progress, const Visit& visit) {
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
    transfer_.keep_orphans(node, database, std::move(page));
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
      copy(node, database, std::move(page), LargeKeys::Change::kGroups);
    }
  }
  for (const auto& entry : sources_) copy_large_keys(entry.first, deadline);
  if (has_new_functions) copy_functions();
  expiries_.catch_up();
  transfer_.require_no_evictions();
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

void KeyCopier::copy(size_t node, uint32_t database, keys::Words keys, LargeKeys::Change change) {
  Source& source = sources_.at(node);
  source.databases.insert(database);
  // Such a key may be small or gone by now, but its parts may be under way.
  std::erase_if(keys, [&](const std::string& key) {
    return source.large.on_change({database, key}, change);
  });
  transfer_.in_groups(node, database, std::move(keys), [&](Group group) {
    if (!transfer_.is_large(group.front())) return copy_group(node, database, group);
    source.large.add({database, group.front().key});
  });
}

void KeyCopier::copy_large_keys(size_t node, base::Instant deadline) {
  LargeKeys& large = sources_.at(node).large;
  large.begin_round();
  while (const auto task = large.next(common::monotonic_now(), deadline)) {
    const uint32_t database = task->name.first;
    const std::string& key = task->name.second;
    if (task->is_comparison) {
      if (task->bytes > largest_.bytes) largest_ = {key, true, "", task->bytes};
      const auto now = transfer_.reader_at(node).digest_of(database, {key, "stream", true},
                                                           [this] { listen(); });
      large.on_compared(task->name, now ? std::optional(groups_in(*now)) : std::nullopt);
      continue;
    }
    transfer_.in_groups(node, database, {key}, [&](Group group) {
      if (!transfer_.is_large(group.front())) {
        keys::Record deletion{key};  // RESTORE would free the old copy at once, which blocks
        transfer_.write(node, database, {&deletion, 1});
        large.remove(task->name);
      }
      copy_group(node, database, group);
    });
  }
}

void KeyCopier::copy_group(size_t node, uint32_t database, Group keys) {
  const keys::KeyFacts& largest = *std::ranges::max_element(keys, {}, &keys::KeyFacts::bytes);
  if (largest.bytes > largest_.bytes) largest_ = largest;
  note_streams(node, database, keys);
  try {
    if (transfer_.is_large(largest)) {
      copy_parts(node, database, largest);
    } else {
      transfer_.copy_whole(node, database, keys);
      counts_.copied +=
          static_cast<uint64_t>(std::ranges::count(keys, true, &keys::KeyFacts::exists));
    }
  } catch (keys::Error& error) {
    // The size may be the reason, if a server does not tell its limits.
    if (largest.bytes > kBytesInBatch) {
      error.prepend(fmt::format("during the copy of {}: ", keys::named_key(largest.key)),
                    fmt::format("during the copy of a key with {} bytes: ",
                                base::format_count(largest.bytes)));
    }
    throw;
  }
  expiries_.on_copied(keys);
}

void KeyCopier::copy_parts(size_t node, uint32_t database, const keys::KeyFacts& facts) {
  using enum keys::KeyReader::Reading;
  LargeKeys& large = sources_.at(node).large;
  const base::Instant began = common::monotonic_now();
  large.on_copy_begun({database, facts.key}, facts.bytes);
  keys::Digest digest;
  bool has_expiring_fields = false;
  const auto reading = transfer_.copy_parts(node, database, facts, [&](const keys::Record& part) {
    if (facts.type == "stream") digest.add(part);
    if (part.exists() && part.commands.back().front() == "HPEXPIREAT") has_expiring_fields = true;
    listen();
    relieve_feeds();
  });
  large.on_copied({database, facts.key}, {reading == kChanged, has_expiring_fields,
                                          groups_in(digest), common::monotonic_now() - began});
  if (reading == kComplete) ++counts_.copied;
}

std::optional<base::Problem> KeyCopier::late_large_key() {
  for (auto& entry : sources_) {
    Source& source = entry.second;
    if (source.large.empty()) continue;
    source.feed.catch_up();
    const auto late =
        source.large.late_key([&](const std::string& key) { return source.feed.covers(key); });
    if (!late) continue;
    return base::Problem{
        fmt::format("a key with {} bytes keeps changing", base::format_count(late->bytes)),
        "it is " + keys::named_key(late->name.second)};
  }
  return std::nullopt;
}

void KeyCopier::note_streams(size_t node, uint32_t database, Group keys) {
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

void KeyCopier::copy_functions() {
  if (!sources_.empty()) copy_libraries(nodes_.at(sources_.begin()->first), nodes_);
}

bool KeyCopier::hand_over_events(uint64_t epoch, base::Instant deadline) {
  constexpr int kMaxTries = 4;
  const auto publish_at = [&](bool MigrationRoutes::Node::* role) {
    for (auto& [index, node] : nodes_) {
      if (node.node().*role) node.publish({.epoch = epoch, .is_in_pause = true});
    }
  };
  const auto has_changed = [](auto& source) {
    source.second.feed.catch_up();
    return !source.second.feed.is_empty();
  };
  for (int tries = 1;; ++tries) {
    const base::Instant began = common::monotonic_now();
    publish_at(&MigrationRoutes::Node::gets_copies);
    // The cutover needs the rest of the time.
    if (!expiries_.catch_up(deadline - (deadline - began) / 4)) return false;
    publish_at(&MigrationRoutes::Node::is_owner);
    const base::Instant now = common::monotonic_now();
    const bool has_time = now + 4 * (now - began) < deadline;
    if (!expiries_.is_started() || tries == kMaxTries || !has_time) return true;
    // A key that has expired at its source since the round would expire again at its target.
    if (std::ranges::none_of(sources_, has_changed) && !expiries_.has_changes_at_sources())
      return true;
    copy_changes(deadline);
  }
}

void KeyCopier::prepare_cutover() {
  for (auto& [index, node] : nodes_) {
    if (node.node().is_owner && site_.pool->has_leases()) transfer_.copy_uncounted_misses(index);
  }
}

void KeyCopier::renew_guards() {
  full_servers_ = renew_all_guards(site_, nodes_, [this] { listen(); });
}

std::string KeyCopier::clean_up() {
  delete_copies(true);
  if (!full_servers_.empty()) renew_guards();
  if (full_servers_.empty()) return {};
  return "the functions have their old guards, because " + listed(full_servers_) +
         " had no free memory. Make room, and load the libraries again";
}

}  // namespace quorate::control
