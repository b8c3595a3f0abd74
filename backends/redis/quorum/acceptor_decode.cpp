// Decodes replies into answers, and validates every byte. A reply that does not fit the request
// gives kBroken, which the coordinator treats as a lost connection.
#include <algorithm>
#include <array>
#include <utility>

#include "backends/redis/quorum/acceptor.h"
#include "backends/redis/quorum/batches.h"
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

bool is_type(char letter) { return std::string_view("-slezhx").contains(letter); }

Answer broken() { return {}; }

/// Decodes a command's error. Every replica gives the same error, unless the error is a Nack.
Answer failed(std::string_view error) {
  const Nack nack = nack_of(error);
  return {.kind = nack != Nack::kNone ? AnswerKind::kNack : AnswerKind::kError,
          .nack = nack,
          .reply = error};
}

/// Decodes an error of the server itself. An unknown error could mean anything, so it is kBroken.
Answer refused(std::string_view error) {
  Answer answer = failed(error);
  // A server kills only a script that has written nothing.
  if (answer.kind == AnswerKind::kError && !tells_of_kill(error)) answer.kind = AnswerKind::kBroken;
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
    while (left_ > 0 && !broken_) {
      text();
      meta();
      if (left_ > 0 && cursor_.rest().starts_with(':')) whole();  // the size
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

Answer answer_of(AnswerKind kind) { return {.kind = kind}; }

std::optional<ReadForm> read_form_of(Question question) {
  switch (question) {
    case Question::kReadMeta: return ReadForm::kMeta;
    case Question::kReadString: return ReadForm::kString;
    case Question::kReadCommand: return ReadForm::kCommand;
    default: return std::nullopt;
  }
}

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
    return answer_of(AnswerKind::kNoFence);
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
  return answer_of(AnswerKind::kTorn);
}

bool is_list(Question question) {
  return question == Question::kFences || question == Question::kKeys ||
         question == Question::kMetas;
}

}  // namespace

// ---- Replies of batches.

WriteAnswers::WriteAnswers(std::string_view reply, size_t size) {
  RespCursor cursor(reply);
  RespElement head;
  if (!cursor.read(head)) return;
  if (head.is_error()) {
    all_ = refused(head.text);
  } else if (head.is_bulk()) {
    is_current_ = head.text == "OK" && cursor.at_end();
    if (is_current_) all_.kind = AnswerKind::kOk;
  } else if (reply == "*1\r\n$7\r\nNOFENCE\r\n") {
    all_.kind = AnswerKind::kNoFence;
  } else if (head.is_array() && std::cmp_equal(head.count, size)) {
    is_current_ = true;
    rest_ = cursor;
  } else if (head.is_array() && std::cmp_equal(head.count, size + 1) && cursor.read(head) &&
             head.is_bulk()) {
    generation_ = base::parse_integer<Generation>(head.text);
    rest_ = cursor;
  }
}

Answer WriteAnswers::next() {
  if (rest_.at_end()) return all_;
  if (rest_.rest().starts_with('*')) return ScriptReply(rest_.skip()).read(Question::kWrite);
  Answer answer;
  RespElement element;
  const char* begin = rest_.rest().data();
  if (!rest_.read(element)) return answer;
  if (element.type == ':' && base::parse_integer<int64_t>(element.text)) {
    answer.kind = AnswerKind::kOk;
    answer.meta.reply = {begin, 1 + element.text.size()};
  } else if (element.is_bulk() && element.text == "OK") {
    answer.kind = AnswerKind::kOk;
  } else if (const auto meta = element.is_bulk() ? parse_meta(element.text) : std::nullopt) {
    answer.kind = AnswerKind::kOk;
    answer.meta = *meta;
  }
  return answer;
}

ReadAnswers::ReadAnswers(const ReadList& list, std::string_view replies) : list_(list) {
  size_t values = 0;
  size_t commands = 0;
  size_t with_slot = 0;
  size_t commands_with_slot = 0;
  for (const BatchedRead& read : list.reads) {
    values += read.form == ReadForm::kString ? 2u : 1u;
    commands += read.form == ReadForm::kCommand ? 1u : 0u;
    with_slot += read.reads_slot() ? 1u : 0u;
    commands_with_slot += read.form == ReadForm::kCommand && read.reads_slot() ? 1u : 0u;
  }
  RespCursor cursor(replies);
  if (commands_with_slot > 0 && !take_array(cursor, commands_with_slot, slots_before_)) return;
  if (!take_array(cursor, values, values_)) return;
  commands_ = cursor;
  for (size_t i = 0; i < 2 * commands; ++i) cursor.skip();
  if (commands > 0 && !take_array(cursor, commands, metas_after_)) return;
  if (!take_array(cursor, 2 + 2 * with_slot, fence_)) return;
  RespElement incarnation;
  RespElement generation;
  if (!cursor.at_end() || !fence_.read(incarnation) || !fence_.read(generation)) {
    all_ = broken();
  } else if (!list.incarnation || parse_nonce(incarnation.text) != list.incarnation) {
    all_ = answer_of(AnswerKind::kNoFence);
  } else {
    generation_ = base::parse_integer<Generation>(generation.is_nil() ? "0" : generation.text);
  }
}

