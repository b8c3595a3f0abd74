// The peer port knows what each peer has proved, and brings a new keyring to its open connections.
#include <algorithm>
#include <string>
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/peers/peer_port.h"

namespace quorate::member {

const peer::Authenticator* PeerPort::authenticator_of(uint64_t id) const {
  const PeerLink* link = links_.find(id);
  if (link == nullptr || !link->was_established()) return nullptr;
  return &link->connection()->authenticator();
}

bool PeerPort::is_restricted(uint64_t id) const {
  const peer::Authenticator* proofs = authenticator_of(id);
  return proofs == nullptr || proofs->credential() != nullptr;
}

void PeerPort::note_refused_order(uint64_t id) { note_refused(id, "requested a change"); }

void PeerPort::note_refused_forward(uint64_t id, const std::string& pool) {
  note_refused(id, "forwarded a command of pool " + pool);
}

void PeerPort::note_refused(uint64_t id, const std::string& what) {
  const peer::Authenticator* proofs = authenticator_of(id);
  if (proofs == nullptr || proofs->credential() == nullptr) return;
  const PeerLink& link = *links_.find(id);
  refusals_.add("order", link.address(),
                link.connection()->remote().name + " has only the credential " +
                    proofs->credential()->name + " and " + what);
}

void PeerPort::renew_keyring(peer::Keyring keyring) {
  if (timer_.is_closed()) return;
  learns_voter_keys_ = keyring.is_restricted && keyring.voter_keys.empty();
  if (learns_voter_keys_) keyring.voter_keys = local_.keyring.voter_keys;
  local_.keyring = std::move(keyring);
  review_keyring();
}

/// Only one voter is believed, because the voters' files differ while they are reloaded.
void PeerPort::follow_voter_keys(PeerLink& link) {
  if (link.purpose() != Purpose::kVoter || !link.established()) return;
  std::vector<peer::Keyring::VoterKey> keys = link.connection()->take_voter_keys();
  std::vector<peer::Keyring::VoterKey>& trusted = local_.keyring.voter_keys;
  constexpr auto kKey = &peer::Keyring::VoterKey::public_key;
  if (keys.empty() || std::ranges::equal(keys, trusted, {}, kKey, kKey)) return;
  if (trusted.empty()) {
    common::log_warn(
        "no voter_key is set: the key of the first voter is trusted until a restart",
        {{"address", link.address()}, {"voter_key", peer::key_text(keys.front().public_key)}});
  }
  trusted = std::move(keys);
  review_keyring();
}

void PeerPort::review_keyring() {
  drill_links_.identity();  // the drill links have a copy of `local_`
  const base::Instant now = common::monotonic_now();
  for (const uint64_t id : links_.established()) links_.find(id)->on_keyring_changed(now);
  flush();
  finish_event();
}

}  // namespace quorate::member
