// BlockedCommand: the state of a blocking command between two steps. Such a command either asks
// several backends in turn (WAIT), or tries its keys in rounds and sleeps between them (BLPOP with
// keys on different backends, every pop in a quorum pool or under "all"). The steps are in
// proxy/redis. A command that waits on a single backend needs no such state.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "backends/redis/quorum/quorum_command.h"
#include "consensus/base/time.h"

namespace quorate::session {

struct BlockedCommand {
  /// After kAgain the command is dispatched again, with the rest of its timeout.
  enum class Unblock : uint8_t { kNo, kTimeout, kError, kAgain };
  /// What the current round knows about a key.
  enum class Existence : uint8_t { kUnknown, kAsked, kMissing, kMayExist };
  /// The way of a key whose poll was redirected by a node of a Redis Cluster.
  struct Redirect {
    size_t key = 0;  ///< an index of `keys`
    uint32_t backend = 0;
    bool is_asking = false;  ///< the poll must follow ASKING
    uint8_t redirections = 0;
  };

  /// Returns nullptr unless the poll of keys[next] was redirected in this round.
  const Redirect* redirect_of_next() const {
    return redirect && redirect->key == next ? &*redirect : nullptr;
  }
  bool is_cut_short() const { return unblock == Unblock::kError || unblock == Unblock::kAgain; }
  /// Forgets what the round has seen, so that the next round begins with the first key.
  void end_round() {
    next = 0;
    ++rounds;
    existence.clear();
    search = 0;
    redirect.reset();
  }

  /// The command. In a quorum pool, the last ID of a stream replaces its "$".
  std::vector<std::string> words;
  uint32_t slot = 0;
  bool is_silent = false;    ///< CLIENT REPLY OFF
  base::Instant deadline{};  ///< the client's timeout; kNever if there is none
  Unblock unblock = Unblock::kNo;
  size_t next = 0;  ///< the next of `keys` or of `backends` to ask

  // WAIT and WAITAOF only.
  bool is_wait = false;
  std::vector<uint32_t> backends;
  std::vector<int64_t> least;  ///< the lowest counts of all backends: one for WAIT, two for WAITAOF

  // Pops and stream reads.
  std::vector<std::string> keys;     ///< in the client's order
  std::vector<Existence> existence;  ///< one per key; empty until the round asks which keys exist
  uint64_t search = 0;               ///< names the round in these questions
  size_t rounds = 0;                 ///< the rounds that found nothing
  bool reads_streams = false;        ///< a key that exists may still have nothing for the command
  bool is_asleep = false;            ///< no step is due until KeyWaiters wakes the command
  bool is_asked = false;             ///< a try is in flight; not for polls

  // Consistency "all" only.
  const wire::CommandSpec* spec = nullptr;
  uint64_t ticket = 0;  ///< the order of arrival in the process

  // Polls only.
  size_t first_option = 0;  ///< the index of the word behind the keys
  size_t polled_end = 0;    ///< the poll in flight covers the keys from `next` up to this index
  std::string refusal;      ///< the backend's error when the poll was queued there
  std::optional<Redirect> redirect;

  // Quorum pools only.
  std::vector<redis::QuorumCommand> pops;  ///< one per key
  /// BLMOVE between two keys. Its only pop reads the length of the source.
  std::optional<redis::QuorumCommand> move;
  bool is_moving = false;  ///< the source had an element, so the try is `move`

  /// Returns the approximate memory of the command.
  size_t held_bytes() const {
    size_t bytes = sizeof(BlockedCommand);
    for (const std::string& word : words) bytes += sizeof(std::string) + word.size();
    // A key has a second copy, and its place, among the keys that the worker checks.
    for (const std::string& key : keys) bytes += 256 + 2 * key.size();
    for (const redis::QuorumCommand& pop : pops) bytes += sizeof(pop) + pop.size();
    return bytes + (move ? move->size() : 0);
  }
};

}  // namespace quorate::session