bool ReadAnswers::take_array(RespCursor& replies, size_t size, RespCursor& elements) {
  elements = RespCursor(replies.skip());
  RespElement head;
  if (elements.read(head) && head.is_array() && std::cmp_equal(head.count, size)) return true;
  all_ = head.is_error() ? refused(head.text) : broken();
  return false;
}

bool ReadAnswers::take_parts(const BatchedRead& read, Parts& parts) {
  const auto take_string = [](RespCursor& from, RespElement& to) {
    return from.read(to) && (to.is_bulk() || to.is_nil());
  };
  if (!take_string(values_, parts.meta)) return false;
  if (read.form == ReadForm::kString) {
    const std::string_view from = values_.rest();
    if (!take_string(values_, parts.exists)) return false;
    parts.reply = from.substr(0, from.size() - values_.rest().size());
  } else if (read.form == ReadForm::kCommand) {
    if (read.reads_slot() && !take_string(slots_before_, parts.slot_before)) return false;
    if (!RespCursor(commands_.skip()).read(parts.exists)) return false;
    parts.reply = commands_.skip();
    if (parts.reply.empty() || !take_string(metas_after_, parts.meta_after)) return false;
  }
  return !read.reads_slot() ||
         (take_string(fence_, parts.slot) && take_string(fence_, parts.watermark));
}

bool ReadAnswers::is_torn(const BatchedRead& read, const Parts& parts, const Answer& answer) {
  if (read.form == ReadForm::kMeta) return false;
  // The value is nil if the key holds no string.
  if (read.form == ReadForm::kString) {
    return (answer.meta.type == Type::kString) == parts.exists.is_nil();
  }
  // A concurrent write changes the version. A key becomes blank again only after a GC watermark,
  // which raises the high water.
  return parts.meta_after.type != parts.meta.type || parts.meta_after.text != parts.meta.text ||
         (parts.exists.text == "1") != answer.meta.present() ||
         (answer.blank && parts.slot_before.text != parts.slot.text);
}

std::optional<Answer> ReadAnswers::next() {
  const BatchedRead& read = list_.reads[next_++];
  Parts parts;
  if (!all_ && !take_parts(read, parts)) all_ = broken();
  if (all_) return all_;
  if (parts.exists.is_error()) return refused(parts.exists.text);
  if (parts.reply.starts_with('-')) {
    const std::string_view error = parts.reply.substr(1, parts.reply.size() - 3);
    if (nack_of(error) != Nack::kNone) return failed(error);
  }
  const bool is_blank = parts.meta.is_nil();
  if (!read.reads_slot() && (is_blank || generation_ != list_.generation)) return std::nullopt;
  const std::string_view slot = parts.slot.text;
  const auto meta = is_blank ? Meta{} : parse_meta(parts.meta.text);
  const auto term =
      parts.slot.is_bulk() ? base::parse_term(slot.substr(0, slot.find('|'))) : read.known_term;
  const auto watermark =
      parts.watermark.is_bulk() ? base::parse_version(parts.watermark.text) : Version{};
  if (!meta || !term || !watermark) return broken();
  Answer answer;
  answer.fence_term = *term;
  const bool exact = read.term != Term{};
  if (exact ? *term != read.term : term->configuration() != read.configuration) {
    answer.kind = exact ? AnswerKind::kStale : AnswerKind::kOtherConfiguration;
    return answer;
  }
  answer.kind = AnswerKind::kOk;
  answer.blank = is_blank;
  answer.meta = *meta;
  answer.reply = parts.reply;
  if (is_blank) answer.gc_watermark = *watermark;
  if (!is_torn(read, parts, answer)) return answer;
  return Answer{.kind = AnswerKind::kTorn, .version = meta->version};
}

Answer decode(const Expected& expected, std::string_view replies) {
  if (expected.question == Question::kWrite) return WriteAnswers(replies, 1).next();
  if (is_list(expected.question)) return decode_list(expected, replies);
  const auto form = read_form_of(expected.question);
  if (!form) return ScriptReply(replies).read(expected.question);
  BatchedRead read{.term = expected.term, .configuration = expected.configuration, .form = *form};
  return ReadAnswers({expected.incarnation, 0, {&read, 1}}, replies).next().value_or(broken());
}

Answer decode_raised_generation(std::string_view reply) {
  return ScriptReply(reply).read(Question::kWrite);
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
  const bool has_size = cursor.rest().starts_with(':') && cursor.read(element);
  size_ = has_size ? base::parse_integer<uint64_t>(element.text) : std::nullopt;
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
