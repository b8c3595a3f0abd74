// Item: one memcached item, and its form in a backup: the meta command "ms" that stores it. Pure.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/client/keys/input.h"

namespace quorate::keys {

struct Item {
  std::string key;
  std::string value;
  uint32_t flags = 0;
  int64_t expires_s = 0;  ///< since 1970; 0 for never
  // A backup does not hold these two.
  uint64_t token = 0;  ///< for CAS; 0 from a server with -C
  bool is_stale = false;
};

/// Appends the command. With `only_if_new`, the command leaves an existing item alone.
void append_item(std::string& out, const Item& item, bool only_if_new);
/// Reads what append_item() has written.
Item parse_item(Input& input);

}  // namespace quorate::keys
