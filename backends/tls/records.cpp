#include "backends/tls/records.h"

#include <openssl/ssl.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include "consensus/base/release.h"

namespace quorate::tls {

namespace {

/// A shorter piece is copied, and encrypted with its neighbours: a call costs more than the copy.
constexpr size_t kLongPiece = 1024;
/// A new key costs as much as 20 records, so a flood of updates ends the connection.
constexpr uint8_t kMaxUpdatesAtOnce = 64;

/// The bounds of OpenSSL for records in a row that carry no data.
constexpr uint8_t kMaxEmptyRecords = 32;
constexpr uint8_t kMaxWarnings = 4;

constexpr uint8_t kSavedFormat = 1;

void put_header(RecordType type, size_t length, uint8_t* out) {
  const uint8_t header[] = {static_cast<uint8_t>(type), 3, 3, static_cast<uint8_t>(length >> 8),
                            static_cast<uint8_t>(length)};
  std::memcpy(out, header, sizeof header);
}

/// The associated data of TLS 1.2.
std::array<uint8_t, 8 + kHeaderBytes> numbered_header(uint64_t sequence, RecordType type,
                                                      size_t plain_bytes) {
  std::array<uint8_t, 8 + kHeaderBytes> data;
  put_sequence(sequence, data.data());
  put_header(type, plain_bytes, data.data() + 8);
  return data;
}

/// Calls `visit` with each saved field. Both processes run on one machine, with one byte order.
void visit_saved(auto& keys, auto& progress, auto visit) {
  const auto each = [&visit](auto&... fields) { (visit(fields), ...); };
  each(keys.reading.secret, keys.reading.sequence, keys.writing.secret, keys.writing.sequence,
       keys.suite.version, keys.suite.cipher, keys.max_plain_bytes, keys.is_server,
       progress.ticket_left, progress.message, progress.message_size, progress.owes_update,
       progress.has_ended, progress.goodbye);
}

}  // namespace

/// Walks through the pieces of one write.
class Records::Source {
 public:
  Source(const iovec* pieces, size_t skip) : piece_(pieces), used_(skip) {}

  /// Returns 1 to `max` bytes. REQUIRES: some are left.
  std::span<const uint8_t> take(size_t max) {
    for (; used_ >= piece_->iov_len; ++piece_) used_ -= piece_->iov_len;
    const std::span taken(static_cast<const uint8_t*>(piece_->iov_base) + used_,
                          std::min(max, piece_->iov_len - used_));
    used_ += taken.size();
    return taken;
  }

