// The target of the admin port's routes for what drills have seen. process/admin_api.cpp has
// the routes.
//
//   GET  /api/v1/drill/observations   ?number=N: what all proxies have seen; &brief=1: only totals
//   GET  /api/v1/drills               the kept reports, the newest first
//   GET  /api/v1/drills/N             one report
//   POST /api/v1/drills               keeps the report in the body
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "proxy/admin/command_replies.h"

namespace quorate::admin {

/// Called on the control thread.
class Drills {
 public:
  using Answer = std::function<void(int status, std::string json)>;

  virtual ~Drills() = default;
  virtual void observations(uint64_t number, bool is_brief, Answer answer) = 0;
  /// Returns why the report is refused, or nullopt.
  virtual std::optional<std::string> keep(std::string report) = 0;
  virtual std::string list() const = 0;
  /// Returns nullptr if there is no such report.
  virtual const std::string* find(uint64_t number) const = 0;
  /// Returns the page that shows the JSON of a report.
  virtual std::string html_of(std::string_view report) const = 0;
};

inline constexpr const char* kOkJson = "{\"ok\":true}\n";

/// Returns {"ok":false,"text":…}.
inline std::string refusal_json(std::string_view text) {
  return common::write_json(Refusal{.text = std::string(text)}) + "\n";
}

}  // namespace quorate::admin
