// delay_relay: copies bytes between pairs of sockets, after a delay. bench/zones/network.py starts
// it.
//
// Standard input is a unix socket. Each message on it has two connected sockets (SCM_RIGHTS), and
// the delay of each direction in microseconds, as 8 bytes. The program ends when that socket
// closes. It has one thread. It always reads, so it passes no backpressure on.
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstring>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "bench/common/client_loop.h"
#include "bench/common/connection.h"

namespace quorate::bench {
namespace {

struct Socket {
  ~Socket() { ::close(descriptor); }

  int descriptor = -1;
  std::string output;  // due, but the socket was full
};

/// Bytes for a socket, or the end of its input.
struct Delivery {
  std::shared_ptr<Socket> target;
  std::string bytes;
  bool is_end = false;
};

class Relay {
 public:
  Relay() { poller_.watch(STDIN_FILENO, STDIN_FILENO); }

  void turn() {
    poller_.wait_until(
        due_.empty() ? Clock::time_point::max() : due_.begin()->first,
        [this](size_t tag) { tag == STDIN_FILENO ? add_pair() : receive(static_cast<int>(tag)); });
    while (!due_.empty() && due_.begin()->first <= Clock::now()) {
      deliver(std::move(due_.extract(due_.begin()).mapped()));
    }
  }

 private:
  struct Direction {
    std::shared_ptr<Socket> source;
    std::shared_ptr<Socket> target;
    std::chrono::microseconds delay;
  };

  void add_pair() {
    int64_t delay_us = 0;
    int descriptors[2];
    iovec data{&delay_us, sizeof delay_us};
    alignas(cmsghdr) char control[CMSG_SPACE(sizeof descriptors)];
    msghdr message{};
    message.msg_iov = &data;
    message.msg_iovlen = 1;
    message.msg_control = control;
    message.msg_controllen = sizeof control;
    if (::recvmsg(STDIN_FILENO, &message, 0) <= 0) std::exit(0);
    const cmsghdr* head = CMSG_FIRSTHDR(&message);
    if (head == nullptr || head->cmsg_len != CMSG_LEN(sizeof descriptors)) fail("too many sockets");
    std::memcpy(descriptors, CMSG_DATA(head), sizeof descriptors);
    const std::shared_ptr<Socket> ends[] = {std::make_shared<Socket>(), std::make_shared<Socket>()};
    for (const size_t end : {0U, 1U}) {
      ends[end]->descriptor = descriptors[end];
      directions_[descriptors[end]] = {ends[end], ends[1 - end],
                                       std::chrono::microseconds(delay_us)};
      poller_.watch(descriptors[end], static_cast<size_t>(descriptors[end]));
    }
  }

  void receive(int descriptor) {
    const Direction& direction = directions_.at(descriptor);
    char buffer[65536];
    const ssize_t count = ::recv(descriptor, buffer, sizeof buffer, 0);
    const std::string_view bytes(buffer, static_cast<size_t>(std::max<ssize_t>(count, 0)));
    due_.emplace(Clock::now() + direction.delay,
                 Delivery{direction.target, std::string(bytes), bytes.empty()});
    if (!bytes.empty()) return;
    poller_.forget(descriptor);
    directions_.erase(descriptor);
  }

  void deliver(Delivery delivery) {
    Socket& target = *delivery.target;
    target.output += std::exchange(delivery.bytes, {});
    if (!send_some(target.descriptor, target.output)) target.output.clear();
    if (!target.output.empty()) {
      due_.emplace(Clock::now() + std::chrono::milliseconds(1), std::move(delivery));
    } else if (delivery.is_end) {
      ::shutdown(target.descriptor, SHUT_WR);
    }
  }

  Poller poller_;
  std::map<int, Direction> directions_;  // by the source's descriptor
  std::multimap<Clock::time_point, Delivery> due_;
};

}  // namespace
}  // namespace quorate::bench

int main() {
  ::prctl(PR_SET_TIMERSLACK, 1);
  for (quorate::bench::Relay relay;;) relay.turn();
}
