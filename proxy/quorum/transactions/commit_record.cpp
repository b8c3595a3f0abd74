#include "proxy/quorum/transactions/commit_record.h"

#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"

namespace quorate::quorum {

// A record is a sequence of bulk strings. Each is a step, encoded as for a forward.

std::string encode_record(const std::vector<redis::QuorumCommand>& steps) {
  constexpr size_t kHeadBytes = 96;  // about what a step needs besides its arguments
  size_t bytes = 0;
  for (const redis::QuorumCommand& step : steps) bytes += kHeadBytes + step.size();
  std::string record;
  record.reserve(bytes);
  std::string encoded;
  for (const redis::QuorumCommand& step : steps) {
    encoded.clear();
    step.encode(encoded);
    wire::append_bulk(record, encoded);
  }
  return record;
}

std::optional<std::vector<redis::QuorumCommand>> decode_record(std::string_view bytes) {
  std::vector<redis::QuorumCommand> steps;
  wire::RespCursor cursor(bytes);
  do {
    wire::RespElement element;
    if (steps.size() == redis::kMaxKeys || !cursor.read(element) || !element.is_bulk()) {
      return std::nullopt;
    }
    redis::QuorumCommand& step = steps.emplace_back();
    const bool is_valid = step.decode(element.text) && step.step().ends_lock() &&
                          step.step().transaction == steps.front().step().transaction;
    if (!is_valid) return std::nullopt;
  } while (!cursor.at_end());
  return steps;
}

}  // namespace quorate::quorum
