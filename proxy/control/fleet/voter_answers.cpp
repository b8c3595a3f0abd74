#include "proxy/control/fleet/voter_answers.h"

#include <utility>

#include "proxy/control/fleet/stats_table.h"

namespace quorate::control {

bool VoterAnswers::ask(const StatsQuestion& question, Reader reader, base::Instant now) {
  constexpr size_t kMaxQuestions = 64;
  constexpr size_t kMaxReaders = 64;
  constexpr base::Duration kBetweenQuestions = std::chrono::milliseconds(500);
  if (entries_.size() >= kMaxQuestions && !entries_.contains(question)) {
    reader({});
    return false;
  }
  const auto [place, is_new] = entries_.try_emplace(question, Entry{.first_asked = now});
  Entry& entry = place->second;
  if (is_new || (!entry.readers.empty() && entry.readers.size() < kMaxReaders)) {
    entry.readers.push_back(std::move(reader));
  } else {
    reader(entry.body);
  }
  if (!is_new && now - entry.asked < kBetweenQuestions) return false;
  entry.asked = now;
  return true;
}

void VoterAnswers::on_answer(StatsAnswer answer, base::Instant now) {
  const auto found = entries_.find(answer.question);
  if (found == entries_.end()) return;
  Entry& entry = found->second;
  entry.answered = now;
  entry.body = std::move(answer.body);
  for (const Reader& reader : std::exchange(entry.readers, {})) reader(entry.body);
}

void VoterAnswers::on_time(base::Instant now) {
  for (auto& [question, entry] : entries_) {
    if (now - entry.answered >= kStatsExpiry) entry.body.clear();
    if (now - entry.first_asked < kTimeout) continue;
    for (const Reader& reader : std::exchange(entry.readers, {})) reader({});
  }
  std::erase_if(entries_,
                [now](const auto& one) { return now - one.second.asked >= kStatsExpiry / 2; });
}

}  // namespace quorate::control
