#include <doctest/doctest.h>
#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>
#include <uv.h>

#include <array>
#include <cstdint>
#include <string>
#include <variant>
#include <vector>

#include "proxy/common/descriptor.h"
#include "proxy/process/upgrade/channel.h"
#include "proxy/process/upgrade/protocol.h"

namespace quorate::process::upgrade {
namespace {

/// Both ends of a channel on one loop.
struct ChannelEnds final : Channel::Listener {
  ChannelEnds() {
    uv_loop_init(&loop);
    std::array<int, 2> sockets{};
    REQUIRE(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets.data()) == 0);
    REQUIRE(sender.open(common::Descriptor(sockets[0]), *this));
    REQUIRE(receiver.open(common::Descriptor(sockets[1]), *this));
    uv_run(&loop, UV_RUN_NOWAIT);
  }
  ChannelEnds(const ChannelEnds&) = delete;
  ChannelEnds& operator=(const ChannelEnds&) = delete;
  ~ChannelEnds() override {
    sender.close();
    receiver.close();
    uv_run(&loop, UV_RUN_DEFAULT);
    CHECK(uv_loop_close(&loop) == 0);
  }

  void on_message(Message message, common::Descriptor descriptor) override {
    heard.push_back(std::get<Socket>(message).key + (descriptor.is_open() ? " with a file" : ""));
  }
  void on_closed(const std::string& problem) override { FAIL("closed: ", problem); }

  /// Returns a number that no file has, so that sendmsg() fails with it.
  static int number_without_file() {
    const common::Descriptor far(::fcntl(STDERR_FILENO, F_DUPFD_CLOEXEC, 200));
    return far.number();
  }

  uv_loop_t loop{};
  Channel sender{&loop};
  Channel receiver{&loop};
  std::vector<std::string> heard;
};

TEST_CASE("the loop rests while a send keeps failing, and no message is lost") {
  ChannelEnds ends;
  const int number = ChannelEnds::number_without_file();
  ends.sender.send(Socket{.key = "first"}, common::Descriptor(number));
  ends.sender.send(Socket{.key = "second"});
  // A slow machine makes these turns longer, never shorter.
  const uint64_t began_ms = uv_now(&ends.loop);
  for (int turn = 0; turn < 20; ++turn) uv_run(&ends.loop, UV_RUN_ONCE);
  CHECK(uv_now(&ends.loop) - began_ms >= 40);
  CHECK(ends.heard.empty());

  REQUIRE(::dup2(STDERR_FILENO, number) == number);
  while (ends.heard.size() < 2) uv_run(&ends.loop, UV_RUN_ONCE);
  CHECK(ends.heard == std::vector<std::string>{"first with a file", "second"});
}

TEST_CASE("a channel that closes after a failed send leaves nothing on its loop") {
  ChannelEnds ends;
  ends.receiver.close();
  ends.sender.send(Socket{.key = "unheard"});
  ends.sender.close();
  CHECK(uv_run(&ends.loop, UV_RUN_NOWAIT) == 0);
}

}  // namespace
}  // namespace quorate::process::upgrade
