#include "proxy/control/orphans/io/orphan_sweep.h"

#include <algorithm>
#include <chrono>
#include <future>
#include <map>
#include <memory>
#include <span>
#include <thread>
#include <utility>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "backends/redis/identity.h"
#include "backends/redis/info.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "consensus/base/text.h"
#include "proxy/client/blocking_client.h"
#include "proxy/client/endpoints.h"
#include "proxy/client/keys/listing.h"
#include "proxy/client/latest_backends.h"
#include "proxy/common/clock.h"
#include "proxy/config/address.h"
#include "proxy/member/random.h"

namespace quorate::control {

namespace {

using client::BlockingClient;

constexpr size_t kKeysAtOnce = 500;
constexpr uint64_t kKeysInSample = 10'000;
/// Limit of memcached keys that are buffered for deletion. More orphans need another listing.
constexpr size_t kMaxKeptOrphans = 250'000;

BlockingClient connect_to(const relay::BackendPlan& planned, const SweepOptions& order) {
  const relay::BackendPlan server = client::with_latest_login(planned);
  return {client::address_of(server),
          order.protocol,
          {.user = server.user, .password = server.password},
          order.timeout};
}

/// Returns a text that is the same for all addresses of a server, or "" if the server gives none.
/// Two memcached in containers may give the same text.
std::string identity_of(const relay::BackendPlan& server, const SweepOptions& order) {
  BlockingClient connection = connect_to(server, order);
  if (order.protocol == cluster::Protocol::kRedis) {
    return redis::read_identity(connection.ask({wire::own_spelling("INFO"), "server"}).text).run_id;
  }
  return memcached::process_in(connection.exchange("stats\r\n"));
}

/// Returns false if `other` has lacked an item while `own` had it.
bool may_be_same_cache(const relay::BackendPlan& own, const relay::BackendPlan& other,
                       const SweepOptions& order) {
  const std::string key = "~q:sweep:" + std::to_string(member::random_number());
  BlockingClient first = connect_to(own, order);
  BlockingClient second = connect_to(other, order);
  first.exchange("set " + key + " 0 60 1\r\n1\r\n");
  const bool is_missing = second.exchange("get " + key + "\r\n") == "END\r\n";
  return first.exchange("delete " + key + "\r\n") != "DELETED\r\n" || !is_missing;
}

std::vector<std::optional<std::string>> aliases_of(
    const std::vector<const relay::BackendPlan*>& servers, const std::vector<ServerInUse>& others,
    const SweepOptions& order) {
  // Each silent address takes a whole timeout, so several are asked at once.
  constexpr size_t kAddressesAtOnce = 32;
  std::map<std::string, std::shared_future<std::string>> identities;  // by address
  const auto ask = [&](const relay::BackendPlan* server) {
    const auto [known, is_new] = identities.try_emplace(client::address_of(*server).text());
    if (!is_new) return;
    known->second = std::async([server, &order] {
      return order.interruption() ? std::string() : identity_of(*server, order);
    });
    if (identities.size() % kAddressesAtOnce != 0) return;
    for (const auto& entry : identities) entry.second.wait();
  };
  for (const relay::BackendPlan* server : servers) ask(server);
  for (const ServerInUse& other : others) {
    if (other.server != nullptr) ask(other.server.get());
  }
  const auto known_identity = [&](const relay::BackendPlan& server) {
    return identities.at(client::address_of(server).text()).get();
  };
  std::vector<std::optional<std::string>> refusals;
  refusals.reserve(servers.size());
  for (const relay::BackendPlan* own : servers) {
    const auto identify = [&](const relay::BackendPlan& server) {
      const std::string identity = known_identity(server);
      const bool is_only_alike = order.protocol == cluster::Protocol::kMemcached &&
                                 &server != own && identity == known_identity(*own) &&
                                 !order.interruption() && !may_be_same_cache(*own, server, order);
      return is_only_alike ? "another server" : identity;
    };
    refusals.push_back(refusal_by_alias(*own, others, order.protocol, identify));
  }
  return refusals;
}

/// Reads the server's mark. Returns why it forbids deletions, or "".
std::string check_mark(const relay::BackendPlan& server, const SweepOptions& order) {
  BlockingClient connection = connect_to(server, order);
  std::string request;
  std::optional<cluster::DataMark> mark;
  if (order.protocol == cluster::Protocol::kRedis) {
    redis::ask_for_mark(request);
    const std::string reply = connection.exchange(request);
    if (redis::is_transient_error(reply)) return wire::tree_of(reply).text;
    if (auto why = server.mark_check.refusal_for_data_id(wire::tree_of(reply).text)) return *why;
    mark = redis::mark_in(reply);
  } else {
    memcached::append_get(request, memcached::CommandSet::kText, memcached::kOriginMark);
    const std::string reply = connection.exchange(request);
    if (const auto value = memcached::value_in(reply)) mark = cluster::parse_mark(*value);
  }
  if (!connection.ok()) return connection.problem();
  return refusal_by_mark(server.mark_check, mark).value_or("");
}

class ServerSweep {
 public:
  ServerSweep(const OrphanFinder& finder, const SweepOptions& order)
      : finder_(finder), order_(order) {}

