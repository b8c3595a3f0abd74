#include "proxy/redis/common/unchanged_keys.h"

#include <chrono>

namespace quorate::redis {

namespace {

/// The replicas report no expiry, so each key is read again after this time.
constexpr base::Duration kUnchangedFor = std::chrono::seconds(30);
constexpr base::Duration kForgottenAfter = kUnchangedFor + std::chrono::seconds(5);
/// A busy key changes before the search for its notifiers has paid.
constexpr base::Duration kBetweenSearches = std::chrono::milliseconds(200);
constexpr size_t kUnchangedKeysOfPool = 8192;

/// Returns nullptr if the key has no entry.
auto* entry_in(auto& pools, uint32_t pool, std::string_view key) {
  decltype(&pools.begin()->second.begin()->second) found = nullptr;
  if (const auto keys = pools.find(pool); keys != pools.end()) {
    if (const auto entry = keys->second.find(key); entry != keys->second.end())
      found = &entry->second;
  }
  return found;
}

}  // namespace

std::optional<UnchangedKeys::State> UnchangedKeys::find(uint32_t pool, std::string_view key,
                                                        base::Instant now) const {
  const Entry* entry = entry_in(pools_, pool, key);
  if (entry == nullptr || entry->stage != Stage::kConfirmed ||
      now >= entry->state.read_at + kUnchangedFor) {
    return std::nullopt;
  }
  return entry->state;
}

bool UnchangedKeys::may_begin(uint32_t pool, std::string_view key, base::Instant now) const {
  const Entry* entry = entry_in(pools_, pool, key);
  if (entry == nullptr)
    return !pools_.contains(pool) || pools_.at(pool).size() < kUnchangedKeysOfPool;
  // An open search ends with the timeouts of its links. A slow one must not be replaced forever.
  const bool has_changed = entry->stage == Stage::kChanged;
  return now >= entry->state.read_at + (has_changed ? kBetweenSearches : kUnchangedFor);
}

void UnchangedKeys::begin(uint32_t pool, std::string_view key, State state) {
  pools_[pool][std::string(key)] = {.state = state};
}

void UnchangedKeys::confirm(uint32_t pool, std::string_view key, base::Instant read_at) {
  Entry* entry = entry_in(pools_, pool, key);
  if (entry != nullptr && entry->stage == Stage::kBegun && entry->state.read_at == read_at)
    entry->stage = Stage::kConfirmed;
}

void UnchangedKeys::invalidate(uint32_t pool, std::string_view key) {
  if (Entry* entry = entry_in(pools_, pool, key)) entry->stage = Stage::kChanged;
}

bool UnchangedKeys::forget_old(uint32_t pool, base::Instant now) {
  Entries& entries = pools_[pool];
  std::erase_if(entries, [now](const auto& one) {
    return now >= one.second.state.read_at + kForgottenAfter;
  });
  return !entries.empty();
}

}  // namespace quorate::redis
