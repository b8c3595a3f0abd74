#include "proxy/control/migration/io/cache_connection.h"

#include <fmt/format.h>

#include <memory>
#include <utility>

#include "backends/memcached/own_requests.h"
#include "consensus/base/text.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/keys/listing.h"
#include "proxy/common/clock.h"
#include "proxy/control/orphans/io/orphan_sweep.h"

namespace quorate::control {

namespace {

keys::Endpoint endpoint_of_cache(const relay::BackendPlan& server, base::Duration timeout,
                                 std::shared_ptr<keys::Canceller> canceller) {
  keys::Endpoint endpoint = endpoint_of_node(server, timeout);
  endpoint.is_memcached = true;
  endpoint.login_advice = "the pool's file needs the server's login";
  endpoint.canceller = std::move(canceller);
  return endpoint;
}

/// Returns the next reply to a meta command, or to a classic command with at most one key.
std::string read_cache_reply(keys::Input& input) {
  std::string reply = input.line();
  const bool is_classic = reply.starts_with("VALUE ");
  if (is_classic || reply.starts_with("VA ")) {
    const size_t at = is_classic ? reply.rfind(' ') + 1 : 3;
    const auto size = base::parse_integer<uint32_t>(reply.substr(at, reply.find(' ', at) - at));
    if (!size) throw keys::Error("a server sends a value without a size");
    reply.append("\r\n").append(input.block(*size));
    if (is_classic) reply.append("\r\n").append(input.line());
  }
  return reply.append("\r\n");
}

}  // namespace

void raise_fence_item(const keys::Endpoint& endpoint, const std::string& item, uint64_t fence) {
  client::BlockingClient server(endpoint.address, config::Protocol::kMemcached,
                                {.user = endpoint.user, .password = endpoint.password},
                                endpoint.timeout);
  const auto ask = [&](const std::string& request) {
    std::string reply = server.exchange(request);
    if (!server.ok()) throw keys::Error(endpoint.name + ": " + server.problem());
    return reply;
  };
  // The fence only rises, also if a former leader is late with an older one.
  const std::string found = ask("gets " + item + "\r\n");
  const auto present = memcached::value_in(found);
  if (present && base::parse_integer<uint64_t>(*present).value_or(0) >= fence) return;
  const std::string_view line = std::string_view(found).substr(0, found.find('\r'));
  const std::string_view token = present ? line.substr(line.rfind(' ')) : "";
  const bool has_token = present && token != " 0";  // a server with -C has none
  const std::string value = std::to_string(fence);
  const std::string reply = ask(fmt::format("{} {} 0 0 {}{}\r\n{}\r\n",
                                            has_token ? "cas"
                                            : present ? "set"
                                                      : "add",
                                            item, value.size(), has_token ? token : "", value));
  if (!reply.starts_with("STORED"))
    throw keys::Error(endpoint.name + " refuses the fence: " + keys::printable(reply));
}

std::vector<std::string> shared_servers(const MigrationSite& site, std::span<const size_t> nodes,
                                        const keys::Canceller& canceller) {
  std::vector<const relay::BackendPlan*> servers;
  servers.reserve(nodes.size());
  for (const size_t node : nodes) servers.push_back(&site.servers[node].server());
  const auto aliases =
      find_cache_aliases(servers, site.in_use, [&]() -> std::optional<std::string> {
        if (canceller.is_cancelled()) return "stopped";
        return std::nullopt;
      });
  std::vector<std::string> problems;
  for (size_t i = 0; i < nodes.size(); ++i) {
    if (const auto refusal = aliases[i] ? aliases[i] : site.servers[nodes[i]].refusal({}))
      problems.push_back(servers[i]->label + ": " + *refusal);
  }
  return problems;
}

CacheConnection::CacheConnection(const relay::BackendPlan& server, base::Duration timeout,
                                 std::shared_ptr<keys::Canceller> canceller)
    : plan_(server),
      endpoint_(endpoint_of_cache(server, timeout, std::move(canceller))),
      server_(endpoint_) {}

std::vector<std::string> CacheConnection::ask(std::string_view requests, size_t count) {
  std::vector<std::string> replies;
  if (count != 0) server_.send(requests, count);
  while (replies.size() < count) replies.push_back(read_cache_reply(server_.next_reply()));
  return replies;
}

std::string CacheConnection::stats(std::string_view topic) {
  constexpr size_t kLongest = 64 * limits::kKiB;
  server_.send(fmt::format("stats{}{}\r\n", topic.empty() ? "" : " ", topic), 1);
  keys::Input& input = server_.next_reply();
  std::string text;
  for (std::string line = input.line(); line != "END"; line = input.line()) {
    if (!line.starts_with("STAT ") || text.size() > kLongest) server_.abandon(line, "stats");
    text.append(line).append("\r\n");
  }
  return text;
}

std::string CacheConnection::get(std::string_view key) {
  std::string request;
  memcached::append_get(request, memcached::CommandSet::kText, key);
  const std::string reply = ask(request, 1).front();
  if (!reply.ends_with("END\r\n")) server_.abandon(reply, "get");
  return std::string(memcached::value_in(reply).value_or(""));
}

void CacheConnection::set(std::string_view key, std::string_view value, uint32_t seconds) {
  std::string request;
  memcached::append_set(request, memcached::CommandSet::kText, key, value, seconds);
  if (const std::string reply = ask(request, 1).front(); !memcached::is_done(reply))
    server_.abandon(reply.substr(0, reply.size() - 2), "set");
}

void CacheConnection::remove(std::span<const std::string> keys) {
  std::string requests;
  size_t count = 0;
  for (const std::string& key : keys) {
    if (memcached::has_meta_form(key)) {
      memcached::append_delete(requests, memcached::CommandSet::kMeta, key);
      ++count;
    } else {
      remove_in_binary(key);
    }
  }
  for (const std::string& reply : ask(requests, count)) {
    if (!memcached::is_done(reply)) server_.abandon(reply.substr(0, reply.size() - 2), "delete");
  }
}

void CacheConnection::refresh(std::span<const std::string_view> keys) {
  if (refreshed_at_) {
    if (!server_.has_input()) {
      if (common::monotonic_now() < *refreshed_at_ + endpoint_.timeout) return;
      throw keys::TransientError(endpoint_.name + " does not answer");
    }
    for (size_t i = 0; i < keys.size(); ++i) read_cache_reply(server_.next_reply());
  }
  // A read moves an item only from time to time, but an append stores it anew.
  std::string requests;
  for (const std::string_view key : keys) requests += fmt::format("append {} 0 0 0\r\n\r\n", key);
  server_.send(requests, keys.size());
  refreshed_at_ = common::monotonic_now();
}

void CacheConnection::remove_in_binary(std::string_view key) {
  std::string request;
  memcached::append_delete(request, memcached::CommandSet::kBinary, key);
  client::BlockingClient server(endpoint_.address, config::Protocol::kMemcached, endpoint_.timeout);
  server.send(request);
  const std::string reply = server.receive([](std::string_view bytes) -> size_t {
    if (bytes.size() < wire::kBinaryHeaderBytes) return 0;
    const size_t size =
        wire::kBinaryHeaderBytes + wire::read_binary_reply_header(bytes.data()).body_size;
    return bytes.size() < size ? 0 : size;
  });
  if (!memcached::is_done(reply))
    throw keys::TransientError(endpoint_.name + " has not deleted a key of the binary protocol");
}

bool CacheConnection::flush() { return memcached::is_done(ask("flush_all\r\n", 1).front()); }

bool CacheConnection::list(const std::function<bool(std::string key)>& visit) {
  keys::Server listing(endpoint_);
  const auto refusal = keys::dump_keys(listing.connection(), visit);
  if (!refusal) return true;
  if (refusal->starts_with("BUSY")) return false;
  if (refusal->empty()) listing.abandon("", "lru_crawler metadump");
  throw keys::Error(endpoint_.name +
                    " cannot list its keys: it answers lru_crawler metadump with " +
                    keys::printable(*refusal));
}

void CacheConnection::require_abilities() {
  const std::string version = ask("version\r\n", 1).front();
  if (!version.starts_with("VERSION ") ||
      memcached::command_set_of(version.substr(8)) != memcached::CommandSet::kMeta) {
    throw keys::Error(endpoint_.name +
                      " cannot list its keys: that needs the text protocol of memcached 1.6.10");
  }
  if (stats("settings").contains("STAT cas_enabled no\r\n"))
    throw keys::Error(endpoint_.name + " has no CAS, which a copy needs: start it without -C");
  list([](const std::string&) { return false; });
}

void CacheConnection::require_own_data() {
  const auto mark = cluster::parse_mark(get(memcached::kOriginMark));
  if (const auto refusal = refusal_by_mark(plan_.mark_check, mark))
    throw keys::Error(endpoint_.name + ": " + *refusal);
}

}  // namespace quorate::control
