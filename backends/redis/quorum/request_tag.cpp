#include "backends/redis/quorum/request_tag.h"

#include <algorithm>

#include "backends/redis/quorum/script_effects.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr size_t kTagBytes = 9;
constexpr size_t kGroupTagBytes = kTagBytes + 4;
constexpr char kEndOfTags = '/';  // below the digits of append_digits()

/// Appends the number in base 64, the lowest digit first.
void append_digits(uint64_t number, size_t count, std::string& out) {
  for (; count > 0; --count, number >>= 6) out.push_back(static_cast<char>('0' + (number & 63)));
}

uint32_t two_digits_at(std::string_view text, size_t at) {
  return static_cast<uint32_t>((text[at] - '0') & 63) +
         static_cast<uint32_t>((text[at + 1] - '0') & 63) * 64;
}

/// Removes up to `count` recorded replies, and returns their bytes.
std::string_view take_recorded_replies(std::string_view& replies, uint32_t count) {
  const std::string_view all = replies;
  while (count > 0 && take_recorded_reply(replies)) --count;
  return all.substr(0, all.size() - replies.size());
}

}  // namespace

void append_request_tag(uint64_t request_id, std::string& out) {
  out.push_back('R');
  append_digits(request_id, kTagBytes - 1, out);
}

std::string_view without_request_tag(std::string_view recorded) {
  if (is_group_record(recorded)) {
    base::cut_at(recorded, kEndOfTags);
    return recorded;
  }
  return recorded.substr(recorded.starts_with('R') ? std::min(recorded.size(), kTagBytes) : 0);
}

void begin_group_tags(const std::optional<base::Version>& base, std::string& out) {
  out.push_back('G');
  if (base) out.append(to_string(*base));
}

void append_group_tag(uint64_t request_id, uint32_t first, uint32_t count, std::string& out) {
  append_request_tag(request_id, out);
  append_digits(first, 2, out);
  append_digits(count, 2, out);
}

void end_group_tags(std::string& out) { out.push_back(kEndOfTags); }

void append_recorded_reply(std::string_view recorded, std::string& out) {
  out.append(std::to_string(recorded.size())).append(",").append(recorded);
}

std::optional<std::string_view> take_recorded_reply(std::string_view& replies) {
  const size_t comma = replies.find(',');
  const auto size = base::parse_integer<size_t>(replies.substr(0, comma));
  if (comma == std::string_view::npos || !size || *size >= replies.size() - comma)
    return std::nullopt;
  const std::string_view recorded = replies.substr(comma + 1, *size);
  replies.remove_prefix(comma + 1 + *size);
  return recorded;
}

GroupRecord find_in_group_record(std::string_view recorded, uint64_t request_id) {
  std::string wanted;
  append_request_tag(request_id, wanted);
  const std::string_view head = recorded.substr(1, recorded.find(kEndOfTags) - 1);
  const std::string_view base = head.substr(0, head.find('R'));
  for (auto tags = head.substr(base.size()); !tags.empty(); tags.remove_prefix(kGroupTagBytes)) {
    if (tags.size() < kGroupTagBytes) return {};
    if (!tags.starts_with(wanted)) continue;
    std::string_view replies = effects_of(recorded).reply;
    take_recorded_replies(replies, two_digits_at(tags, kTagBytes));
    replies = take_recorded_replies(replies, two_digits_at(tags, kTagBytes + 2));
    return {.base = std::nullopt, .has_run = !replies.empty(), .replies = replies};
  }
  return {.base = base::parse_version(base), .replies = {}};
}

}  // namespace quorate::redis
