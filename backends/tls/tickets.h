// TicketKeys: the keys that encrypt session tickets. All workers share them, so a client resumes at
// any worker, also after a reload. The keys are random, and never leave the memory of the process.
//
// A key makes tickets for one hour, and opens them for two more. It is erased when the next
// ticket is made or opened after that.
#pragma once

#include <openssl/types.h>

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <mutex>
#include <optional>

namespace quorate::tls {

class TicketKeys {
 public:
  static constexpr std::chrono::hours kRotation{1};
  static constexpr std::chrono::hours kTicketLife{2};

  using Time = std::chrono::steady_clock::time_point;
  using Name = std::array<uint8_t, 16>;
  struct Key {
    Name name;
    std::array<uint8_t, 32> cipher_key;
    std::array<uint8_t, 32> mac_key;
    Time made;

    ~Key();
  };

  Key current(Time now);
  std::optional<Key> find(const Name& name, Time now);

 private:
  void forget_old(Time now);

  std::mutex mutex_;
  std::deque<Key> keys_;  // the oldest first; at most three
};

/// Makes the listeners of `context` give one ticket to each client, with the keys of the process.
void use_tickets(SSL_CTX* context);

}  // namespace quorate::tls
