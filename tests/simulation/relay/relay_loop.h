// RelayLoop: drives one Relay in tests exactly as proxy/worker's Worker does, but without libuv.
// The loop has one read buffer with room for carried bytes in front, and writes once per channel
// and turn. Bytes that a socket does not accept are queued and counted as in the worker. A socket
// is two strings and a count of free bytes.
//
// The loop makes no decisions and no random draws. The caller chooses which socket has bytes, how
// many bytes are read and written, and when a turn ends (flush()). A turn may have several events.
//
// The loop checks the worker's assertions, and that queued bytes do not change before the write.
#pragma once

#include <algorithm>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "proxy/relay/relay.h"

namespace quorate::redis {
class RedisDialect;
}

namespace quorate::simulation {

/// One socket of the relay, together with its peer.
struct Socket {
  uint64_t number = 0;
  bool is_client = false;
  base::SlabId session{};      ///< set for a client socket
  link::Link* link = nullptr;  ///< set for a backend socket; nullptr once closed
  uint32_t backend = 0;
  uint64_t opening = 0;

  std::string to_relay;    ///< bytes sent by the peer and not yet read by the relay
  bool ended = false;      ///< the peer's end of stream follows `to_relay`
  bool broken = false;     ///< the next read fails
  std::string from_relay;  ///< bytes received by the peer and not yet consumed
  size_t room = SIZE_MAX;  ///< bytes that the socket still takes
  bool open = true;        ///< false once the relay has closed the socket
  bool reading = false;    ///< the relay wants to read

  /// Queued bytes that the socket has not accepted yet, like the worker's uv_write.
  struct Span {
    const char* bytes;
    size_t size;
  };
  std::vector<Span> writing;
  std::string writing_copy;  ///< contents of `writing` when the write was queued
  size_t written = 0;        ///< bytes of `writing` already accepted
  std::string owned;         ///< a backend's `writing` points here
  bool is_writing() const { return !writing_copy.empty(); }
  bool readable() const { return open && reading && (broken || ended || !to_relay.empty()); }
};

/// A connection attempt that the relay has requested.
struct Dial {
  uint32_t backend = 0;
  uint64_t opening = 0;
  link::Link* link = nullptr;  ///< used only for its name: the link may have been reopened
};

/// Event counts that show which paths a test has covered.
struct LoopCounters {
  uint64_t borrowed = 0;        ///< pieces written without a copy
  uint64_t through_kept = 0;    ///< borrowed pieces that the socket did not accept whole
  uint64_t session_writes = 0;  ///< client writes queued because the socket was full
  uint64_t link_writes = 0;
  uint64_t carried = 0;  ///< reads that began with carried bytes
  uint64_t flushes = 0;
};

class RelayLoop {
 public:
  /// The loops of one process share `facts`.
  RelayLoop(uint64_t seed, std::shared_ptr<const relay::ServingPlan> plan,
            std::shared_ptr<relay::ProcessFacts> facts = std::make_shared<relay::ProcessFacts>(),
            uint32_t worker = 0);
  ~RelayLoop();
  RelayLoop(const RelayLoop&) = delete;
  RelayLoop& operator=(const RelayLoop&) = delete;

  relay::Relay& relay() { return relay_; }
  relay::Core& core() const { return core_; }
  base::Instant now() const { return now_; }
  redis::RedisDialect& redis_dialect() { return redis_; }
  /// Moves the clock forward. Fires the expired deadlines one by one, and flushes after each.
  void advance_to(base::Instant now);
  base::Instant next_deadline() const { return core().turn.next_deadline(); }

  Socket& accept(uint32_t pool);
  /// Returns the connection attempts requested since the last call, in order.
  std::vector<Dial> take_dials() { return std::exchange(dials_, {}); }
  /// Returns the new socket, or nullptr if the relay has abandoned the attempt.
  Socket* connected(const Dial& dial);
  void refused(const Dial& dial);

  /// Returns false if the relay is not reading or the socket has no input. Otherwise delivers up to
  /// `capped` bytes, or the end of the stream.
  bool read(Socket& socket, size_t capped = SIZE_MAX);
  /// Lets the socket accept `bytes` more bytes.
  void make_room(Socket& socket, size_t bytes);
  void adopt(std::shared_ptr<const relay::ServingPlan> plan);
  void drain();
  /// Makes the next flush measure `resident` bytes. All other measurements find none.
  void measure(size_t resident);
  /// Ends a turn and carries out the relay's output.
  void flush();

  /// Forgets a socket that the relay has closed.
  void forget(Socket& socket);
  Socket* socket(uint64_t number);
  template <class Visit>
  void for_each_socket(Visit&& visit) {
    for (auto& [number, socket] : sockets_) visit(*socket);
  }
  size_t socket_count() const { return sockets_.size(); }

  /// Asserts the invariants that hold between turns.
  void check_invariants();

  LoopCounters counters;
  std::vector<relay::LinkEvent> events;  ///< events collected until the caller clears the list

 private:
  struct Dialects;  // their headers would double the time to compile each user of this one

  static constexpr size_t kMaxBuffers = 64;

  void on_read(Socket& socket, std::string bytes);
  void keep_memory_bound();
  void flush_links();
  void flush_link(link::Link& link);
  void flush_sessions();
  void flush_session(relay::Session& session);
  void write_borrowed();
  void lose_link(Socket& socket, relay::LinkLoss loss);
  void close_session(relay::Session& session);
  void close(Socket& socket);
  size_t try_write(Socket& socket, const std::vector<Socket::Span>& spans);
  void start_write(Socket& socket, const std::vector<Socket::Span>& spans, bool copy);
  void go_on_writing(Socket& socket);
  Socket& add_socket();
  static Socket& socket_of(link::Channel& channel) { return *static_cast<Socket*>(channel.io); }

  const std::shared_ptr<relay::ProcessFacts> shared_facts_;
  relay::ProcessFacts& facts_ = *shared_facts_;
  base::Instant now_{std::chrono::seconds(1000)};
  relay::Relay relay_;
  relay::Core& core_ = relay_.core();
  const std::unique_ptr<Dialects> dialects_;
  redis::RedisDialect& redis_;
  size_t next_resident_ = 0;
  uint64_t last_number_ = 0;
  uint64_t last_client_id_ = 0;
  std::map<uint64_t, std::unique_ptr<Socket>> sockets_;
  std::vector<Dial> dials_;
};

}  // namespace quorate::simulation
