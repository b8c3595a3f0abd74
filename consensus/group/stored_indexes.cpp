#include "consensus/group/stored_indexes.h"

#include <algorithm>
#include <functional>

namespace quorate::group {

void StoredIndexes::add(const Stored& stored) {
  std::vector<Stored>& runs = runs_[stored.member];
  if (const auto run = std::ranges::find(runs, stored.life, &Stored::life); run != runs.end()) {
    run->index = std::max(run->index, stored.index);
  } else {
    runs.push_back(stored);
  }
  std::ranges::sort(runs, std::greater(), &Stored::index);
  if (runs.size() > 2) runs.pop_back();
}

void StoredIndexes::keep_only(const raft::Configuration& configuration) {
  std::erase_if(runs_, [&](const auto& one) { return !configuration.contains(one.first); });
}

std::vector<Stored> StoredIndexes::all() const {
  std::vector<Stored> all;
  for (const auto& [id, runs] : runs_) all.insert(all.end(), runs.begin(), runs.end());
  return all;
}

}  // namespace quorate::group
