#include "proxy/quorum/repair/copy_problems.h"

#include "consensus/base/format.h"

namespace quorate::quorum {

void CopyProblems::note_failure(cluster::BackendSerial backend, uint16_t slot, uint32_t pass,
                                std::string_view key, std::string_view why) {
  Failure& failure = failures_[{slot, backend}];
  if (why.empty() && failure.has_reason && failure.pass == pass) return;
  failure.has_reason = !why.empty();
  if (why.empty()) why = "the copy did not arrive; the server's own log may say why";
  failure.pass = pass;
  failure.text.clear();
  if (!key.empty())
    failure.text.append("key '").append(base::printable(key, kTextBytes)).append("': ");
  failure.text += base::printable(why, kTextBytes);
}

void CopyProblems::forget_slot(uint16_t slot) {
  auto next = failures_.lower_bound({slot, cluster::BackendSerial{}});
  while (next != failures_.end() && next->first.first == slot) next = failures_.erase(next);
}

void CopyProblems::note_loss(std::string_view key) {
  if (lost_keys_.size() == kLostKeys) lost_keys_.erase(lost_keys_.begin());
  lost_keys_.push_back(base::printable(key, kTextBytes));
}

CopyReport CopyProblems::report() const {
  CopyReport result{.failures = {}, .lost_keys = lost_keys_};
  for (const bool with_reason : {true, false}) {
    for (const auto& [where, failure] : failures_) {
      if (failure.has_reason == with_reason)
        result.failures.try_emplace(where.second, failure.text);
    }
  }
  return result;
}

}  // namespace quorate::quorum
