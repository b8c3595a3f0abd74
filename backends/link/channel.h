// Channel: the part of a session or a link that the io layer sees.
//
// The core never reads or writes a socket. It sets these fields and puts the channel on an
// attention list. Once per turn of the loop, the io layer goes through that list: it sends the
// unsent bytes in one write, starts or stops reading, or closes the socket.
#pragma once

#include "consensus/base/carry.h"

namespace quorate::link {

struct Channel {
  void* io = nullptr;         ///< the io layer's handle; nullptr without a socket
  bool listed = false;        ///< the channel is on an attention list
  bool wants_reading = true;  ///< if false, incoming bytes stay in the kernel (back-pressure)
  bool wants_close = false;   ///< close the socket and drop the unsent bytes
  bool wants_reset = false;   ///< with wants_close: leave no port in TIME_WAIT; only for idle links
  bool is_flushing = false;   ///< TLS still holds bytes that count as sent; kept only for clients
  base::Carry carry;          ///< bytes to put in front of the next read
};

}  // namespace quorate::link
