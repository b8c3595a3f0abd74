#include "backends/link/large_reads.h"

#include <algorithm>
#include <functional>

#include "consensus/base/limits.h"

namespace quorate::link {

namespace {

/// Returns the part of a request that is the same each time. An opaque is not.
std::string_view constant_part(Flavor flavor, std::string_view request) {
  constexpr size_t kBinaryHeaderBytes = 24;
  if (flavor == Flavor::kMemcachedBinary)
    return request.substr(std::min(request.size(), kBinaryHeaderBytes));
  if (flavor == Flavor::kMemcachedText && request.starts_with("mg ")) {
    const size_t key_end = request.find(' ', 3);
    const bool wants_value = request.find(" v", key_end) != std::string_view::npos;
    return wants_value ? request.substr(0, key_end) : std::string_view();
  }
  return request;
}

/// Every command to a backend with large reads pays for this, so only the two ends are hashed.
uint64_t hash_of_read(std::string_view read) {
  constexpr size_t kEndBytes = 128;
  const std::hash<std::string_view> hash;
  if (read.size() <= 2 * kEndBytes) return hash(read);
  return hash(read.substr(0, kEndBytes)) * 31 + hash(read.substr(read.size() - kEndBytes)) +
         read.size();
}

uint32_t tag_of_read(uint64_t hash) { return static_cast<uint32_t>(hash >> 32U); }

}  // namespace

size_t LargeReads::reply_size(Flavor flavor, std::string_view request) const {
  if (empty()) return 0;
  const uint64_t hash = hash_of_read(constant_part(flavor, request));
  const Set& set = (*sets_)[hash % kSets];
  const auto found = std::ranges::find(set, tag_of_read(hash), &Entry::tag);
  return found != set.end() ? found->size : 0;
}

void LargeReads::on_reply(Flavor flavor, std::string_view request, size_t size, base::Instant now) {
  const bool is_large = size > limits::kReadBytes;
  const std::string_view read = constant_part(flavor, request);
  if (read.empty() || (empty() && !is_large)) return;
  if (empty()) sets_ = std::make_unique<std::array<Set, kSets>>();
  const uint64_t hash = hash_of_read(read);
  Set& set = (*sets_)[hash % kSets];
  if (const auto old = std::ranges::find(set, tag_of_read(hash), &Entry::tag);
      old != set.end() && old->size != 0) {
    *std::shift_left(old, set.end(), 1) = {};
    --count_;
  }
  if (is_large) {
    if (set.back().size == 0) ++count_;
    std::shift_right(set.begin(), set.end(), 1);
    set.front() = {tag_of_read(hash), static_cast<uint32_t>(std::min<size_t>(size, UINT32_MAX))};
    last_large_ = now;
  }
  if (count_ == 0) sets_.reset();
}

void LargeReads::expire(base::Instant now) {
  if (!empty() && now - last_large_ >= kLifetime) *this = {};
}

}  // namespace quorate::link
