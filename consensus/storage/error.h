// Storage errors. Every error is fatal: the member logs it, stops, and acknowledges nothing more.
// Stopping does not remove data that the member has already acknowledged.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "consensus/base/result.h"

namespace quorate::storage {

enum class ErrorKind : uint8_t {
  /// Synced bytes have changed, so this member's vote cannot be trusted. Remove the member from the
  /// group, and add it again under a new id with an empty disk.
  kCorrupt,
  kVersion,  ///< written in another version of the format
  kFull,     ///< no space, or over quota: make room and start again
  kLocked,   ///< another process has locked the directory
  kInput,    ///< any other failure to read, with the system's error text
  kOutput,   ///< any other failure to write or to sync; nothing written since the last sync is safe
};

struct Error {
  ErrorKind kind{};
  std::string file;
  uint64_t offset = 0;  ///< in the file; kCorrupt only
  std::string what;
};

inline base::Failure<Error> corrupt(const std::string& file, uint64_t offset, std::string what) {
  return base::Failure{Error{ErrorKind::kCorrupt, file, offset, std::move(what)}};
}

/// Returns one line for the log.
std::string to_string(const Error& error);

template <class T>
using Result = base::Result<T, Error>;

struct Done {};
using Status = Result<Done>;

}  // namespace quorate::storage
