#include "backends/io/fault_layer.h"

#include <doctest/doctest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <memory>
#include <string>
#include <thread>

#include "proxy/client/blocking_client.h"
#include "proxy/common/clock.h"
#include "tests/unit/proxy/cli/real_server.h"

namespace quorate::worker {

using namespace std::chrono_literals;

namespace {

using FaultKind = link::InjectedFault::Kind;

/// A stream, and the socket at its other end.
struct FaultyPair final : io::Stream::Listener {
  uv_loop_t loop{};
  io::ReadBuffer buffer;
  io::Stream* stream = nullptr;
  int other = -1;
  std::string got;    // by the stream's user
  std::string heard;  // by the other end
  size_t written = 0;
  int end = 0;

  FaultyPair() {
    int ends[2];
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    other = ends[1];
    uv_loop_init(&loop);
    stream = io::Stream::pipe(&loop, *this, buffer);
    uv_pipe_open(reinterpret_cast<uv_pipe_t*>(stream->handle()), ends[0]);
    stream->want_reading(true);
  }
  ~FaultyPair() override {
    close();
    ::close(other);
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&loop) == 0);
  }

  void on_connected(io::Stream&, int) override {}
  void on_read(io::Stream&, const char* bytes, size_t count) override { got.append(bytes, count); }
  void on_written(io::Stream&, size_t count) override { written += count; }
  void on_end(io::Stream&, int status) override {
    end = status;
    close();
  }

  void close() {
    if (stream != nullptr) stream->close();
    stream = nullptr;
  }
  /// Returns the number of bytes that the stream took at once. The rest goes to start_write().
  size_t write(std::string bytes) {
    uv_buf_t rest = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
    const auto taken = static_cast<size_t>(stream->try_write(&rest, 1));
    rest = uv_buf_init(bytes.data() + taken, static_cast<unsigned>(bytes.size() - taken));
    if (rest.len != 0) REQUIRE(stream->start_write(&rest, 1, true) == 0);
    return taken;
  }
  size_t say(std::string_view bytes) const {
    return static_cast<size_t>(std::max<ssize_t>(::write(other, bytes.data(), bytes.size()), 0));
  }
  void turn(int times = 1) {
    for (char part[65536]; times > 0; --times) {
      uv_run(&loop, UV_RUN_NOWAIT);
      const ssize_t count = ::read(other, part, sizeof part);
      if (count > 0) heard.append(part, static_cast<size_t>(count));
    }
  }
  template <class Condition>
  void run_until(Condition is_met) {
    const base::Instant deadline = common::monotonic_now() + 60s;
    for (turn(); !is_met() && common::monotonic_now() < deadline; turn())
      std::this_thread::sleep_for(1ms);
    REQUIRE(is_met());
  }
};

std::string numbered_text(size_t size) {
  std::string text;
  for (int number = 0; text.size() < size; ++number) text += std::to_string(number) + " ";
  return text;
}

}  // namespace

TEST_CASE("a frozen stream takes a bounded number of bytes, and passes all on at the thaw") {
  FaultyPair pair;
  pair.stream->inject({.kind = FaultKind::kFrozen});
  const std::string text = numbered_text(3 * limits::kMiB);
  const size_t taken = pair.write(text);
  pair.say("reply");
  pair.turn(20);
  CHECK(taken == limits::kMiB);
  CHECK((pair.heard.empty() && pair.got.empty() && pair.stream->is_writing()));
  pair.stream->inject({});
  pair.run_until([&] { return pair.heard.size() == text.size() && !pair.stream->is_writing(); });
  CHECK((pair.heard == text));
  CHECK(pair.written == text.size() - taken);
  pair.say(" and more");
  pair.run_until([&] { return pair.got == "reply and more"; });
}

TEST_CASE("the bytes of a stream that is closed before the thaw never arrive") {
  FaultyPair pair;
  pair.stream->inject({.kind = FaultKind::kFrozen});
  pair.write(numbered_text(2 * limits::kMiB));
  pair.close();
  pair.turn(5);
  CHECK(pair.heard.empty());
}

