#include "proxy/config/diff.h"

#include <algorithm>
#include <type_traits>
#include <variant>

#include "backends/tls/profile.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "proxy/config/policies.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

constexpr std::string_view kSecret = "(secret)";

// Returns the address, followed in brackets by the values that differ from the defaults.
std::string description(const BackendSettings& backend, Distribution distribution) {
  const bool hidden = backend.secrets.contains("address");
  std::string text = hidden ? std::string(kSecret) : backend.address.text();
  std::string details;
  const auto detail = [&](std::string_view key, const std::string& value) {
    details += details.empty() ? "" : ", ";
    details.append(key).append(" ").append(backend.secrets.contains(key) ? kSecret : value);
  };
  const BackendSettings defaults;
  if (!hidden && backend.name != default_backend_name(backend.address, distribution)) {
    detail("name", backend.name);
  }
  if (backend.weight != defaults.weight) detail("weight", text_of(backend.weight));
  if (!backend.zone.empty()) detail("zone", backend.zone);
  if (!backend.shard.empty()) detail("shard", backend.shard);
  if (backend.spare) detail("spare", text_of(backend.spare));
  if (backend.db != defaults.db) detail("db", text_of(backend.db));
  if (!backend.user.empty()) detail("user", backend.user);
  if (!backend.tls.empty()) detail("tls", backend.tls);
  return details.empty() ? text : text + " (" + details + ")";
}

std::string description(const RuleSettings& rule) {
  if (!rule.secrets.names.empty()) return std::string(kSecret);
  return to_string(cluster::PrefixRule{rule.prefix, rule.consistency, rule.pool});
}

std::string description(const Address& listener) {
  return listener.text() + (listener.tls ? " (tls " + listener.tls.name + ")" : "");
}

/// A single address has its profile from another key, which gets its own line.
template <class T>
bool is_unchanged(const T& before, const T& after) {
  if constexpr (std::is_same_v<T, Address> || std::is_same_v<T, std::optional<Address>>) {
    return text_of(before) == text_of(after);
  } else {
    return before == after;
  }
}

template <class T>
std::string change_text(const T& before, const T& after) {
  return text_of(before) + " -> " + text_of(after);
}

/// Without a `db`, a connection is in database 0.
std::string change_text(std::optional<uint32_t> before, std::optional<uint32_t> after) {
  if (before.value_or(0) == after.value_or(0)) return text_of(before) + " -> " + text_of(after);
  return change_text(before.value_or(0), after.value_or(0));
}

/// Returns ", valid until …" for the own certificate, if the profile has one.
std::string validity(const TlsSettings& settings) {
  const auto& profile = settings.loaded.profile;
  if (profile == nullptr || profile->chain().empty()) return {};
  return ", valid until " + base::format_date(profile->chain().front().not_after);
}

class Comparison {
 public:
  std::vector<Change> run(const Settings& before, const Settings& after) {
    compare(before, after, "");
    compare(before.log, after.log, "log.");
    compare(before.admin, after.admin, "admin.");
    compare(before.cluster, after.cluster, "cluster.");
    if (before.cluster.tls && after.cluster.tls && before.cluster.member == after.cluster.member) {
      // Only turning TLS on or off needs a new process: see live_settings().
      const auto change = std::ranges::find(changes_, "cluster.tls", &Change::path);
      if (change != changes_.end()) *change = {change->path, change->what};
    }
    compare_credentials(before.cluster, after.cluster);
    compare_profiles(before, after);
    compare_pools(before, after);
    return std::move(changes_);
  }

 private:
  /// The facts that all lines about one key share.
  struct Line {
    std::string path;
    const KeyTraits& traits;
    bool secret;
  };

  template <class Owner>
  void compare(const Owner& before, const Owner& after, const std::string& path) {
    for (const Key<Owner>& key : keys_of<Owner>()) {
      const bool secret = key.traits.secret || before.secrets.contains(key.name) ||
                          after.secrets.contains(key.name);
      const Line line{path + std::string(key.name), key.traits, secret};
      const size_t first = changes_.size();
      std::visit([&](auto member) { compare_member(before, after, member, line); }, key.member);
      for (size_t i = first; i < changes_.size(); ++i) {
        if (changes_[i].reload == Reload::kRestart)
          changes_[i].fixed_because = key.traits.fixed_because;
      }
    }
  }

