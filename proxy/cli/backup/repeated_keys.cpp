#include "proxy/cli/backup/repeated_keys.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <random>
#include <string>
#include <utility>

#include "proxy/cli/backup/record_parser.h"

namespace quorate::backup {

namespace {

void visit_saved_keys(ArchiveReader& archive, const RetryPolicy& retry_policy,
                      const std::function<void(uint32_t database, const std::string& key)>& visit) {
  Input input = archive.commands();
  if (archive.label().protocol == "memcached") {
    for (; !input.at_end(); retry_policy.check()) visit(0, parse_item(input).key);
    return;
  }
  for (RecordParser parser(input); const auto record = parser.next(); retry_policy.check()) {
    visit(parser.database(), record->key);
  }
}

}  // namespace

std::vector<bool> find_repeated_keys(ArchiveReader& archive, const RetryPolicy& retry_policy) {
  constexpr size_t kKeysPerPass = 1'000'000;
  constexpr size_t kMaxPasses = 8;
  std::vector<bool> repeated;
  visit_saved_keys(archive, retry_policy,
                   [&](uint32_t, const std::string&) { repeated.push_back(false); });
  const size_t passes = std::min(repeated.size() / kKeysPerPass + 1, kMaxPasses);
  const uint64_t seed = std::random_device()();  // clients choose the keys
  for (size_t pass = 0; pass < passes; ++pass) {
    std::deque<std::pair<std::pair<uint64_t, uint64_t>, size_t>> positions;  // by the key's hash
    size_t position = 0;
    visit_saved_keys(archive, retry_policy, [&](uint32_t database, const std::string& key) {
      const std::string name = std::to_string(database) + " " + key;
      const XXH128_hash_t hash = XXH3_128bits_withSeed(name.data(), name.size(), seed);
      if (hash.low64 % passes == pass) positions.push_back({{hash.low64, hash.high64}, position});
      ++position;
    });
    if (position != repeated.size()) throw Error("the file has changed meanwhile");
    std::sort(positions.begin(), positions.end());
    for (size_t i = 1; i < positions.size(); ++i) {
      repeated[positions[i - 1].second] = positions[i - 1].first == positions[i].first;
    }
  }
  return repeated;
}

}  // namespace quorate::backup
