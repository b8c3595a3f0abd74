#include "proxy/cli/backup/archive.h"

#define XXH_INLINE_ALL
#include <fmt/format.h>
#include <xxhash.h>

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <random>
#include <sstream>
#include <string>
#include <utility>

#include "consensus/base/assert.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/record_parser.h"
#include "proxy/cli/backup/standard_streams.h"
#include "proxy/cli/backup/value_limit.h"
#include "proxy/cli/output_form.h"
#include "proxy/common/json_fields.h"

namespace quorate::backup {

namespace {

constexpr std::string_view kArchiveName = "quorate-backup";
constexpr int kPlainFormat = 1;
constexpr int kRawFormat = 2;
constexpr int kRawHashesFormat = 3;
constexpr size_t kFrameHeadBytes = 8;
constexpr size_t kDigestBytes = 32;
constexpr size_t kPieceBytes = size_t{128} << 10;

int format_for(const Label& label) {
  if (!label.policies) return kPlainFormat;
  return label.policies->compress_hashes ? kRawHashesFormat : kRawFormat;
}

std::string skippable_frame(std::string_view content) {
  std::string frame;
  for (const size_t number : {size_t{ZSTD_MAGIC_SKIPPABLE_START}, content.size()}) {
    for (int shift = 0; shift < 32; shift += 8) frame += static_cast<char>(number >> shift);
  }
  return frame.append(content);
}

size_t zstd_result(size_t result, const std::string& name) {
  if (ZSTD_isError(result) != 0) throw Error(name + ": " + ZSTD_getErrorName(result));
  return result;
}

void visit_saved_keys(ArchiveReader& archive, const RetryPolicy& retry_policy,
                      const std::function<void(uint32_t database, const std::string& key)>& visit) {
  Input input = archive.commands();
  if (archive.label().protocol == "memcached") {
    for (; !input.at_end(); retry_policy.check()) visit(0, parse_item(input).key);
    return;
  }
  for (RecordParser parser(input); const auto record = parser.next(); retry_policy.check()) {
    visit(parser.database(), record->key);
  }
}

}  // namespace

Checksum::Checksum() : state_(EVP_MD_CTX_new(), EVP_MD_CTX_free) {
  ASSERT(state_ != nullptr && EVP_DigestInit_ex(state_.get(), EVP_sha256(), nullptr) == 1);
}

void Checksum::add(std::string_view bytes) {
  ASSERT(EVP_DigestUpdate(state_.get(), bytes.data(), bytes.size()) == 1);
}

std::string Checksum::frame() {
  std::array<unsigned char, kDigestBytes> digest{};
  ASSERT(EVP_DigestFinal_ex(state_.get(), digest.data(), nullptr) == 1);
  return skippable_frame(std::string(digest.begin(), digest.end()));
}

ArchiveWriter::ArchiveWriter(const std::string& path, const Label& label,
                             const RetryPolicy& retry_policy)
    : retry_policy_(retry_policy),
      zstd_(ZSTD_createCCtx(), ZSTD_freeCCtx),
      buffer_(kPieceBytes, '\0') {
  ASSERT(zstd_ != nullptr);
  if (path != cli::kStandardStream) file_.emplace(path, File::Mode::kNew);
  zstd_result(ZSTD_CCtx_setParameter(zstd_.get(), ZSTD_c_checksumFlag, 1), "zstd");
  std::string lines = fmt::format("{} {} {} {} {}\n", kArchiveName, format_for(label),
                                  label.protocol, label.pool, label.began_ms);
  if (label.policies) lines += common::write_json(*label.policies) + "\n";
  put(skippable_frame(lines));
}

std::string ArchiveWriter::finish() {
  compress({}, ZSTD_e_end);
  write(checksum_.frame());
  if (file_) return file_->sync();
  sync_standard_output();
  return {};
}

void ArchiveWriter::compress(std::string_view bytes, ZSTD_EndDirective directive) {
  ZSTD_inBuffer in{bytes.data(), bytes.size(), 0};
  for (bool is_done = false; !is_done;) {
    ZSTD_outBuffer out{buffer_.data(), buffer_.size(), 0};
    const size_t held =
        zstd_result(ZSTD_compressStream2(zstd_.get(), &out, &in, directive), "zstd");
    put({buffer_.data(), out.pos});
    is_done = directive == ZSTD_e_end ? held == 0 : in.pos == in.size;
  }
}

void ArchiveWriter::put(std::string_view bytes) {
  checksum_.add(bytes);
  write(bytes);
}

void ArchiveWriter::write(std::string_view bytes) {
  file_ ? file_->append(bytes) : write_standard_output(bytes, retry_policy_);
  size_ += bytes.size();
}

ArchiveReader::ArchiveReader(const std::string& path, const RetryPolicy& retry_policy)
    : name_(path == cli::kStandardStream ? "standard input" : path),
      file_(path == cli::kStandardStream ? File(scratch_path(), File::Mode::kScratch)
                                         : File(path, File::Mode::kRead)),
      zstd_(ZSTD_createDCtx(), ZSTD_freeDCtx) {
  constexpr size_t kLongestLabel = size_t{1} << 20;
  ASSERT(zstd_ != nullptr);
  if (path == cli::kStandardStream) copy_standard_input(file_, retry_policy);
  std::istringstream words(file_.read(kFrameHeadBytes, kLongestLabel));
  std::string name;
  int format = 0;
  words >> name >> format >> label_.protocol >> label_.pool >> label_.began_ms;
  if (name != kArchiveName) throw Error(name_ + " is not a backup of quorate");
  const uint64_t end = file_.size() - std::min(file_.size(), kFrameHeadBytes + kDigestBytes);
  Checksum checksum;
  for (uint64_t offset = 0; offset < end; offset += kPieceBytes) {
    retry_policy.check();
    checksum.add(file_.read(offset, std::min<uint64_t>(kPieceBytes, end - offset)));
  }
  checksum_ = checksum.frame();
  if (file_.read(end, kPieceBytes) != checksum_) {
    throw Error(name_ + " is truncated or damaged: its checksum is wrong");
  }
  if (std::string line; (format == kRawFormat || format == kRawHashesFormat) &&
                        std::getline(words >> std::ws, line)) {
    auto policies = common::read_json<admin::PoliciesReply>(line);
    if (policies) label_.policies = std::move(policies).value();
  }
  if ((format != kPlainFormat && !label_.policies) ||
      (label_.protocol != "redis" && label_.protocol != "memcached")) {
    throw Error(name_ + " needs a newer release of quorate");
  }
}

Input ArchiveReader::commands() {
  ZSTD_DCtx_reset(zstd_.get(), ZSTD_reset_session_only);
  offset_ = 0;
  unread_ = {};
  Input input([this](std::string& out) { return decompress(out); }, max_value_bytes());
  if (!label_.policies) return input;
  if (label_.protocol == "memcached" ? input.line() != "QUORATE RAW"
                                     : input.command(2) != Words{"QUORATE", "RAW"}) {
    throw Error(name_ + " does not begin with QUORATE RAW");
  }
  return input;
}

bool ArchiveReader::decompress(std::string& out) {
  const size_t before = out.size();
  out.resize(before + kPieceBytes);
  ZSTD_outBuffer room{out.data() + before, kPieceBytes, 0};
  while (room.pos == 0) {
    if (unread_.pos == unread_.size) {
      // The file ends with a skippable frame, so all output has come when all input is taken.
      piece_ = file_.read(offset_, kPieceBytes);
      if (piece_.empty() && is_inside_frame_) throw Error(name_ + " is truncated");
      if (piece_.empty()) break;
      offset_ += piece_.size();
      unread_ = {piece_.data(), piece_.size(), 0};
    }
    is_inside_frame_ = zstd_result(ZSTD_decompressStream(zstd_.get(), &room, &unread_), name_) != 0;
  }
  out.resize(before + room.pos);
  return room.pos != 0;
}

std::vector<bool> find_repeated_keys(ArchiveReader& archive, const RetryPolicy& retry_policy) {
  constexpr size_t kKeysPerPass = 1'000'000;
  constexpr size_t kMaxPasses = 8;
  std::vector<bool> repeated;
  visit_saved_keys(archive, retry_policy,
                   [&](uint32_t, const std::string&) { repeated.push_back(false); });
  const size_t passes = std::min(repeated.size() / kKeysPerPass + 1, kMaxPasses);
  const uint64_t seed = std::random_device()();  // clients choose the keys
  for (size_t pass = 0; pass < passes; ++pass) {
    std::deque<std::pair<std::pair<uint64_t, uint64_t>, size_t>> positions;  // by the key's hash
    size_t position = 0;
    visit_saved_keys(archive, retry_policy, [&](uint32_t database, const std::string& key) {
      const std::string name = std::to_string(database) + " " + key;
      const XXH128_hash_t hash = XXH3_128bits_withSeed(name.data(), name.size(), seed);
      if (hash.low64 % passes == pass) positions.push_back({{hash.low64, hash.high64}, position});
      ++position;
    });
    if (position != repeated.size()) throw Error("the file has changed meanwhile");
    std::sort(positions.begin(), positions.end());
    for (size_t i = 1; i < positions.size(); ++i) {
      repeated[positions[i - 1].second] = positions[i - 1].first == positions[i].first;
    }
  }
  return repeated;
}

}  // namespace quorate::backup
