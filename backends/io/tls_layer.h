// TlsLayer: stands between a Stream's user and its socket after a TLS handshake. It opens what was
// read, and seals what is written. A drill's FaultLayer lies below it.
//
// Sealed bytes cannot be taken back, so their plain bytes count as written. If the socket is full,
// the rest of one batch goes to libuv, and the stream is_writing() until that has left.
#pragma once

#include <sys/uio.h>
#include <uv.h>

#include <cstddef>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "backends/io/stream.h"
#include "backends/tls/choice.h"
#include "backends/tls/records.h"

namespace quorate::io {

class TlsLayer final : public Stream::Listener {
 public:
  TlsLayer(Stream& stream, std::unique_ptr<tls::Records> records, tls::Party party);
  ~TlsLayer() override;

  /// Bounds the unfinished records of this thread's clients, which no user of a stream can see.
  /// Above the bound, the client whose record began first gets an error.
  static void limit_partial_records(size_t bytes);

  void set_user(Stream::Listener& user) { user_ = &user; }
  const tls::Records& records() const { return *records_; }
  /// These replace the functions of the Stream.
  ssize_t try_write(const uv_buf_t* buffers, unsigned count);
  int start_write(const uv_buf_t* buffers, unsigned count, bool copy);
  /// Sends the closing alert, if that needs no waiting.
  void send_close_notify();
  /// Returns the state for another process. Nothing more is sealed here.
  std::string hand_over();

  void on_read(Stream& stream, const char* bytes, size_t count) override;
  void on_end(Stream& stream, int status) override;
  void on_written(Stream& stream, size_t count) override;

 private:
  /// The bytes of the user's start_write().
  struct Backlog {
    std::vector<iovec> pieces;
    std::string copied;
    size_t size = 0;
    size_t sealed = 0;
  };

  size_t send_batch(std::span<const iovec> pieces, size_t skip, bool tries_first);
  void note_end();
  void list_partial(bool is_new);
  void unlist_partial();

  Stream& stream_;
  Stream::Listener* user_;
  ReadBuffer& plain_;  // the stream reads into another buffer
  const std::unique_ptr<tls::Records> records_;
  std::unique_ptr<Backlog> backlog_;
  int write_error_ = 0;  // final: a record is missing, so the later ones would be refused
  const tls::Party party_;
  bool is_listed_ = false;
  std::list<TlsLayer*>::iterator place_;  // among the thread's clients with an unfinished record
};

}  // namespace quorate::io
