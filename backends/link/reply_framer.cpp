#include "backends/link/reply_framer.h"

namespace quorate::link {

void ReplyFramer::on_connected() {
  reset_scanner();
  scanned_ = 0;
  in_large_ = false;
}

void ReplyFramer::on_closed() {
  scanned_ = 0;
  in_large_ = expects_lines_ = false;
}

ReplyFramer::Scan ReplyFramer::scan(const char* begin, const char* end) {
  switch (flavor_) {
    case Flavor::kResp2:
    case Flavor::kResp3: break;
    case Flavor::kMemcachedText: {
      const auto progress = text_.feed(begin, end);
      return {progress.consumed, progress.done, progress.broken,
              static_cast<size_t>(text_.data_left())};
    }
    case Flavor::kMemcachedBinary: {
      const auto progress = binary_.feed(begin, end);
      return {progress.consumed, progress.done, progress.broken,
              static_cast<size_t>(binary_.body_left())};
    }
  }
  const auto progress = resp_.feed(begin, end);
  return {progress.consumed, progress.done, progress.broken,
          static_cast<size_t>(resp_.bulk_left())};
}

/// A piece of a line may end between CR and LF, so a trailing CR is not consumed.
ReplyFramer::Scan ReplyFramer::scan_line(const char* begin, const char* end) {
  const std::string_view bytes(begin, static_cast<size_t>(end - begin));
  const size_t line_end = bytes.find("\r\n");
  if (line_end != std::string_view::npos) return {line_end + 2, true, false, 0};
  return {bytes.ends_with('\r') ? bytes.size() - 1 : bytes.size(), false, false, 0};
}

void ReplyFramer::reset_scanner() {
  switch (flavor_) {
    case Flavor::kResp2:
    case Flavor::kResp3: return resp_.reset();
    case Flavor::kMemcachedText: return text_.reset();
    case Flavor::kMemcachedBinary: return binary_.reset();
  }
}

size_t ReplyFramer::announced_by(const char* first_line, size_t seen_and_missing) const {
  const bool one_bulk = *first_line == '$' || *first_line == '=' || *first_line == '!';
  return !is_resp(flavor_) || one_bulk ? seen_and_missing : SIZE_MAX;
}

ReadResult ReplyFramer::scan_piece(ReplyPiece& piece, bool as_lines) {
  if (cursor_ == end_) return ReadResult::kMore;
  const Scan progress =
      as_lines ? scan_line(cursor_ + scanned_, end_) : scan(cursor_ + scanned_, end_);
  if (progress.broken) [[unlikely]]
    return ReadResult::kBroken;
  const size_t seen = scanned_ + progress.consumed;
  const bool first = !in_large_;
  if (!progress.done) [[unlikely]] {
    // Wait for the rest of a small reply. Pass a large reply on in pieces.
    const bool large = in_large_ || seen + progress.missing > limits::kReadBytes ||
                       static_cast<size_t>(end_ - cursor_) >= limits::kReadBytes;
    // The first piece of a binary reply must have the key, so that the key can be checked.
    const bool lacks_key = first && flavor_ == Flavor::kMemcachedBinary && seen < limits::kKiB;
    if (!large || seen == 0 || lacks_key) {
      scanned_ = seen;
      return ReadResult::kMore;
    }
    if (first) announced_ = announced_by(cursor_, seen + progress.missing);
  }
  if (first) is_push_ = *cursor_ == '>' && flavor_ == Flavor::kResp3;
  piece = {.bytes = cursor_, .size = seen, .first = first, .last = progress.done};
  cursor_ += seen;
  scanned_ = 0;
  in_large_ = !progress.done;
  if (progress.done) reset_scanner();
  return ReadResult::kPiece;
}

}  // namespace quorate::link
