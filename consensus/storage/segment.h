// The format of segments, the files of the log. All numbers are little-endian.
//
//   segment  := header record*                          named log-<number, 16 hex digits>
//   header   := "QUORATE\n" version:4 number:8 previous:8 previous_end:8 last_index:8 crc:4
//   record   := crc:4 length:4 durable_before:8 term:8 index:8 kind:1 0:3 payload:length
//
// A segment continues the segment `previous` (0 for none), in which only the bytes before
// `previous_end` count. The log then ended at `last_index`. A checksum (CRC-32C) covers the rest of
// its record and the record's position, so stale and misplaced records are rejected.
//
// `durable_before` distinguishes a torn write from corruption: when a record was written, its
// segment was synced up to that offset. Invalid bytes below a later record's `durable_before` were
// once valid and may have been acknowledged. That is corruption, and the disk must not be used.
// Other invalid bytes come from an interrupted write and were never acknowledged. A `synced` record
// follows every sync only to provide this proof. (The idea is from Alagappan et al.,
// "Protocol-Aware Recovery for Consensus-Based Storage", FAST 2018.)
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "consensus/storage/error.h"

namespace quorate::storage {

inline constexpr uint32_t kFormatVersion = 2;
inline constexpr size_t kSegmentHeaderBytes = 48;
inline constexpr size_t kRecordHeaderBytes = 36;

struct SegmentHeader {
  uint64_t number = 0;
  uint64_t previous = 0;
  uint64_t previous_end = 0;
  uint64_t last_index = 0;
};

enum class RecordKind : uint8_t {
  kHardState = 1,  ///< term; payload: has_vote:1 candidate:8
  kEntry = 2,      ///< term, index; payload: the encoded entry. Replaces the log from `index` on
  kReset = 3,      ///< term, index: the log begins again after a snapshot that ends there
  kSynced = 4,     ///< nothing but durable_before
};

struct Record {
  RecordKind kind{};
  uint64_t term = 0;
  uint64_t index = 0;
  uint64_t durable_before = 0;
  uint64_t offset = 0;  ///< the start of the record in its segment
  std::string_view payload;
};

/// Appends to `out`.
void encode(const SegmentHeader& header, std::string& out);
/// Appends to `out`. `record.offset` must be the record's position in segment `number`.
void encode(const Record& record, uint64_t number, std::string& out);

/// The names and versions of snapshots follow the same rules as those of segments.
std::string numbered_name(std::string_view prefix, uint64_t number);
std::optional<uint64_t> number_in_name(std::string_view prefix, std::string_view name);
base::Failure<Error> other_version(const std::string& file, uint32_t version);

std::string segment_name(uint64_t number);
/// Returns the number in a segment's file name, or nullopt for any other name.
std::optional<uint64_t> segment_number(std::string_view name);

/// The readable part of a segment.
struct Segment {
  uint64_t number = 0;
  std::optional<SegmentHeader> header;  ///< nullopt if invalid
  std::vector<Record> records;          ///< up to the first invalid record; views into the file
  uint64_t end = 0;                     ///< the end of the valid bytes
  uint64_t size = 0;                    ///< the size of the file
  uint64_t durable_end = 0;  ///< the highest durable_before of any valid record, even after `end`
};

/// Parses the whole file `bytes`, ignoring records that begin at or after `limit`. Returns an error
/// only for a header of another version, not for invalid bytes.
Result<Segment> read_segment(uint64_t number, std::string_view bytes, uint64_t limit = UINT64_MAX);

}  // namespace quorate::storage
