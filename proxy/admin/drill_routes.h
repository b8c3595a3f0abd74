// The admin port's routes for what drills have seen.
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

#include "proxy/admin/http_server.h"

namespace quorate::admin {

/// The target of the routes. Called on the control thread.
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
std::string refusal_json(std::string_view text);

/// Returns the report for a path that ends in "/", the drill's number and `ending`, or nullptr.
const std::string* report_named(const Drills& drills, std::string_view path,
                                std::string_view ending);

void send_observations(Drills& drills, const HttpRequest& request, const Respond& respond);
HttpResponse kept_drills(const Drills& drills, const HttpRequest&);
/// The last part of the request's path is the drill's number.
HttpResponse kept_drill(const Drills& drills, const HttpRequest& request);
HttpResponse keep_drill(Drills& drills, const HttpRequest& request);

}  // namespace quorate::admin