  template <class Owner, class Member>
  void compare_member(const Owner& before, const Owner& after, Member member, const Line& line) {
    if (is_unchanged(field_of(before, member), field_of(after, member))) return;
    std::string what = change_text(field_of(before, member), field_of(after, member));
    if (line.secret) {
      what = "changed (secret)";
      if constexpr (std::is_same_v<Member, std::string Owner::*>) {
        if (field_of(before, member).empty()) what = "set (secret)";
        if (field_of(after, member).empty()) what = "removed (secret)";
      } else if constexpr (std::is_same_v<Member, decltype(&PoolSettings::encrypt_keys)>) {
        if (member == &PoolSettings::encrypt_keys) {
          what = "ids [" + ids_text(ids_of_entries(before.*member)) + "] -> [" +
                 ids_text(ids_of_entries(after.*member)) + "]";
        }
      }
    }
    add(line.path, std::move(what), line.traits.reload, line.traits.moves_keys);
  }

  template <class Owner>
  void compare_member(const Owner& before_owner, const Owner& after_owner,
                      std::vector<Address> Owner::* member, const Line& line) {
    const std::vector<Address>& before = field_of(before_owner, member);
    const std::vector<Address>& after = field_of(after_owner, member);
    const Reload reload = line.traits.reload;
    if (before == after) return;
    if (line.secret) return add(line.path, "changed (secret)", reload);
    if (before.size() == 1 && after.size() == 1) {
      return add(line.path, description(before[0]) + " -> " + description(after[0]), reload);
    }
    const size_t changes = changes_.size();
    const auto missing = [](const std::vector<Address>& list, const Address& address) {
      return std::find(list.begin(), list.end(), address) == list.end();
    };
    for (const Address& address : before) {
      if (missing(after, address)) add(line.path, "- " + description(address), reload);
    }
    for (const Address& address : after) {
      if (missing(before, address)) add(line.path, "+ " + description(address), reload);
    }
    if (changes_.size() == changes) add(line.path, "order changed", Reload::kLive);
  }

  void compare_member(const PoolSettings& before, const PoolSettings& after,
                      std::vector<BackendSettings> PoolSettings::*, const Line& line) {
    const std::string& path = line.path;
    // The ring has shards, so a server moves keys only if its shard comes or goes with it.
    const auto lacks_shard = [](const PoolSettings& pool, const BackendSettings& server) {
      return !std::ranges::contains(pool.backends, server.shard_name(),
                                    &BackendSettings::shard_name);
    };
    const auto on_removed = [&](const BackendSettings& old) {
      add(path, "- " + description(old, before.distribution), Reload::kDrain,
          lacks_shard(after, old));
    };
    const auto on_added = [&](const BackendSettings& fresh) {
      add(path, "+ " + description(fresh, after.distribution), Reload::kLive,
          lacks_shard(before, fresh));
    };
    const auto on_kept = [&](const BackendSettings& old, const BackendSettings& fresh) {
      const bool hidden = old.secrets.contains("name") || fresh.secrets.contains("name");
      compare(old, fresh, path + "[" + (hidden ? std::string(kSecret) : fresh.name) + "].");
    };
    compare_named(before.backends, after.backends, path, on_removed, on_added, on_kept);
  }

  void compare_member(const PoolSettings& before, const PoolSettings& after,
                      std::vector<RuleSettings> PoolSettings::*, const Line& line) {
    if (before.rules == after.rules) return;
    const size_t changes = changes_.size();
    const auto add_missing = [&](const char* sign, const PoolSettings& in,
                                 const PoolSettings& other) {
      for (const RuleSettings& rule : in.rules) {
        if (std::ranges::contains(other.rules, rule)) continue;
        add(line.path, sign + description(rule), Reload::kLive, line.traits.moves_keys);
      }
    };
    add_missing("- ", before, after);
    add_missing("+ ", after, before);
    if (changes_.size() == changes) add(line.path, "order changed", Reload::kLive);
  }

  void compare_member(const AdminSettings& before, const AdminSettings& after,
                      std::vector<OperatorSettings> AdminSettings::* list, const Line& line) {
    const auto name_of = [](const OperatorSettings& one) {
      return one.secrets.contains("name") ? std::string(kSecret) : one.name;
    };
    const auto on_removed = [&](const OperatorSettings& old) {
      add(line.path, "- " + name_of(old), Reload::kLive);
    };
    const auto on_added = [&](const OperatorSettings& fresh) {
      add(line.path, "+ " + name_of(fresh) + " (role " + text_of(fresh.role) + ")", Reload::kLive);
    };
    const auto on_kept = [&](const OperatorSettings& old, const OperatorSettings& fresh) {
      compare(old, fresh, line.path + "[" + name_of(fresh) + "].");
    };
    compare_named(before.*list, after.*list, line.path, on_removed, on_added, on_kept);
  }

