// The reasons for which a member gives up its vote and goes on as an observer. They are part of the
// peer protocol: the member refuses its peers with these words.
#pragma once

#include <cstdint>
#include <string_view>

namespace quorate::cluster {

/// The member votes again as soon as its disk takes writes.
inline constexpr std::string_view kDiskFailed = "the disk failed";
inline constexpr std::string_view kDiskIsFull = "the disk failed: it is full";
inline constexpr std::string_view kDiskIsStalled = "the disk failed: it is stalled";
inline constexpr std::string_view kDataDirIsEmpty = "the disk failed: data_dir is empty";
/// The member has forgotten entries, and perhaps votes. It never votes under its id again.
inline constexpr std::string_view kSetBack = "data_dir was set back to an earlier state";
/// Any other reason. Only the member's own status tells it.
inline constexpr std::string_view kStopped = "the member has stopped";

/// Returns true if `text` contains one of the reasons above.
constexpr bool tells_of_stop(std::string_view text) {
  const auto has = [text](std::string_view reason) {
    return text.find(reason) != std::string_view::npos;
  };
  return has(kDiskFailed) || has(kSetBack) || has(kStopped);
}

/// Why a member with an empty data_dir has no id yet. MemberStatus::problem begins with these
/// words.
inline constexpr std::string_view kAwaitsFounders = "a new cluster needs all its founders";
inline constexpr std::string_view kServersAreMarked = "the servers belong to another cluster";
inline constexpr std::string_view kCannotJoin = "this member has no data, and cannot join yet";

/// A member counts its starts in data_dir. The high half of its nonce is this tag plus the count,
/// so the log tells of each start that a data_dir has forgotten. Older releases draw all bits.
inline constexpr uint64_t kStartsTag = uint64_t{0x5354415254} << 24;
inline constexpr uint64_t kMaxStarts = (uint64_t{1} << 24) - 1;

}  // namespace quorate::cluster
