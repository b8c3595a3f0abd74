#include "consensus/storage/segment.h"

#include <algorithm>
#include <charconv>
#include <cstring>

#include "consensus/base/bytes.h"
#include "consensus/raft/crc32c.h"
#include "consensus/raft/mutation.h"

namespace quorate::storage {
namespace {

using base::ByteReader;
using base::Failure;
using base::mutated;
using base::put;
using raft::crc32c;
using raft::Mutation;

constexpr std::string_view kSegmentMagic = "QUORATE\n";
constexpr std::string_view kSegmentPrefix = "log-";
constexpr size_t kNumberDigits = 16;

/// Returns the seed of a record's checksum, made from its position, so that zeros are no record.
uint32_t place_checksum(uint64_t number, uint64_t offset) {
  std::string place;
  put(place, number);
  put(place, offset);
  return crc32c(place);
}

/// Returns the record at `offset`, or nullopt if no valid record starts there.
std::optional<Record> read_record(uint64_t number, std::string_view bytes, uint64_t offset) {
  if (offset + kRecordHeaderBytes > bytes.size()) return std::nullopt;
  ByteReader in(bytes.substr(offset));
  const auto crc = in.get<uint32_t>();
  const auto length = in.get<uint32_t>();
  Record record;
  record.offset = offset;
  record.durable_before = in.get<uint64_t>();
  record.term = in.get<uint64_t>();
  record.index = in.get<uint64_t>();
  record.kind = static_cast<RecordKind>(in.get<uint8_t>());
  const std::string_view zeros = in.take(3);
  const bool known = record.kind >= RecordKind::kHardState && record.kind <= RecordKind::kSynced;
  if (!known || zeros != std::string_view("\0\0\0", 3)) return std::nullopt;
  if (record.durable_before > offset || length > in.left()) return std::nullopt;
  record.payload = in.take(length);
  const std::string_view covered = bytes.substr(offset + 4, kRecordHeaderBytes - 4 + length);
  const bool good = crc32c(covered, place_checksum(number, offset)) == crc;
  if (!good && !mutated(Mutation::kSkipChecksum)) return std::nullopt;
  return record;
}

/// Returns the header, nullopt if the header is invalid, or an error if it has another version.
Result<std::optional<SegmentHeader>> read_header(uint64_t number, std::string_view bytes) {
  using Header = std::optional<SegmentHeader>;
  if (bytes.size() < kSegmentHeaderBytes) return Header();
  const std::string_view covered = bytes.substr(0, kSegmentHeaderBytes - 4);
  ByteReader in(bytes.substr(0, kSegmentHeaderBytes));
  if (in.take(kSegmentMagic.size()) != kSegmentMagic) return Header();
  const auto version = in.get<uint32_t>();
  if (version == 0) return Header();  // a torn write leaves zeros
  if (version != kFormatVersion) return other_version(segment_name(number), version);
  SegmentHeader header;
  header.number = in.get<uint64_t>();
  header.previous = in.get<uint64_t>();
  header.previous_end = in.get<uint64_t>();
  header.last_index = in.get<uint64_t>();
  if (in.get<uint32_t>() != crc32c(covered) || header.number != number) return Header();
  return Header(header);
}

}  // namespace

void encode(const SegmentHeader& header, std::string& out) {
  const size_t begin = out.size();
  out += kSegmentMagic;
  put(out, kFormatVersion);
  put(out, header.number);
  put(out, header.previous);
  put(out, header.previous_end);
  put(out, header.last_index);
  put(out, crc32c(std::string_view(out).substr(begin)));
}

void encode(const Record& record, uint64_t number, std::string& out) {
  const size_t begin = out.size();
  put<uint32_t>(out, 0);
  put(out, static_cast<uint32_t>(record.payload.size()));
  put(out, record.durable_before);
  put(out, record.term);
  put(out, record.index);
  put(out, static_cast<uint8_t>(record.kind));
  out.append(3, '\0');
  out += record.payload;
  const std::string_view covered = std::string_view(out).substr(begin + 4);
  const uint32_t crc = crc32c(covered, place_checksum(number, record.offset));
  std::memcpy(out.data() + begin, &crc, sizeof crc);
}

std::string numbered_name(std::string_view prefix, uint64_t number) {
  char digits[kNumberDigits];
  const auto end = std::to_chars(digits, digits + kNumberDigits, number, 16).ptr;
  const std::string_view text(digits, static_cast<size_t>(end - digits));
  return std::string(prefix) + std::string(kNumberDigits - text.size(), '0').append(text);
}

std::optional<uint64_t> number_in_name(std::string_view prefix, std::string_view name) {
  if (!name.starts_with(prefix)) return std::nullopt;
  const std::string_view digits = name.substr(prefix.size());
  uint64_t number = 0;
  const char* end = digits.data() + digits.size();
  const auto [stop, error] = std::from_chars(digits.data(), end, number, 16);
  if (error != std::errc{} || stop != end || numbered_name(prefix, number) != name)
    return std::nullopt;
  return number;
}

Failure<Error> other_version(const std::string& file, uint32_t version) {
  return Failure{Error{ErrorKind::kVersion, file, 0,
                       "format version " + std::to_string(version) + "; this program reads " +
                           std::to_string(kFormatVersion)}};
}

std::string segment_name(uint64_t number) { return numbered_name(kSegmentPrefix, number); }

std::optional<uint64_t> segment_number(std::string_view name) {
  return number_in_name(kSegmentPrefix, name);
}

Result<Segment> read_segment(uint64_t number, std::string_view bytes, uint64_t limit) {
  Segment segment;
  segment.number = number;
  segment.size = bytes.size();
  auto header = read_header(number, bytes);
  if (!header) return Failure{header.error()};
  segment.header = header.value();
  if (segment.header) {
    segment.end = kSegmentHeaderBytes;
    while (segment.end < limit) {
      const auto record = read_record(number, bytes, segment.end);
      if (!record) break;
      segment.durable_end = std::max(segment.durable_end, record->durable_before);
      segment.end += kRecordHeaderBytes + record->payload.size();
      segment.records.push_back(*record);
    }
  }
  // Records after an invalid record are not used, but may prove that it was once synced.
  for (uint64_t offset = segment.end + 1; offset < std::min<uint64_t>(limit, bytes.size());
       ++offset) {
    const auto record = read_record(number, bytes, offset);
    if (record) segment.durable_end = std::max(segment.durable_end, record->durable_before);
  }
  return segment;
}

}  // namespace quorate::storage
