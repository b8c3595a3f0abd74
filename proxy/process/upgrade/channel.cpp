#include "proxy/process/upgrade/channel.h"

#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstdint>
#include <cstring>
#include <utility>

#include "consensus/base/bytes.h"
#include "proxy/common/log.h"

namespace quorate::process::upgrade {

namespace {

constexpr size_t kFrameHeadBytes = sizeof(uint32_t) + sizeof(uint8_t);
/// The loop's other work gets its turn after this many reads.
constexpr int kReadsInOneTurn = 64;
constexpr std::chrono::milliseconds kPauseAfterError{10};

/// The arguments of sendmsg() and recvmsg(), with room for one descriptor.
struct Parcel {
  Parcel(char* bytes, size_t size) : part{bytes, size} {
    header.msg_iov = &part;
    header.msg_iovlen = 1;
    header.msg_control = control.data();
    header.msg_controllen = CMSG_LEN(sizeof(int));
  }

  iovec part;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof(int))> control{};
  msghdr header{};
};

}  // namespace

bool Channel::open(common::Descriptor socket, Listener& listener) {
  auto* poll = new uv_poll_t;
  if (uv_poll_init(loop_, poll, socket.number()) != 0) {
    delete poll;
    return false;
  }
  poll_ = poll;
  poll_->data = this;
  socket_ = std::move(socket);
  listener_ = &listener;
  watch();
  return true;
}

void Channel::close() {
  if (!is_open()) return;
  uv_close(reinterpret_cast<uv_handle_t*>(std::exchange(poll_, nullptr)),
           [](uv_handle_t* handle) { delete reinterpret_cast<uv_poll_t*>(handle); });
  pause_.reset();
  logged_error_ = 0;
  watched_ = 0;
  socket_ = {};
  outgoing_.clear();
  incoming_.clear();
  descriptors_.clear();
}

void Channel::end(const std::string& problem) {
  close();
  listener_->on_closed(problem);
}

void Channel::watch() {
  const int wanted = UV_READABLE | (outgoing_.empty() || pause_ ? 0 : UV_WRITABLE);
  if (std::exchange(watched_, wanted) == wanted) return;
  uv_poll_start(poll_, wanted, [](uv_poll_t* handle, int status, int /*events*/) {
    auto& channel = *static_cast<Channel*>(handle->data);
    channel.write();
    channel.read();
    if (status != 0 && channel.poll_ == handle) channel.end({});
  });
}

void Channel::send(const Message& message, common::Descriptor descriptor) {
  if (!is_open()) return;
  const std::string encoded = encode(message);
  std::string frame;
  base::put(frame, static_cast<uint32_t>(encoded.size()));
  base::put(frame, static_cast<uint8_t>(descriptor.is_open()));
  outgoing_.push_back({.bytes = frame + encoded, .descriptor = std::move(descriptor)});
  if (outgoing_.size() == 1) write();
}

void Channel::write() {
  while (!outgoing_.empty() && !pause_) {
    Outgoing& next = outgoing_.front();
    Parcel parcel(next.bytes.data() + next.sent, next.bytes.size() - next.sent);
    if (next.descriptor.is_open()) {
      cmsghdr* rights = CMSG_FIRSTHDR(&parcel.header);
      rights->cmsg_len = CMSG_LEN(sizeof(int));
      rights->cmsg_level = SOL_SOCKET;
      rights->cmsg_type = SCM_RIGHTS;
      const int number = next.descriptor.number();
      std::memcpy(CMSG_DATA(rights), &number, sizeof number);
    } else {
      parcel.header.msg_controllen = 0;
    }
    const ssize_t sent = ::sendmsg(socket_.number(), &parcel.header, MSG_NOSIGNAL | MSG_DONTWAIT);
    if (sent < 0) {
      if (errno != EAGAIN && errno != EINTR) pause(errno);
      break;
    }
    next.descriptor = {};
    next.sent += static_cast<size_t>(sent);
    if (next.sent == next.bytes.size()) outgoing_.pop_front();
  }
  watch();
}

void Channel::pause(int error) {
  // read() reports that the other process has gone.
  if (error != EPIPE && std::exchange(logged_error_, error) != error) {
    common::log_warn("cannot send to the other process; trying again",
                     {{"why", std::strerror(error)}});
  }
  pause_.emplace(loop_).start(kPauseAfterError, [this] {
    pause_.reset();
    write();
  });
}

void Channel::read() {
  std::array<char, limits::kReadBytes> bytes;
  for (int reads = 0; reads < kReadsInOneTurn && is_open(); ++reads) {
    Parcel parcel(bytes.data(), bytes.size());
    const ssize_t size =
        ::recvmsg(socket_.number(), &parcel.header, MSG_DONTWAIT | MSG_CMSG_CLOEXEC);
    if (size < 0 && (errno == EAGAIN || errno == EINTR)) return;
    if (size <= 0) return end(size == 0 || errno == ECONNRESET ? "" : std::strerror(errno));
    // One read ends with the first bytes that have a descriptor.
    const cmsghdr* rights = CMSG_FIRSTHDR(&parcel.header);
    if (rights != nullptr && rights->cmsg_type == SCM_RIGHTS) {
      int number = -1;
      std::memcpy(&number, CMSG_DATA(rights), sizeof number);
      descriptors_.emplace_back(number);
    } else if ((parcel.header.msg_flags & MSG_CTRUNC) != 0) {
      descriptors_.emplace_back();
    }
    incoming_.append(bytes.data(), static_cast<size_t>(size));
    deliver();
  }
}

void Channel::deliver() {
  while (incoming_.size() >= kFrameHeadBytes) {
    base::ByteReader reader(incoming_);
    const auto size = reader.get<uint32_t>();
    const auto count = reader.get<uint8_t>();
    if (size > kMaxMessageBytes || count > 1 || count > descriptors_.size()) {
      return end("a frame is malformed");
    }
    if (reader.left() < size) break;
    auto message = decode(reader.take(size));
    if (!message.ok())
      return end(std::string("a message is unreadable: ") + to_string(message.error()));
    incoming_.erase(0, kFrameHeadBytes + size);
    common::Descriptor descriptor;
    if (count == 1) {
      descriptor = std::move(descriptors_.front());
      descriptors_.pop_front();
    }
    listener_->on_message(std::move(message).value(), std::move(descriptor));
  }
  if (descriptors_.size() > 1) end("descriptors came without a message");
}

}  // namespace quorate::process::upgrade
