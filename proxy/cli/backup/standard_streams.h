// The file "-" of a backup and a restore. A signal also ends a wait for a pipe. Errors throw an
// Error.
#pragma once

#include <string>
#include <string_view>

#include "proxy/cli/backup/file.h"
#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

/// Returns a path for File::Mode::kScratch, if no other file names a folder. The path is in
/// $TMPDIR, or else in the first writable folder of /var/tmp, /tmp and /dev/shm.
std::string scratch_path();

/// Appends all of standard input to `file`.
void copy_standard_input(File& file, const RetryPolicy& retry_policy);

void write_standard_output(std::string_view bytes, const RetryPolicy& retry_policy);
/// Makes the output durable, if it is a file. Some file systems report a full disk only then.
void sync_standard_output();

}  // namespace quorate::backup
