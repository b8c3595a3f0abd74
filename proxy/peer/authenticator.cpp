#include "proxy/peer/authenticator.h"

#include <algorithm>

#include "consensus/base/bytes.h"

namespace quorate::peer {

namespace {

static_assert(sizeof(Key) == kProofBytes);
constexpr size_t kMaxVoterKeys = 2;
constexpr size_t kMaxOfferBytes = (1 + kMaxVoterKeys + cluster::kMaxPools) * kProofBytes;

std::string bytes_of_key(const Key& key) { return {key.begin(), key.end()}; }

/// The label keeps a proof from being a MAC that the pool would accept, or a proof of a secret.
std::string labelled_mac_key(const std::string& key) { return "quorate mac_key " + key; }

}  // namespace

// ---- Tokens.

std::string Authenticator::proof(std::string_view secret, Side side) const {
  return prove(secret, side, handshake_.dialer_hello, handshake_.listener_hello);
}

std::string Authenticator::token(const Shared& shared, Side side) const {
  return handshake_.is_restricted ? shared.id : proof(shared.id, side);
}

bool Authenticator::is_offered(std::string_view wanted) const {
  if (wanted.empty()) return peers_offer_.empty();
  for (size_t at = 0; at < peers_offer_.size(); at += kProofBytes) {
    if (same_proof(std::string_view(peers_offer_).substr(at, kProofBytes), wanted)) return true;
  }
  return false;
}

/// Returns nullopt if the peer's key is a weak point.
std::optional<std::string> Authenticator::value_of(Shared& shared) const {
  if (!handshake_.is_restricted) return shared.id;
  if (!shared.value.empty()) return shared.value;
  auto value = handshake_.side == Side::kListener
                   ? shared_value(shared.private_key, handshake_.nonce)
                   : shared_value(handshake_.nonce, base::ByteReader(shared.id).get<Key>());
  shared.value = value.value_or("");
  return value;
}

std::string Authenticator::own_offer(bool with_mac_keys) const {
  const bool is_observer = handshake_.is_restricted && handshake_.side == Side::kDialer;
  std::string offer = is_observer ? proof(keyring_.secrets.front(), Side::kDialer) : "";
  for (const Shared& shared : shared_) offer += token(shared, handshake_.side);
  if (!is_observer || !with_mac_keys) return offer;
  for (const auto& [pool, key] : keyring_.mac_keys)
    offer += proof(labelled_mac_key(key), Side::kDialer);
  return offer;
}

/// Takes the secrets from the keyring, and keeps what is known about those that stay.
void Authenticator::list_shared() {
  std::vector<Shared> listed;
  const auto add = [&](std::string id, const Key& private_key) {
    const auto known = std::ranges::find(shared_, id, &Shared::id);
    listed.push_back(
        known != shared_.end() ? *known : Shared{.id = std::move(id), .private_key = private_key});
  };
  if (!handshake_.is_restricted) {
    for (const std::string& secret : keyring_.secrets) add(secret, {});
  } else if (handshake_.side == Side::kDialer && keyring_.voter_keys.empty()) {
    return;  // it trusts the key of the handshake
  } else {
    for (const auto& key : keyring_.voter_keys) add(bytes_of_key(key.public_key), key.private_key);
  }
  shared_ = std::move(listed);
}

/// Returns false unless the peer has proved a secret that its credential still has.
bool Authenticator::find_credential() {
  for (const auto& credential : keyring_.credentials) {
    // A connection never changes its credential, because its session has that name.
    if (credential_ != nullptr && credential->name != credential_->name) continue;
    std::vector<std::string> proved;
    for (const std::string& secret : credential->secrets) {
      if (std::ranges::contains(proved_secrets_, secret) ||
          is_offered(proof(secret, Side::kDialer))) {
        proved.push_back(secret);
      }
    }
    if (proved.empty()) continue;
    proved_secrets_ = std::move(proved);
    credential_ = credential;
    keyed_pools_.clear();
    for (const auto& [pool, key] : keyring_.mac_keys) {
      if (is_offered(proof(labelled_mac_key(key), Side::kDialer))) keyed_pools_.insert(pool);
    }
    return true;
  }
  return false;
}

// ---- The handshake.

std::string Authenticator::dialers_proof() {
  if (handshake_.is_restricted) observer_secret_ = keyring_.secrets.front();
  list_shared();
  if (!handshake_.follows_rotation) return proof(keyring_.secrets.front(), Side::kDialer);
  return sent_offer_ = own_offer(false);  // a frame of the handshake is small
}

std::optional<std::string> Authenticator::accept_dialer(std::string_view proof_of_dialer) {
  // A stranger must not make this side compare many tokens with those of all credentials.
  if (proof_of_dialer.size() > (1 + kMaxVoterKeys) * kProofBytes) return std::nullopt;
  peers_offer_ = proof_of_dialer;
  list_shared();
  auto shared = std::ranges::find_if(
      shared_, [this](const Shared& one) { return is_offered(token(one, Side::kDialer)); });
  if (handshake_.is_restricted) {
    if (!find_credential()) return std::nullopt;
    observer_secret_ = proved_secrets_.front();
    if (shared == shared_.end()) shared = shared_.begin();
  }
  const auto value = shared != shared_.end() ? value_of(*shared) : std::nullopt;
  if (!value) return std::nullopt;
  const std::string secret = observer_secret_ + *value;
  begin(*shared, secret);
  if (handshake_.is_restricted) return shared->id + proof(secret, Side::kListener);
  return sent_offer_ = proof(secret, Side::kListener);
}

bool Authenticator::accept_listener(std::string_view proof_of_listener) {
  base::ByteReader reader(proof_of_listener);
  list_shared();
  std::string voter_key;
  if (handshake_.is_restricted) {
    const auto key = reader.get<Key>();
    if (reader.failed()) return false;
    voter_key = bytes_of_key(key);
    if (keyring_.voter_keys.empty()) {
      shared_ = {{.id = voter_key}};
      voter_keys_ = {{.public_key = key}};
    }
  }
  const std::string_view given = reader.take(reader.left());
  for (Shared& shared : shared_) {
    if (handshake_.is_restricted && shared.id != voter_key) continue;
    const auto value = value_of(shared);
    if (!value || !same_proof(given, proof(observer_secret_ + *value, Side::kListener))) continue;
    begin(shared, observer_secret_ + *value);
    peers_offer_ = token(shared, Side::kListener);
    return true;
  }
  return false;
}

void Authenticator::begin(Shared& shared, std::string_view secret) {
  shared.is_sent = shared.is_received = true;
  const Handshake& both = handshake_;
  sending_key_ = record_key(secret, both.side, both.dialer_hello, both.listener_hello);
  receiving_key_ = record_key(secret, peer_side(), both.dialer_hello, both.listener_hello);
}

// ---- Rotation.

bool Authenticator::on_keyring_changed() {
  list_shared();
  return std::ranges::any_of(shared_, &Shared::is_received) &&
         (credential_ == nullptr || find_credential());
}

bool Authenticator::on_offer(std::string_view offer) {
  if (!handshake_.follows_rotation || offer.size() > kMaxOfferBytes) return false;
  peers_offer_ = offer;
  // The peer has forgotten a secret that it has removed, and may get it again.
  for (Shared& shared : shared_)
    shared.is_sent = shared.is_sent && is_offered(token(shared, peer_side()));
  if (handshake_.is_restricted && handshake_.side == Side::kDialer) {
    voter_keys_.clear();
    base::ByteReader reader(offer);
    while (reader.left() >= sizeof(Key) && voter_keys_.size() < kMaxVoterKeys)
      voter_keys_.push_back({.public_key = reader.get<Key>()});
  }
  return credential_ == nullptr || find_credential();
}

bool Authenticator::on_new_key(std::string_view given) {
  const auto shared = std::ranges::find_if(
      shared_, [&](const Shared& one) { return same_proof(given, token(one, peer_side())); });
  const auto value = shared != shared_.end() ? value_of(*shared) : std::nullopt;
  if (!handshake_.follows_rotation || !value) return false;
  shared->is_received = true;
  receiving_key_ = record_key(receiving_key_ + *value, peer_side(), {}, {});
  return true;
}

std::optional<std::string> Authenticator::take_offer() {
  if (!handshake_.follows_rotation) return std::nullopt;
  std::string offer = own_offer(true);
  if (offer == sent_offer_) return std::nullopt;
  return sent_offer_ = std::move(offer);
}

std::optional<std::string> Authenticator::take_new_key() {
  if (!handshake_.follows_rotation) return std::nullopt;
  for (Shared& shared : shared_) {
    if (shared.is_sent || !is_offered(token(shared, peer_side()))) continue;
    const auto value = value_of(shared);
    if (!value) continue;
    shared.is_sent = true;
    sending_key_ = record_key(sending_key_ + *value, handshake_.side, {}, {});
    return token(shared, handshake_.side);
  }
  return std::nullopt;
}

}  // namespace quorate::peer
