// Decodes replies into answers, and validates every byte. A reply that does not fit the request
// gives kBroken, which the coordinator treats as a lost connection.
#include <algorithm>
#include <array>
#include <utility>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/redirection.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::redis::acceptor {
namespace {

using wire::RespCursor;
using wire::RespElement;
using Question = Expected::Question;

constexpr std::array<std::pair<std::string_view, Nack>, 9> kNacks = {{
    {"OOM", Nack::kOutOfMemory},
    {"MISCONF", Nack::kMisconf},
    {"READONLY", Nack::kReadOnly},
    {"NOREPLICAS", Nack::kNoReplicas},
    {"LOADING", Nack::kLoading},
    {"BUSY", Nack::kBusy},
    {"NOSCRIPT", Nack::kNoScript},
    {"NOPERM", Nack::kNoPermission},
    {"NOAUTH", Nack::kNoPermission},
}};

Nack nack_of(std::string_view error) {
  const std::string_view code = error.substr(0, error.find(' '));
  for (const auto& [word, nack] : kNacks) {
    if (code == word) return nack;
  }
  return Nack::kNone;
}

bool is_type(char letter) {
  return std::string_view("-slezhx").find(letter) != std::string_view::npos;
}

Answer broken() { return {}; }

Answer nacked(Nack nack, std::string_view error) {
  Answer answer;
  answer.kind = AnswerKind::kNack;
  answer.nack = nack;
  answer.reply = error;
  return answer;
}

/// Decodes an error of the server itself. An unknown error could mean anything, so it is kBroken.
Answer refused(std::string_view error) {
  const Nack nack = nack_of(error);
  if (nack != Nack::kNone) return nacked(nack, error);
  Answer answer = broken();
  // A server kills only a script that has written nothing.
  if (tells_of_kill(error)) answer.kind = AnswerKind::kError;
  answer.reply = error;
  return answer;
}

/// Decodes a command's error. Every replica gives the same error, unless the error is a Nack.
Answer failed(std::string_view error) {
  const Nack nack = nack_of(error);
  if (nack != Nack::kNone) return nacked(nack, error);
  Answer answer;
  answer.kind = AnswerKind::kError;
  answer.reply = error;
  return answer;
}

// ---- Replies of scripts: an array that begins with a status word.

class ScriptReply {
 public:
  explicit ScriptReply(std::string_view bytes) : cursor_(bytes) {}

  Answer read(Question question) {
    RespElement head;
    if (!cursor_.read(head)) return broken();
    if (head.is_error()) return refused(head.text);
    if (!head.is_array() || head.count < 1) return broken();
    left_ = head.count - 1;
    RespElement word;
    if (!cursor_.read(word) || !word.is_bulk()) return broken();
    Answer answer = tell(question, word.text);
    const bool rest = left_ != 0 || !cursor_.at_end();
    return broken_ || rest ? broken() : answer;
  }

 private:
  Answer tell(Question question, std::string_view word) {
    Answer answer;
    const auto is = [&answer](AnswerKind kind) {
      answer.kind = kind;
      return answer;
    };
    if (word == "OK") return ok(question, is(AnswerKind::kOk));
    if (word == "RAN" && question == Question::kDelta) return ran(is(AnswerKind::kOk));
    if (word == "NOFENCE") return is(AnswerKind::kNoFence);
    if (word == "DUP") return duplicate(question, is(AnswerKind::kDuplicate));
    if (word == "STALE") {
      answer.fence_term = must(base::parse_term(text()));
      return is(AnswerKind::kStale);
    }
    if (word == "OLD" || word == "NEED" || word == "TORN") {
      answer.version = version();
      return is(word == "OLD"    ? AnswerKind::kOld
                : word == "NEED" ? AnswerKind::kNeedState
                                 : AnswerKind::kTorn);
    }
    if (word == "OLDSEQ") {
      answer.high_water = must(base::parse_integer<uint64_t>(text()));
      return is(AnswerKind::kOldSequence);
    }
    if (word == "ERR") return failed(text());
    if (word == "FOREIGN") {
      answer.reply = text();
      return is(AnswerKind::kForeign);
    }
    broken_ = true;
    return answer;
  }

