#include "proxy/config/print.h"

#include <variant>

#include "proxy/config/policies.h"
#include "proxy/config/schema.h"
#include "proxy/config/text_of.h"

namespace quorate::config {
namespace {

constexpr std::string_view kRedacted = "\"${redacted}\"";

/// Returns one value as TOML. Redacts a substituted (`secret`) value and any non-empty password.
template <class T>
std::string shown(const T& value, const KeyTraits& traits, bool secret) {
  if constexpr (requires { value.empty(); }) secret |= traits.secret && !value.empty();
  return secret ? std::string(kRedacted) : toml_of(value);
}

std::string list_entry(const Address& address) {
  if (!address.tls) return toml_of(address);
  return "{ address = " + toml_of(address) + ", tls = " + toml_of(address.tls) + " }";
}

std::string shown(const std::vector<Address>& list, const KeyTraits&, bool secret) {
  if (secret) return std::string(kRedacted);
  if (list.size() == 1) return list_entry(list[0]);
  std::string text = "[";
  for (const Address& address : list) text += (text.size() > 1 ? ", " : "") + list_entry(address);
  return text + "]";
}

std::string shown(const std::vector<BootstrapMember>& list, const KeyTraits&, bool secret) {
  if (secret) return std::string(kRedacted);
  std::string text = "[";
  for (const BootstrapMember& one : list)
    text += (text.size() > 1 ? ", " : "") + literal(one.text());
  return text + "]";
}

std::string shown(const std::vector<OperatorSettings>& list, const KeyTraits&, bool) {
  std::string text = list.empty() ? "[" : "[\n";
  for (const OperatorSettings& one : list) {
    text += "  { name = " + shown(one.name, {}, one.secrets.contains("name")) +
            ", role = " + toml_of(one.role) +
            (one.token.empty() ? "" : ", token = " + std::string(kRedacted)) + " },\n";
  }
  return text + "]";
}

template <class Owner, class Member>
std::string shown_member(const Owner& owner, Member member, const Key<Owner>& key) {
  return shown(field_of(owner, member), key.traits, owner.secrets.contains(key.name));
}

std::string shown_member(const PoolSettings& pool,
                         std::vector<BackendSettings> PoolSettings::* list,
                         const Key<PoolSettings>&) {
  std::string text = "[\n";
  for (const BackendSettings& backend : pool.*list) {
    text += "  " + to_toml(backend, pool.distribution) + ",\n";
  }
  return text + "]";
}

std::string shown_member(const PoolSettings& pool, std::vector<RuleSettings> PoolSettings::* list,
                         const Key<PoolSettings>&) {
  std::string text = "[\n";
  for (const RuleSettings& rule : pool.*list) {
    const auto entry = [&rule](const std::string& key, const auto& value) {
      return key + " = " + shown(value, {}, rule.secrets.contains(key));
    };
    text +=
        "  { " + entry("prefix", rule.prefix) + ", " +
        (rule.pool.empty() ? entry("consistency", rule.consistency) : entry("pool", rule.pool)) +
        " },\n";
  }
  return text + "]";
}

std::string shown_member(const PoolSettings& pool, std::vector<std::string> PoolSettings::* list,
                         const Key<PoolSettings>& key) {
  const std::string text = shown(pool.*list, key.traits, pool.secrets.contains(key.name));
  const bool has_keys = list == &PoolSettings::encrypt_keys && !pool.encrypt_keys.empty();
  return has_keys ? text + "  # ids: " + ids_text(ids_of_entries(pool.encrypt_keys)) : text;
}

bool applies(const auto& key, const auto&) { return !key.traits.only; }
bool applies(const Key<PoolSettings>& key, const PoolSettings& pool) {
  if (key.name == "listen") return !pool.listen.empty();
  if (key.name == "rule") return !pool.rules.empty();
  if (key.name == "busy_timeout") return !pool.follows_busy_threshold;
  if (key.name == "close_on_failure") return pool.close_on_failure.has_value();
  return !key.traits.only || *key.traits.only == pool.protocol;
}

template <class Owner>
std::string keys_as_toml(const Owner& owner) {
  std::string text;
  for (const Key<Owner>& key : keys_of<Owner>()) {
    if (!applies(key, owner)) continue;
    std::visit(
        [&](auto member) {
          text += std::string(key.name) + " = " + shown_member(owner, member, key) + "\n";
        },
        key.member);
  }
  return text;
}

}  // namespace

std::string to_toml(const BackendSettings& backend, Distribution distribution) {
  BackendSettings defaults;
  defaults.name = default_backend_name(backend.address, distribution);
  BackendSettings plain = defaults;
  plain.address = backend.address;
  if (backend == plain && backend.secrets.names.empty()) return toml_of(backend.address);
  std::string text;
  for (const Key<BackendSettings>& key : keys_of<BackendSettings>()) {
    std::visit(
        [&](auto member) {
          const bool secret = backend.secrets.contains(key.name);
          if (!secret && field_of(backend, member) == field_of(defaults, member)) return;
          text += (text.empty() ? "" : ", ") + std::string(key.name) + " = " +
                  shown(field_of(backend, member), key.traits, secret);
        },
        key.member);
  }
  return "{ " + text + " }";
}

std::string to_toml(const Settings& settings) {
  std::string text = keys_as_toml(settings);
  text += "\n[log]\n" + keys_as_toml(settings.log);
  text += "\n[admin]\n" + keys_as_toml(settings.admin);
  text += "\n[cluster]\n" + keys_as_toml(settings.cluster);
  for (const CredentialSettings& credential : settings.cluster.credentials) {
    text += "\n[observer." + credential.name + "]\n" + keys_as_toml(credential);
  }
  for (const TlsSettings& profile : settings.tls) {
    text += "\n[tls." + profile.name + "]\n" + keys_as_toml(profile);
  }
  for (const PoolSettings& pool : settings.pools) {
    text += "\n[pool." + pool.name + "]\n" + keys_as_toml(pool);
  }
  return text;
}

}  // namespace quorate::config
