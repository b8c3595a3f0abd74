// The short answers of the admin port's routes for drills. process/admin_api.cpp has the routes.
//
//   GET  /api/v1/drill/observations   ?number=N: what all proxies have seen; &brief=1: only totals
//   GET  /api/v1/drills               the kept reports, the newest first
//   GET  /api/v1/drills/N             one report
//   POST /api/v1/drills               keeps the report in the body
#pragma once

#include <string>
#include <string_view>

#include "proxy/admin/command_replies.h"

namespace quorate::admin {

inline constexpr const char* kOkJson = "{\"ok\":true}\n";

/// Returns {"ok":false,"text":…}.
inline std::string refusal_json(std::string_view text) {
  return common::write_json(Refusal{.text = std::string(text)}) + "\n";
}

}  // namespace quorate::admin