  Answer ok(Question question, Answer answer) {
    switch (question) {
      case Question::kInstall: return installed(answer);
      case Question::kDelta:
        answer.meta = meta();
        if (left_ > 0) answer.reply = whole();
        return answer;
      case Question::kDumpAt: return dumped(answer);
      case Question::kPart: return told(answer);
      case Question::kScan: return scanned(answer);
      case Question::kList: return listed(answer);
      case Question::kCount:
        answer.elements = must(base::parse_integer<uint64_t>(text()));
        return answer;
      default: return answer;
    }
  }
  Answer duplicate(Question question, Answer answer) {
    if (question == Question::kInstall) return installed(answer);
    if (question != Question::kAdmit) answer.meta = meta();
    return answer;
  }
  Answer installed(Answer answer) {
    answer.high_water = must(base::parse_integer<uint64_t>(text()));
    answer.gc_watermark = version();
    return listed(answer);
  }
  Answer listed(Answer answer) {
    answer.reply = cursor_.rest();
    answer.elements = static_cast<uint64_t>(left_);
    while (left_ > 0 && !broken_) text();
    return answer;
  }
  Answer dumped(Answer answer) {
    const std::string_view form = text();
    answer.meta = meta();
    if (form == "D") return answer;
    if (form == "P") {
      answer.form = Form::kParts;
      answer.elements = must(base::parse_integer<uint64_t>(text()));
      answer.memory = must(base::parse_integer<uint64_t>(text()));
      return answer;
    }
    answer.form = form == "S" ? Form::kString : Form::kDump;
    answer.state = text();
    return answer;
  }
  Answer ran(Answer answer) {
    answer.has_result = true;
    answer.meta = meta();
    answer.unstored = must(base::parse_integer<uint32_t>(text()));
    const std::string_view form = text();
    if (form == "E") {
      answer.form = Form::kEffects;
      read_effects(answer);
    } else {
      answer.form = form == "D" ? Form::kDeleted : form == "S" ? Form::kString : Form::kDump;
      answer.state = text();
    }
    broken_ = broken_ || answer.unstored > answer.meta.reply.size() ||
              answer.meta.present() == (answer.form == Form::kDeleted);
    if (left_ > 0) answer.reply = whole();
    return answer;
  }
  void read_effects(Answer& answer) {
    RespElement head;
    broken_ = broken_ || left_ <= 0 || !cursor_.read(head) || !head.is_array() || head.count < 1;
    if (broken_) return;
    const std::string_view from = cursor_.rest();
    const int64_t after = std::exchange(left_, head.count) - 1;
    while (left_ > 0 && !broken_) text();
    left_ = after;
    answer.elements = static_cast<uint64_t>(head.count);
    answer.state = from.substr(0, from.size() - cursor_.rest().size());
  }
  Answer told(Answer answer) {
    answer.cursor = text();
    RespElement elements;
    broken_ = broken_ || !cursor_.read(elements) || !elements.is_array();
    answer.reply = cursor_.rest();
    answer.elements = static_cast<uint64_t>(std::max<int64_t>(elements.count, 0));
    left_ = broken_ ? 0 : elements.count;
    while (left_ > 0 && !broken_) text();
    return answer;
  }
  Answer scanned(Answer answer) {
    answer.cursor = text();
    answer.reply = cursor_.rest();
    broken_ = broken_ || left_ % 2 != 0;
    while (left_ > 0 && !broken_) {
      text();
      meta();
    }
    return answer;
  }

  std::string_view text() {
    RespElement element;
    if (left_ <= 0 || !cursor_.read(element) || !element.is_bulk()) {
      broken_ = true;
      return {};
    }
    --left_;
    return element.text;
  }
  std::string_view whole() {
    --left_;
    const std::string_view bytes = cursor_.skip();
    broken_ = broken_ || bytes.empty();
    return bytes;
  }
  Version version() { return must(base::parse_version(text())); }
  Meta meta() { return must(parse_meta(text())); }
  template <class Value>
  Value must(const std::optional<Value>& value) {
    broken_ = broken_ || !value;
    return value.value_or(Value{});
  }

  RespCursor cursor_;
  int64_t left_ = 0;
  bool broken_ = false;
};

// ---- Replies of plain reads.

class ReadReply {
 public:
  ReadReply(const Expected& expected, std::string_view bytes)
      : expected_(expected), cursor_(bytes) {}

  Answer read() {
    Answer answer;
    answer.kind = AnswerKind::kOk;
    switch (expected_.question) {
      case Question::kReadMeta: read_meta(answer); break;
      case Question::kReadString: read_string(answer); break;
      default: read_command(answer); break;
    }
    if (outcome_) return *outcome_;
    read_fence(answer);
    if (!outcome_ && !cursor_.at_end()) return broken();
    return outcome_ ? *outcome_ : answer;
  }

 private:
  void read_meta(Answer& answer) { take_meta(next(), answer); }

