#include "proxy/control/discovery/io/address_keeper.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <utility>
#include <variant>

#include "backends/io/fault_injector.h"
#include "backends/io/resolved_addresses.h"
#include "backends/link/pool_limits.h"
#include "backends/memcached/handshake.h"
#include "backends/redis/handshake.h"
#include "backends/redis/identity.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/log.h"
#include "proxy/control/timeline/io/cluster_time.h"
#include "proxy/member/random.h"

namespace quorate::control {

namespace {

/// Names that DNS does not answer must leave threads for the lookups of peers.
constexpr size_t kMaxRunningLookups = 10;
constexpr base::Duration kAddressCheckTimeout = std::chrono::seconds(2);
constexpr base::Duration kAfterRefusedVote = std::chrono::seconds(1);

}  // namespace

// ---- The names.

void AddressKeeper::on_plan() {
  auto uses = find_named_backends(settings_, *topology_.plan_for_workers(), topology_.map(),
                                  client::unverified_tls());
  std::erase_if(names_, [&](const auto& entry) {
    if (uses.contains(entry.first)) return false;
    const relay::BackendPlan& server = entry.second.use.server;
    async_client_.end(entry.second.check);
    io::ResolvedAddresses::of_process().erase(server.host, server.port);
    return true;
  });
  for (auto& [address, use] : uses) {
    Name& name = names_[address];
    name.use = std::move(use);
    note_first_connection(name);
    name.choice.set_agreed(name.use.agreed);
    publish(address, name);
  }
}

AddressKeeper::Name* AddressKeeper::find(const std::string& address) {
  const auto found = names_.find(address);
  return found != names_.end() ? &found->second : nullptr;
}

void AddressKeeper::on_probe(const relay::BackendPlan& server, AddressChoice::Probe probe) {
  if (names_.empty()) return;
  const std::string address = client::address_of(server).text();
  Name* name = find(address);
  if (name == nullptr) return;
  // A drill's fault would hit every address of the name.
  if (io::FaultInjector::of(loop_)->fault_at(link::fault_address(server.host, server.port, "")))
    return;
  note_first_connection(*name);
  name->choice.on_probe(probe);
  publish(address, *name);
}

void AddressKeeper::on_hint(const relay::BackendPlan& server) {
  if (Name* name = find(client::address_of(server).text())) name->choice.on_hint();
}

void AddressKeeper::on_tick(const Tick& tick) {
  problems_.clear();
  for (auto& [address, name] : names_) {
    note_first_connection(name);
    const auto problem = name.choice.lasting_problem(tick.now);
    if (!problem) continue;
    for (const std::string& pool : name.use.pools) problems_[pool] = address + " " + *problem;
  }
  look_up_names(tick);
  if (tick.now >= next_vote_) vote(tick.membership, tick.now);
}

void AddressKeeper::close() {
  lookups_.close();
  async_client_.close();
}

// ---- Lookups and checks.

void AddressKeeper::look_up_names(const Tick& tick) {
  const base::Instant now = tick.now;
  std::multimap<base::Instant, std::string> due;
  for (const auto& [address, name] : names_) {
    // The map tells when the agreed address moves.
    const bool rests =
        tick.is_idle && !name.use.agreed.ip.empty() && name.use.agreed.ip == name.choice.address();
    const base::Instant time = name.choice.next_lookup(
        std::max(name.use.interval, rests ? link::kIdleAfter : base::Duration{}), names_.size());
    if (time <= now) due.emplace(time, address);
  }
  for (const auto& entry : due) {
    if (lookups_.running() >= kMaxRunningLookups) return;
    Name& name = names_.at(entry.second);
    name.choice.begin_lookup(now);
    lookups_.begin(name.use.server.host, [this, address = entry.second](const Lookup& lookup,
                                                                        bool is_unknown_name) {
      on_lookup(address, is_unknown_name ? Lookup(std::vector<std::string>()) : lookup);
    });
  }
}

void AddressKeeper::on_lookup(const std::string& address, const Lookup& lookup) {
  Name* name = find(address);
  if (name == nullptr) return;
  note_first_connection(*name);
  name->choice.on_lookup(lookup);
  publish(address, *name);
  const std::optional<std::string> ip = name->choice.next_check();
  if (ip && !async_client_.is_open(name->check)) check(address, *name, *ip);
}

/// Any reply is an answer. This proxy's own DNS has named `ip`, so it may get the password.
void AddressKeeper::check(const std::string& address, Name& name, const std::string& ip) {
  relay::BackendPlan server = name.use.server;
  server.tls.resolved_from = std::exchange(server.host, ip);
  const bool is_redis = name.use.protocol == cluster::Protocol::kRedis;
  const link::Flavor of_memcached =
      name.checks_binary ? link::Flavor::kMemcachedBinary : link::Flavor::kMemcachedText;
  const link::Flavor flavor = is_redis ? link::Flavor::kResp2 : of_memcached;
  link::Greeting requests =
      is_redis ? redis::greeting(flavor, {.user = server.user, .password = server.password})
               : memcached::greeting(flavor, {});
  if (is_redis) {
    wire::append_command(requests.bytes, {wire::own_spelling("INFO"), "server"});
    ++requests.replies;
  }
  // The connection ends before its name does.
  const auto end = [this, address, &name, ip](const std::optional<std::string>& run_id) {
    async_client_.end(name.check);
    if (!run_id) name.checks_binary = member::random_number() % 2 == 0;
    note_first_connection(name);
    name.choice.on_check(ip, run_id);
    publish(address, name);
  };
  name.check = async_client_.open(server, flavor, kAddressCheckTimeout,
                                  [end](const base::Error&) { end(std::nullopt); });
  async_client_.ask(name.check, requests.bytes, requests.replies,
                    [end, is_redis](const client::AsyncClient::Replies& replies) {
                      end(is_redis ? redis::read_identity(replies.back()).run_id : "");
                    });
}

// ---- Moves.

void AddressKeeper::note_first_connection(Name& name) {
  if (!name.choice.address().empty()) return;
  const relay::BackendPlan& server = name.use.server;
  name.choice.on_connected(io::ResolvedAddresses::of_process().find(server.host, server.port).ip);
}

void AddressKeeper::publish(const std::string& address, Name& name) {
  io::ResolvedAddresses& table = io::ResolvedAddresses::of_process();
  const relay::BackendPlan& server = name.use.server;
  std::string former;
  table.set(server.host, server.port, {name.choice.address(), name.choice.must_be_listed()},
            [&](const std::string& former_ip) {
              former = former_ip;
              // So no worker serves a client at the new address before it has left the old one.
              for (const auto& worker : workers_) {
                for (const cluster::BackendId id : name.use.ids)
                  worker->take_backend_news(id, relay::BackendNews::kNewAddress);
              }
            });
  if (!former.empty()) report_move(address, name, former);
}

void AddressKeeper::report_move(const std::string& address, const Name& name,
                                const std::string& former_ip) {
  const std::string& ip = name.choice.address();
  for (const std::string& pool : name.use.pools) {
    common::log_info("backend has a new address",
                     {{"pool", pool}, {"backend", address}, {"from", former_ip}, {"to", ip}});
    timeline_.add(
        {.time_ms = cluster_time_ms(facts_),
         .kind = EventKind::kAddressChanged,
         .pool = pool,
         .backend = address,
         .text = fmt::format("{} of {} has moved from {} to {}", address, pool, former_ip, ip)});
  }
}

void AddressKeeper::vote(member::Membership& membership, base::Instant now) {
  if (settings_.cluster.grouped() && membership.session() == cluster::SessionId{}) return;
  cluster::VoteForAddresses change{.voter = membership.session()};
  for (const auto& [address, name] : names_) {
    if (change.votes.size() == cluster::VoteForAddresses::kMaxVotes) break;
    if (auto vote = name.use.new_vote(change.voter, name.choice.vote()))
      change.votes.push_back(*std::move(vote));
  }
  if (change.votes.empty() || cluster::validate(topology_.map(), change)) return;
  next_vote_ = base::kNever;
  membership.request(cluster::Change(change), [this, now](const group::Outcome& outcome) {
    next_vote_ = std::holds_alternative<group::Done>(outcome) ? now : now + kAfterRefusedVote;
  });
}

}  // namespace quorate::control
