#include "tests/unit/proxy/config/random_settings.h"

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "proxy/config/choices.h"
#include "proxy/config/schema.h"
#include "proxy/config/tls_profiles.h"

namespace quorate::config::testing {
namespace {

class Draw {
 public:
  explicit Draw(base::Random& random) : random_(random) {}

  Settings settings();

 private:
  template <class Owner>
  void fill(Owner& owner);
  ClusterSettings cluster();
  PoolSettings pool(size_t index, const ClusterSettings& cluster);
  void replicate(PoolSettings& pool);
  void draw_policies(PoolSettings& pool);
  void add_tls(Settings& settings);
  BackendSettings backend(const PoolSettings& pool, size_t index);

  bool coin() { return random_.below(2) == 0; }
  uint64_t number(const Range& range);
  std::string text(size_t max);

  void value(const KeyTraits&, bool& target) { target = coin(); }
  void value(const KeyTraits&, std::optional<bool>& target) { target = coin(); }
  void value(const KeyTraits& traits, uint32_t& target) {
    target = static_cast<uint32_t>(number(traits.range));
  }
  void value(const KeyTraits& traits, std::optional<uint32_t>& target) {
    value(traits, target.emplace());
  }
  void value(const KeyTraits& traits, uint64_t& target) { target = number(traits.range); }
  void value(const KeyTraits& traits, Duration& target) {
    const auto drawn = Duration(static_cast<int64_t>(number(traits.range)));
    target = std::chrono::floor<std::chrono::milliseconds>(drawn);
  }
  void value(const KeyTraits& traits, FileMode& target) {
    target.bits = static_cast<uint32_t>(number(traits.range));
  }
  void value(const KeyTraits& traits, std::string& target) {
    target = text(20);
    if (traits.validator != nullptr && traits.validator(target).has_value()) target.clear();
  }
  template <class Enumeration>
    requires std::is_enum_v<Enumeration>
  void value(const KeyTraits&, Enumeration& target) {
    const auto all = choices<Enumeration>();
    target = all[random_.below(all.size())].value;
  }
  void value(const KeyTraits& key, std::vector<std::string>& target) {
    target = {"fd00::/8", "10.0.0.0/8"};
    if (key.validator != nullptr && key.validator(target[0]) && !key.validator("limit"))
      target = {"limit", "cross_shard eval order:"};
  }
  // Lists and addresses must be distinct, so the code for their tables generates them.
  void value(const KeyTraits&, Address&) {}
  void value(const KeyTraits&, tls::Choice&) {}
  void value(const KeyTraits&, std::optional<Address>&) {}
  void value(const KeyTraits&, std::vector<Address>&) {}
  void value(const KeyTraits&, std::vector<BackendSettings>&) {}
  void value(const KeyTraits&, std::vector<BootstrapMember>&) {}
  void value(const KeyTraits&, std::vector<OperatorSettings>&) {}
  void value(const KeyTraits&, std::vector<RuleSettings>&) {}

