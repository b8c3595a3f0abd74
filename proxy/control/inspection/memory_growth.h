// MemoryGrowth: whether a server's maxmemory has room for the values that a plan makes longer.
// Pure. check_needs() fills it during its scan.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace quorate::control {

class MemoryGrowth {
 public:
  struct Verdict {
    std::string text;      ///< continues the server's address
    bool refuses = false;  ///< otherwise it is a warning
  };

  /// Adds the growth of one key, in bytes.
  void add(uint64_t bytes);
  /// Adds a hash with encoded values, whose growth is unknown.
  void add_encoded_hash() { has_encoded_hashes_ = true; }
  /// The scan has ended after `visited` of `keys` keys. The others are taken to be alike.
  void extrapolate(uint64_t visited, uint64_t keys);

  /// `room` is in bytes. A full cache never has room, and a migration changes which server needs
  /// it, so both get only a warning.
  std::optional<Verdict> judge(uint64_t room, bool is_full_cache, bool migrates) const;

 private:
  uint64_t bytes_ = 0;
  uint64_t largest_ = 0;  // of one key
  bool has_encoded_hashes_ = false;
};

}  // namespace quorate::control
