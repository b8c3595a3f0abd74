#include "proxy/control/migration/io/expiry_watch.h"

#include <algorithm>
#include <string>
#include <utility>

#include "backends/wire/resp_write.h"
#include "proxy/client/keys/error.h"

namespace quorate::control {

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

void ExpiryWatch::catch_up() {
  for (auto& [index, feed] : targets_) {
    feed.catch_up();
    look_at_sources(index, feed);
  }
}

bool ExpiryWatch::has_changes_at_sources() {
  return std::ranges::any_of(targets_, [this](auto& target) {
    if (!nodes_.at(target.first).node().is_owner) return false;
    target.second.catch_up();
    return !target.second.is_empty();
  });
}

void ExpiryWatch::look_at_sources(size_t target, keys::ChangeFeed& feed) {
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
    for (size_t begin = 0; begin < names.size(); begin += kKeysAtOnce) {
      const auto some =
          std::span(names).subspan(begin, std::min(kKeysAtOnce, names.size() - begin));
      std::string requests;
      for (const std::string& key : some) wire::append_command(requests, {"TYPE", key});
      for (const auto& size : sizes) source.keyspace().ask_all(size.first, requests, some.size());
    }
  }
}

}  // namespace quorate::control
