// TableFindings: the view that a cross-check has of one table of the file, such as [cluster] or one
// backend. The view knows which keys are set and valid, and reports at the location of a key.
#pragma once

#include <algorithm>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

#include "proxy/config/parser/diagnostic.h"
#include "proxy/config/parser/locations.h"

namespace quorate::config {

class TableFindings {
 public:
  /// `path` names the table in `locations`: "cluster", "pool.cache".
  TableFindings(std::string path, const Locations& locations, Findings& findings)
      : path_(std::move(path)), locations_(locations), findings_(findings) {}

  const std::string& path() const { return path_; }
  uint32_t line() const { return locations_.of(path_, path_).line; }
  /// Returns the view of one backend of this pool.
  TableFindings backend(size_t index) const {
    return {path_of("backends." + std::to_string(index)), locations_, findings_};
  }

  /// Returns the view of one rule of this pool.
  TableFindings rule(size_t index) const {
    return {path_of("rule." + std::to_string(index)), locations_, findings_};
  }

  /// Returns the view of one entry of this pool's `listen`.
  TableFindings sentinel_listener(size_t index) const {
    return {path_of("sentinel_listen." + std::to_string(index)), locations_, findings_};
  }
  TableFindings listener(size_t index) const {
    return {path_of("listen." + std::to_string(index)), locations_, findings_};
  }

  bool is_set(std::string_view key) const { return locations_.is_set(path_of(key)); }
  /// Returns true if the table and all these keys were read without an error.
  bool are_valid(std::initializer_list<std::string_view> keys) const {
    return locations_.is_valid(path_) && std::ranges::all_of(keys, [this](std::string_view key) {
             return locations_.is_valid(path_of(key));
           });
  }
  /// Returns the key that a message should point at: `first`, unless the file sets only `second`.
  std::string_view first_set(std::string_view first, std::string_view second) const {
    return is_set(first) || !is_set(second) ? first : second;
  }

  /// Reports at the key's value, or at the table if the file omits the key.
  void error(std::string_view key, std::string_view message) const {
    findings_.error(locations_.of(path_of(key), path_), message);
  }
  void warning(std::string_view key, std::string_view message) const {
    findings_.warning(locations_.of(path_of(key), path_), message);
  }

 private:
  std::string path_of(std::string_view key) const { return path_ + "." + std::string(key); }

  std::string path_;
  const Locations& locations_;
  Findings& findings_;
};

}  // namespace quorate::config
