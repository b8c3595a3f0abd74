#include "backends/io/stream.h"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "backends/io/fault_injector.h"
#include "backends/io/fault_layer.h"
#include "backends/io/tls_layer.h"
#include "consensus/base/assert.h"

namespace quorate::io {

namespace {

/// The C library's send() spends 40 instructions on thread cancellation, which the proxy never
/// uses. Sanitizers check the bytes only in that function.
[[gnu::always_inline]] inline ssize_t send_one(int socket, const uv_buf_t& buffer) {
  constexpr int kFlags = MSG_NOSIGNAL | MSG_DONTWAIT;
#ifdef QUORATE_SANITIZED
  return ::send(socket, buffer.base, buffer.len, kFlags);
#else
  return ::syscall(SYS_sendto, long{socket}, buffer.base, buffer.len, long{kFlags}, nullptr, 0L);
#endif
}

// Not inlined, because `message` would give every send a check of the stack.
[[gnu::noinline]] ssize_t send_several(int socket, const uv_buf_t* buffers, unsigned count) {
  msghdr message{};
  // uv_buf_t has the layout of iovec; libuv makes the same cast.
  message.msg_iov = reinterpret_cast<iovec*>(const_cast<uv_buf_t*>(buffers));
  message.msg_iovlen = count;
  return ::sendmsg(socket, &message, MSG_NOSIGNAL | MSG_DONTWAIT);
}

[[gnu::always_inline]] inline ssize_t send_now(int socket, const uv_buf_t* buffers,
                                               unsigned count) {
  ssize_t written;
  do {
    written = count == 1 ? send_one(socket, *buffers) : send_several(socket, buffers, count);
  } while (written < 0 && errno == EINTR);
  if (written >= 0) [[likely]]
    return written;
  return errno == EAGAIN || errno == EWOULDBLOCK || errno == ENOBUFS ? 0 : -errno;
}

}  // namespace

Stream::Stream(Listener& listener, ReadBuffer& buffer) : listener_(&listener), buffer_(&buffer) {}

Stream::~Stream() = default;

Stream* Stream::tcp(uv_loop_t* loop, Listener& listener, ReadBuffer& buffer) {
  auto* stream = new Stream(listener, buffer);
  ASSERT(uv_tcp_init(loop, &stream->handle_.tcp) == 0);
  stream->handle_.tcp.data = stream;
  return stream;
}

Stream* Stream::pipe(uv_loop_t* loop, Listener& listener, ReadBuffer& buffer) {
  auto* stream = new Stream(listener, buffer);
  ASSERT(uv_pipe_init(loop, &stream->handle_.pipe, 0) == 0);
  stream->handle_.pipe.data = stream;
  return stream;
}

void Stream::set_listener(Listener& listener) {
  if (tls_ != nullptr) return tls_->set_user(listener);
  listener_ = &listener;
}

int Stream::connect_tcp(const sockaddr* address) {
  auto* connect = new uv_connect_t{};
  const int status = uv_tcp_connect(connect, &handle_.tcp, address, &on_connect);
  if (status != 0) delete connect;
  return status;
}

void Stream::connect_pipe(const std::string& path) {
  uv_pipe_connect(new uv_connect_t{}, &handle_.pipe, path.c_str(), &on_connect);
}

void Stream::on_connect(uv_connect_t* request, int status) {
  const std::unique_ptr<uv_connect_t> connect(request);
  Stream& stream = *static_cast<Stream*>(connect->handle->data);
  if (stream.listener_ != nullptr) stream.listener_->on_connected(stream, status);
}

std::string Stream::peer_ip(const char* unknown) const {
  sockaddr_storage storage{};
  auto* address = reinterpret_cast<sockaddr*>(&storage);
  int size = sizeof storage;
  char text[INET6_ADDRSTRLEN] = {};
  if (!is_tcp() || uv_tcp_getpeername(&handle_.tcp, address, &size) != 0) return unknown;
  return uv_ip_name(address, text, sizeof text) == 0 ? text : unknown;
}

base::Error Stream::why_ended(int status) const {
  const tls::Failure* failure = tls_ != nullptr ? tls_->records().failure() : nullptr;
  if (failure != nullptr) return base::error_of(base::ErrorKind::kTls, {failure->why});
  return {.text = uv_strerror(status)};
}

void Stream::tune(unsigned keepalive_seconds) {
  if (!is_tcp()) return;
  uv_tcp_nodelay(&handle_.tcp, 1);
  if (keepalive_seconds > 0) uv_tcp_keepalive(&handle_.tcp, 1, keepalive_seconds);
}

void Stream::limit_unsent(int bytes) {
  if (is_tcp()) ::setsockopt(descriptor(), IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
}

void Stream::want_reading(bool wanted) {
  if (wanted == reading_) return;
  reading_ = wanted;
  apply_reading();
}

[[gnu::noinline]] void Stream::apply_reading() {
  if (fault_layer_ != nullptr) return fault_layer_->on_reading_changed();
  if (reading_) {
    uv_read_start(&handle_.stream, reads_little_ ? &on_small_alloc : &on_alloc, &on_read);
  } else {
    uv_read_stop(&handle_.stream);
  }
}

void Stream::on_alloc(uv_handle_t* handle, size_t, uv_buf_t* buffer) {
  const Stream& stream = of(handle);
  buffer->base = stream.buffer_->read_begin();
  buffer->len = stream.reads_in_bulk_ ? limits::kBulkReadBytes : limits::kReadBytes;
}

void Stream::on_small_alloc(uv_handle_t* handle, size_t, uv_buf_t* buffer) {
  buffer->base = of(handle).buffer_->read_begin();
  buffer->len = 4 * limits::kKiB;
}

void Stream::on_read(uv_stream_t* handle, ssize_t count, const uv_buf_t* buffer) {
  Stream& stream = of(reinterpret_cast<uv_handle_t*>(handle));
  if (count > 0) [[likely]] {
    stream.listener_->on_read(stream, buffer->base, static_cast<size_t>(count));
  } else if (count < 0) {
    stream.want_reading(false);
    stream.listener_->on_end(stream, static_cast<int>(count));
  }
}

int Stream::descriptor() const {
  uv_os_fd_t socket = -1;
  return uv_fileno(reinterpret_cast<const uv_handle_t*>(&handle_), &socket) == 0 ? socket : -1;
}

ssize_t Stream::send(int socket, const uv_buf_t* buffers, unsigned count) {
  return send_now(socket, buffers, count);
}

ssize_t Stream::try_write(const uv_buf_t* buffers, unsigned count) {
  if (descriptor_ < 0) [[unlikely]]
    return try_write_slow_path(buffers, count);
  ASSERT(write_ == nullptr);
  return send_now(descriptor_, buffers, count);
}

[[gnu::noinline]] ssize_t Stream::try_write_slow_path(const uv_buf_t* buffers, unsigned count) {
  if (tls_ != nullptr) return tls_->try_write(buffers, count);
  if (fault_layer_ == nullptr) descriptor_ = descriptor();
  return try_write_below(buffers, count);
}

ssize_t Stream::try_write_below(const uv_buf_t* buffers, unsigned count) {
  ASSERT(write_ == nullptr);
  if (fault_layer_ != nullptr) return fault_layer_->try_write(buffers, count);
  const int socket = descriptor();
  return socket < 0 ? ssize_t{UV_EBADF} : send(socket, buffers, count);
}

int Stream::start_write(const uv_buf_t* buffers, unsigned count, bool copy) {
  if (tls_ != nullptr) return tls_->start_write(buffers, count, copy);
  return start_write_below(buffers, count, copy);
}

int Stream::start_write_below(const uv_buf_t* buffers, unsigned count, bool copy) {
  ASSERT(write_ == nullptr);
  auto* write = new Write{.request = {}, .stream = this, .size = 0, .copied = nullptr};
  write->request.data = write;
  for (unsigned i = 0; i < count; ++i) write->size += buffers[i].len;
  uv_buf_t copied;
  if (copy) {
    write->copied = std::make_unique_for_overwrite<char[]>(write->size);
    size_t at = 0;
    for (unsigned i = 0; i < count; ++i) {
      std::memcpy(write->copied.get() + at, buffers[i].base, buffers[i].len);
      at += buffers[i].len;
    }
    copied = uv_buf_init(write->copied.get(), static_cast<unsigned>(write->size));
    buffers = &copied;
    count = 1;
  }
  write_ = write;
  if (fault_layer_ != nullptr && fault_layer_->postpones_write(buffers, count)) return 0;
  return submit_write(buffers, count);
}

int Stream::submit_write(const uv_buf_t* buffers, unsigned count) {
  const int status = uv_write(&write_->request, &handle_.stream, buffers, count, &on_write);
  if (status != 0) delete std::exchange(write_, nullptr);
  return status;
}

void Stream::on_write(uv_write_t* request, int status) {
  const std::unique_ptr<Write> write(static_cast<Write*>(request->data));
  Stream& stream = *write->stream;
  stream.write_ = nullptr;
  if (stream.listener_ == nullptr) return;
  if (status != 0) {
    stream.listener_->on_end(stream, status);
  } else {
    stream.listener_->on_written(stream, write->size);
  }
}

void Stream::secure(std::unique_ptr<tls::Records> records, tls::Party party) {
  ASSERT(tls_ == nullptr && !reading_);
  tls_ = std::make_unique<TlsLayer>(*this, std::move(records), party);
  descriptor_ = -1;
}

void Stream::deliver(std::string_view bytes) {
  if (listener_ == nullptr || bytes.empty()) return;
  ASSERT(bytes.size() <= ReadBuffer::kRead);
  std::memcpy(buffer_->read_begin(), bytes.data(), bytes.size());
  listener_->on_read(*this, buffer_->read_begin(), bytes.size());
}

std::string Stream::hand_over() {
  ASSERT(!is_writing());
  return tls_ != nullptr ? tls_->hand_over() : std::string();
}

void Stream::inject(const link::InjectedFault& fault) {
  if (fault_layer_ == nullptr) {
    if (!fault || listener_ == nullptr) return;
    fault_layer_ = new FaultLayer(*this);
    descriptor_ = -1;
  }
  fault_layer_->set_fault(fault);
}

bool Stream::is_delivering() const {
  // A short reply must not wait for a delayed ACK.
  constexpr int kShortReplyBytes = 4096;
  if (tls_ == nullptr || !is_tcp()) return false;
  const int socket = descriptor();
  tcp_info info{};
  socklen_t size = sizeof info;
  int unsent = 0;
  int unacknowledged = 0;
  return ::ioctl(socket, SIOCOUTQ, &unacknowledged) == 0 && unacknowledged > 0 &&
         ::ioctl(socket, SIOCOUTQNSD, &unsent) == 0 &&
         (unsent > 0 || unacknowledged > kShortReplyBytes) &&
         ::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) == 0 &&
         info.tcpi_state != TCP_CLOSE;
}

void Stream::reset_at_close() {
  const linger abort{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(descriptor(), SOL_SOCKET, SO_LINGER, &abort, sizeof abort);
}

void Stream::close() {
  if (listener_ == nullptr) return;
  if (tls_ != nullptr && fault_layer_ == nullptr) tls_->send_close_notify();
  if (fault_layer_ != nullptr) fault_layer_->leave();
  if (is_watched_) FaultInjector::of(handle_.stream.loop)->forget(*this);
  listener_ = nullptr;
  reading_ = false;
  owner = nullptr;
  uv_close(reinterpret_cast<uv_handle_t*>(&handle_),
           [](uv_handle_t* handle) { delete &of(handle); });
}

}  // namespace quorate::io