 private:
  const iovec* piece_;
  size_t used_;
};

Records::Records(const Keys& keys)
    : reading_(keys.suite, keys.reading, false),
      writing_(keys.suite, keys.writing, true),
      suite_(keys.suite),
      max_plain_bytes_(keys.max_plain_bytes),
      is_server_(keys.is_server) {}

std::string Records::save() const {
  const Keys keys{reading_.state(), writing_.state(), suite_, max_plain_bytes_, is_server_};
  std::string saved(1, kSavedFormat);
  visit_saved(keys, progress_, [&saved](const auto& field) {
    saved.append(reinterpret_cast<const char*>(&field), sizeof field);
  });
  saved += partial_;
  return saved;
}

std::unique_ptr<Records> Records::restore(std::string_view saved) {
  if (!saved.starts_with(kSavedFormat)) return nullptr;
  Keys keys;
  Progress progress;
  size_t at = 1;
  visit_saved(keys, progress, [&](auto& field) {
    if (at + sizeof field <= saved.size()) std::memcpy(&field, saved.data() + at, sizeof field);
    at += sizeof field;
  });
  if (at > saved.size()) return nullptr;
  const std::string_view partial = saved.substr(at);
  if (keys.suite.version > Version::k13 || keys.suite.cipher > Cipher::kChaCha20 ||
      keys.max_plain_bytes < 512 || keys.max_plain_bytes > kMaxPlainBytes ||
      (progress.message_size >= progress.message.size() && !progress.has_ended) ||
      record_size(partial) <= partial.size()) {
    return nullptr;
  }
  auto records = std::make_unique<Records>(keys);
  records->progress_ = progress;
  records->partial_ = partial;
  if (progress.goodbye != SSL_AD_CLOSE_NOTIFY) {
    records->fail(progress.goodbye, Reason::kBadRecord, "a record was refused before an upgrade");
  }
  return records;
}

// --- sealing ---

Records::Sealed Records::seal(std::span<const iovec> pieces, size_t skip, char* out) {
  size_t total = 0;
  for (const iovec& piece : pieces) total += piece.iov_len;
  const size_t taken = std::min(total - skip, kBatchBytes);
  auto* const begin = reinterpret_cast<uint8_t*>(out);
  uint8_t* end = begin;
  const bool is_worn = writing_.state().sequence >= kRecordsPerKey;
  if ((progress_.owes_update || is_worn) && suite_.version == Version::k13) [[unlikely]] {
    constexpr uint8_t kUpdate[] = {SSL3_MT_KEY_UPDATE, 0, 0, 1, SSL_KEY_UPDATE_NOT_REQUESTED};
    end = seal_message(RecordType::kHandshake, kUpdate, end);
    writing_.update();
    progress_.owes_update = false;
  }
  Source source(pieces.data(), skip);
  // memcached reads a value that spans records only to its end. It overlooks further requests in
  // that record until the next one arrives, so the last byte gets a record of its own.
  const bool was_long = std::exchange(is_long_write_, !is_server_ && total > max_plain_bytes_);
  const size_t apart = (is_long_write_ || was_long) && skip + taken == total ? 1 : 0;
  for (size_t left = taken; left > 0;) {
    const size_t size = std::min<size_t>(left > apart ? left - apart : left, max_plain_bytes_);
    end = seal_record(RecordType::kData, source, size, end);
    left -= size;
  }
  return {taken, static_cast<size_t>(end - begin)};
}

size_t Records::seal_close_notify(char* out) {
  const bool is_warning =
      progress_.goodbye == SSL_AD_CLOSE_NOTIFY || progress_.goodbye == SSL_AD_NO_RENEGOTIATION;
  const uint8_t alert[] = {static_cast<uint8_t>(is_warning ? SSL3_AL_WARNING : SSL3_AL_FATAL),
                           progress_.goodbye};
  auto* const begin = reinterpret_cast<uint8_t*>(out);
  return static_cast<size_t>(seal_message(RecordType::kAlert, alert, begin) - begin);
}

uint8_t* Records::seal_message(RecordType type, std::span<const uint8_t> message, uint8_t* out) {
  const iovec piece{const_cast<uint8_t*>(message.data()), message.size()};
  Source source(&piece, 0);
  return seal_record(type, source, message.size(), out);
}

/// Returns the end of the record.
uint8_t* Records::seal_record(RecordType type, Source& source, size_t size, uint8_t* out) {
  const bool hides_type = suite_.version == Version::k13;
  uint8_t* end = out + kHeaderBytes + suite_.sent_nonce_bytes();
  if (hides_type) {
    put_header(RecordType::kData, size + 1 + kTagBytes, out);
    writing_.begin({out, kHeaderBytes}, nullptr);
  } else {
    const auto data = numbered_header(writing_.state().sequence, type, size);
    put_header(type, suite_.sent_nonce_bytes() + size + kTagBytes, out);
    std::memcpy(out + kHeaderBytes, data.data(), suite_.sent_nonce_bytes());
    writing_.begin(data, nullptr);
  }
  uint8_t* copied = end;  // the bytes from here to `end` are still plain
  while (size > 0) {
    const std::span<const uint8_t> piece = source.take(size);
    if (piece.size() < kLongPiece) {
      std::memcpy(end, piece.data(), piece.size());
    } else {
      writing_.apply(copied, static_cast<size_t>(end - copied), copied);
      writing_.apply(piece.data(), piece.size(), end);
      copied = end + piece.size();
    }
    end += piece.size();
    size -= piece.size();
  }
  if (hides_type) *end++ = static_cast<uint8_t>(type);
  writing_.apply(copied, static_cast<size_t>(end - copied), copied);
  writing_.finish_sealing(end);
  return end + kTagBytes;
}

// --- opening ---

size_t Records::open(std::string_view input, char* out) {
  auto* const plain = reinterpret_cast<uint8_t*>(out);
  size_t opened = 0;
  updates_ = 0;
  while (!progress_.has_ended) {
    const size_t size = record_size(partial_.empty() ? input : std::string_view(partial_));
    if (size == 0) {
      fail(SSL_AD_DECODE_ERROR, Reason::kBadRecord, "a record has an invalid header");
    } else if (partial_.empty() && size <= input.size()) [[likely]] {
      opened += open_record(input.substr(0, size), plain + opened);
      input.remove_prefix(size);
    } else if (size == partial_.size()) {
      opened += open_record(partial_, plain + opened);
      partial_.clear();
    } else if (!input.empty()) {
      const std::string_view part = input.substr(0, size - partial_.size());
      if (size > partial_.capacity()) partial_.reserve(size);
      partial_ += part;
      input.remove_prefix(part.size());
    } else {
      break;
    }
  }
  if (progress_.has_ended) partial_.clear();
  if (partial_.empty() && partial_.capacity() > std::string().capacity()) base::release(partial_);
  return opened;
}

/// Returns the number of bytes of data that are now in `out`.
size_t Records::open_record(std::string_view record, uint8_t* out) {
  const auto* const header = reinterpret_cast<const uint8_t*>(record.data());
  const bool hides_type = suite_.version == Version::k13;
  const size_t start = kHeaderBytes + suite_.sent_nonce_bytes();
  auto type = static_cast<RecordType>(header[0]);
  if (record.size() < start + kTagBytes || header[2] != 3 ||
      (hides_type && type != RecordType::kData)) {
    return fail(SSL_AD_UNEXPECTED_MESSAGE, Reason::kBadRecord, "a record is not encrypted");
  }
  size_t size = record.size() - start - kTagBytes;
  if (size > kMaxPlainBytes + hides_type) {
    return fail(SSL_AD_RECORD_OVERFLOW, Reason::kBadRecord, "a record is too long");
  }
  if (hides_type) {
    reading_.begin({header, kHeaderBytes}, nullptr);
  } else {
    reading_.begin(numbered_header(reading_.state().sequence, type, size),
                   start > kHeaderBytes ? header + kHeaderBytes : nullptr);
  }
  reading_.apply(header + start, size, out);
  if (!reading_.finish_opening(header + start + size)) {
    return fail(SSL_AD_BAD_RECORD_MAC, Reason::kBadRecord,
                "a record was changed, repeated or lost on the way");
  }
  if (hides_type) {
    while (size > 0 && out[size - 1] == 0) --size;  // the padding
    type = static_cast<RecordType>(size > 0 ? out[--size] : 0);
  }
  const bool is_in_message = progress_.message_size != 0 || progress_.ticket_left != 0;
  if (is_in_message && type != RecordType::kHandshake) [[unlikely]] {
    return fail(SSL_AD_UNEXPECTED_MESSAGE, Reason::kProtocol, "a handshake message is incomplete");
  }
  if (type != RecordType::kData || size == 0) [[unlikely]] {
    take_other(type, {out, size});
    return 0;
  }
  since_data_ = {};
  return size;
}

void Records::take_other(RecordType type, std::span<const uint8_t> content) {
  if (type == RecordType::kAlert) {
    take_alert(content);
  } else if (type == RecordType::kHandshake && suite_.version == Version::k12) {
    fail(SSL_AD_NO_RENEGOTIATION, Reason::kProtocol, "the other end wants a renegotiation");
  } else if (type == RecordType::kHandshake && !content.empty()) {
    take_messages(content);
  } else if (type != RecordType::kData) {
    fail(SSL_AD_UNEXPECTED_MESSAGE, Reason::kProtocol, "a record has an unexpected type");
  } else if (++since_data_.empty_records > kMaxEmptyRecords) {
    fail(SSL_AD_UNEXPECTED_MESSAGE, Reason::kProtocol, "too many records in a row are empty");
  }
}

void Records::take_alert(std::span<const uint8_t> content) {
  if (content.size() != 2) {
    fail(SSL_AD_DECODE_ERROR, Reason::kProtocol, "an alert has a wrong size");
    return;
  }
  const bool is_warning = suite_.version == Version::k12 && content[0] == SSL3_AL_WARNING;
  if (content[1] == SSL_AD_CLOSE_NOTIFY) {
    progress_.has_ended = true;
  } else if (content[1] != SSL_AD_USER_CANCELLED && !is_warning) {
    progress_.has_ended = true;
    failure_ = std::make_unique<Failure>(failure_of_alert(content[1]));
  } else if (++since_data_.warnings > kMaxWarnings) {
    fail(SSL_AD_UNEXPECTED_MESSAGE, Reason::kProtocol, "too many records in a row are warnings");
  }
}

/// Follows a KeyUpdate, and skips a server's tickets. A message may span several records.
void Records::take_messages(std::span<const uint8_t> content) {
  auto& message = progress_.message;
  uint8_t& size = progress_.message_size;
  while (!content.empty()) {
    if (progress_.ticket_left > 0) {
      const size_t skipped = std::min<size_t>(progress_.ticket_left, content.size());
      progress_.ticket_left -= static_cast<uint32_t>(skipped);
      content = content.subspan(skipped);
      continue;
    }
    message[size++] = content.front();
    content = content.subspan(1);
    if (size < 4) continue;
    if (message[0] == SSL3_MT_NEWSESSION_TICKET && !is_server_) {
      progress_.ticket_left = static_cast<uint32_t>(message_length(message.data()));
      size = 0;
    } else if (message[0] != SSL3_MT_KEY_UPDATE || message_length(message.data()) != 1) {
      fail(SSL_AD_UNEXPECTED_MESSAGE, Reason::kProtocol, "a handshake message is unexpected");
      return;
    } else if (size == message.size()) {
      if (message[4] > 1 || !content.empty() || ++updates_ > kMaxUpdatesAtOnce) {
        fail(SSL_AD_UNEXPECTED_MESSAGE, Reason::kProtocol, "a KeyUpdate is invalid, or too early");
        return;
      }
      reading_.update();
      progress_.owes_update = progress_.owes_update || message[4] == SSL_KEY_UPDATE_REQUESTED;
      size = 0;
    }
  }
}

void Records::drop_partial() {
  base::release(partial_);
  fail(SSL_AD_INTERNAL_ERROR, Reason::kOverload,
       "too many records are unfinished: the oldest was dropped");
}

size_t Records::fail(uint8_t alert, Reason reason, const char* why) {
  progress_.has_ended = true;
  progress_.goodbye = alert;
  failure_ = std::make_unique<Failure>(Failure{reason, why});
  return 0;
}

}  // namespace quorate::tls
