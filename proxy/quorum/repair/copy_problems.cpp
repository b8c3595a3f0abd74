#include "proxy/quorum/repair/copy_problems.h"

#include "backends/link/error_replies.h"
#include "consensus/base/format.h"

namespace quorate::quorum {

base::Problem problem_of_error(std::string_view error) {
  if (error.empty()) return {};
  return {"a server answers with " + std::string(link::public_part_of(error)),
          base::printable(error, CopyProblems::kTextBytes)};
}

base::Problem with_key(base::Problem problem, std::string_view key) {
  problem.client_data.insert(0, "key '" + base::printable(key, CopyProblems::kTextBytes) +
                                    (problem.client_data.empty() ? "'" : "': "));
  return problem;
}

void CopyProblems::note_failure(cluster::BackendSerial backend, uint16_t slot, uint32_t pass,
                                std::string_view key, base::Problem why) {
  Failure& failure = failures_[{slot, backend}];
  if (why.empty() && failure.has_reason && failure.pass == pass) return;
  failure.has_reason = !why.empty();
  if (why.empty()) why.text = "the copy did not arrive; the server's own log may say why";
  failure.pass = pass;
  failure.problem = key.empty() ? std::move(why) : with_key(std::move(why), key);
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
        result.failures.try_emplace(where.second, failure.problem);
    }
  }
  return result;
}

}  // namespace quorate::quorum
