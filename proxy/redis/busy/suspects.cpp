#include "proxy/redis/busy/suspects.h"

#include <algorithm>

namespace quorate::redis {

namespace {

void add_pattern(std::vector<cluster::ScriptPattern>& patterns,
                 const cluster::ScriptPattern& pattern) {
  if (std::ranges::contains(patterns, pattern)) return;
  if (patterns.size() < cluster::kMaxScriptPatterns) {
    patterns.push_back(pattern);
  } else if (pattern.user != patterns.front().user) {
    patterns.back() = pattern;  // the record must show that there are several users
  }
}

bool is_one_script(const std::vector<SentScript>& sent) {
  return std::ranges::all_of(sent, [&](const SentScript& one) {
    const ScriptCall& first = sent.front().call;
    return one.call.script->name == first.script->name && *one.call.user == *first.user;
  });
}

/// Drops the candidates that lack the flag, unless all do.
void prefer(std::vector<SentScript>& candidates, bool SentScript::* flag) {
  if (std::ranges::none_of(candidates, flag)) return;
  std::erase_if(candidates, [flag](const SentScript& one) { return !(one.*flag); });
}

}  // namespace

Suspects suspects_among(std::span<const SentScript> unanswered, base::Instant heard) {
  const base::Instant end = std::max(unanswered.front().sent_at, heard) + kCandidateWindow;
  std::vector<SentScript> candidates;
  for (const SentScript& one : unanswered) {
    if (one.sent_at < end) candidates.push_back(one);
  }
  // The scripts of one transaction share a position. A new one among them has not waited.
  if (candidates.size() == 1 || candidates.front().position != candidates.back().position) {
    prefer(candidates, &SentScript::is_new_script);
  }
  const bool is_by_name = is_one_script(candidates);
  // A user can make its own call frequent, to shift the blame.
  if (std::ranges::all_of(candidates, [&](const SentScript& one) {
        return *one.call.user == *candidates.front().call.user;
      })) {
    prefer(candidates, &SentScript::is_rare_call);
  }

  Suspects suspects;
  for (const SentScript& one : candidates) {
    const std::string& name = one.call.script->name;
    add_pattern(suspects.to_refuse, {name, 0, is_by_name ? 0 : one.call.arguments, *one.call.user});
    add_pattern(suspects.to_delay,
                {name, one.is_new_script ? 0 : one.call.keys, 0, *one.call.user});
    suspects.has_new_script = suspects.has_new_script || one.is_new_script;
  }
  return suspects;
}

}  // namespace quorate::redis
