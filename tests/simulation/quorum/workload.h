// Workload: draws the calls of clients that change several keys at once, among commands on one key.
//
// Each key has a usual type, but RENAME, COPY and MSET bring other types, so commands also fail.
#pragma once

#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "consensus/base/random.h"
#include "tests/simulation/quorum/profile.h"
#include "tests/simulation/quorum/serial_history.h"

namespace quorate::quorum_simulation {

class Workload {
 public:
  /// `profile` and `random` must outlive the workload. REQUIRES: at least two keys,
  /// unless all calls are on one key.
  Workload(const Profile& profile, base::Random& random, std::vector<std::string> keys);

  /// Returns the calls that a client sends next, one after the other: a pipeline on one key, or any
  /// WATCH calls and a last call.
  std::vector<test::Call> draw(int64_t wall_ms);
  /// Returns a write for each key, and a transaction on all keys.
  std::vector<test::Call> write_each();
  /// Returns an MSET of all keys.
  test::Call set_all();
  test::Call delete_all() const;
  /// Returns a MULTI that reads all that the keys can hold.
  test::Call read_all() const;
  /// Returns a command that a byzantine pool serves.
  test::Words on_string(size_t key, int64_t wall_ms);

 private:
  enum class Type : uint8_t { kString, kList, kSet };

  bool chance(uint32_t percent) { return random_.below(100) < percent; }
  size_t any_key() { return random_.below(keys_.size()); }
  size_t other_key(size_t key);
  std::string text() { return "(" + std::to_string(next_text_++) + ")"; }
  std::string member() { return chance(50) ? "a" : "b"; }
  test::Words read(size_t key);
  test::Words write(size_t key);
  test::Words alone(size_t key, int64_t wall_ms);
  std::vector<test::Call> pipeline(int64_t wall_ms);
  test::Words on_several(const std::string& name);
  test::Words move();
  test::Call snapshot();
  test::Call mixed();

  const Profile& profile_;
  base::Random& random_;
  std::vector<std::string> keys_;
  std::vector<Type> types_;
  uint32_t next_text_ = 100;  // texts of one length shorten the checker's search
};

}  // namespace quorate::quorum_simulation
