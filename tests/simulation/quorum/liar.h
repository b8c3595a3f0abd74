// Liar: the second model of a server, for byzantine pools. It stands in front of a correct server,
// and answers whatever a proxy could decode. It keeps every state that it was ever sent, also one
// that it has refused, and it can read the data of the other servers. It cannot compute a MAC.
//
// Each liar draws its habits once. Some lies do harm only if they are told again and again.
#pragma once

#include <cstdint>
#include <functional>
#include <initializer_list>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "consensus/base/time.h"
#include "tests/simulation/quorum/simulated_server.h"

namespace quorate::quorum_simulation {

namespace acceptor = redis::acceptor;

/// A key's value or tombstone with its meta.
struct StoredState {
  base::Version version;
  acceptor::Type type = acceptor::Type::kNone;
  int64_t expires_at_ms = 0;
  std::string mac;
  std::string value;

  acceptor::Meta meta() const { return {version, type, expires_at_ms, mac}; }
};

/// Returns nullopt if the key is blank. REQUIRES: the key holds no other type than a string.
std::optional<StoredState> state_in(const test::AcceptorModel& model, const std::string& key);

class Liar {
 public:
  /// Returns the key's states on its other replicas.
  using Spy = std::function<std::vector<std::optional<StoredState>>(const std::string& key)>;

  struct Reply {
    std::optional<acceptor::Answer> answer;  ///< nullopt is silence; valid until the next call
    base::Duration delay{};
  };

  /// Only a liar that `stalls` is ever silent or slow.
  Liar(uint64_t seed, bool stalls, Spy spy);

  /// `server` may or may not execute the request.
  Reply handle(uint32_t proxy, const acceptor::Request& request, SimulatedServer& server);
  /// Answers as `server` does, but still keeps what it is sent.
  Reply tell_truth(uint32_t proxy, const acceptor::Request& request, SimulatedServer& server);

  const std::vector<StoredState>& states_of(const std::string& key) { return states_[key]; }
  /// Returns true if every read of a key that it knows gets a forged answer in time.
  bool always_forges() const;
  uint64_t lies() const { return lies_; }
  std::string describe() const;

 private:
  // kAny draws another lie for each request.
  enum class ReadLie : uint8_t {
    kNewest,
    kOldest,
    kSome,
    kBlank,
    kLikeLagging,
    kLikeAnother,
    kOtherKey,
    kForged,
    kRefusal,
    kAny,
  };
  enum class WriteLie : uint8_t { kAccepted, kOld, kStale, kRefusal, kAny };
  enum class ListLie : uint8_t { kEmpty, kInvented, kEndless, kRefusal, kAny };

  bool chance(uint32_t percent) { return random_.below(100) < percent; }
  template <class Lie>
  Lie pick(Lie habit) {
    const auto count = static_cast<uint64_t>(Lie::kAny);
    return habit == Lie::kAny ? static_cast<Lie>(random_.below(count)) : habit;
  }

  void remember(uint32_t proxy, const acceptor::Request& request);
  Reply lie(uint32_t proxy, const acceptor::Request& request, SimulatedServer& server);
  acceptor::Answer lie_to_read(const acceptor::Target& target, const acceptor::Read& read);
  std::optional<StoredState> replay(ReadLie lie, const std::string& key);
  StoredState forge(const std::string& key);
  acceptor::Answer lie_to_write(const acceptor::Request& request);
  Reply lie_to_list();
  acceptor::Answer lie_about_fences(uint32_t proxy, const acceptor::ReadFences& fences);
  acceptor::Answer refusal();
  base::Term false_term(uint16_t slot);

  base::Random random_;
  Spy spy_;
  uint32_t honesty_;    // percent of answers
  uint32_t stalling_;   // likewise
  uint32_t favourite_;  // this proxy is never lied to; it may not exist
  ReadLie reads_;
  WriteLie writes_;
  ListLie lists_;
  uint64_t lies_ = 0;
  std::map<std::string, std::vector<StoredState>> states_;        // by key
  std::map<std::pair<uint32_t, uint16_t>, base::Term> installs_;  // the last, by proxy and slot
  std::map<uint16_t, base::Term> highest_;                        // by slot
  StoredState shown_;  // the storage for the views in answers
  std::string text_;
};

}  // namespace quorate::quorum_simulation
