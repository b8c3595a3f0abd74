// Locations: the position of each value in the file, by its path: "workers", "log.level",
// "pool.cache", "pool.cache.listen.0", "pool.cache.backends.2.name". The cross-checks use it to
// point at the file, and to skip values that already have an error.
#pragma once

#include <map>
#include <set>
#include <string>

#include "proxy/config/parser/diagnostic.h"

namespace quorate::config {

class Locations {
 public:
  void set(const std::string& path, const Location& location) {
    locations_.emplace(path, location);
  }
  /// Records that the value has an error. The Settings then hold only a placeholder for it.
  void mark_invalid(const std::string& path) { invalid_.insert(path); }

  bool is_set(const std::string& path) const { return locations_.contains(path); }
  bool is_valid(const std::string& path) const { return !invalid_.contains(path); }
  /// Returns the location of `path`, or of `otherwise` (usually its table) if the file omits the
  /// key.
  Location of(const std::string& path, const std::string& otherwise) const {
    for (const std::string& wanted : {path, otherwise}) {
      if (const auto found = locations_.find(wanted); found != locations_.end())
        return found->second;
    }
    return {};
  }

 private:
  std::map<std::string, Location> locations_;
  std::set<std::string> invalid_;
};

}  // namespace quorate::config