  base::Random& random_;
  uint16_t next_port_ = 10'000;
};

uint64_t Draw::number(const Range& range) {
  if (range.zero && random_.below(4) == 0) return 0;
  if (random_.below(4) == 0) return range.least;
  if (random_.below(4) == 0) return range.max;
  return range.least + random_.below(range.max - range.least + 1);
}

std::string Draw::text(size_t max) {
  constexpr std::array<std::string_view, 18> kPieces{"a", "B",  "0",        "-",   "_",  " ",
                                                     "#", "\"", "\\",       "'",   "${", "$${",
                                                     "}", "=",  "\xC3\xA9", "$$$", "\n", "\x7F"};
  std::string drawn;
  for (size_t i = random_.below(max); i > 0; --i) drawn += kPieces[random_.below(kPieces.size())];
  return drawn;
}

template <class Owner>
void Draw::fill(Owner& owner) {
  for (const Key<Owner>& key : keys_of<Owner>()) {
    if (coin()) continue;
    std::visit([&](auto member) { value(key.traits, field_of(owner, member)); }, key.member);
  }
}

BackendSettings Draw::backend(const PoolSettings& pool, size_t index) {
  BackendSettings backend;
  fill(backend);
  const std::string number = std::to_string(index);
  if (random_.below(8) == 0) {
    backend.address.path = "/run/" + pool.name + "-" + number + ".sock";
  } else {
    const bool v6 = random_.below(8) == 0;
    const std::string own = pool.name.substr(pool.name.find('-') + 1);  // no pool shares a server
    backend.address.host = v6 ? "fd00:" + own + "::" + number : "10.0." + own + "." + number;
    backend.address.port = coin() ? 11211 : 6379;
  }
  if (backend.name.empty() || coin()) {
    backend.name = default_backend_name(backend.address, pool.distribution);
  } else {
    backend.name += "-" + number;
  }
  backend.shard.clear();
  backend.tls.clear();
  backend.replicate_from.reset();
  if (index == 1 || pool.is_quorum()) backend.spare = false;
  if (pool.is_quorum()) backend.db.reset();
  backend.weight = std::min(backend.weight, ring::max_weight(pool.distribution));
  if (pool.protocol == Protocol::kMemcached) backend.db.reset();
  if (backend.password.empty()) backend.user.clear();
  if (backend.user.empty() && pool.protocol == Protocol::kMemcached) backend.password.clear();
  return backend;
}

/// Turns the pool into a valid quorum pool.
void Draw::replicate(PoolSettings& pool) {
  pool.protocol = Protocol::kRedis;
  pool.consistency = Consistency::kQuorum;
  pool.replicas = coin() ? 3 : 5;
  if (random_.below(4) == 0) {
    pool.consistency = Consistency::kByzantine;
    pool.replicas = cluster::kByzantineReplicas;
    pool.mac_key = std::string(42, 'c') + "A=";
  }
  if (pool.hash != HashKind::kRedisCluster || pool.hash_tag != "{}") pool.hash = HashKind::kXxh3;
  pool.distribution = Distribution::kRing;
  pool.on_eject = OnEject::kKeep;
  pool.discovery = Discovery::kNone;
  pool.reads = Reads::kPrimary;
  pool.sentinel_name.clear();
  pool.limits.request_timeout = std::max<Duration>(pool.limits.request_timeout, 1ms);
}

void Draw::draw_policies(PoolSettings& pool) {
  if (!pool.compress_prefixes.empty()) pool.compress_prefixes = {"a\"", "b${"};
  if (pool.limits.max_value < kKibibyte) pool.encrypt_prefixes.clear();
  if (!pool.encrypt_prefixes.empty()) pool.encrypt_prefixes = {"c:", "d$${"};
  if (!pool.encrypt_prefixes.empty() || !pool.encrypt_keys.empty())
    pool.encrypt_keys = {std::string(42, coin() ? 'a' : 'b') + "A="};
  if (pool.protocol == Protocol::kRedis) {
    pool.limits.replay_deletes = false;
  } else {
    const PoolLimits defaults;
    pool.compress_hashes = false;
    pool.limits.check_script_keys = defaults.check_script_keys;
    pool.limits.lease_wait = defaults.lease_wait;
    pool.limits.lease_timeout = defaults.lease_timeout;
    pool.limits.near_cache_size = defaults.near_cache_size;
    pool.limits.near_cache_max_staleness = defaults.near_cache_max_staleness;
    pool.limits.near_cache_admit_after = defaults.near_cache_admit_after;
  }
  pool.limits.lease_timeout = std::max(pool.limits.lease_timeout, 2 * pool.limits.lease_wait);
  if (pool.protocol != Protocol::kRedis || pool.is_quorum() || pool.reads == Reads::kReplica ||
      pool.discovery == Discovery::kCluster || pool.distribution == Distribution::kRandom) {
    pool.lease_prefixes.clear();
    pool.near_cache_prefixes.clear();
  }
  if (!pool.lease_prefixes.empty()) pool.lease_prefixes = {"e\"", "f${"};
  if (!pool.near_cache_prefixes.empty()) pool.near_cache_prefixes = {"", "g"};
  const auto put_under = [](std::vector<std::string>& exceptions, const auto& prefixes) {
    if (prefixes.empty()) exceptions.clear();
    if (!exceptions.empty()) exceptions = {prefixes.front() + "x"};
  };
  put_under(pool.compress_except, pool.compress_prefixes);
  put_under(pool.encrypt_except, pool.encrypt_prefixes);
  put_under(pool.lease_except, pool.lease_prefixes);
}

PoolSettings Draw::pool(size_t index, const ClusterSettings& cluster) {
  PoolSettings pool;
  fill(pool);
  pool.consistency = Consistency::kNone;
  pool.replicas = 1;
  pool.bounded_loss = false;
  pool.min_copies = 0;
  pool.mac_key.clear();
  if (pool.reads != Reads::kReplica) pool.reads = Reads::kPrimary;
  if (cluster.grouped() && coin()) replicate(pool);
  if (pool.hash == HashKind::kRedisCluster && !pool.is_quorum()) pool.hash = HashKind::kXxh3;
  pool.name = "pool-" + std::to_string(index);
  if (pool.protocol == Protocol::kRedis) {
    pool.operator_commands = false;
  } else {
    const PoolSettings defaults;
    pool.password.clear();
    pool.discovery = defaults.discovery;
    pool.discovery_interval = defaults.discovery_interval;
    pool.reads = defaults.reads;
    pool.emulate_cluster = defaults.emulate_cluster;
    pool.close_on_failure = defaults.close_on_failure;
    pool.sentinel_name.clear();
    pool.sentinel_password.clear();
  }
  if (pool.discovery == Discovery::kNone) pool.reads = Reads::kPrimary;
  if (pool.discovery == Discovery::kSentinel) pool.sentinel_name = "primary";
  if (pool.discovery != Discovery::kNone) {
    const PoolSettings defaults = default_pool(pool.protocol, Distribution::kRing);
    pool.hash = defaults.hash;
    pool.distribution = defaults.distribution;
    pool.hash_tag = defaults.hash_tag;
    pool.points = defaults.points;
    pool.on_eject = defaults.on_eject;
    pool.probe_failures = defaults.probe_failures;
    pool.readmit_after = defaults.readmit_after;
    pool.min_up = defaults.min_up;
  } else if (pool.discovery != Discovery::kSentinel) {
    pool.sentinel_name.clear();
  }
  if (pool.sentinel_password.empty()) pool.sentinel_user.clear();
  for (size_t i = 1 + random_.below(3); i > 0; --i) {
    const bool unix_socket = random_.below(4) == 0;
    const uint16_t port = next_port_++;
    pool.listen.push_back(unix_socket ? Address{"", 0, "/run/" + std::to_string(port)}
                                      : Address{"127.0.0.1", port, ""});
  }
  if (pool.protocol != Protocol::kRedis || pool.listen.front().is_unix() ||
      !pool.sentinel_name.empty()) {
    pool.emulate_sentinel = false;
  }
  for (size_t i = pool.replicas + random_.below(5); i > 0; --i) {
    pool.backends.push_back(backend(pool, i));
  }
  const bool unix_backend = std::ranges::any_of(
      pool.backends, [](const BackendSettings& one) { return one.address.is_unix(); });
  if (unix_backend) {
    pool.discovery = Discovery::kNone;
    pool.reads = Reads::kPrimary;
    pool.sentinel_name.clear();
  }

  if (pool.is_quorum() || pool.discovery != Discovery::kNone) pool.resolve = Resolve::kOne;
  if (!pool.is_quorum()) pool.limits.database = 0;
  pool.points = std::min(pool.points, 1000u);
  const auto regular = std::ranges::count(pool.backends, false, &BackendSettings::spare);
  pool.min_up = std::min(pool.min_up, static_cast<uint32_t>(regular));
  if (pool.on_eject != OnEject::kKeep) pool.min_up = std::max(pool.min_up, 1u);
  pool.limits.keepalive = std::chrono::floor<std::chrono::seconds>(pool.limits.keepalive);
  pool.limits.reconnect_backoff =
      std::min(pool.limits.reconnect_backoff, pool.limits.reconnect_backoff_max);
  pool.probe_timeout = std::min(pool.probe_timeout, pool.probe_interval);
  if (cluster.may_vote() && pool.discovery == Discovery::kNone)
    pool.probe_failures = std::clamp(pool.probe_failures, 2U, 100U);
  pool.sharded_prefixes = {""};
  pool.default_shard.clear();
  if (pool.protocol == Protocol::kRedis && !pool.is_quorum() &&
      pool.distribution == Distribution::kRing && pool.discovery == Discovery::kNone &&
      pool.resolve == Resolve::kOne) {
    pool.sharded_prefixes = {"h${", "a"};
    if (coin()) pool.sharded_prefixes.clear();
    pool.default_shard = pool.default_backend()->name;
  }
  draw_policies(pool);
  return pool;
}

ClusterSettings Draw::cluster() {
  ClusterSettings cluster;
  fill(cluster);
  if (cluster.secret.empty() || cluster.secret == cluster.observer_secret) {
    cluster.observer_secret.clear();
  }
  if (cluster.secret.empty() || cluster.second_secret == cluster.observer_secret)
    cluster.second_secret.clear();
  if (cluster.name.empty()) cluster.name = "quorate";
  cluster.election_timeout = std::max(cluster.election_timeout, 3 * cluster.heartbeat_interval);
  if (coin()) {
    cluster.member.clear();
    cluster.data_dir.clear();
    return cluster;
  }
  cluster.member = "m";
  if (cluster.role != MemberRole::kObserver) {
    cluster.session = true;
    cluster.session_expiry = Duration::zero();
  }
  cluster.data_dir = "/var/lib/quorate";
  cluster.listen = Address{"127.0.0.1", next_port_++, ""};
  if (cluster.role == MemberRole::kVoter) {
    cluster.bootstrap = {{"m", *cluster.listen}, {"n", {"fd00::1", 7400, ""}}};
  } else {
    cluster.join = {{"10.0.0.1", 7400, ""}};
  }
  return cluster;
}

void Draw::add_tls(Settings& settings) {
  const tls::Choice site{.name = "site"};
  TlsSettings& profile = settings.tls.emplace_back(TlsSettings{.name = site.name, .loaded = site});
  fill(profile);
  profile.certificate = "site.pem";
  profile.ca = "ca.pem";
  profile.key_password.clear();
  if (profile.clients == tls::Clients::kNone) profile.user_from = tls::UserFrom::kNone;
  const auto choice = [&] { return coin() ? site : tls::Choice{}; };
  settings.admin.tls = choice();
  settings.cluster.tls = choice();
  for (PoolSettings& one : settings.pools) {
    one.backend_tls = choice();
    for (Address& address : one.listen) address.tls = choice();
    if (one.discovery == Discovery::kNone && coin())
      one.backends.back().tls = coin() ? "site" : "none";
  }
  assign_profiles(settings);
}

Settings Draw::settings() {
  Settings settings;
  fill(settings);
  fill(settings.log);
  if (coin()) settings.admin.listen.reset();
  settings.cluster = cluster();
  for (size_t i = 1 + random_.below(4); i > 0; --i) {
    settings.pools.push_back(pool(i, settings.cluster));
  }
  if (coin()) add_tls(settings);
  return settings;
}

}  // namespace

Settings random_settings(base::Random& random) { return Draw(random).settings(); }

}  // namespace quorate::config::testing