  void read_string(Answer& answer) {
    if (next().count != 2) return end(broken());
    take_meta(next(), answer);
    const std::string_view from = cursor_.rest();
    const RespElement value = next();
    answer.reply = from.substr(0, from.size() - cursor_.rest().size());
    // The value is nil if the key holds no string.
    const bool expects = answer.meta.type == Type::kString;
    const bool allows = expects && !value.is_nil();
    if (allows != !value.is_nil() || expects != allows) torn_ = true;
  }

  void read_command(Answer& answer) {
    const RespElement high_water = next();
    if (high_water.is_error()) return end(refused(high_water.text));
    high_water_ = high_water.text;
    const RespElement meta = next();
    take_meta(meta, answer);
    const RespElement exists = next();
    if (exists.is_error()) return end(refused(exists.text));
    answer.reply = cursor_.skip();
    if (answer.reply.empty()) return end(broken());
    if (answer.reply[0] == '-') {
      const Nack nack = nack_of(answer.reply.substr(1));
      if (nack != Nack::kNone) return end(nacked(nack, line(answer.reply)));
    }
    const RespElement again = next();
    // A concurrent write changes the version. On a blank key, it raises the high water.
    torn_ = again.type != meta.type || again.text != meta.text ||
            (exists.text == "1") != answer.meta.present();
    compares_high_water_ = answer.blank;
  }
  static std::string_view line(std::string_view error) { return error.substr(1, error.size() - 3); }

  void read_fence(Answer& answer) {
    const RespElement head = next();
    if (outcome_) return;
    if (head.is_error()) return end(refused(head.text));
    if (!head.is_array() || head.count != 3) return end(broken());
    const RespElement incarnation = next();
    const RespElement held = next();
    const RespElement watermark = next();
    if (outcome_) return;
    if (compares_high_water_ && held.text != high_water_) torn_ = true;
    const auto holds = parse_nonce(incarnation.text);
    if (incarnation.is_nil() || !holds || *holds != expected_.incarnation || !*holds) {
      return end(of(AnswerKind::kNoFence));
    }
    if (!held.is_nil()) {
      take(base::parse_term(held.text.substr(0, held.text.find('|'))), answer.fence_term);
    }
    if (!watermark.is_nil()) take(base::parse_version(watermark.text), answer.gc_watermark);
    if (outcome_) return;
    const bool exact = expected_.term != Term{};
    if (exact ? answer.fence_term != expected_.term
              : answer.fence_term.configuration() != expected_.configuration) {
      Answer other = of(exact ? AnswerKind::kStale : AnswerKind::kOtherConfiguration);
      other.fence_term = answer.fence_term;
      return end(other);
    }
    if (torn_) {
      Answer torn = of(AnswerKind::kTorn);
      torn.version = answer.meta.version;
      end(torn);
    }
  }

  static Answer of(AnswerKind kind) {
    Answer answer;
    answer.kind = kind;
    return answer;
  }
  /// Keeps only the first outcome.
  void end(const Answer& answer) {
    if (!outcome_) outcome_ = answer;
  }
  RespElement next() {
    RespElement element;
    if (!cursor_.read(element)) end(broken());
    return element;
  }
  void take_meta(const RespElement& element, Answer& answer) {
    if (outcome_) return;
    if (element.is_error()) return end(refused(element.text));
    answer.blank = element.is_nil();
    if (!answer.blank) take(parse_meta(element.text), answer.meta);
  }
  template <class Value>
  void take(const std::optional<Value>& from, Value& to) {
    if (!from) return end(broken());
    to = *from;
  }

