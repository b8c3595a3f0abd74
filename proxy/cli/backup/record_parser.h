// RecordParser: reads the records of a Redis backup. It accepts only the commands that records
// have, each on its record's key, so a file cannot make `quorate restore` send anything else. Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

class RecordParser {
 public:
  explicit RecordParser(Input& input) : input_(input) {}

  /// Returns the next record, or nothing at the end.
  std::optional<Record> next();
  /// Returns the database of the last record.
  uint32_t database() const { return database_; }

 private:
  /// Returns false at the end. Otherwise `ahead_` is the next command.
  bool look_ahead();

  Input& input_;
  Words ahead_;
  uint32_t database_ = 0;
};

}  // namespace quorate::backup
