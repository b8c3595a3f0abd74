#include "proxy/relay/clients/values.h"

#include <algorithm>

#include "proxy/relay/clients/output.h"

namespace quorate::relay {

namespace {

/// Returns the flag of the entry with the longest prefix of `key`.
template <class Entry>
bool has_flag(const std::vector<Entry>& table, bool Entry::* flag, std::string_view key) {
  const Entry* entry = cluster::rule_for(table, key);
  return entry != nullptr && entry->*flag;
}

/// Returns true if has_flag() is true for any key that begins with `start`.
template <class Entry>
bool any_has_flag(const std::vector<Entry>& table, bool Entry::* flag, std::string_view start) {
  return has_flag(table, flag, start) || std::ranges::any_of(table, [&](const Entry& entry) {
           return entry.*flag && entry.prefix.starts_with(start);
         });
}

}  // namespace

bool Values::any_target(const PoolPlan& pool, bool (PoolPlan::*has)() const) const {
  return (pool.*has)() || std::ranges::any_of(pool.prefixes, [&](const PrefixPlan& rule) {
           return (*pools_[rule.target_pool].plan.*has)();
         });
}

ListedKey Values::find(const Session& session, std::string_view key) const {
  const PoolPlan& own = *pools_[session.listener_pool].plan;
  const PrefixPlan* rule = own.routes_keys ? cluster::rule_for(own.prefixes, key) : nullptr;
  if (rule != nullptr && rule->refuser) return {{}, own.id};
  const PoolPlan& pool = rule != nullptr ? *pools_[rule->target_pool].plan : own;
  ListedKey listed{pool.policies.of(key), pool.id};
  listed.awaits_encryption =
      (has_flag(own.unencrypted_prefixes, &UnencryptedPrefix::refuses_writes, key) ||
       (rule != nullptr &&
        has_flag(pool.unencrypted_prefixes, &UnencryptedPrefix::refuses_writes, key))) &&
      !key.starts_with(cluster::kReservedKeyPrefix);
  listed.has_untrusted_rule =
      rule != nullptr && has_flag(own.routed_prefixes, &RoutedPrefix::is_untrusted, key);
  return listed;
}

ListedKey Values::of_any_key(const Session& session, std::string_view start) const {
  const PoolPlan& own = *pools_[session.listener_pool].plan;
  ListedKey any{{}, own.id};
  const auto include = [&any](const PoolPlan& pool, std::string_view prefix) {
    const cluster::KeyPolicy policy = pool.policies.of_any_key(prefix);
    any.compress = std::max(any.compress, policy.compress);
    any.encrypt = std::max(any.encrypt, policy.encrypt);
    any.awaits_encryption |=
        any_has_flag(pool.unencrypted_prefixes, &UnencryptedPrefix::refuses_writes, prefix);
  };
  include(own, start);
  for (const PrefixPlan& rule : own.prefixes) {
    if (!start.starts_with(rule.prefix) && !rule.prefix.starts_with(start)) continue;
    include(*pools_[rule.target_pool].plan,
            start.size() > rule.prefix.size() ? start : rule.prefix);
  }
  any.has_untrusted_rule = any_has_flag(own.routed_prefixes, &RoutedPrefix::is_untrusted, start);
  return any;
}

std::string Values::refusal_of_plaintext(const ListedKey& key) const {
  // `apply` cannot convert the values of a byzantine pool.
  return std::string(
             "this key is under the encrypt_prefixes of the proxy's file, and the cluster does not "
             "encrypt it yet: ") +
         (pools_[key.pool].plan->distrusts_backends() ? "see quorate status" : "run quorate apply");
}

std::optional<std::string> Values::refusal_for(const ListedKey& key) const {
  const PoolPlan& pool = *pools_[key.pool].plan;
  if (key.encrypt && key.has_untrusted_rule) {
    return "pool " + pool.name +
           " encrypts this key, and the proxy's file lacks the rule that sends it there";
  }
  const codec::Keyring& keyring = pool.keyring;
  if (!key.encrypt || (keyring.missing.empty() && !keyring.keys.empty())) return std::nullopt;
  return "this proxy does not serve the encrypt_prefixes of pool " + pool.name +
         ": its encrypt_keys lacks " +
         (keyring.missing.empty() ? "a key" : "the key " + to_string(keyring.missing.front()));
}

Values::Result Values::encode(const Session& session, const ListedKey& key, std::string_view name,
                              std::string_view value, codec::Field field) {
  const PoolPlan& pool = *pools_[key.pool].plan;
  // The proxy must be able to read the value again, also with its framing.
  const size_t max_read =
      pools_[session.listener_pool].plan->limits.max_hooked_reply() - limits::kReplyFraming;
  cluster::KeyPolicy policy = key;
  if (field) {
    // Release 0.3.0 neither decodes nor rewrites the values in a hash.
    const bool is_known = pools_.plan().cluster_version >= 4;
    if (key.encrypts() && !is_known)
      return base::Failure{std::string("a hash under encrypt_prefixes needs cluster version 4")};
    if (!is_known || !pool.compresses_hashes) policy.compress.reset();
  }
  const bool is_counted = policy.compresses();
  if (value.size() > max_read) policy.compress.reset();
  const std::string_view stored = codec_.encode(policy, pool.keyring, name, value, field);
  const size_t max = std::min<size_t>(pool.limits.max_value, max_read);
  if (stored.size() > value.size() && stored.size() > max) {
    return base::Failure{"a stored value under " + std::string(key.setting()) +
                         " may have at most " + std::to_string(max) +
                         " bytes: see max_value, max_split and max_client_output"};
  }
  if (is_counted) {
    if (uncounted_.empty() || uncounted_.back().pool != key.pool)
      uncounted_.push_back({key.pool, 0, 0});
    uncounted_.back().input += value.size();
    uncounted_.back().output += stored.size();
  }
  return stored;
}

void Values::end_command(bool is_sent) {
  if (is_sent) {
    for (const Compressed& values : uncounted_) {
      link::PoolCounters& counters = pools_[values.pool].counters;
      counters.compression_input_bytes += values.input;
      counters.compression_output_bytes += values.output;
    }
  }
  uncounted_.clear();
}

Values::Result Values::decode(const ListedKey& key, std::string_view name, std::string_view stored,
                              codec::Field field) {
  PoolRuntime& pool = pools_[key.pool];
  const auto value = codec_.decode(key.is_strict(), pool.plan->keyring, name, stored, field);
  if (value) return value.value();
  static_assert(static_cast<size_t>(codec::DecodeError::kNotEncrypted) + 1 ==
                link::kDecodeErrorNames.size());
  ++pool.counters.decode_errors[static_cast<size_t>(value.error())];
  return base::Failure{codec::describe(value.error(), stored)};
}

std::optional<link::ClientLimit> Values::limit_for(const Session& session, size_t size) const {
  return hooked_reply_limit(*pools_[session.listener_pool].plan, memory_, size);
}

}  // namespace quorate::relay
