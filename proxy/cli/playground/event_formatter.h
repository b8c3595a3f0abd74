// EventFormatter: describes what the proxies did after a key was pressed, in the playground's short
// names. Pure.
//
// The events come from the timeline of any proxy that runs, so an event may come several times.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "proxy/admin/replies.h"

namespace quorate::cli::playground {

class EventFormatter {
 public:
  /// `servers` has the name of each server by its address. Events before `now_ms` are left out.
  EventFormatter(std::map<std::string, std::string> servers, int64_t now_ms);

  /// Notes that a key has changed something. Later events are shown with the time since then.
  void on_key(int64_t now_ms) { key_ms_ = now_ms; }
  /// Returns a sentence, or "" if the event repeats an earlier one.
  std::string tell(const admin::EventReply& event);
  /// Returns `text` with "server 3" in place of each server's address.
  std::string with_names(std::string text) const;

 private:
  struct Told {
    int64_t time_ms = 0;
    std::string state;
  };

  bool is_news(const std::string& subject, const std::string& state, int64_t time_ms);
  std::string after(int64_t time_ms) const;

  std::map<std::string, std::string> servers_;
  int64_t began_ms_;
  int64_t key_ms_ = 0;
  std::map<std::string, Told> told_;  ///< the last event of each subject
};

}  // namespace quorate::cli::playground
