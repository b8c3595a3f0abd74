// Places: the position of each value in the file, by its path: "workers", "log.level",
// "pool.cache", "pool.cache.listen.0", "pool.cache.backends.2.name". The cross-checks use it to
// point at the file, and to skip values that already have an error.
#pragma once

#include <map>
#include <set>
#include <string>

#include "proxy/config/parser/diagnostic.h"

namespace quorate::config {

class Places {
 public:
  void set(const std::string& path, const Place& place) { places_.emplace(path, place); }
  /// Records that the value has an error. The Settings then hold only a placeholder for it.
  void mark_unsound(const std::string& path) { unsound_.insert(path); }

  bool is_set(const std::string& path) const { return places_.contains(path); }
  bool is_sound(const std::string& path) const { return !unsound_.contains(path); }
  /// Returns the place of `path`, or of `otherwise` (usually its table) if the file omits the key.
  Place of(const std::string& path, const std::string& otherwise) const {
    for (const std::string& wanted : {path, otherwise}) {
      if (const auto found = places_.find(wanted); found != places_.end()) return found->second;
    }
    return {};
  }

 private:
  std::map<std::string, Place> places_;
  std::set<std::string> unsound_;
};

}  // namespace quorate::config
