#include "proxy/config/reload.h"

#include <utility>
#include <variant>

#include "backends/tls/profile.h"
#include "proxy/config/reader.h"
#include "proxy/config/schema.h"
#include "proxy/config/tls_profiles.h"

namespace quorate::config {

namespace {

template <class Owner>
void keep_restart_keys(const Owner& running, Owner& wanted) {
  for (const Key<Owner>& key : keys_of<Owner>()) {
    if (key.traits.reload != Reload::kRestart) continue;
    std::visit([&](auto member) { field_of(wanted, member) = field_of(running, member); },
               key.member);
  }
}

/// The peer port keeps its profile until a restart. So the metrics and the status must keep it too,
/// under a name of its own if the file has other certificates by now.
void keep_profile_of_cluster(const Settings& running, Settings& result) {
  TlsSettings kept = *find_profile(running, running.cluster.tls.name);
  kept.loaded = running.cluster.tls;
  if (const TlsSettings* same = find_profile(result, kept.name)) {
    const auto& before = kept.loaded.profile;
    const auto& after = same->loaded.profile;
    if (!before || !after || before->fingerprint() == after->fingerprint()) return;
    kept.loaded.name = kept.name += "-until-restart";
  }
  result.cluster.tls = kept.loaded;
  result.tls.push_back(std::move(kept));
}

}  // namespace

Settings with_probes_of_role(const Settings& running, Settings wanted) {
  if (running.cluster.may_vote() == wanted.cluster.may_vote()) return wanted;
  const PoolSettings defaults =
      running.cluster.may_vote() ? default_probes_of_voters() : PoolSettings();
  for (PoolSettings& pool : wanted.pools) {
    if (pool.discovery != Discovery::kNone) continue;  // every role probes these for itself
    const PoolSettings* before = running.find_pool(pool.name);
    const PoolSettings& kept = before != nullptr ? *before : defaults;
    pool.probe_interval = kept.probe_interval;
    pool.probe_timeout = kept.probe_timeout;
    pool.probe_failures = kept.probe_failures;
  }
  return wanted;
}

Settings live_settings(const Settings& running, const Settings& wanted) {
  Settings result = with_probes_of_role(running, wanted);
  keep_restart_keys(running, result);
  keep_restart_keys(running.cluster, result.cluster);
  // load() has checked the new profile only for the place in the cluster that the file describes.
  const ClusterSettings& cluster = running.cluster;
  if (!cluster.has_same_kind_of_secret(wanted.cluster)) {
    result.cluster.secret = cluster.secret;
    result.cluster.second_secret = cluster.second_secret;
    result.cluster.observer_secret = cluster.observer_secret;
    result.cluster.credentials = cluster.credentials;
  }
  if (cluster.tls && wanted.cluster.tls && wanted.cluster.member == cluster.member) {
    result.cluster.tls = wanted.cluster.tls;
  } else if (cluster.tls) {
    keep_profile_of_cluster(running, result);
  }
  return result;
}

}  // namespace quorate::config
