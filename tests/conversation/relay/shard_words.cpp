#include "tests/conversation/relay/shard_words.h"

#include <algorithm>
#include <utility>

namespace quorate::conversation {

namespace {

/// Removes one server from the front of `word`.
simulation::BackendSpec take_server(std::string_view& word) {
  simulation::BackendSpec server{.letter = word.front()};
  server.run_id = std::string(1, server.letter);
  for (word.remove_prefix(1); word.find_first_of("!'.") == 0; word.remove_prefix(1)) {
    if (word.front() == '.') server.on_ring = false;
    if (word.front() == '!') server.ejected = true;
    if (word.front() == '\'') server.run_id += '\'';
  }
  return server;
}

cluster::BackendId id_of(const simulation::BackendSpec& server) {
  return static_cast<cluster::BackendId>(server.letter - 'A');
}

}  // namespace

std::vector<simulation::BackendSpec> ShardWords::read(const std::vector<std::string_view>& words,
                                                      relay::PoolPlan& pool) {
  std::vector<simulation::BackendSpec> servers;
  auto before = std::exchange(pool.shards, {});
  before.resize(words.size());
  leaders_.resize(words.size());
  pool.replicas.assign(words.size(), {});
  for (size_t place = 0; place < words.size(); ++place) {
    std::string_view word = words[place];
    const simulation::BackendSpec primary = servers.emplace_back(take_server(word));
    relay::ShardPlan& shard = pool.shards.emplace_back();
    shard.name = "shard" + std::to_string(place + 1);
    servers.back().shard = shard.name;
    shard.primary = id_of(primary);
    shard.view = before[place].view;
    shard.since = before[place].since;
    bool awaits_more = false;
    while (word.size() >= 2) {
      const char role = word.front();
      word.remove_prefix(1);
      simulation::BackendSpec& server = servers.emplace_back(take_server(word));
      server.is_member = false;
      if (role == '-') continue;
      shard.replicas.push_back(id_of(server));
      if (role == '?') continue;
      shard.awaited.push_back(id_of(server));
      awaits_more = awaits_more || std::ranges::count(before[place].awaited, id_of(server)) == 0;
      if (role == '~') continue;
      pool.replicas[place].push_back(id_of(server));
      shard.has_failover_target = shard.has_failover_target || !server.ejected;
      shard.is_switching_over = shard.is_switching_over || role == '>';
    }
    shard.lacks_copies = 1 + pool.replicas[place].size() < min_copies;
    if (std::exchange(leaders_[place], primary.run_id) != primary.run_id) {
      shard.since = ++shard.view;
      ++pool.epoch;
    } else if (awaits_more) {
      ++shard.view;
    }
  }
  return servers;
}

}  // namespace quorate::conversation
