#include "proxy/redis/drill/faulty_answers.h"

#include "backends/wire/resp_cursor.h"
#include "consensus/cluster/canary_keys.h"
#include "proxy/quorum/replica_set.h"

namespace quorate::redis {

namespace {

bool has_fault(const FaultyAnswers::Source& source, cluster::BackendSerial server,
               link::InjectedFault::Kind kind) {
  const auto found = source.faulty.find(server);
  return found != source.faulty.end() && found->second == kind;
}

/// Returns true if the server is one of those that follow a rolled-back replica of the slot, and
/// that a write's quorum can do without.
bool lags_beside_rollback(const FaultyAnswers::Source& source, uint16_t slot) {
  const quorum::ReplicaSet set(source.table, slot);
  const int may_lag = source.table.slot(slot).replica_set.count - set.needed;
  for (int i = 0; i < set.count; ++i) {
    if (!has_fault(source, set.replicas[i].serial, link::InjectedFault::Kind::kRollback)) continue;
    for (int step = 1; step <= may_lag; ++step) {
      if (set.replicas[(i + step) % set.count].serial == source.server) return true;
    }
  }
  return false;
}

}  // namespace

acceptor::Answer FaultyAnswers::apply(const Source& source, const acceptor::Request& request,
                                      acceptor::Answer answer) {
  const std::string_view key = request.target.key;
  if (!cluster::is_canary_key(key) || answer.kind != acceptor::AnswerKind::kOk) return answer;
  const auto& read = std::get<acceptor::Read>(request.what);
  if (has_fault(source, source.server, link::InjectedFault::Kind::kCorrupt)) {
    return read.form == acceptor::ReadForm::kString ? corrupt(answer) : answer;
  }
  const bool is_byzantine = source.consistency == cluster::Consistency::kByzantine;
  if (!is_byzantine && read.term != base::Term{}) return answer;
  if (has_fault(source, source.server, link::InjectedFault::Kind::kRollback)) {
    remember(key, read.form, answer);
  } else if (is_byzantine || !lags_beside_rollback(source, request.target.slot)) {
    return answer;
  }
  return roll_back(key, read.form, answer);
}

acceptor::Answer FaultyAnswers::corrupt(acceptor::Answer answer) {
  const std::string_view value = wire::text_of_bulk(answer.reply).value_or("");
  if (value.empty() || value.size() > kLargestState) return answer;
  corrupted_ = answer.reply;
  // This bit turns a digit into a letter, so the canaries cannot take the value for another one.
  corrupted_[static_cast<size_t>(value.data() - answer.reply.data())] ^= 0x40;
  answer.reply = corrupted_;
  return answer;
}

void FaultyAnswers::remember(std::string_view key, acceptor::ReadForm form,
                             const acceptor::Answer& answer) {
  if (form == acceptor::ReadForm::kMeta || old_states_.contains(key) ||
      key.size() + answer.meta.reply.size() + answer.reply.size() > kLargestState) {
    return;
  }
  if (old_states_.size() == kMaxKeys) old_states_.clear();
  old_states_.emplace(key, State{form,
                                 answer.blank,
                                 {answer.meta.version, answer.meta.type, answer.meta.expires_at_ms},
                                 std::string(answer.meta.reply),
                                 std::string(answer.reply)});
}

acceptor::Answer FaultyAnswers::roll_back(std::string_view key, acceptor::ReadForm form,
                                          acceptor::Answer answer) const {
  const auto found = old_states_.find(key);
  if (found == old_states_.end()) return answer;
  const State& old = found->second;
  const bool fits = form == old.form || form == acceptor::ReadForm::kMeta;
  if (!fits || answer.blank || answer.meta.version <= old.meta.version) return answer;
  answer.blank = old.is_blank;
  answer.gc_watermark = {};  // the present one would delete the key
  answer.meta = old.meta;
  answer.meta.reply = old.recorded;
  if (form == old.form) answer.reply = old.reply;
  return answer;
}

}  // namespace quorate::redis
