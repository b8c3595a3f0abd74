// Lists the changes that a reload would make, one line for each:
//
//   pool.cache.request_timeout: 2s -> 5s
//   pool.cache.backends: + 10.0.0.4:6379
//
// Each change records when it takes effect. Backends and pools are matched by name. A value that is
// secret in either version is reported as changed, but never shown. diff(a, b) is empty exactly
// when a == b and the certificates in their files are the same.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "proxy/config/schema.h"
#include "proxy/config/settings.h"

namespace quorate::config {

struct Change {
  std::string path;  ///< "pool.cache.request_timeout"
  std::string what;  ///< "2s -> 5s", "+ 10.0.0.4:6379"
  Reload reload = Reload::kLive;
  bool moves_keys = false;
  std::string_view fixed_because{};  ///< the reason for Reload::kRestart

  /// Returns "path: what", without the consequences.
  std::string text() const { return path + ": " + what; }
  bool operator==(const Change&) const = default;
};

std::vector<Change> diff(const Settings& before, const Settings& after);

/// Returns the line with its consequences: "…  (not applied: …)", "…  (moves keys)".
std::string render(const Change& change);

}  // namespace quorate::config
