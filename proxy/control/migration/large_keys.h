// LargeKeys: decides which large keys of one source a round copies, and whether their copies allow
// a cutover. Pure; called by KeyCopier.
//
// A large key moves in parts and under its own name: no client uses a key at its target before the
// cutover. A write can tear such a copy, but the next round then replaces it.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "consensus/base/time.h"

namespace quorate::control {

class LargeKeys {
 public:
  using Name = std::pair<uint32_t, std::string>;  ///< the database and the key
  using Groups = std::pair<uint64_t, uint64_t>;   ///< a digest of a stream without its entries
  /// A feed is silent about consumer groups. With kGroups, those of a stream may have changed.
  enum class Change : uint8_t { kNone, kGroups, kValue };

  struct Task {
    Name name;
    uint64_t bytes = 0;          ///< at its last copy
    bool is_comparison = false;  ///< read only the groups, which are usually much smaller
  };
  struct Copy {
    bool has_changed = false;  ///< the reader has noticed a change
    bool has_expiring_fields = false;
    Groups groups{};
    base::Duration took{};
  };

  bool empty() const { return keys_.empty(); }
  /// The next round copies the key.
  void add(Name name) { keys_.try_emplace(std::move(name)); }
  /// REQUIRES: the last task was the copy of this key, which is small or gone by now.
  void remove(const Name& name) { keys_.erase(name); }
  /// Returns false if the key is not one of these.
  bool on_change(const Name& name, Change change);

  void begin_round();
  /// Returns nullopt at the end of the round. Leaves out a key whose copy would not be ready at
  /// `deadline`, judged by its last one.
  std::optional<Task> next(base::Instant now, base::Instant deadline);
  /// `groups` is nullopt if they could not be read.
  void on_compared(const Name& name, std::optional<Groups> groups);
  void on_copy_begun(const Name& name, uint64_t bytes);
  void on_copied(const Name& name, const Copy& copy);

  /// Returns a key that the round has left out, or that has changed since its copy began.
  /// `is_in_feed` tells of the changes that on_change() has not had yet.
  std::optional<Task> late_key(const std::function<bool(const std::string&)>& is_in_feed) const;

 private:
  struct State {
    Change change = Change::kValue;
    bool is_of_this_round = false;
    uint64_t bytes = 0;
    Copy last{};
  };

  std::map<Name, State> keys_;  // each stands for more than 512 KiB at the server
  std::deque<Name> round_;
};

}  // namespace quorate::control
