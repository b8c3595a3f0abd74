#include "backends/io/tls_layer.h"

#include <sys/socket.h>

#include <utility>

#include "backends/tls/tally.h"
#include "consensus/base/assert.h"

namespace quorate::io {

static_assert(ReadBuffer::kRead >= tls::Records::kSealedBytes);
static_assert(ReadBuffer::kSpare >= tls::kMaxRecordBytes);

namespace {

thread_local std::list<TlsLayer*> with_partial_record;  // the oldest record first
thread_local size_t max_partial_records = SIZE_MAX;

std::span<const iovec> pieces_of(const uv_buf_t* buffers, unsigned count) {
  return {reinterpret_cast<const iovec*>(buffers), count};  // as libuv does
}

size_t size_of(std::span<const iovec> pieces) {
  size_t size = 0;
  for (const iovec& piece : pieces) size += piece.iov_len;
  return size;
}

}  // namespace

TlsLayer::TlsLayer(Stream& stream, std::unique_ptr<tls::Records> records, tls::Party party)
    : stream_(stream),
      user_(std::exchange(stream.listener_, this)),
      plain_(*std::exchange(stream.buffer_, &stream.buffer_->for_records())),
      records_(std::move(records)),
      party_(party) {}

TlsLayer::~TlsLayer() { unlist_partial(); }

// --- writing ---

/// Returns the plain bytes that it has taken, or 0 after an error.
size_t TlsLayer::send_batch(std::span<const iovec> pieces, size_t skip, bool tries_first) {
  // The buffer is free: on_read() opens all that was read before it calls the user.
  char* const out = stream_.buffer_->read_begin();
  const auto [taken, size] = records_->seal(pieces, skip, out);
  uv_buf_t rest{.base = out, .len = size};
  const ssize_t sent = tries_first ? stream_.try_write_below(&rest, 1) : 0;
  if (sent < 0) {
    write_error_ = static_cast<int>(sent);
    return 0;
  }
  rest.base += sent;
  rest.len -= static_cast<size_t>(sent);
  if (rest.len > 0 || !tries_first) write_error_ = stream_.start_write_below(&rest, 1, true);
  return write_error_ == 0 || sent > 0 ? taken : 0;
}

ssize_t TlsLayer::try_write(const uv_buf_t* buffers, unsigned count) {
  const auto pieces = pieces_of(buffers, count);
  const size_t size = size_of(pieces);
  size_t taken = 0;
  while (taken < size && write_error_ == 0 && !stream_.is_writing()) {
    taken += send_batch(pieces, taken, true);
  }
  return taken == 0 ? write_error_ : static_cast<ssize_t>(taken);
}

int TlsLayer::start_write(const uv_buf_t* buffers, unsigned count, bool copy) {
  ASSERT(backlog_ == nullptr);
  if (write_error_ != 0) return write_error_;
  const auto pieces = pieces_of(buffers, count);
  auto backlog = std::make_unique<Backlog>();
  backlog->size = size_of(pieces);
  if (copy) {
    backlog->copied.reserve(backlog->size);
    for (unsigned i = 0; i < count; ++i) backlog->copied.append(buffers[i].base, buffers[i].len);
    backlog->pieces = {{backlog->copied.data(), backlog->size}};
  } else {
    backlog->pieces.assign(pieces.begin(), pieces.end());
  }
  // The first batch goes to libuv, so that on_written() comes from a callback.
  if (!stream_.is_writing()) backlog->sealed = send_batch(backlog->pieces, 0, false);
  if (write_error_ == 0) backlog_ = std::move(backlog);
  return write_error_;
}

void TlsLayer::on_written(Stream& stream, size_t) {
  if (backlog_ == nullptr) return user_->on_written(stream, 0);
  while (backlog_->sealed < backlog_->size && write_error_ == 0 && !stream.is_writing()) {
    backlog_->sealed += send_batch(backlog_->pieces, backlog_->sealed, true);
  }
  if (write_error_ != 0) return on_end(stream, write_error_);
  if (stream.is_writing()) return;
  const size_t size = std::exchange(backlog_, nullptr)->size;
  user_->on_written(stream, size);
}

void TlsLayer::send_close_notify() {
  if (write_error_ != 0 || stream_.is_writing()) return;
  char alert[tls::Records::kCloseNotifyBytes];
  const uv_buf_t buffer{.base = alert, .len = records_->seal_close_notify(alert)};
  stream_.try_write_below(&buffer, 1);
  write_error_ = UV_EPIPE;
  // The other end's close_notify may be unread. Closing would then reset the connection, and drop
  // the replies that the kernel still has.
  if (!records_->has_ended()) ::recv(stream_.descriptor(), alert, sizeof alert, MSG_DONTWAIT);
}

std::string TlsLayer::hand_over() {
  write_error_ = UV_EPIPE;
  return records_->save();
}

// --- reading ---

void TlsLayer::on_read(Stream& stream, const char* bytes, size_t count) {
  const bool had_ended = records_->has_ended();
  const size_t size = records_->open({bytes, count}, plain_.read_begin());
  if (is_listed_ || records_->has_partial()) [[unlikely]]
    list_partial(size > 0);
  if (records_->has_ended()) [[unlikely]] {
    if (!had_ended) note_end();
    if (size == 0) {
      stream.want_reading(false);
      return on_end(stream, UV_EOF);
    }
  }
  if (size > 0) user_->on_read(stream, plain_.read_begin(), size);
}

void TlsLayer::limit_partial_records(size_t bytes) {
  max_partial_records = 1 + bytes / tls::kMaxRecordBytes;
}

void TlsLayer::list_partial(bool is_new) {
  if (party_ != tls::Party::kClient || !records_->has_partial()) return unlist_partial();
  auto& all = with_partial_record;
  if (is_listed_) {
    if (is_new) all.splice(all.end(), all, place_);
    return;
  }
  while (all.size() >= max_partial_records) {
    TlsLayer& oldest = *all.front();
    oldest.unlist_partial();
    oldest.records_->drop_partial();
    oldest.note_end();
  }
  place_ = all.insert(all.end(), this);
  is_listed_ = true;
}

void TlsLayer::unlist_partial() {
  if (std::exchange(is_listed_, false)) with_partial_record.erase(place_);
}

void TlsLayer::note_end() {
  // The data before the end may make the user stop reading. The socket reports the end after that.
  ::shutdown(stream_.descriptor(), SHUT_RD);
  if (records_->failure() == nullptr) return;
  tls::Tally::of_process().add_failure(party_, *records_->failure(), stream_.peer_ip());
}

void TlsLayer::on_end(Stream& stream, int status) {
  if (status != UV_EOF && !stream.is_writing()) {
    backlog_.reset();
    write_error_ = status;
  }
  user_->on_end(stream, records_->failure() != nullptr ? UV_EPROTO : status);
}

}  // namespace quorate::io
