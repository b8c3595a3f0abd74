// A real io::Stream with TLS on a small socket. The input is a script of steps of two bytes: both
// ends write, the wire carries any number of bytes, the user pauses, the stream moves to "another
// process", and an attacker changes a bit or forges a record.
//
// Each end must get exactly the other's bytes; after an attack, a prefix of them. A byte may arrive
// only if the stream has told its user that the byte was taken.
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/io/stream.h"
#include "backends/tls/records.h"
#include "consensus/base/assert.h"
#include "tests/unit/backends/tls/forger.h"

namespace {

using namespace quorate;

constexpr size_t kTextBytes = 512 * 1024;

/// The bytes that each end sends.
std::string_view text(size_t from, size_t size) {
  static const std::string all = [] {
    std::string made(kTextBytes, '\0');
    for (size_t i = 0; i < made.size(); ++i) made[i] = static_cast<char>(i % 251);
    return made;
  }();
  return std::string_view(all).substr(from, size);
}

size_t size_from(uint8_t byte) { return (size_t{1} << byte / 16) * (16 + byte % 16) / 8 - 1; }

class World final : io::Stream::Listener {
 public:
  explicit World(tls::Suite suite) : other_(tls::test_keys(suite, false)) {
    ASSERT(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, sockets_) == 0);
    const int small = 8192;
    ::setsockopt(sockets_[0], SOL_SOCKET, SO_SNDBUF, &small, sizeof small);
    open(std::make_unique<tls::Records>(tls::test_keys(suite, true)));
  }
  ~World() override {
    stream_->close();
    uv_run(uv_default_loop(), UV_RUN_NOWAIT);
    ::close(sockets_[0]);
    ::close(sockets_[1]);
  }

  void step(uint8_t what, uint8_t amount) {
    const size_t size = size_from(amount);
    switch (what % 8) {
      case 0: return other_writes(size);
      case 1: return carry_to_stream(size);
      case 2: return user_writes(size, what);
      case 3: return carry_to_other(size);
      case 4: return set_reading(amount % 2 == 0);
      case 5: return move_stream();
      case 6: pauses_ = amount % 2 == 0; return;
      default:
        if (what != 255 || wire_.empty()) return;
        wire_[size % wire_.size()] ^= static_cast<char>(1 << amount % 8);
        changes_ += 1;
    }
  }

  void finish() {
    wire_.append(scratch(), other_.seal_close_notify(scratch()));
    for (int turn = 0; end_ == 0 || (end_ == UV_EOF && given_ > other_got_); ++turn) {
      ASSERT(turn < 10000);
      set_reading(true);
      carry_to_stream(wire_.size());
      if (wire_.empty() && changes_ > 0) ::shutdown(sockets_[1], SHUT_WR);
      carry_to_other(kTextBytes);
    }
    ASSERT(changes_ > 0 || (end_ == UV_EOF && user_got_ == other_sent_));
  }

 private:
  static char* scratch() {
    static std::vector<char> bytes(2 * kTextBytes);
    return bytes.data();
  }

  void open(std::unique_ptr<tls::Records> records) {
    static io::ReadBuffer buffer;
    stream_ = io::Stream::pipe(uv_default_loop(), *this, buffer);
    ASSERT(uv_pipe_open(reinterpret_cast<uv_pipe_t*>(stream_->handle()), ::dup(sockets_[0])) == 0);
    stream_->secure(std::move(records), tls::Party::kClient);
    set_reading(true);
  }

  void move_stream() {
    if (stream_->is_writing() || end_ != 0) return;
    const std::string saved = stream_->hand_over();
    stream_->close();
    open(tls::Records::restore(saved));
  }

  void set_reading(bool wanted) {
    is_reading_ = wanted && end_ == 0;
    stream_->want_reading(is_reading_);
  }

  void other_writes(size_t size) {
    const std::string_view bytes = text(other_sent_, size);
    const iovec piece{const_cast<char*>(bytes.data()), bytes.size()};
    const auto sealed = other_.seal({&piece, 1}, 0, scratch());
    other_sent_ += sealed.taken;
    wire_.append(scratch(), sealed.size);
  }

  void carry_to_stream(size_t size) {
    const ssize_t sent =
        ::send(sockets_[1], wire_.data(), std::min(size, wire_.size()), MSG_NOSIGNAL);
    wire_.erase(0, static_cast<size_t>(std::max<ssize_t>(sent, 0)));
    uv_run(uv_default_loop(), UV_RUN_NOWAIT);
  }

