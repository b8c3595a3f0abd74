// Authenticator: the proofs of one connection and the keys of its records, from the handshake
// through every change of the keyring. Pure; Connection sends what it returns.
//
// Two peers work together while they have a *shared secret*: one of the cluster's secrets, or, on a
// restricted connection, the shared value of one voter key (voter_key.h). Release 0.3.0 has only
// one, and knows only the handshake. Between later releases, an open connection follows a rotation:
//
//   Offer(tokens)   what the sender has now; sent whenever that changes
//   NewKey(token)   the answer to a new shared secret: it goes into the sender's record key
//
// A token has 32 bytes: the proof of a secret (proof.h), or a voter key. The dialer's proof in the
// handshake is its first offer. A connection ends when this side has none of the secrets that are
// in the key of the peer's records. So a removed secret does not even serve to inject frames.
#pragma once

#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/peer/keyring.h"
#include "proxy/peer/proof.h"

namespace quorate::peer {

class Authenticator {
 public:
  struct Handshake {
    Side side{};
    bool is_restricted = false;
    bool follows_rotation = false;  ///< both hellos have kRotationFlag
    Key nonce{};  ///< restricted: the dialer's private key, or at the listener its public key
    std::string dialer_hello{};
    std::string listener_hello{};
  };

  /// `keyring` must outlive this object.
  Authenticator(const Keyring& keyring, Handshake handshake)
      : keyring_(keyring), handshake_(std::move(handshake)) {}

  // ---- The handshake.

  std::string dialers_proof();
  /// Returns the listener's proof, or nullopt if the dialer's is wrong.
  std::optional<std::string> accept_dialer(std::string_view proof);
  bool accept_listener(std::string_view proof);

  // ---- After the handshake.

  const std::string& sending_key() const { return sending_key_; }
  const std::string& receiving_key() const { return receiving_key_; }
  /// Returns the credential of a restricted peer, or nullptr.
  const std::shared_ptr<const Keyring::Credential>& credential() const { return credential_; }
  bool has_proved_mac_key(const std::string& pool) const { return keyed_pools_.contains(pool); }
  /// Returns the keys that a voter has named to this restricted dialer since the last call.
  std::vector<Keyring::VoterKey> take_voter_keys() { return std::exchange(voter_keys_, {}); }

  /// These three return false if the connection must end.
  bool on_keyring_changed();
  bool on_offer(std::string_view offer);
  /// Changes receiving_key().
  bool on_new_key(std::string_view token);
  /// Returns the offer that must be sent now, if any.
  std::optional<std::string> take_offer();
  /// Returns the token of a NewKey that must be sent now, if any, and changes sending_key().
  std::optional<std::string> take_new_key();

 private:
  struct Shared {
    std::string id{};     ///< the secret, or the voter key
    std::string value{};  ///< of a voter key; computed when it is needed
    Key private_key{};
    bool is_sent = false;      ///< it is in the key of this side's records
    bool is_received = false;  ///< it is in the key of the peer's records
  };

  Side peer_side() const {
    return handshake_.side == Side::kDialer ? Side::kListener : Side::kDialer;
  }
  std::string proof(std::string_view secret, Side side) const;
  std::string token(const Shared& shared, Side side) const;
  bool is_offered(std::string_view wanted) const;
  std::optional<std::string> value_of(Shared& shared) const;
  std::string own_offer(bool with_mac_keys) const;
  void list_shared();
  bool find_credential();
  void begin(Shared& shared, std::string_view secret);

  const Keyring& keyring_;
  const Handshake handshake_;
  std::vector<Shared> shared_;
  std::string sent_offer_;
  std::string peers_offer_;
  std::string sending_key_;
  std::string receiving_key_;

  // Only of a restricted connection.
  std::string observer_secret_;  ///< the one of the handshake
  std::shared_ptr<const Keyring::Credential> credential_;
  std::vector<std::string> proved_secrets_;  ///< of `credential_`
  std::set<std::string> keyed_pools_;
  std::vector<Keyring::VoterKey> voter_keys_;
};

}  // namespace quorate::peer
