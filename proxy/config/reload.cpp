#include "proxy/config/reload.h"

#include <algorithm>
#include <variant>

#include "proxy/config/schema.h"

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

}  // namespace

Settings live_settings(const Settings& running, const Settings& wanted) {
  Settings result = wanted;
  keep_restart_keys(running, result);
  keep_restart_keys(running.cluster, result.cluster);
  // load() has checked the new profile only for the place in the cluster that the file describes.
  const ClusterSettings& cluster = running.cluster;
  if (cluster.tls && wanted.cluster.tls && wanted.cluster.member == cluster.member) {
    result.cluster.tls = wanted.cluster.tls;
  } else if (cluster.tls &&
             std::ranges::count(result.tls, cluster.tls.name, &TlsSettings::name) == 0) {
    result.tls.push_back(*std::ranges::find(running.tls, cluster.tls.name, &TlsSettings::name));
  }
  return result;
}

}  // namespace quorate::config
