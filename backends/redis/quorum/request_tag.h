// What a key's meta holds so that a sender can recognize its write after the owner's death
// (proxy/quorum/ownership/in_doubt_writes.h). No tag has a '|', which the scripts search for.
//
//   a forwarded write   "R" id, and its recorded reply
//   a commit group      "G" base, "R" id first count for each forward, "/", and the replies
//
// `id` is the sender's request id, in 8 characters. `first` and `count` name the forward's members,
// in 2 each. `base` is the version of the value before the group, or empty if that is not known.
// Each member that has run has a reply: its size, ",", and the recorded reply, which may be empty.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "consensus/base/version.h"

namespace quorate::redis {

/// The bound of the recorded replies of a commit group together. scripts/run.lua has it, too.
inline constexpr size_t kMaxRecordedReplies = 4096;

/// Appends the tag for the low 48 bits of the id.
void append_request_tag(uint64_t request_id, std::string& out);
/// Returns acceptor::Meta::reply without its tags, if it has any.
std::string_view without_request_tag(std::string_view recorded);

void begin_group_tags(const std::optional<base::Version>& base, std::string& out);
void append_group_tag(uint64_t request_id, uint32_t first, uint32_t count, std::string& out);
void end_group_tags(std::string& out);
/// Appends the recorded reply of a group's next member, which may be empty.
void append_recorded_reply(std::string_view recorded, std::string& out);
/// Returns the next recorded reply of a group and removes it, or nullopt at the end or on bad
/// input.
std::optional<std::string_view> take_recorded_reply(std::string_view& replies);

inline bool is_group_record(std::string_view recorded) { return recorded.starts_with('G'); }

/// What the record of a commit group tells about one request.
struct GroupRecord {
  /// The version of the value before the group. It is set only if the group has no tag of the
  /// request.
  std::optional<base::Version> base;
  bool has_run = false;      ///< at least the request's first member has run
  std::string_view replies;  ///< of its members that have run; see take_recorded_reply()
};
/// The bytes come from a server. Malformed ones tell nothing. REQUIRES: is_group_record(recorded).
GroupRecord find_in_group_record(std::string_view recorded, uint64_t request_id);

}  // namespace quorate::redis
