// SingleServer: what one Redis answers, also to commands on several keys. SerialHistory tries
// orders of calls on it. It has no clock: the caller decides when a key expires.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tests/simulation/quorum/keyspace.h"

namespace quorate::test {

/// A command's name, in lower case, and its arguments.
using Words = std::vector<std::string>;

std::vector<std::string> keys_in(const Words& command);
bool may_write(const Words& command);

class SingleServer {
 public:
  /// Returns the RESP3 reply. Appends the keys that the command has changed to `changed`.
  std::string run(const Words& command, std::vector<std::string>& changed);
  /// Returns 0 if the key is absent or never expires.
  int64_t expiry_ms_of(const std::string& key) const;
  const std::map<std::string, int64_t>& expiries_ms() const { return expiries_ms_; }
  void remove(const std::string& key);
  /// Returns a text that is equal only for equal contents.
  std::string contents() const;

 private:
  std::string on_one_key(const std::vector<std::string_view>& words);
  std::string set(const Words& command);
  std::string set_several(const Words& command);
  std::string on_each_key(const Words& command);
  std::string copy(const Words& command);
  std::string move_element(const Words& command);
  std::string move_member(const Words& command);
  template <class Type>
  bool has_other_type(const std::string& key) const;
  std::string content_of(const std::string& key) const;
  std::string dispatch(const Words& command);

  Keyspace keys_;
  std::map<std::string, int64_t> expiries_ms_;
};

}  // namespace quorate::test
