#include "proxy/quorum/byzantine/byzantine_validator.h"

#include <algorithm>
#include <array>

#include "backends/wire/resp_cursor.h"
#include "proxy/quorum/byzantine/evidence.h"
#include "proxy/quorum/byzantine/unconfirmed_terms.h"
#include "proxy/quorum/operations.h"

namespace quorate::quorum {
namespace {

constexpr acceptor::Answer kRefusal{.kind = acceptor::AnswerKind::kNoFence};

bool fits_a_write(acceptor::AnswerKind kind) {
  using enum acceptor::AnswerKind;
  constexpr std::array kKinds{kOk, kDuplicate, kStale, kOld, kOldSequence, kNack, kBroken};
  return std::ranges::find(kKinds, kind) != kKinds.end();
}

}  // namespace

acceptor::Answer ByzantineValidator::validate(const AcceptorRequest& request,
                                              acceptor::Answer answer) {
  using Kind = acceptor::AnswerKind;
  const About about = request.about;
  if (about == About::kScan || about == About::kPurge || about == About::kUnawaited) return answer;
  if (!terms_.is_believed(request.slot, request.backend, answer.fence_term)) {
    if (answer.kind == Kind::kStale) return kRefusal;
    answer.fence_term = {};
  }
  if (request.read_form) return validate_read(request, answer);
  if (!fits_a_write(answer.kind)) return kRefusal;
  if (about == About::kInstall && answer.kind != Kind::kBroken) {
    const bool is_outbid = answer.kind == Kind::kStale && answer.fence_term > request.term;
    if (!is_outbid && !is_applied(&answer)) return kRefusal;
    if (!is_outbid) terms_.note_installed(request.slot, request.backend, request.term);
    answer.reply = {};
  }
  return answer;
}

acceptor::Answer ByzantineValidator::validate_read(const AcceptorRequest& request,
                                                   acceptor::Answer answer) {
  Operation* operation = operations_.find(request.operation);
  if (operation == nullptr) return answer;  // only its term is used
  if (const auto damage = damage_in(answer, operation->key->name, *request.read_form)) {
    evidence_.accuse(request.backend, *operation->key, *damage);
    if (operation->step != request.step) return kRefusal;
    const bool is_first = std::ranges::none_of(operation->votes, &Vote::is_forged);
    operation->votes[request.replica].is_forged = true;
    if (!is_first) return kRefusal;
    answer = {.kind = acceptor::AnswerKind::kOk, .blank = true};
  }
  // The watermark of a later configuration could make a blank key agree with any tombstone.
  const uint32_t configuration = context_.table().slot(request.slot).configuration;
  if (answer.blank && configuration != operation->set.configuration) return kRefusal;
  answer.meta.reply = {};
  if (!mutated(Mutation::kBelieveWatermarks)) {
    answer.gc_watermark = context_.table().gc_watermark(request.slot);
  }
  if (operation->step != request.step && answer.kind == acceptor::AnswerKind::kOk) {
    evidence_.find_late_rollback(*operation, request, answer);
  }
  return answer;
}

std::optional<std::string_view> ByzantineValidator::damage_in(const acceptor::Answer& answer,
                                                              std::string_view key,
                                                              acceptor::ReadForm form) const {
  using Kind = acceptor::AnswerKind;
  // One command reads the meta and the value, so a concurrent write does not tear them.
  if (answer.kind == Kind::kTorn) return "a value is missing, or does not belong to its meta";
  if (answer.kind == Kind::kBroken && answer.reply.empty()) return "a meta cannot be read";
  // A meta without its value counts only if a quorum has the same.
  if (answer.kind != Kind::kOk || answer.blank || form == acceptor::ReadForm::kMeta)
    return std::nullopt;
  const auto value = answer.meta.present() ? wire::text_of_bulk(answer.reply) : std::string_view();
  if (value && context_.faults().mac()->is_authentic(context_.table(), key, answer.meta, *value))
    return std::nullopt;
  return "a value or its meta has a wrong MAC";
}

}  // namespace quorate::quorum
