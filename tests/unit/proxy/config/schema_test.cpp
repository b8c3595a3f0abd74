#include "proxy/config/schema.h"

#include <doctest/doctest.h>

#include <set>
#include <type_traits>

#include "proxy/config/parser/nearest.h"

namespace quorate::config {
namespace {

/// Calls `visit(key, default)` for every key of a table.
template <class Owner, class Visit>
void each_key(const Visit& visit) {
  const Owner defaults{};
  for (const Key<Owner>& key : keys_of<Owner>()) {
    std::visit([&](auto member) { visit(key, field_of(defaults, member)); }, key.member);
  }
}

template <class Visit>
void each_key_of_every_table(const Visit& visit) {
  each_key<Settings>(visit);
  each_key<LogSettings>(visit);
  each_key<AdminSettings>(visit);
  each_key<ClusterSettings>(visit);
  each_key<PoolSettings>(visit);
  each_key<BackendSettings>(visit);
  each_key<TlsSettings>(visit);
}

}  // namespace

TEST_CASE("every number, duration and size has a range, and its default lies in it") {
  size_t ranged = 0;
  each_key_of_every_table([&](const auto& key, const auto& value) {
    using T = std::remove_cvref_t<decltype(value)>;
    uint64_t number = 0;
    if constexpr (std::is_same_v<T, uint32_t> || std::is_same_v<T, uint64_t>) {
      number = value;
    } else if constexpr (std::is_same_v<T, std::optional<uint32_t>>) {
      number = value.value_or(0);
    } else if constexpr (std::is_same_v<T, Duration>) {
      number = static_cast<uint64_t>(value.count());
    } else if constexpr (std::is_same_v<T, FileMode>) {
      number = value.bits;
    } else {
      return;
    }
    INFO("key: " << key.name);
    const Range& range = key.traits.range;
    CHECK(range.max < std::numeric_limits<uint64_t>::max());
    CHECK(range.least <= range.max);
    CHECK(range.holds(number));
    // The range must fit the member's type.
    if constexpr (std::is_same_v<T, uint32_t>) CHECK(range.max <= UINT32_MAX);
    if constexpr (std::is_same_v<T, Duration>) CHECK(range.max <= INT64_MAX);
    ++ranged;
  });
  CHECK(ranged == 52);
}

TEST_CASE("every text has a rule, and its default obeys it") {
  each_key_of_every_table([&](const auto& key, const auto& value) {
    if constexpr (std::is_same_v<std::remove_cvref_t<decltype(value)>, std::string>) {
      INFO("key: " << key.name);
      const bool has_rule = key.traits.validator != nullptr;
      REQUIRE(has_rule);
      // A backend's name has no default of its own.
      if (key.name != "name") CHECK(!key.traits.validator(value));
    }
  });
}

TEST_CASE("every member of the settings is some key's, and no two keys share one") {
  // The counts reveal a key that was dropped by mistake.
  CHECK(keys_of<Settings>().size() == 7);
  CHECK(keys_of<LogSettings>().size() == 3);
  CHECK(keys_of<AdminSettings>().size() == 5);
  CHECK(keys_of<OperatorSettings>().size() == 3);
  CHECK(keys_of<ClusterSettings>().size() == 20);
  CHECK(keys_of<CredentialSettings>().size() == 3);
  CHECK(keys_of<PoolSettings>().size() == 86);
  CHECK(keys_of<RuleSettings>().size() == 3);
  CHECK(keys_of<BackendSettings>().size() == 11);
  CHECK(keys_of<TlsSettings>().size() == 10);
  const auto all_differ = [](auto keys) {
    for (size_t i = 0; i < keys.size(); ++i) {
      for (size_t k = 0; k < i; ++k) {
        INFO(keys[i].name << " and " << keys[k].name);
        CHECK(keys[i].name != keys[k].name);
        CHECK(keys[i].member != keys[k].member);
      }
    }
  };
  all_differ(keys_of<Settings>());
  all_differ(keys_of<LogSettings>());
  all_differ(keys_of<ClusterSettings>());
  all_differ(keys_of<PoolSettings>());
  all_differ(keys_of<BackendSettings>());
  all_differ(keys_of<TlsSettings>());
}

TEST_CASE("what cannot change in a process is its number of workers and its place in the cluster") {
  std::set<std::string_view> restarted;
  const auto note = [&](const auto& key, const auto&) {
    if (key.traits.reload == Reload::kRestart) restarted.insert(key.name);
  };
  each_key<Settings>(note);
  each_key<LogSettings>(note);
  each_key<AdminSettings>(note);
  each_key<PoolSettings>(note);
  each_key<BackendSettings>(note);
  CHECK(restarted == std::set<std::string_view>{"workers"});
  for (const auto& key : keys_of<ClusterSettings>()) {
    const bool may_change =
        key.name == "moving_slots" || key.name == "voter_key" || key.traits.secret;
    CHECK((key.traits.reload == Reload::kRestart) == !may_change);
    CHECK(key.traits.fixed_because.empty() == may_change);
  }
}

TEST_CASE("what decides placement says that a change moves keys") {
  std::set<std::string_view> moving;
  each_key_of_every_table([&](const auto& key, const auto&) {
    if (key.traits.moves_keys) moving.insert(key.name);
  });
  CHECK(moving == std::set<std::string_view>{"backends", "hash", "distribution", "points",
                                             "hash_tag", "name", "weight", "spare", "shard", "rule",
                                             "resolve", "sharded_prefixes", "default_shard"});
}

TEST_CASE("passwords, users' hashes, keys and the cluster's secret are secret, and only they") {
  std::set<std::string_view> secret;
  each_key_of_every_table([&](const auto& key, const auto&) {
    if (key.traits.secret) secret.insert(key.name);
  });
  CHECK(secret == std::set<std::string_view>{"password", "users", "secret", "second_secret",
                                             "observer_secret", "sentinel_password", "key_password",
                                             "rename_commands", "encrypt_keys", "mac_key"});
}

TEST_CASE("another program's word leads to a key that exists") {
  std::set<std::string_view> known;
  each_key_of_every_table([&](const auto& key, const auto&) { known.insert(key.name); });
  for (const char* word :
       {"servers", "timeout", "bind", "threads", "requirepass", "redis_auth", "redis_db",
        "tcpkeepalive", "auto_eject_hosts", "server_connections", "tls-cert-file", "sni"}) {
    INFO("word: " << word);
    CHECK(known.contains(foreign_key(word)));
    CHECK(!known.contains(word));
  }
  CHECK(foreign_key("frobnicate").empty());
}

TEST_CASE("a range is said in the words of its key") {
  const auto plain = [](uint64_t number) { return std::to_string(number); };
  CHECK(range_text({1, 64, false}, plain) == "1 to 64");
  CHECK(range_text({5, 64, true}, plain) == "5 to 64, or 0");
  CHECK(range_text({0, 64, true}, plain) == "0 to 64");
}

}  // namespace quorate::config