  SweptServer run() {
    result_.label = finder_.server().label;
    result_.problem = finder_.refusal({}).value_or("");
    if (goes_on()) order_.protocol == cluster::Protocol::kRedis ? sweep_redis() : sweep_memcached();
    return result_;
  }

 private:
  BlockingClient connect() const { return connect_to(finder_.server(), order_); }

  bool goes_on() {
    if (result_.problem.empty()) result_.problem = order_.interruption().value_or("");
    result_.is_partial = listed_ >= order_.max_keys || result_.counts.orphans >= order_.max_orphans;
    return result_.problem.empty() && !result_.is_partial;
  }

  void fail(const BlockingClient& server, std::string_view command, std::string_view reply) {
    const auto line = reply.substr(0, std::min<size_t>(reply.find_first_of("\r\n"), 200));
    result_.problem =
        server.ok() ? std::string(command).append(": ").append(line) : server.problem();
  }

  void fail(const BlockingClient& server, std::string_view command, const wire::RespTree& reply) {
    fail(server, command, (reply.is_error() ? "-" : "") + reply.summary());
  }

  /// A server may end the connections of a former login. After a refusal, the next page tries
  /// again.
  void renew_login(BlockingClient& server) {
    const relay::BackendPlan latest = client::with_latest_login(login_);
    const bool is_new = latest.user != login_.user || latest.password != login_.password;
    // A password that the file protects with TLS is never sent in plain text.
    if (!is_new || latest.password.empty() || (latest.tls && !login_.tls)) return;
    server.send(client::login_request(order_.protocol, latest.user, latest.password));
    if (server.receive_tree().is_ok()) login_ = latest;
  }

  void sweep_redis() {
    BlockingClient server = connect();
    if (order_.connection_name.empty()) {
      client::name_as_inspector(server);
    } else {
      server.ask({"HELLO", "2", "SETNAME", order_.connection_name});
    }
    const std::string who = server.ask({wire::own_spelling("INFO"), "server"}).text;
    const wire::RespTree keyspace = server.ask({wire::own_spelling("INFO"), "keyspace"});
    if (!keyspace.is_bulk) return fail(server, "INFO", keyspace);
    result_.problem = finder_.refusal(redis::read_identity(who).run_id).value_or("");
    const auto sizes = redis::Info(keyspace.text).databases();
    result_.databases = finder_.describe_databases(sizes).value_or("");
    if (order_.deletes && result_.problem.empty()) {
      const std::string clients =
          server.ask({order_.client_command, "LIST", "TYPE", "normal"}).text;
      result_.problem = finder_.refusal_by_clients(clients, sizes).value_or("");
    }
    for (const auto& [database, size] : sizes) {
      if (!finder_.covers(database) || !goes_on()) continue;
      const wire::RespTree reply = server.ask({"SELECT", std::to_string(database)});
      if (!reply.is_ok()) return fail(server, "SELECT", reply);
      scan(server);
    }
  }

  /// Keeps to `keys_per_second`, but lists the keys of the first second at once.
  void pace() {
    if (order_.keys_per_second == 0) return;
    const std::chrono::milliseconds due(listed_ * 1000 / order_.keys_per_second);
    while (common::monotonic_now() + std::chrono::seconds(1) < began_ + due && goes_on())
      std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }

  void scan(BlockingClient& server) {
    std::string cursor = "0";
    do {
      pace();
      renew_login(server);
      keys::ask_for_page(server, cursor);
      const auto page = keys::receive_page(server, cursor);
      if (!page) return fail(server, "SCAN", page.error());
      // An empty page counts, too: a bad server's cursor may never end.
      listed_ += keys::kKeysPerScanPage;
      std::vector<std::string_view> words = {"UNLINK"};
      for (const std::string& key : page.value()) {
        if (finder_.count(key, result_.counts)) words.push_back(key);
      }
      if (!order_.deletes || words.size() == 1 || !goes_on()) continue;
      if (!order_.marker.empty()) server.ask({order_.marker.begin(), order_.marker.end()});
      const wire::RespTree count = server.ask(words);
      if (count.kind != wire::RespTree::Kind::kInteger) return fail(server, "UNLINK", count);
      result_.counts.deleted += base::parse_integer<uint32_t>(count.text).value_or(0);
    } while (cursor != "0" && goes_on());
  }

  // Deletion waits for the end of the dump: a blocked crawler may hold an item's lock.
  void sweep_memcached() {
    std::vector<std::string> orphans;
    do {
      const uint64_t deleted = result_.counts.deleted;
      result_.counts = {.keys = deleted, .orphans = deleted, .deleted = deleted};
      orphans.clear();
      dump(orphans);
      if (!orphans.empty()) remove(orphans);
    } while (orphans.size() == kMaxKeptOrphans && goes_on());
  }