  void user_writes(size_t size, uint8_t how) {
    if (started_ > 0 || end_ != 0) return;
    std::string_view bytes = text(given_, size);
    const auto buffer_of = [](std::string_view piece) {
      return uv_buf_t{const_cast<char*>(piece.data()), piece.size()};
    };
    if ((how & 8) == 0) {
      const size_t cut = bytes.size() * (how / 32) / 7;
      const uv_buf_t pieces[] = {buffer_of(bytes.substr(0, cut)), buffer_of(bytes.substr(cut))};
      const ssize_t taken = stream_->try_write(pieces, 2);
      ASSERT(taken >= 0);
      given_ += static_cast<size_t>(taken);
      bytes.remove_prefix(static_cast<size_t>(taken));
      if (how / 32 % 2 == 0) return;  // a link may drop the requests that were not taken
    }
    if (bytes.empty()) return;
    const uv_buf_t rest = buffer_of(bytes);
    ASSERT(stream_->start_write(&rest, 1, (how & 16) != 0) == 0 && stream_->is_writing());
    given_ += started_ = bytes.size();
  }

  void carry_to_other(size_t size) {
    static std::vector<char> bytes(kTextBytes);
    const ssize_t count = ::recv(sockets_[1], bytes.data(), std::min(size, bytes.size()), 0);
    const size_t opened =
        other_.open({bytes.data(), static_cast<size_t>(std::max<ssize_t>(count, 0))}, scratch());
    ASSERT(!other_.has_ended() && text(other_got_, opened) == std::string_view(scratch(), opened));
    other_got_ += opened;
    ASSERT(other_got_ <= given_);
    uv_run(uv_default_loop(), UV_RUN_NOWAIT);
  }

  void on_connected(io::Stream&, int) override {}
  void on_read(io::Stream&, const char* bytes, size_t count) override {
    ASSERT(is_reading_ && count > 0 && text(user_got_, count) == std::string_view(bytes, count));
    user_got_ += count;
    ASSERT(user_got_ <= other_sent_);
    if (pauses_) set_reading(false);
  }
  void on_end(io::Stream&, int status) override {
    ASSERT(is_reading_ && end_ == 0);
    end_ = status;
  }
  void on_written(io::Stream& stream, size_t count) override {
    ASSERT(!stream.is_writing() && count == std::exchange(started_, 0));
  }

  int sockets_[2] = {};
  io::Stream* stream_ = nullptr;
  tls::Records other_;
  std::string wire_;  // on the way to the stream
  size_t other_sent_ = 0;
  size_t other_got_ = 0;
  size_t user_got_ = 0;
  size_t given_ = 0;    // the user's bytes that count as sent
  size_t started_ = 0;  // those of an unfinished start_write()
  int changes_ = 0;
  int end_ = 0;
  bool is_reading_ = false;
  bool pauses_ = false;
};

/// Each line of the input is the content of a valid record. The cuts must not change the result.
void forge_records(std::string_view input, bool is_server) {
  tls::Forger forger(tls::test_keys({}, !is_server));
  std::string wire;
  for (size_t at = 0, end = 0; at < input.size(); at = end + 1) {
    end = std::min(input.find('\n', at), input.size());
    wire += forger.record(input.substr(at, std::min<size_t>(end - at, 1000)));
  }
  const auto read_in = [&](size_t piece) {
    tls::Records records(tls::test_keys({}, is_server));
    std::vector<char> out(piece + tls::kMaxRecordBytes);
    std::string plain;
    for (size_t at = 0; at < wire.size(); at += piece) {
      plain.append(out.data(), records.open(std::string_view(wire).substr(at, piece), out.data()));
    }
    return std::pair(plain, records.has_ended());
  };
  ASSERT(read_in(wire.size()) == read_in(7));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  if (data[0] % 8 >= 6) {
    forge_records({reinterpret_cast<const char*>(data) + 1, size - 1}, data[0] % 2 == 0);
    return 0;
  }
  World world({static_cast<tls::Version>(data[0] % 2), static_cast<tls::Cipher>(data[0] % 8 / 2)});
  for (size_t at = 1; at + 1 < std::min<size_t>(size, 400); at += 2) {
    world.step(data[at], data[at + 1]);
  }
  world.finish();
  return 0;
}
