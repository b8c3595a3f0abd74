// Stream: a connected TCP or unix socket on a libuv loop. A channel's unsent bytes are gathered and
// written once per turn of the loop. libuv polls for writability only if the socket does not take
// all bytes. The stream is plain, or has TLS (tls_layer.h); its user sees and counts plain bytes.
//
// Bytes are read into one buffer per worker (ReadBuffer), behind the channel's carried-over bytes.
//
// The loop owns the Stream, which is freed only in libuv's close callback. The stream's user may be
// destroyed earlier, even inside its own callback: after close() the listener is not called.
#pragma once

#include <uv.h>

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "backends/link/injected_fault.h"
#include "backends/tls/choice.h"
#include "consensus/base/error.h"
#include "consensus/base/limits.h"

namespace quorate::tls {
class Records;
}

namespace quorate::io {

class FaultLayer;
class TlsLayer;

/// A worker's buffer for all reads: [space for carried-over bytes | bytes read].
class ReadBuffer {
 public:
  ReadBuffer() : bytes_(std::make_unique_for_overwrite<char[]>(kCarry + kRead + kSpare)) {}
  char* read_begin() { return bytes_.get() + kCarry; }
  /// Returns a second buffer, for the encrypted bytes of TLS streams.
  ReadBuffer& for_records() {
    if (records_ == nullptr) records_ = std::make_unique<ReadBuffer>();
    return *records_;
  }
  static constexpr size_t kCarry = limits::kReadBytes;
  static constexpr size_t kRead = limits::kBulkReadBytes;
  static constexpr size_t kSpare =
      20 * limits::kKiB;  ///< for a record that began in an earlier read

 private:
  std::unique_ptr<char[]> bytes_;
  std::unique_ptr<ReadBuffer> records_;
};

class Stream {
 public:
  /// Receives a stream's events. Only libuv's callbacks call the listener, and deliver(). No other
  /// method of the stream does.
  class Listener {
   public:
    virtual ~Listener() = default;
    /// Ends connect_tcp() or connect_pipe().
    virtual void on_connected(Stream& /*stream*/, int /*status*/) {}
    /// The listener may put carried-over bytes in front of `bytes`, the buffer's read_begin().
    virtual void on_read(Stream& stream, const char* bytes, size_t count) = 0;
    /// `status` is UV_EOF or an error. why_ended() has the words for it.
    virtual void on_end(Stream& stream, int status) = 0;
    /// Reports that the `count` bytes given to start_write() were written. `count` is 0 if
    /// only bytes that try_write() had taken were left.
    virtual void on_written(Stream& stream, size_t count) = 0;
  };

  static Stream* tcp(uv_loop_t* loop, Listener& listener, ReadBuffer& buffer);
  static Stream* pipe(uv_loop_t* loop, Listener& listener, ReadBuffer& buffer);

  Stream(const Stream&) = delete;
  Stream& operator=(const Stream&) = delete;

  uv_stream_t* handle() { return &handle_.stream; }
  void set_listener(Listener& listener);
  bool is_tcp() const { return handle_.stream.type == UV_TCP; }

  /// Returns -1 if the stream has no socket.
  int descriptor() const;
  /// Returns the peer's numeric address, or `unknown` for a unix socket or a peer that has gone.
  std::string peer_ip(const char* unknown = "") const;

  /// Explains the status of on_end(). A failure of TLS has the kind kTls.
  base::Error why_ended(int status) const;

  int connect_tcp(const sockaddr* address);
  void connect_pipe(const std::string& path);
  /// Turns Nagle's algorithm off. Starts keep-alive after `keepalive_seconds` of silence, unless 0.
  void tune(unsigned keepalive_seconds);
  /// Limits the unsent bytes in the kernel, so that an urgent message does not wait behind
  /// megabytes.
  void limit_unsent(int bytes);

  /// Starts or stops reading; idempotent.
  void want_reading(bool wanted);
  /// Uses larger reads while a large value arrives.
  void read_in_bulk(bool wanted) { reads_in_bulk_ = wanted; }

