// Channel: one end of the unix socket between the two processes of an upgrade. It carries messages
// (protocol.h) in order, each with at most one file descriptor (SCM_RIGHTS, unix(7)).
//
//   frame: the size of the message (u32), 1 if a descriptor comes with it (u8), the message
//
// The channel never blocks, and queues what the socket does not take. Its users bound that queue.
// A send that the kernel refuses is repeated after a pause, until a user's deadline closes the
// channel.
#pragma once

#include <uv.h>

#include <cstddef>
#include <deque>
#include <optional>
#include <string>

#include "proxy/common/descriptor.h"
#include "proxy/common/timer.h"
#include "proxy/process/upgrade/protocol.h"

namespace quorate::process::upgrade {

class Channel {
 public:
  /// Only the loop calls the listener, never a method of the channel.
  class Listener {
   public:
    virtual ~Listener() = default;
    /// `descriptor` is not open if the message has none, or if this process had no room for it.
    virtual void on_message(Message message, common::Descriptor descriptor) = 0;
    /// The channel has closed itself. `problem` is empty if the other process has closed its end.
    virtual void on_closed(const std::string& problem) = 0;
  };

  explicit Channel(uv_loop_t* loop) : loop_(loop) {}
  Channel(const Channel&) = delete;
  Channel& operator=(const Channel&) = delete;

  /// Returns false if `socket` is no socket. A closed channel may be opened again.
  bool open(common::Descriptor socket, Listener& listener);
  void set_listener(Listener& listener) { listener_ = &listener; }
  bool is_open() const { return poll_ != nullptr; }
  /// Does nothing if the channel is closed.
  void send(const Message& message, common::Descriptor descriptor = {});
  /// Drops the unsent messages. The loop must run once more.
  void close();

 private:
  struct Outgoing {
    std::string bytes;
    common::Descriptor descriptor;
    size_t sent = 0;
  };

  void watch();
  void write();
  /// Stops write() for a while. The socket stays writable after errors such as ETOOMANYREFS.
  void pause(int error);
  void read();
  void deliver();
  void end(const std::string& problem);

  uv_loop_t* loop_;
  Listener* listener_ = nullptr;
  uv_poll_t* poll_ = nullptr;
  std::optional<common::Timer> pause_;  // set during a pause
  int logged_error_ = 0;
  int watched_ = 0;
  common::Descriptor socket_;
  std::deque<Outgoing> outgoing_;
  std::string incoming_;
  std::deque<common::Descriptor> descriptors_;  // of the frames in incoming_
};

}  // namespace quorate::process::upgrade
