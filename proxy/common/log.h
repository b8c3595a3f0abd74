// The log: one event per line, as logfmt or JSON, on standard error or in a file that is reopened
// on SIGHUP. Any thread may log, but never on the data path. A thread of its own writes the lines.
// If the output blocks, 1 MiB of lines waits, and further lines are dropped and counted.
//
//   log_info("backend down", {{"pool", "cache"}, {"backend", "10.0.0.1:6379"}});
//   time=2026-11-21T05:12:09.120Z level=info event="backend down" pool=cache backend=10.0.0.1:6379
#pragma once

#include <cstdint>
#include <initializer_list>
#include <span>
#include <string>
#include <string_view>

#include "proxy/config/settings.h"

namespace quorate::common {

struct LogField {
  std::string_view name;
  std::string value;

  LogField(std::string_view field, std::string text) : name(field), value(std::move(text)) {}
  LogField(std::string_view field, std::string_view text) : name(field), value(text) {}
  LogField(std::string_view field, const char* text) : name(field), value(text) {}
  LogField(std::string_view field, uint64_t number) : name(field), value(std::to_string(number)) {}
};

/// Returns false if the file cannot be opened. The previous log then stays in use.
bool open_log(const config::LogSettings& settings);

/// Writes `text` to standard error as it is, through the queue of the log.
void print_error_output(std::string text);

/// For a caller that learns the level and the fields at run time.
void log_at(config::LogLevel level, std::string_view event, std::span<const LogField> fields);
void log_debug(std::string_view event, std::initializer_list<LogField> fields = {});
void log_info(std::string_view event, std::initializer_list<LogField> fields = {});
void log_warn(std::string_view event, std::initializer_list<LogField> fields = {});
void log_error(std::string_view event, std::initializer_list<LogField> fields = {});
/// Like log_warn(), for what also happens while the parts of a new cluster come up one by one. The
/// level is info during the first start (IncidentDebouncer), so an incident must tell what lasts.
void log_warn_after_start(std::string_view event, std::initializer_list<LogField> fields = {});
void set_first_start(bool is_first_start);
/// Like log_info(), but log.level does not hide the line.
void log_always(std::string_view event, std::span<const LogField> fields);

}  // namespace quorate::common
