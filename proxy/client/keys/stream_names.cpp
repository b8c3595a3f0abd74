#include "proxy/client/keys/stream_names.h"

namespace quorate::keys {

namespace {

constexpr size_t kBytesPerName = 80;  // what the set needs besides the name

}  // namespace

void StreamNames::add(uint32_t database, const std::string& key) {
  if (is_complete() && names_.emplace(database, key).second) bytes_ += key.size() + kBytesPerName;
  if (!is_complete()) names_.clear();
}

void StreamNames::remove(uint32_t database, const std::string& key) {
  if (!names_.empty() && names_.erase({database, key}) != 0) bytes_ -= key.size() + kBytesPerName;
}

std::vector<std::pair<uint32_t, Words>> StreamNames::pages() const {
  constexpr size_t kNamesPerPage = 500;
  std::vector<std::pair<uint32_t, Words>> all;
  for (const auto& [database, key] : names_) {
    if (all.empty() || all.back().first != database || all.back().second.size() == kNamesPerPage) {
      all.emplace_back(database, Words{});
    }
    all.back().second.push_back(key);
  }
  return all;
}

}  // namespace quorate::keys
