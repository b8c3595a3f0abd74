#include "proxy/member/join/joining.h"

#include <type_traits>
#include <utility>

#include "proxy/common/json_fields.h"

namespace quorate::member {

JSON_FIELDS_OF(Register, self.name, self.address)
JSON_FIELDS_OF(Admit, self.id, self.address, self.joining)
JSON_FIELDS_OF(NewServer, self.pool, self.name, self.address)
JSON_FIELDS_OF(MemberReload, self.file_hash, self.is_dry_run, self.allows_hidden_keys, self.force)
JSON_FIELDS_OF(Identity, self.id, self.name, named("cluster_high", self.cluster.high),
               named("cluster_low", self.cluster.low))
JSON_FIELDS_OF(FounderState, self.name, self.has_log, self.founded_with, self.disk,
               self.has_searched, self.mark, self.ignores_marks)
// Three fields have their first names between proxies, because release 0.3.0 reads only those.
JSON_FIELDS_OF(MemberRow, self.name, self.id, self.address, self.state, defaulted(self.applied),
               defaulted(self.behind), defaulted(named("last_contact", self.last_contact_seconds)),
               defaulted(self.release), defaulted(named("known_rules", self.known_cluster_version)),
               defaulted(self.zone))
JSON_FIELDS_OF(MemberTable, self.term, named("rules", self.cluster_version),
               named("rules_wait_for", self.version_waits_for), named("members", self.rows))

namespace {

/// Part of the peer protocol.
constexpr std::string_view kInvalidQuestion = "invalid message; the peer may run another version";

/// In the order of the alternatives of Question.
enum class QuestionKind : uint8_t {
  kRegister,
  kAdmit,
  kListMembers,
  kNewServer,
  kAskFounder,
  kReload
};
JSON_NAMES(QuestionKind, "register", "admit", "members", "login", "founder", "reload")

struct QuestionHead {
  QuestionKind op{};

  JSON_FIELDS(op)
};

template <class Body>
struct WholeQuestion {
  QuestionHead head;
  Body body;

  JSON_FIELDS(flatten(head), flatten(body))
};

struct ErrorAnswer {
  std::optional<std::string> error;

  JSON_FIELDS(omit_empty(error))
};

struct AdmittedAnswer {
  bool ok = true;

  JSON_FIELDS(ok)
};

struct LoginAnswer {
  std::string objection;

  JSON_FIELDS(objection)
};

/// Fails if a field is missing or has the wrong type, or if "error" is set.
template <class Message, class Value = Message>
base::Result<Value, std::string> decode(const std::string& text) {
  const auto failed = common::read_json<ErrorAnswer>(text);
  if (failed && failed.value().error) return base::Failure{*failed.value().error};
  auto message = common::read_json<Message>(text);
  if (!failed || !message) return base::Failure{std::string(kInvalidQuestion)};
  return Value(std::move(message).value());
}

}  // namespace

std::string encode(const Question& question) {
  const QuestionHead head{static_cast<QuestionKind>(question.index())};
  const auto write = [&head]<class Body>([[maybe_unused]] const Body& body) {
    if constexpr (std::is_empty_v<Body>) {
      return common::write_json(head);
    } else {
      return common::write_json(WholeQuestion<Body>{head, body});
    }
  };
  return std::visit(write, question);
}

base::Result<Question, std::string> decode_question(const std::string& text) {
  const auto head = decode<QuestionHead>(text);
  if (!head) return base::Failure{head.error()};
  switch (head.value().op) {
    case QuestionKind::kRegister: return decode<Register, Question>(text);
    case QuestionKind::kAdmit: return decode<Admit, Question>(text);
    case QuestionKind::kListMembers: return Question(ListMembers{});
    case QuestionKind::kNewServer: return decode<NewServer, Question>(text);
    case QuestionKind::kAskFounder: return Question(AskFounder{});
    case QuestionKind::kReload: return decode<MemberReload, Question>(text);
  }
  return base::Failure{std::string(kInvalidQuestion)};
}

std::string encode_error(const std::string& why) { return common::write_json(ErrorAnswer{why}); }
std::string encode_registered(const Identity& identity) { return common::write_json(identity); }
std::string encode_admitted() { return common::write_json(AdmittedAnswer{}); }
std::string encode_founder(const FounderState& state) { return common::write_json(state); }
std::string encode_table(const MemberTable& table) { return common::write_json(table); }

std::string encode_refusal(const std::optional<std::string>& refusal) {
  return common::write_json(LoginAnswer{refusal.value_or("")});
}

std::optional<std::string> decode_refusal(const std::string& text) {
  const auto answer = decode<LoginAnswer>(text);
  if (!answer || answer.value().objection.empty()) return std::nullopt;
  return answer.value().objection;
}

base::Result<FounderState, std::string> decode_founder(const std::string& text) {
  return decode<FounderState>(text);
}

base::Result<Identity, std::string> decode_registered(const std::string& text) {
  return decode<Identity>(text);
}

std::optional<std::string> decode_admitted(const std::string& text) {
  const auto done = decode<AdmittedAnswer>(text);
  if (done) return std::nullopt;
  return done.error();
}

base::Result<MemberTable, std::string> decode_table(const std::string& text) {
  return decode<MemberTable>(text);
}

}  // namespace quorate::member
