#include "proxy/quorum/suspect_servers.h"

#include <algorithm>

namespace quorate::quorum {

SuspectServers::Verdict SuspectServers::note_unconfirmed(uint16_t slot,
                                                         cluster::BackendSerial backend,
                                                         base::Term term, base::Instant now) {
  const UnconfirmedTerm heard{backend, term, now, now, false};
  const auto [known, is_new] = unconfirmed_terms_.try_emplace(slot, heard);
  UnconfirmedTerm& unconfirmed = known->second;
  Verdict verdict;
  verdict.is_new = is_new;
  if (unconfirmed.backend == backend) {
    unconfirmed.term = term;
    unconfirmed.last_seen = now;
    verdict.is_suspect = unconfirmed.is_denied && now - unconfirmed.first_seen >= kConfirmation;
    return verdict;
  }
  if (now - unconfirmed.last_seen < kConfirmation)
    verdict.confirmed = std::min(unconfirmed.term, term);
  unconfirmed = heard;
  return verdict;
}

void SuspectServers::note_denial(uint16_t slot, cluster::BackendSerial backend) {
  const auto known = unconfirmed_terms_.find(slot);
  if (known == unconfirmed_terms_.end()) return;
  if (known->second.backend == backend) {
    unconfirmed_terms_.erase(known);
  } else {
    known->second.is_denied = true;
  }
}

void SuspectServers::report_damage(const ServerDamage& damage, base::Instant now) {
  ServerDamage& entry = damage_entries_[{damage.backend, damage.is_of_drill()}];
  if (damage.key.empty() && !entry.key.empty() && now - entry.found_at < kMemory) return;
  entry = damage;
  entry.found_at = now;
}

std::vector<ServerDamage> SuspectServers::damage(base::Instant now) const {
  std::vector<ServerDamage> all;
  for (const auto& [backend, damage_entry] : damage_entries_) {
    const base::Duration memory = damage_entry.is_of_drill() ? kMemoryOfDrill : kMemory;
    if (now - damage_entry.found_at < memory) all.push_back(damage_entry);
  }
  return all;
}

void SuspectServers::adopt(const cluster::ReplicaTable& before,
                           const cluster::ReplicaTable& after) {
  const auto is_gone = [&](cluster::BackendSerial serial) {
    const cluster::ReplicaBackend* was = before.find_backend(serial);
    const cluster::ReplicaBackend* is = after.find_backend(serial);
    return was == nullptr || is == nullptr || was->incarnation != is->incarnation ||
           was->evidence_cleared != is->evidence_cleared;
  };
  std::erase_if(damage_entries_, [&](const auto& one) { return is_gone(one.first.first); });
  std::erase_if(unconfirmed_terms_, [&](const auto& one) {
    return is_gone(one.second.backend) ||
           before.slot(one.first).configuration != after.slot(one.first).configuration;
  });
}

}  // namespace quorate::quorum
