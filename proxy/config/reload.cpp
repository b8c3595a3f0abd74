#include "proxy/config/reload.h"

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
  return result;
}

}  // namespace quorate::config
