// Keyring: the secrets that a proxy proves to its peers, and those that it accepts from them. A
// reload replaces it.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "consensus/cluster/observers/observer_credential.h"
#include "proxy/peer/voter_key.h"

namespace quorate::peer {

struct Keyring {
  struct Credential : cluster::ObserverCredential {
    std::vector<std::string> secrets{};
  };
  struct VoterKey {
    Key public_key{};
    Key private_key{};  ///< only a listener has it
  };

  /// The cluster's secrets, or the observer_secret of a restricted dialer. Never empty: a proxy
  /// without a secret has "", and accepts only peers without one.
  std::vector<std::string> secrets{""};
  bool is_restricted = false;
  /// A listener has one for each secret. A restricted dialer demands one of them; without any, it
  /// accepts every key.
  std::vector<VoterKey> voter_keys{};
  std::vector<std::shared_ptr<const Credential>> credentials{};  ///< those that a listener accepts
  std::map<std::string, std::string> mac_keys{};                 ///< by the name of their pool
};

}  // namespace quorate::peer
