#include "proxy/control/migration/io/expiry_watch.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "backends/wire/resp_write.h"
#include "proxy/client/keys/error.h"
#include "proxy/common/clock.h"

namespace quorate::control {

namespace {

/// Sends `COMMAND key` for each key.
std::vector<wire::RespTree> ask_each(NodeConnection& node, uint32_t database,
                                     std::string_view command, std::span<const std::string> keys) {
  std::string requests;
  for (const std::string& key : keys) wire::append_command(requests, {command, key});
  const bool may_have_other_type = command != "TYPE";
  return node.keyspace().ask_all(database, requests, keys.size(), may_have_other_type);
}

bool has_fields_that_expire(NodeConnection& node) {
  const std::string info = node.keyspace().info("keyspace");
  for (const std::string_view name : {"subexpiry=", "keys_with_volatile_items="}) {
    for (size_t at = info.find(name); at != std::string::npos; at = info.find(name, at + 1)) {
      if (info[at + name.size()] != '0') return true;
    }
  }
  return false;
}

/// Returns the hashes that still have more fields than their copies had at the call. HLEN counts
/// the expired fields that a server has not noticed. HRANDFIELD makes Redis notice all of them.
keys::Words await_expiry_of_fields(NodeConnection& source, NodeConnection& target,
                                   uint32_t database, keys::Words hashes, base::Instant deadline) {
  constexpr std::chrono::milliseconds kLookAgain{5};
  auto of_copies = ask_each(target, source.database_at(target, database), "HLEN", hashes);
  for (int looks = 1; !hashes.empty(); ++looks) {
    const auto lengths = ask_each(source, database, "HLEN", hashes);
    for (size_t i = hashes.size(); i-- > 0;) {
      if (lengths[i].integer > of_copies[i].integer) continue;
      hashes.erase(hashes.begin() + static_cast<ptrdiff_t>(i));
      of_copies.erase(of_copies.begin() + static_cast<ptrdiff_t>(i));
    }
    if (hashes.empty() || (looks > 1 && common::monotonic_now() >= deadline)) break;
    if (looks > 1) {
      std::this_thread::sleep_for(kLookAgain);
    } else {
      ask_each(source, database, "HRANDFIELD", hashes);
    }
  }
  return hashes;
}

}  // namespace

void ExpiryWatch::start(keys::RetryPolicy& retry_policy) {
  const auto speaks = [](const auto& one) {
    return one.second.node().is_owner && one.second.may_make_events();
  };
  if (std::ranges::none_of(nodes_, speaks)) return;
  const size_t backlog = site_.max_memory / 16 / nodes_.size();
  for (auto& [index, node] : nodes_) {
    if (!node.node().gets_copies) continue;
    keys::ChangeFeed& feed =
        targets_
            .try_emplace(index, node.endpoint(), keys::ChangeFeed::Side::kSource, backlog,
                         "a sixteenth of max_memory", retry_policy)
            .first->second;
    feed.keep_only([this, target = index](const std::string& key) {
      return site_.routes->is_copy_at(key, target);
    });
    feed.catch_up();
  }
}

void ExpiryWatch::on_copied(std::span<const keys::KeyFacts> keys) {
  for (auto& [index, feed] : targets_) {
    for (const keys::KeyFacts& one : keys) feed.add(one.key);
    if (feed.is_half_full()) look_at_sources(index, feed);
  }
}

void ExpiryWatch::listen() {
  for (auto& [index, feed] : targets_) feed.listen();
}

bool ExpiryWatch::catch_up(base::Instant deadline) {
  for (auto& [index, feed] : targets_) {
    feed.catch_up();
    look_at_sources(index, feed, deadline);
  }
  return std::ranges::all_of(targets_, [](const auto& one) { return one.second.is_empty(); });
}

bool ExpiryWatch::has_changes_at_sources() {
  return std::ranges::any_of(targets_, [this](auto& target) {
    if (!nodes_.at(target.first).node().is_owner) return false;
    target.second.catch_up();
    return !target.second.is_empty();
  });
}

void ExpiryWatch::look_at_sources(size_t target, keys::ChangeFeed& feed, base::Instant deadline) {
  constexpr size_t kKeysAtOnce = 500;
  if (const auto gap = feed.take_gap())
    throw keys::TransientError(nodes_.at(target).server().label + ": " + *gap);
  std::map<size_t, keys::Words> by_source;
  for (std::string& key : feed.take_keys()) {
    const size_t source = site_.routes->route_of(key)->owner;
    by_source[source].push_back(std::move(key));
  }
  for (const auto& [index, names] : by_source) {
    NodeConnection& source = nodes_.at(index);
    const auto sizes = source.sizes();  // the feed names no database
    const bool looks_at_fields = has_fields_that_expire(source);
    for (size_t begin = 0; begin < names.size(); begin += kKeysAtOnce) {
      const auto some =
          std::span(names).subspan(begin, std::min(kKeysAtOnce, names.size() - begin));
      for (const auto& [database, size] : sizes) {
        const auto types = ask_each(source, database, "TYPE", some);
        keys::Words hashes;
        for (size_t i = 0; looks_at_fields && i < some.size(); ++i) {
          if (types[i].text == "hash") hashes.push_back(some[i]);
        }
        if (hashes.empty()) continue;
        for (std::string& key :
             await_expiry_of_fields(source, nodes_.at(target), database, hashes, deadline))
          feed.add(std::move(key));
      }
    }
  }
}

}  // namespace quorate::control
