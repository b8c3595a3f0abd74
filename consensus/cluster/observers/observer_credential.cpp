#include "consensus/cluster/observers/observer_credential.h"

namespace quorate::cluster {
namespace {

constexpr std::string_view kCredentialScheme = "credential:";

}  // namespace

bool ObserverCredential::has_pool(const ClusterMap& map, PoolSerial pool) const {
  const auto found = map.pools.find(pool);
  return found != map.pools.end() && has_pool(found->second.spec.name);
}

std::string address_for_credential(std::string_view credential) {
  return std::string(kCredentialScheme).append(credential);
}

std::string_view credential_of(const Session& session) {
  if (session.member != MemberId{} || !session.address.starts_with(kCredentialScheme)) return {};
  return std::string_view(session.address).substr(kCredentialScheme.size());
}

std::string qualified_name(std::string_view credential, std::string_view name) {
  if (credential.empty() || credential == kSharedCredential) return std::string(name);
  return std::string(credential).append("/").append(name).substr(0, kMaxNameBytes);
}

std::string qualified_name(const Session& session) {
  return qualified_name(credential_of(session), session.name);
}

bool has_room_for_credential(size_t capacity, size_t used, size_t own, size_t credentials) {
  if (used >= capacity) return false;
  const size_t reserved = capacity / 8;
  return credentials <= 1 || used < capacity - reserved || own < reserved / credentials;
}

}  // namespace quorate::cluster