TEST_CASE("a slow stream delivers late and in order, the end last") {
  FaultyPair pair;
  pair.stream->inject({.kind = FaultKind::kSlow, .delay = 40ms});
  const base::Instant began = common::monotonic_now();
  const std::string text = numbered_text(200);
  for (const char& letter : text) {
    pair.say({&letter, 1});
    pair.turn();
    if (!pair.got.empty()) REQUIRE(common::monotonic_now() - began >= 30ms);
  }
  ::shutdown(pair.other, SHUT_WR);
  pair.run_until([&] { return pair.end == UV_EOF; });
  CHECK(common::monotonic_now() - began >= 30ms);
  CHECK(pair.got == text);
}

TEST_CASE("a slow stream stops reading at its bound, and the fault's end ends the delay") {
  FaultyPair pair;
  pair.stream->inject({.kind = FaultKind::kSlow, .delay = 1h});
  const std::string text = numbered_text(4 * limits::kMiB);
  size_t said = 0;
  for (int i = 0; i < 200; ++i, pair.turn()) said += pair.say(std::string_view(text).substr(said));
  CHECK(said < 2 * limits::kMiB);
  pair.stream->want_reading(false);
  pair.stream->inject({});
  pair.turn(5);
  CHECK(pair.got.empty());
  pair.stream->want_reading(true);
  pair.run_until([&] {
    said += pair.say(std::string_view(text).substr(said));
    return pair.got.size() == text.size();
  });
  CHECK((pair.got == text));
}

TEST_CASE("a dead stream is reset even if the fault ends at once, and passes nothing on") {
  FaultyPair pair;
  pair.stream->inject({.kind = FaultKind::kDead});
  pair.stream->inject({});
  pair.write("request");
  pair.say("reply");
  pair.run_until([&] { return pair.end == UV_ECONNRESET; });
  CHECK((pair.heard.empty() && pair.got.empty()));
}

TEST_CASE("a flaky stream loses a write with its connection") {
  FaultyPair pair;
  pair.stream->inject({.kind = FaultKind::kFlaky, .failing = 0});
  pair.write("first");
  pair.stream->inject({.kind = FaultKind::kFlaky, .failing = 1});
  pair.write("second");
  pair.run_until([&] { return pair.end == UV_ECONNRESET; });
  CHECK(pair.heard == "first");
}

TEST_CASE("a blocking connection shows each fault of its server") {
  cli::testing::TemporaryFolder folder;
  const cli::testing::RealServer redis = cli::testing::start_redis(folder, "redis", {});
  const auto impose = [&](const link::InjectedFault& fault) {
    client::BlockingFaults::set_table(std::make_shared<const link::FaultTable>(
        link::FaultTable{.servers = {{redis.socket(), fault}}, .proxy = {}}));
  };
  const auto connect = [&](base::Duration timeout) {
    return client::BlockingClient({"", 0, redis.socket()}, config::Protocol::kRedis, {}, timeout);
  };
  client::BlockingClient open = connect(60s);
  impose({.kind = FaultKind::kSlow, .delay = 40ms});
  const base::Instant began = common::monotonic_now();
  CHECK(open.ask({"PING"}).text == "PONG");
  CHECK(common::monotonic_now() - began >= 30ms);
  impose({.kind = FaultKind::kFrozen});
  CHECK(connect(20ms).problem() == "no answer within 20ms");
  impose({.kind = FaultKind::kFlaky, .failing = 1});
  CHECK(connect(60s).problem() == "Connection reset by peer");
  impose({.kind = FaultKind::kDead});
  CHECK(connect(60s).problem() == "cannot connect: Connection refused");
  CHECK(open.ask({"PING"}).is_error());
  impose({});
  CHECK(connect(60s).ok());
}

}  // namespace quorate::worker