  const Expected& expected_;
  RespCursor cursor_;
  std::optional<Answer> outcome_;
  std::string_view high_water_;
  bool compares_high_water_ = false;
  bool torn_ = false;
};

/// Decodes the replies to ReadFences, ListKeys or ReadMetas: a list, and last the incarnation.
Answer decode_list(const Expected& expected, std::string_view bytes) {
  RespElement element;
  for (RespCursor replies(bytes); !replies.at_end();) {
    if (!RespCursor(replies.skip()).read(element)) return broken();
    if (element.is_error()) return refused(element.text);
  }
  Answer answer;
  const auto incarnation = parse_nonce(element.text);
  if (!incarnation || !*incarnation || *incarnation != expected.incarnation) {
    answer.kind = AnswerKind::kNoFence;
    return answer;
  }
  RespCursor cursor(bytes);
  const bool has_cursor = expected.question == Question::kKeys;
  if (has_cursor) {
    if (!cursor.read(element) || element.count != 2 || !cursor.read(element)) return broken();
    answer.cursor = element.text;
  }
  if (!cursor.read(element) || !element.is_array()) return broken();
  answer.elements = static_cast<uint64_t>(element.count);
  if (!has_cursor && answer.elements != expected.elements) return broken();
  const std::string_view list = cursor.rest();
  uint64_t values = 0;  // that the metas promise
  for (uint64_t i = 0; i < answer.elements; ++i) {
    if (!cursor.read(element) || !(element.is_bulk() || element.is_nil())) return broken();
    const size_t type = element.text.find('|');
    values += type != std::string_view::npos && !element.text.substr(type).starts_with("|-");
  }
  answer.reply = list.substr(0, list.size() - cursor.rest().size());
  answer.kind = AnswerKind::kOk;
  if (expected.question != Question::kMetas) return answer;
  if (cursor.read(element) && base::parse_integer<uint64_t>(element.text) == values) return answer;
  return {.kind = AnswerKind::kTorn};
}

bool is_list(Question question) {
  return question == Question::kFences || question == Question::kKeys ||
         question == Question::kMetas;
}

bool is_read(Question question) {
  return question == Question::kReadMeta || question == Question::kReadString ||
         question == Question::kReadCommand;
}

}  // namespace

WriteAnswers::WriteAnswers(std::string_view reply, size_t size) {
  RespCursor cursor(reply);
  RespElement head;
  if (!cursor.read(head)) return;
  if (head.is_error()) {
    all_ = refused(head.text);
  } else if (head.is_bulk()) {
    if (head.text == "OK" && cursor.at_end()) all_.kind = AnswerKind::kOk;
  } else if (head.is_array() && cursor.rest().starts_with('$')) {
    all_ = ScriptReply(reply).read(Question::kWrite);  // one answer for all, such as NOFENCE
  } else if (head.is_array() && std::cmp_equal(head.count, size)) {
    rest_ = cursor.rest();
  }
}

Answer WriteAnswers::next() {
  if (rest_.empty()) return all_;
  RespCursor cursor(rest_);
  const std::string_view one = cursor.skip();
  rest_ = one.empty() ? std::string_view() : cursor.rest();
  return ScriptReply(one).read(Question::kWrite);
}

Answer decode(const Expected& expected, std::string_view replies) {
  if (expected.question == Question::kWrite) return WriteAnswers(replies, 1).next();
  if (is_read(expected.question)) return ReadReply(expected, replies).read();
  if (is_list(expected.question)) return decode_list(expected, replies);
  return ScriptReply(replies).read(expected.question);
}

std::optional<Meta> parse_meta(std::string_view text) {
  if (text.empty() || text[0] != 'a') return std::nullopt;
  text.remove_prefix(1);
  const size_t type = text.find('|');
  if (type == std::string_view::npos || text.size() < type + 4 || text[type + 2] != '|') {
    return std::nullopt;
  }
  const size_t reply = text.find('|', type + 3);
  if (reply == std::string_view::npos || !is_type(text[type + 1])) return std::nullopt;
  const auto version = base::parse_version(text.substr(0, type));
  const auto expires = base::parse_integer<int64_t>(text.substr(type + 3, reply - type - 3));
  if (!version || !expires || *expires < 0) return std::nullopt;
  return Meta{.version = *version,
              .type = Type{text[type + 1]},
              .expires_at_ms = *expires,
              .reply = text.substr(reply + 1)};
}

void expand_reply(std::string_view recorded, std::string& out) {
  ASSERT(!recorded.empty());
  const char type = recorded[0];
  if (type == '$') return wire::append_bulk(out, recorded.substr(1));
  out.append(recorded).append("\r\n");
}

bool ScannedKeys::next(std::string_view& key, Meta& meta) {
  RespCursor cursor(rest_);
  RespElement element;
  if (!cursor.read(element)) return false;
  key = element.text;
  if (!cursor.read(element)) return false;
  const auto parsed = parse_meta(element.text);
  if (!parsed) return false;
  meta = *parsed;
  rest_ = cursor.rest();
  return true;
}

std::optional<cluster::Nonce> parse_nonce(std::string_view text) {
  if (text.empty()) return cluster::Nonce{};
  if (text.size() != 32) return std::nullopt;
  cluster::Nonce nonce;
  for (size_t i = 0; i < text.size(); ++i) {
    const char c = text[i];
    const size_t digit = std::string_view("0123456789abcdef").find(c);
    if (digit == std::string_view::npos) return std::nullopt;
    uint64_t& half = i < 16 ? nonce.high : nonce.low;
    half = half << 4 | digit;
  }
  return nonce;
}

}  // namespace quorate::redis::acceptor