  /// Calls `on_removed(old)`, and then `on_added(fresh)` or `on_kept(old, fresh)` in the new order.
  template <class T>
  void compare_named(const std::vector<T>& before, const std::vector<T>& after,
                     const std::string& path, auto on_removed, auto on_added, auto on_kept) {
    std::vector<std::string> kept_before;
    std::vector<std::string> kept_after;
    for (const T& old : before) {
      if (std::ranges::find(after, old.name, &T::name) == after.end()) {
        on_removed(old);
      } else {
        kept_before.push_back(old.name);
      }
    }
    for (const T& fresh : after) {
      const auto old = std::ranges::find(before, fresh.name, &T::name);
      if (old == before.end()) {
        on_added(fresh);
      } else {
        kept_after.push_back(fresh.name);
        on_kept(*old, fresh);
      }
    }
    if (kept_before != kept_after) add(path, "order changed", Reload::kLive);
  }

  void compare_credentials(const ClusterSettings& before, const ClusterSettings& after) {
    const auto on_removed = [&](const CredentialSettings& old) {
      add("observer." + old.name, "- credential", Reload::kLive);
    };
    const auto on_added = [&](const CredentialSettings& fresh) {
      add("observer." + fresh.name, "+ credential", Reload::kLive);
    };
    const auto on_kept = [&](const CredentialSettings& old, const CredentialSettings& fresh) {
      compare(old, fresh, "observer." + fresh.name + ".");
    };
    compare_named(before.credentials, after.credentials, "observer", on_removed, on_added, on_kept);
    if (before.has_same_kind_of_secret(after)) return;
    // See live_settings().
    for (Change& change : changes_) {
      if (!change.path.ends_with("secret") && !change.path.starts_with("observer")) continue;
      change.reload = Reload::kRestart;
      change.fixed_because = "a reload replaces a secret, but does not turn one on or off";
    }
  }

  void compare_profiles(const Settings& before, const Settings& after) {
    const auto on_removed = [&](const TlsSettings& old) {
      add("tls." + old.name, "- profile", Reload::kLive);
    };
    const auto on_added = [&](const TlsSettings& fresh) {
      add("tls." + fresh.name, "+ profile" + validity(fresh), Reload::kLive);
    };
    const auto on_kept = [&](const TlsSettings& old, const TlsSettings& fresh) {
      compare(old, fresh, "tls." + fresh.name + ".");
      if (old.loaded.profile != nullptr && fresh.loaded.profile != nullptr &&
          old.loaded.profile->fingerprint() != fresh.loaded.profile->fingerprint()) {
        add("tls." + fresh.name, "new certificates" + validity(fresh), Reload::kLive);
      }
    };
    compare_named(before.tls, after.tls, "tls", on_removed, on_added, on_kept);
  }

  void compare_pools(const Settings& before, const Settings& after) {
    const auto summary = [](const PoolSettings& pool) {
      std::string listen;
      for (const Address& address : pool.listen)
        listen += (listen.empty() ? "" : ", ") + description(address);
      if (pool.secrets.contains("listen")) listen = kSecret;
      const size_t count = pool.backends.size();
      return text_of(pool.protocol) + (listen.empty() ? "" : " on " + listen) + ", " +
             std::to_string(count) + (count == 1 ? " backend" : " backends");
    };
    const auto on_removed = [&](const PoolSettings& old) {
      add("pool." + old.name, "- " + summary(old), Reload::kDrain);
    };
    const auto on_added = [&](const PoolSettings& fresh) {
      add("pool." + fresh.name, "+ " + summary(fresh), Reload::kLive);
    };
    const auto on_kept = [&](const PoolSettings& old, const PoolSettings& fresh) {
      compare(old, fresh, "pool." + fresh.name + ".");
      if (old.follows_busy_threshold != fresh.follows_busy_threshold &&
          old.consistency == fresh.consistency &&
          old.limits.busy_timeout == fresh.limits.busy_timeout) {
        add("pool." + fresh.name + ".busy_timeout",
            fresh.follows_busy_threshold ? "follows the servers" : "no longer follows the servers",
            Reload::kLive);
      }
    };
    compare_named(before.pools, after.pools, "pool", on_removed, on_added, on_kept);
  }

  void add(const std::string& path, std::string what, Reload reload, bool moves_keys = false) {
    changes_.push_back({path, std::move(what), reload, moves_keys});
  }

  std::vector<Change> changes_;
};

}  // namespace

std::vector<Change> diff(const Settings& before, const Settings& after) {
  return Comparison().run(before, after);
}

std::string render(const Change& change) {
  if (change.reload == Reload::kRestart) {
    return base::text_of(base::ErrorKind::kNeedsNewProcess,
                         {change.text(), std::string(change.fixed_because) +
                                             (change.moves_keys ? "; moves keys" : "")});
  }
  std::string consequences;
  if (change.reload == Reload::kAgreed)
    consequences = "for pools that the cluster has yet to create";
  if (change.reload == Reload::kDrain) consequences = "for new connections; old ones drain";
  if (change.moves_keys) consequences += consequences.empty() ? "moves keys" : "; moves keys";
  return consequences.empty() ? change.text() : change.text() + "  (" + consequences + ")";
}

}  // namespace quorate::config
