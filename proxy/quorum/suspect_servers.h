// SuspectServers: one worker's evidence of damaged servers in a pool. Pure.
//
//   an unconfirmed term   would stop this proxy from owning a slot. It is true if this proxy's
//                         table is old, false if the server is damaged. A second server decides.
//   damage                is an answer that no correct server can give. The operator is told.
//
// The class holds at most one unconfirmed term per slot and two damages per server. See
// reply_validator.h.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <vector>

#include "consensus/base/time.h"
#include "proxy/quorum/output.h"

namespace quorate::quorum {

class SuspectServers {
 public:
  /// A second server confirms a term within this time, or the term is suspect.
  static constexpr base::Duration kConfirmation = std::chrono::milliseconds(1500);
  /// Damage that does not recur is forgotten after this time, which exceeds the pause between
  /// sweeps.
  static constexpr base::Duration kMemory = std::chrono::minutes(10);
  /// The same for damage in the keys of a drill.
  static constexpr base::Duration kMemoryOfDrill = std::chrono::seconds(2);

  struct Verdict {
    std::optional<base::Term> confirmed;  ///< the lower of the terms that two servers have reported
    bool is_new = false;                  ///< the slot had no unconfirmed term before
    /// only this server has reported the term for kConfirmation
    bool is_suspect = false;
  };
  Verdict note_unconfirmed(uint16_t slot, cluster::BackendSerial backend, base::Term term,
                           base::Instant now);
  /// Records that a server has shown the expected fence, which contradicts an unconfirmed term.
  void note_denial(uint16_t slot, cluster::BackendSerial backend);

  /// Records the damage. Damage without a key does not replace remembered damage with a key,
  /// because the operator needs the key.
  void report_damage(const ServerDamage& damage, base::Instant now);
  /// Returns the remembered damage, ascending by server. Damage in the keys of a drill is a second
  /// entry, so a drill does not hide real damage.
  std::vector<ServerDamage> damage(base::Instant now) const;

  /// Forgets servers that were emptied, removed or cleared by an operator, and the unconfirmed
  /// terms of slots with a new configuration.
  void adopt(const cluster::ReplicaTable& before, const cluster::ReplicaTable& after);

 private:
  struct UnconfirmedTerm {
    cluster::BackendSerial backend{};
    base::Term term;
    base::Instant first_seen{};
    base::Instant last_seen{};
    bool is_denied = false;  // another server has contradicted the term since first_seen
  };

  std::map<uint16_t, UnconfirmedTerm> unconfirmed_terms_;
  std::map<std::pair<cluster::BackendSerial, bool>, ServerDamage> damage_entries_;  // is_of_drill()
};

}  // namespace quorate::quorum
