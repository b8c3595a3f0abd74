#include "proxy/quorum/suspects.h"

#include <algorithm>

namespace quorate::quorum {

Suspects::Verdict Suspects::note_rumour(uint16_t slot, cluster::BackendSerial backend,
                                        base::Term term, base::Instant now) {
  const Rumour heard{backend, term, now, now, false};
  const auto [known, is_new] = rumours_.try_emplace(slot, heard);
  Rumour& rumour = known->second;
  Verdict verdict;
  verdict.is_new = is_new;
  if (rumour.backend == backend) {
    rumour.term = term;
    rumour.last_seen = now;
    verdict.is_suspect = rumour.is_denied && now - rumour.first_seen >= kConfirmation;
    return verdict;
  }
  if (now - rumour.last_seen < kConfirmation) verdict.confirmed = std::min(rumour.term, term);
  rumour = heard;
  return verdict;
}

void Suspects::note_denial(uint16_t slot, cluster::BackendSerial backend) {
  const auto known = rumours_.find(slot);
  if (known == rumours_.end()) return;
  if (known->second.backend == backend) {
    rumours_.erase(known);
  } else {
    known->second.is_denied = true;
  }
}

void Suspects::accuse(const ServerDamage& damage, base::Instant now) {
  accusations_[damage.backend] = {damage, now};
}

std::vector<ServerDamage> Suspects::damage(base::Instant now) const {
  std::vector<ServerDamage> all;
  for (const auto& [backend, accusation] : accusations_) {
    if (now - accusation.at < kMemory) all.push_back(accusation.damage);
  }
  return all;
}

void Suspects::adopt(const cluster::ReplicaTable& before, const cluster::ReplicaTable& after) {
  const auto is_gone = [&](cluster::BackendSerial serial) {
    const cluster::ReplicaBackend* was = before.find_backend(serial);
    const cluster::ReplicaBackend* is = after.find_backend(serial);
    return was == nullptr || is == nullptr || was->incarnation != is->incarnation;
  };
  std::erase_if(accusations_, [&](const auto& one) { return is_gone(one.first); });
  std::erase_if(rumours_, [&](const auto& one) {
    return is_gone(one.second.backend) ||
           before.slot(one.first).configuration != after.slot(one.first).configuration;
  });
}

}  // namespace quorate::quorum
