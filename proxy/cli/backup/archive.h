// The file of a backup. It has three zstd frames (RFC 8878), and `zstd -d` prints only the second:
//
//   skippable    a line: "quorate-backup 1 PROTOCOL POOL BEGAN_MS". Format 2 holds stored
//                values, and has a second line: the pool's key policies, in JSON. Format 3 is the
//                same with compress_hashes, which release 0.3.0 would restore as stored bytes
//   compressed   the commands, with zstd's checksum
//   skippable    the SHA-256 of all bytes before this frame
#pragma once

#include <openssl/evp.h>
#include <zstd.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/admin/replies.h"
#include "proxy/cli/backup/file.h"
#include "proxy/cli/backup/key_types.h"

namespace quorate::backup {

struct Label {
  std::string protocol;  ///< "redis" or "memcached"
  std::string pool;
  int64_t began_ms = 0;
  /// If set, the values are as the servers store them, and the first command is QUORATE RAW.
  std::optional<admin::PoliciesReply> policies{};
};

class Checksum {
 public:
  Checksum();
  void add(std::string_view bytes);
  /// Returns the last frame of a file. May be called once.
  std::string frame();

 private:
  std::unique_ptr<EVP_MD_CTX, decltype(&EVP_MD_CTX_free)> state_;
};

/// Unless publish() succeeds, the writer leaves no file, and an older file stays as it was.
/// The path "-" is standard output, which no reader accepts before finish().
class ArchiveWriter {
 public:
  /// REQUIRES: `retry_policy` outlives the writer.
  ArchiveWriter(const std::string& path, const Label& label, const RetryPolicy& retry_policy);
  void append(std::string_view commands) { compress(commands, ZSTD_e_continue); }
  /// Completes the file on the disk. Returns its temporary name, or "" for standard output.
  std::string finish();
  /// Gives the finished file its name. REQUIRES: it is not standard output.
  void publish(const std::string& path) { file_->publish(path); }
  uint64_t size() const { return size_; }

 private:
  void compress(std::string_view bytes, ZSTD_EndDirective directive);
  void put(std::string_view bytes);
  void write(std::string_view bytes);

  const RetryPolicy& retry_policy_;
  std::optional<File> file_;  // nullopt for standard output
  uint64_t size_ = 0;
  Checksum checksum_;
  std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> zstd_;
  std::string buffer_;
};

class ArchiveReader {
 public:
  /// Reads the whole file, and throws unless its checksum is right. The path "-" is standard input,
  /// which is copied into a scratch file.
  ArchiveReader(const std::string& path, const RetryPolicy& retry_policy);
  /// Returns the path, or "standard input".
  const std::string& name() const { return name_; }
  const Label& label() const { return label_; }
  /// Returns the last frame.
  const std::string& checksum() const { return checksum_; }
  /// Returns the commands from their start, without QUORATE RAW. An earlier result must not be used
  /// any more.
  Input commands();

 private:
  bool decompress(std::string& out);

  std::string name_;
  File file_;
  Label label_;
  std::string checksum_;
  std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> zstd_;
  uint64_t offset_ = 0;
  std::string piece_;
  ZSTD_inBuffer unread_{};
  bool is_inside_frame_ = false;
};

/// A listing may return a key twice. Returns for each record or item of the file whether a later
/// one has the same key and database. Throws if the file has anything else. Needs 24 MiB, or 3
/// bytes for each key if that is more.
std::vector<bool> find_repeated_keys(ArchiveReader& archive, const RetryPolicy& retry_policy);

}  // namespace quorate::backup