  /// Returns true while libuv holds bytes to write. try_write() must then wait for on_written(),
  /// and close() would drop the bytes. With TLS, these may be bytes that try_write() has taken.
  bool is_writing() const { return write_ != nullptr; }
  /// Returns the number of bytes that the socket took, possibly 0, or a negative error. Bypasses
  /// libuv, whose write path costs a tenth of a request's instructions.
  ssize_t try_write(const uv_buf_t* buffers, unsigned count);
  /// Hands bytes to libuv, which writes them when the socket has room. Without `copy`, the bytes
  /// must stay valid until on_written() or close().
  int start_write(const uv_buf_t* buffers, unsigned count, bool copy);

  /// Puts TLS on the stream, after a handshake or from another process. REQUIRES: not reading.
  void secure(std::unique_ptr<tls::Records> records, tls::Party party);
  /// Handles bytes that arrived with the end of the handshake. Does nothing after close().
  void deliver(std::string_view bytes);
  /// Returns what another process needs to go on with this socket, for tls::Records::restore(). It
  /// is empty for a plain stream. REQUIRES: not is_writing(); only close() follows.
  std::string hand_over();

  /// Makes the connected stream show a drill's fault (fault_layer.h), or ends the fault with kNone.
  /// Without a fault, reads and writes cost nothing more.
  void inject(const link::InjectedFault& fault);

  /// Returns true if close() should wait, because a TLS peer has not received much of what was
  /// written. Its close_notify would meet a closed socket, and the reset would drop the rest.
  bool is_delivering() const;
  /// Makes close() reset the connection, which drops unsent bytes and skips TIME_WAIT.
  void reset_at_close();
  /// Closes the socket and stops all calls to the listener. The stream frees itself.
  void close();

  void* owner = nullptr;  ///< for the listener's use

 private:
  friend class Handshaker;
  friend class FaultLayer;
  friend class FaultInjector;
  friend class TlsLayer;

  struct Write {
    uv_write_t request;
    Stream* stream;
    size_t size;
    std::unique_ptr<char[]> copied;
  };

  Stream(Listener& listener, ReadBuffer& buffer);
  ~Stream();
  static ssize_t send(int socket, const uv_buf_t* buffers, unsigned count);
  ssize_t try_write_slow_path(const uv_buf_t* buffers, unsigned count);
  /// These two write below TLS.
  ssize_t try_write_below(const uv_buf_t* buffers, unsigned count);
  int start_write_below(const uv_buf_t* buffers, unsigned count, bool copy);
  /// Gives write_ to libuv, or frees write_ after an error.
  int submit_write(const uv_buf_t* buffers, unsigned count);
  void apply_reading();
  static void on_alloc(uv_handle_t* handle, size_t suggested, uv_buf_t* buffer);
  static void on_small_alloc(uv_handle_t* handle, size_t suggested, uv_buf_t* buffer);
  static void on_read(uv_stream_t* handle, ssize_t count, const uv_buf_t* buffer);
  static void on_connect(uv_connect_t* request, int status);
  static void on_write(uv_write_t* request, int status);
  static Stream& of(uv_handle_t* handle) { return *static_cast<Stream*>(handle->data); }

  union {
    uv_stream_t stream;
    uv_tcp_t tcp;
    uv_pipe_t pipe;
  } handle_;
  Listener* listener_;  // nullptr once closed; with TLS, the layer
  ReadBuffer* buffer_;
  std::unique_ptr<TlsLayer> tls_;
  Write* write_ = nullptr;
  FaultLayer* fault_layer_ = nullptr;  // frees itself
  int descriptor_ = -1;                // cached by try_write(), but not with TLS or a FaultLayer
  bool is_watched_ = false;            // by the loop's FaultInjector
  bool reading_ = false;
  bool reads_in_bulk_ = false;
  bool reads_little_ = false;  // during a handshake, whose input has to be kept
};

}  // namespace quorate::io