  void dump(std::vector<std::string>& orphans) {
    constexpr std::chrono::milliseconds kBusyPause{100};
    const auto visit = [&](std::string key) {
      if (!goes_on()) return false;
      ++listed_;
      if (finder_.count(key, result_.counts) && order_.deletes) orphans.push_back(std::move(key));
      return orphans.size() < kMaxKeptOrphans;
    };
    BlockingClient server = connect();
    for (auto tries = order_.timeout / kBusyPause + 2;; std::this_thread::sleep_for(kBusyPause)) {
      const auto refusal = keys::dump_keys(server, visit, /*may_miss_keys=*/true);
      if (!refusal || !goes_on()) return;
      if (!refusal->starts_with("BUSY") || --tries == 0) {
        return fail(server, "lru_crawler metadump", *refusal);
      }
    }
  }

  void remove(std::span<const std::string> keys) {
    BlockingClient server = connect();
    std::string refusal;  // the last error; the remaining keys are still deleted
    while (!keys.empty() && server.ok() && goes_on()) {
      const size_t count = std::min(keys.size(), kKeysAtOnce);
      std::string commands;
      for (const std::string& key : keys.first(count))
        memcached::append_delete(commands, memcached::CommandSet::kMeta, key);
      keys = keys.subspan(count);
      server.send(commands);
      for (size_t i = 0; i < count; ++i) {
        const std::string reply = server.receive();
        if (reply == "DELETED\r\n" || reply.starts_with("HD")) {
          ++result_.counts.deleted;
        } else if (reply != "NOT_FOUND\r\n" && !reply.starts_with("NF")) {
          refusal = reply;
        }
      }
    }
    if (!server.ok() || !refusal.empty()) fail(server, "delete", refusal);
  }

  const OrphanFinder& finder_;
  const SweepOptions& order_;
  relay::BackendPlan login_ = client::with_latest_login(finder_.server());
  SweptServer result_;
  uint64_t listed_ = 0;
  const base::Instant began_ = common::monotonic_now();
};

}  // namespace

std::vector<std::optional<std::string>> find_aliases(const std::vector<OrphanFinder>& finders,
                                                     const std::vector<ServerInUse>& others,
                                                     const SweepOptions& order) {
  std::vector<const relay::BackendPlan*> servers;
  servers.reserve(finders.size());
  for (const OrphanFinder& finder : finders) servers.push_back(&finder.server());
  return aliases_of(servers, others, order);
}

std::vector<std::optional<std::string>> find_cache_aliases(
    const std::vector<const relay::BackendPlan*>& servers, const std::vector<ServerInUse>& in_use,
    std::function<std::optional<std::string>()> interruption) {
  std::vector<ServerInUse> others;
  for (const ServerInUse& other : in_use) {
    if (other.server != nullptr) {
      const cluster::BackendState state = other.server->state;
      if (state != cluster::BackendState::kEjected && state != cluster::BackendState::kRemoved)
        others.push_back({other.server, other.pool});
    } else if (const auto address = config::parse_address(other.address)) {
      auto server = std::make_shared<relay::BackendPlan>();
      server->host = address.value().host;
      server->port = address.value().port;
      server->path = address.value().path;
      others.push_back({std::move(server), other.pool});
    }
  }
  return aliases_of(servers, others,
                    {.protocol = cluster::Protocol::kMemcached,
                     .timeout = std::chrono::seconds(2),
                     .interruption = std::move(interruption)});
}

SweptServer sweep_orphans(const OrphanFinder& finder, const SweepOptions& order) {
  if (!order.deletes) return ServerSweep(finder, order).run();
  SweepOptions sample = order;
  sample.deletes = false;
  sample.max_keys = kKeysInSample;
  SweptServer seen = ServerSweep(finder, sample).run();
  if (seen.problem.empty()) seen.problem = check_mark(finder.server(), order);
  if (seen.problem.empty())
    seen.problem = refusal_by_sample(seen.counts, finder.is_on_ring()).value_or("");
  return seen.problem.empty() ? ServerSweep(finder, order).run() : seen;
}

std::optional<cluster::NoteOrphans> note_of_sweep(const cluster::Pool& pool,
                                                  const std::vector<SweptServer>& servers,
                                                  bool has_deleted) {
  uint64_t count = 0;
  bool is_complete = true;
  for (const SweptServer& server : servers) {
    is_complete = is_complete && server.problem.empty();
    if (!has_deleted) count += server.counts.orphans;
  }
  const bool is_news = count == 0 ? is_complete : count != pool.orphans.count;
  if (pool.orphans.since == 0 || !is_news) return std::nullopt;
  return cluster::NoteOrphans{pool.serial, pool.orphans.since, count};
}

}  // namespace quorate::control
