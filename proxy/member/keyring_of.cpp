#include "proxy/member/keyring_of.h"

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/text.h"

namespace quorate::member {

namespace {

std::vector<std::string> both_secrets(const std::string& first, const std::string& second) {
  if (second.empty() || second == first) return {first};
  return {first, second};
}

}  // namespace

peer::Keyring keyring_of(const config::Settings& settings) {
  const config::ClusterSettings& own = settings.cluster;
  peer::Keyring keyring{.secrets = both_secrets(own.secret, own.second_secret)};
  for (const config::PoolSettings& pool : settings.pools) {
    if (!pool.mac_key.empty()) keyring.mac_keys[pool.name] = pool.mac_key;
  }
  if (own.secret.empty() && !own.observer_secret.empty()) {
    keyring.secrets = {own.observer_secret};
    keyring.is_restricted = true;
    for (std::string_view keys = own.voter_key; !keys.empty();)
      keyring.voter_keys.push_back({.public_key = peer::key_of_text(base::cut_at(keys, ' '))});
  }
  if (!own.may_vote()) return keyring;

  const auto accept = [&keyring](peer::Keyring::Credential credential) {
    keyring.credentials.push_back(
        std::make_shared<const peer::Keyring::Credential>(std::move(credential)));
  };
  if (!own.observer_secret.empty()) accept({{}, {own.observer_secret}});
  for (const config::CredentialSettings& one : own.credentials) {
    accept({{one.name, {one.pools.begin(), one.pools.end()}},
            both_secrets(one.secret, one.second_secret)});
  }
  if (keyring.credentials.empty()) return keyring;
  for (const std::string& secret : keyring.secrets) {
    const peer::Key private_key = peer::voters_private_key(secret);
    keyring.voter_keys.push_back({peer::public_key_of(private_key), private_key});
  }
  return keyring;
}

}  // namespace quorate::member
