// EventBatch: the log lines and timeline events that pure classes have produced.
#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proxy/control/timeline/timeline.h"

namespace quorate::control {

struct LogLine {
  EventLevel level = EventLevel::kInfo;
  std::string_view event;                                        ///< a constant
  std::vector<std::pair<std::string_view, std::string>> fields;  ///< empty values are left out
  bool is_usual_at_start = false;  ///< the level is info during a first start
};

struct EventBatch {
  std::vector<LogLine> lines;
  std::vector<TimelineEvent> events;
};

}  // namespace quorate::control
