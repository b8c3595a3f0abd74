#include "proxy/quorum/transactions/key_lines.h"

#include <algorithm>

namespace quorate::quorum {

bool KeyLines::join(Member member, std::span<const uint64_t> keys) {
  uint32_t behind = 0;
  for (const uint64_t key : keys) {
    std::vector<Member>& line = lines_[key];
    if (!line.empty()) ++behind;
    line.push_back(member);
  }
  if (behind != 0) behind_[member] = behind;
  return behind == 0;
}

std::vector<KeyLines::Member> KeyLines::leave(Member member, std::span<const uint64_t> keys) {
  std::vector<Member> first;
  behind_.erase(member);
  for (const uint64_t key : keys) {
    std::vector<Member>& line = lines_.at(key);
    const bool was_first = line.front() == member;
    line.erase(std::ranges::find(line, member));
    if (line.empty()) {
      lines_.erase(key);
    } else if (was_first && --behind_.at(line.front()) == 0) {
      behind_.erase(line.front());
      first.push_back(line.front());
    }
  }
  return first;
}

}  // namespace quorate::quorum
