#include "tests/simulation/quorum/acceptor_model.h"

#include <algorithm>
#include <array>
#include <utility>

#include "backends/redis/quorum/batches.h"
#include "backends/redis/quorum/commit_group.h"
#include "backends/redis/quorum/request_tag.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"
#include "proxy/quorum/mutation.h"

namespace quorate::test {

using namespace redis::acceptor;
using base::Term;
using base::Version;

namespace {

bool is(std::string_view word, std::string_view name) {
  return base::equal_ignoring_case(word, name);
}

bool only_reads_value(std::string_view command) {
  constexpr std::array kReads = {"get",       "strlen",   "llen",    "lrange",
                                 "hget",      "hlen",     "hgetall", "scard",
                                 "sismember", "smembers", "exists",  "pexpiretime"};
  return std::ranges::any_of(kReads, [command](const char* name) { return is(command, name); });
}

Answer of(AnswerKind kind) {
  Answer answer;
  answer.kind = kind;
  return answer;
}

uint16_t slot_named(std::string_view text) {
  const auto slot = base::parse_integer<uint16_t>(text);
  ASSERT(slot);
  return *slot;
}

/// Returns the form of a reply that a script records, to repeat it for a duplicate request.
std::string recorded_of(std::string_view resp) {
  wire::RespCursor cursor(resp);
  wire::RespElement element;
  const bool read = cursor.read(element);
  ASSERT(read);
  switch (element.type) {
    case '_': return "_";
    case ':': return ":" + std::string(element.text);
    case '+': return "+" + std::string(element.text);
    case '$':
      return element.text.size() <= kMaxRecordedReply ? "$" + std::string(element.text) : "";
    default: return "";
  }
}

/// Adds a command to the effects of a runner.
void note(std::span<const std::string_view> command, std::vector<std::string>& effects) {
  effects.push_back(std::to_string(command.size()));
  effects.insert(effects.end(), command.begin(), command.end());
}

/// Returns the room that a reply takes in a commit group, as scripts/run.lua counts it.
int64_t room_of(std::string_view reply) {
  int64_t room = 0;
  wire::RespCursor cursor(reply);
  for (wire::RespElement it; cursor.read(it);) {
    const bool is_in_table = it.type == '+' || it.type == '-' || it.type == '(';
    room += it.is_bulk() ? std::ssize(it.text) : is_in_table ? 8 + std::ssize(it.text) : 8;
  }
  return room;
}

}  // namespace

std::string_view difference(const Answer& a, const Answer& b) {
  if (a.kind != b.kind) return "kind";
  if (a.nack != b.nack) return "nack";
  if (a.blank != b.blank) return "blank";
  if (a.has_result != b.has_result) return "has result";
  if (a.unstored != b.unstored) return "unstored";
  if (a.form != b.form) return "form";
  if (a.fence_term != b.fence_term) return "fence term";
  if (a.version != b.version) return "version";
  if (a.gc_watermark != b.gc_watermark) return "GC watermark";
  if (a.high_water != b.high_water) return "high water";
  if (a.elements != b.elements) return "elements";
  if (a.meta.version != b.meta.version) return "meta's version";
  if (a.meta.type != b.meta.type) return "meta's type";
  if (a.meta.expires_at_ms != b.meta.expires_at_ms) return "meta's expiry";
  if (a.meta.reply != b.meta.reply) return "meta's reply";
  return {};
}

Answer AcceptorModel::handle(const Request& request) {
  const Target& target = request.target;
  if (std::holds_alternative<Admit>(request.what)) {
    return on(target, std::get<Admit>(request.what));
  }
  const bool known = mutated(quorum::Mutation::kNoIncarnationCheck) ||
                     (fenced_ && incarnation_ == target.incarnation && target.incarnation);
  if (!known) {
    return of(AnswerKind::kNoFence);
  }
  return std::visit([&](const auto& what) { return on(target, what); }, request.what);
}

Answer AcceptorModel::handle_at_generation(const Request& request) {
  const uint64_t high_water = slots_[request.target.slot].high_water;
  const Answer answer = handle(request);
  slots_[request.target.slot].high_water = high_water;
  return answer;
}

Answer AcceptorModel::on(const Target&, const Admit& it) {
  const auto foreign = [](std::string_view why) {
    Answer answer = of(AnswerKind::kForeign);
    answer.reply = why;
    return answer;
  };
  if (fenced_) {
    if (cluster_ != it.cluster) return foreign("it belongs to another cluster");
    if (incarnation_ == it.next) return of(AnswerKind::kDuplicate);
    if (incarnation_ != it.expected) return foreign("it has another incarnation");
  } else if (it.expected) {
    return foreign("it has no fence");
  } else if (!data_.empty() || !metas_.empty()) {
    return foreign("its database is not empty");
  }
  // A server that is being emptied has enough memory.
  if (const Answer nack = refuse_writes(!it.keeps); nack.kind != AnswerKind::kOk) return nack;
  if (!it.keeps) {
    const Nack nack = nack_;
    flush();
    nack_ = nack;
  }
  fenced_ = true;
  cluster_ = it.cluster;
  incarnation_ = it.next;
  return of(AnswerKind::kOk);
}

Answer AcceptorModel::on(const Target& target, const Install& it) {
  Slot& slot = slots_[target.slot];
  if (it.term < slot.fence_term) {
    Answer stale = of(AnswerKind::kStale);
    stale.fence_term = slot.fence_term;
    return stale;
  }
  const bool again = it.term == slot.fence_term;
  const auto is_free = [this](const std::string& name) { return !is_locked(name); };
  if (!again || std::ranges::any_of(slot.locked_names, is_free)) {
    if (const Answer nack = refuse_writes(true); nack.kind != AnswerKind::kOk) return nack;
  }
  if (!again && slot.fence_term.configuration() < it.joined) slot.gc_watermark = {};
  std::erase_if(slot.locked_names, is_free);
  text_.clear();
  for (const std::string& name : slot.locked_names) wire::append_bulk(text_, name);
  Answer answer = of(again ? AnswerKind::kDuplicate : AnswerKind::kOk);
  answer.reply = text_;
  answer.elements = slot.locked_names.size();
  answer.high_water = slot.high_water;
  answer.gc_watermark = slot.gc_watermark;
  if (!again) {
    slot.fence_term = it.term;
    slot.high_water = 0;
    slot.copy = {};
    slot.staged.reset();
  }
  return answer;
}

Answer AcceptorModel::may_write(const Target& target, const Version& version) {
  const Slot& slot = slots_[target.slot];
  Answer answer = of(AnswerKind::kOk);
  if (slot.fence_term != version.term && !mutated(quorum::Mutation::kNoFenceCheck)) {
    answer.kind = AnswerKind::kStale;
    answer.fence_term = slot.fence_term;
    return answer;
  }
  const auto found = metas_.find(std::string(target.key));
  if (found == metas_.end()) {
    if (mutated(quorum::Mutation::kNoHighWater)) return answer;
    if (version.counter <= slot.high_water) {
      answer.kind = AnswerKind::kOldSequence;
      answer.high_water = slot.high_water;
    }
    return answer;
  }
  const Version current = found->second.meta.version;
  if (current == version) {
    answer.kind = AnswerKind::kDuplicate;
    answer.meta = meta_of(target.key);
  } else if (version < current) {
    answer.kind = AnswerKind::kOld;
    answer.version = current;
  }
  return answer;
}

Answer AcceptorModel::begin_script(const Target& target, const Version& version) {
  const Answer refusal = may_write(target, version);
  return refusal.kind == AnswerKind::kOk && is_locked(target.key) ? refuse_writes(true) : refusal;
}

Answer AcceptorModel::refuse_writes(bool only_deletes) {
  if (nack_ == Nack::kNone || (nack_ == Nack::kOutOfMemory && only_deletes)) {
    return of(AnswerKind::kOk);
  }
  Answer answer = of(AnswerKind::kNack);
  answer.nack = nack_;
  answer.reply = "OOM full";
  return answer;
}

void AcceptorModel::commit(const Target& target, const Version& version, Type type,
                           int64_t expires_at_ms, std::string recorded, bool keeps_names) {
  Slot& slot = slots_[target.slot];
  if (!keeps_names && recorded.starts_with('L')) {
    slot.locked_names.emplace(target.key);
  } else if (!keeps_names && is_locked(target.key)) {
    slot.locked_names.erase(std::string(target.key));
  }
  Register& entry = metas_[std::string(target.key)];
  entry.recorded = std::move(recorded);
  entry.meta = {.version = version, .type = type, .expires_at_ms = expires_at_ms, .reply = {}};
  slot.high_water = std::max(slot.high_water, version.counter);
}

Answer AcceptorModel::on(const Target& target, const Full& it) {
  if (const Answer refusal = may_write(target, it.version); refusal.kind != AnswerKind::kOk) {
    return refusal;
  }
  const auto batched = Writes::kind_of({target, it});
  const bool is_put = batched == Writes::Kind::kString;
  const bool takes_none = it.form == Form::kDeleted || (!is_put && is_locked(target.key));
  if (const Answer nack = refuse_writes(takes_none); nack.kind != AnswerKind::kOk) return nack;
  const std::string key(target.key);
  switch (it.form) {
    case Form::kDeleted: data_.erase(key); break;
    case Form::kString: data_.insert_or_assign(key, Value(std::string(it.payload))); break;
    case Form::kDump: data_.insert_or_assign(key, restored(it.payload)); break;
    case Form::kParts:
    case Form::kEffects: ASSERT(false);
  }
  if (batched == Writes::Kind::kConfirm) {
    slots_[target.slot].locked_names.erase(key);  // a confirm does not look at the old meta
  }
  commit(target, it.version, it.type, it.expires_at_ms, std::string(it.recorded),
         is_put || mutated(quorum::Mutation::kCopyWithoutName));
  return of(AnswerKind::kOk);
}

Answer AcceptorModel::on(const Target& target, const Delta& it) {
  // A batch checks the base before it writes.
  const auto batched = Writes::kind_of({target, it});
  const bool is_lock = batched == Writes::Kind::kLock;
  const Answer refusal = batched ? may_write(target, it.version) : begin_script(target, it.version);
  if (refusal.kind != AnswerKind::kOk) return refusal;
  const Meta before = meta_of(target.key);
  const bool takes_any_base =
      mutated(quorum::Mutation::kNoBaseCheck) ||
      (it.body == Body::kEffects && mutated(quorum::Mutation::kEffectsOnAnyBase));
  const bool is_update = batched == Writes::Kind::kUpdate;
  const bool has_base =
      before.version == it.base && (!(is_lock || is_update) || before.type == it.base_type);
  if (!has_base && !takes_any_base) {
    Answer answer = of(AnswerKind::kNeedState);
    answer.version = before.version;
    return answer;
  }
  const std::string key(target.key);
  if (before.present() != data_.contains(key)) {
    Answer answer = of(AnswerKind::kTorn);
    answer.version = before.version;
    return answer;
  }
  if (it.body == Body::kEffects) return replay(target, it);
  const std::string measured_before = measure(key);
  std::vector<std::string> effects;
  std::string recorded;
  int64_t expires_at_ms = it.expires_at_ms;
  text_.clear();
  const std::vector<std::string_view> args = bulks(it.arguments);
  // Redis checks memory only at a script's first write. If that write needs none, all writes pass.
  const bool transaction = it.body == Body::kTransaction;
  const bool begins_without_memory =
      it.body == Body::kNothing ? !it.mark.starts_with('L')
      : it.body == Body::kCommitGroup
          ? false
          : takes_no_memory(args[transaction ? 1 : 0]) &&
                !(transaction && before.present() && it.expires_at_ms != 0);
  const bool takes_none = begins_without_memory || is_locked(key);
  if (const Answer nack = refuse_writes(takes_none); nack.kind != AnswerKind::kOk) return nack;
  switch (it.body) {
    case Body::kNothing: recorded = it.mark.empty() ? ":1" : it.mark; break;
    case Body::kCommand: {
      const std::string reply = run_command(data_, args);
      if (reply[0] == '-') {
        text_ = reply.substr(1, reply.size() - 3);
        Answer answer = of(AnswerKind::kError);
        answer.reply = text_;
        return answer;
      }
      note(args, effects);
      recorded = recorded_of(reply);
      if (recorded.empty()) text_ = reply;
      break;
    }
    case Body::kTransaction:
      text_ = run_queued(key, args, it.now_us, expires_at_ms, effects);
      break;
    case Body::kScript:
      run_script(key, effects);
      recorded = ":1";
      break;
    case Body::kCommitGroup: recorded = run_group(key, it, expires_at_ms, effects); break;
    case Body::kReader:
    case Body::kEffects: ASSERT(false);
  }
  const std::string_view tag = it.body != Body::kNothing ? it.mark : std::string_view();
  const Type type = type_of(target.key);
  commit(target, it.version, type, type == Type::kNone ? 0 : expires_at_ms,
         std::string(tag) + recorded);
  Answer answer = of(AnswerKind::kOk);
  if (is_lock) return answer;
  answer.meta = meta_of(target.key);
  if (is_update && recorded.starts_with(':')) {
    constexpr int64_t kExactInLua = int64_t{1} << 53;
    const int64_t number = base::parse_integer<int64_t>(recorded.substr(1)).value();
    if (number < kExactInLua && number > -kExactInLua)
      answer.meta = {.reply = answer.meta.reply.substr(tag.size())};
  }
  answer.reply = text_;
  if (it.largest_whole != 0) bring_result(target, it, measured_before, effects, answer);
  return answer;
}

void AcceptorModel::run_script(const std::string& key, std::vector<std::string>& effects) {
  const std::string value = "run " + std::to_string(++runs_) + " of " + to_text(incarnation_);
  data_.insert_or_assign(key, Value(value));
  note(std::array<std::string_view, 3>{"SET", key, value}, effects);
}

std::string AcceptorModel::run_queued(const std::string& key, Words words, int64_t now_us,
                                      int64_t& expires_at_ms, std::vector<std::string>& effects) {
  size_t commands = 0;
  std::string replies;
  for (; !words.empty(); ++commands) {
    const auto [how, command] = redis::take_planned_member(words);
    if (!data_.contains(key)) expires_at_ms = 0;
    std::string reply =
        how == 'P' ? ":0\r\n" : run_with_expiry(data_, command, now_us / 1000, expires_at_ms);
    const bool is_set = is(command[0], "set");
    if (is_set) {
      std::vector<std::string_view> plain = {"SET", key, command[2]};
      if (is(command.back(), "nx")) plain.push_back("nx");
      note(plain, effects);
    }
    if ((is_set && command.size() > 3) || is(command[0], "pexpireat")) {
      if (!data_.contains(key)) note(std::array<std::string_view, 2>{"DEL", key}, effects);
    } else if (!is_set && how != 'P' && reply[0] != '-' && !only_reads_value(command[0])) {
      note(command, effects);
    }
    if (reply[0] == ':' && (how == 'V' || how == 'F')) reply[0] = '(';
    replies += reply[0] == '_' ? "*0\r\n" : "*1\r\n" + reply;
  }
  return "*" + std::to_string(commands) + "\r\n" + replies;
}

std::string AcceptorModel::run_group(const std::string& key, const Delta& it,
                                     int64_t& expires_at_ms, std::vector<std::string>& effects) {
  const std::vector<std::string_view> args = bulks(it.arguments);
  std::string replies, record;
  size_t count = 0;
  int64_t room = it.reply_room;
  for (Words rest = args; !rest.empty() && room >= 0; ++count) {
    const redis::PlannedMember member = redis::take_planned_member(rest);
    std::string wrapped = "*1\r\n:1\r\n";
    if (member.is_script()) {
      run_script(key, effects);
    } else {
      wrapped = run_queued(key, member.words, it.now_us, expires_at_ms, effects);
      wrapped = member.letter == 'T' ? "*1\r\n" + wrapped : wrapped.substr(4);
    }
    const std::string reply = wrapped.size() == 4 ? "_\r\n" : wrapped.substr(4);
    room -= room_of(reply);
    if (room < 0 && member.letter == 'Q' && count > 0) break;
    replies += wrapped;
    const std::string line = reply.substr(1, reply.size() - 3);
    redis::append_recorded_reply(reply[0] == '('   ? ":" + line
                                 : reply[0] == '-' ? "-" + line
                                                   : recorded_of(reply),
                                 record);
  }
  text_ = "*" + std::to_string(count) + "\r\n" + replies;
  return record;
}

void AcceptorModel::bring_result(const Target& target, const Delta& it,
                                 const std::string& measured_before,
                                 const std::vector<std::string>& effects, Answer& answer) {
  answer.has_result = true;
  if (!answer.meta.present()) return;
  // No test has a size between the two bounds, where the length of the effects decides.
  const bool is_small = kMemoryOfValue < it.largest_whole / 256;
  ASSERT(is_small || kMemoryOfValue > it.largest_whole);
  if (is_small && !effects.empty()) {
    const auto* text = std::get_if<std::string>(&data_.at(std::string(target.key)));
    answer.form = text != nullptr ? Form::kString : Form::kDump;
    state_ = text != nullptr ? *text : value_of(target.key);
  } else {
    answer.form = Form::kEffects;
    answer.elements = 3 + effects.size();
    state_.clear();
    wire::append_bulk(state_, answer.meta.reply.substr(it.mark.size()));
    wire::append_bulk(state_, measured_before);
    wire::append_bulk(state_, measure(target.key));
    for (const std::string& word : effects) wire::append_bulk(state_, word);
  }
  answer.state = state_;
}

Answer AcceptorModel::replay(const Target& target, const Delta& it) {
  const std::vector<std::string_view> args = bulks(it.arguments);
  Answer refusal = of(AnswerKind::kNeedState);
  refusal.version = meta_of(target.key).version;
  if (measure(target.key) != args[1]) return refusal;
  const auto drop_value = [&] {
    if (!mutated(quorum::Mutation::kKeepHalfOfEffects)) evict_data(target.key);
    refusal.kind = AnswerKind::kTorn;
    return refusal;
  };
  // Without any command, the first write is that of drop_value() or of the meta.
  const bool begins_without_memory =
      args.size() > 3 ? takes_no_memory(args[4]) : args[1] != args[2];
  const Answer nack = refuse_writes(is_locked(target.key) || begins_without_memory);
  if (nack.kind != AnswerKind::kOk) return nack;
  for (size_t i = 3; i < args.size();) {
    const auto count = base::parse_integer<size_t>(args[i]);
    ASSERT(count);
    const auto command = std::span(args).subspan(i + 1, *count);
    int64_t no_expiry = 0;
    if (is(command[0], refused_in_effects_) ||
        run_with_expiry(data_, command, 0, no_expiry)[0] == '-') {
      return i == 3 ? refusal : drop_value();
    }
    i += 1 + *count;
  }
  if (measure(target.key) != args[2]) return drop_value();
  const Type type = type_of(target.key);
  commit(target, it.version, type, type == Type::kNone ? 0 : it.expires_at_ms,
         std::string(it.mark).append(args[0]));
  Answer answer = of(AnswerKind::kOk);
  answer.meta = meta_of(target.key);
  return answer;
}

std::string AcceptorModel::measure(std::string_view key) const {
  const auto found = data_.find(std::string(key));
  if (found == data_.end()) return "-";
  return letter_of(found->second) + std::to_string(element_count(found->second));
}

Answer AcceptorModel::on(const Target& target, const Read& it) {
  const Slot& slot = slots_[target.slot];
  const bool exact = it.term != Term{};
  if (exact ? slot.fence_term != it.term : slot.fence_term.configuration() != it.configuration) {
    Answer answer = of(exact ? AnswerKind::kStale : AnswerKind::kOtherConfiguration);
    answer.fence_term = slot.fence_term;
    return answer;
  }
  const std::string key(target.key);
  Answer answer = of(AnswerKind::kOk);
  answer.blank = !metas_.contains(key);
  answer.meta = meta_of(key);
  answer.fence_term = slot.fence_term;
  if (answer.blank) answer.gc_watermark = slot.gc_watermark;
  if (it.form == ReadForm::kMeta) return answer;
  const bool there = data_.contains(key);
  bool torn = answer.meta.present() != there;
  text_.clear();
  if (it.form == ReadForm::kString) {
    const auto* text = there ? std::get_if<std::string>(&data_.at(key)) : nullptr;
    text != nullptr ? wire::append_bulk(text_, *text) : wire::append_null(text_, true);
    torn = (answer.meta.type == Type::kString) != (text != nullptr);
  } else {
    const std::vector<std::string_view> args = bulks(it.arguments);
    text_ = run_command(data_, args);
  }
  answer.reply = text_;
  if (!torn) return answer;
  Answer problem = of(AnswerKind::kTorn);
  problem.version = answer.meta.version;
  return problem;
}

Answer AcceptorModel::find_state(const Target& target, const Version& version) const {
  const Meta meta = meta_of(target.key);
  const bool blank = !metas_.contains(std::string(target.key));
  Answer answer = of(AnswerKind::kOk);
  if (blank || meta.version != version) {
    answer.kind = AnswerKind::kNeedState;
    answer.version = meta.version;
    return answer;
  }
  const auto found = data_.find(std::string(target.key));
  const bool is_there =
      found != data_.end() && (meta.type != Type::kString || letter_of(found->second) == 's');
  if (meta.present() && !is_there) {
    answer.kind = AnswerKind::kTorn;
    answer.version = meta.version;
    return answer;
  }
  answer.meta = meta;
  return answer;
}

Answer AcceptorModel::on(const Target& target, const DumpAt& it) {
  const std::string key(target.key);
  Answer answer = find_state(target, it.version);
  if (answer.kind != AnswerKind::kOk || !answer.meta.present()) return answer;
  const Value& value = data_.at(key);
  const auto* text = std::get_if<std::string>(&value);
  const uint64_t memory = text != nullptr ? text->size() : kMemoryOfValue;
  if (it.largest != 0 && it.largest < memory) {
    answer.form = Form::kParts;
    answer.elements = element_count(value);
    answer.memory = memory;
    return answer;
  }
  answer.form = text != nullptr ? Form::kString : Form::kDump;
  state_ = text != nullptr ? *text : value_of(key);
  answer.state = state_;
  return answer;
}

Answer AcceptorModel::on(const Target& target, const Adopt& it) {
  if (const Answer refusal = begin_script(target, it.version); refusal.kind != AnswerKind::kOk) {
    return refusal;
  }
  Slot& slot = slots_[target.slot];
  const bool is_whole = slot.copy == Version{it.version.term, it.copy} && slot.staged &&
                        element_count(*slot.staged) == it.elements;
  const bool takes_any = slot.staged && mutated(quorum::Mutation::kAdoptAnything);
  if (!is_whole && !takes_any) {
    Answer answer = of(AnswerKind::kTorn);
    answer.version = meta_of(target.key).version;
    return answer;
  }
  if (const Answer nack = refuse_writes(true); nack.kind != AnswerKind::kOk) return nack;
  if (it.is_dump) {
    std::string dump;
    for (const std::string& piece : std::get<List>(*slot.staged)) dump += piece;
    slot.staged = restored(dump);
  }
  data_.insert_or_assign(std::string(target.key), std::move(*slot.staged));
  slot.staged.reset();
  slot.copy = {};
  commit(target, it.version, it.type, it.expires_at_ms, std::string(it.recorded),
         mutated(quorum::Mutation::kCopyWithoutName));
  return of(AnswerKind::kOk);
}

Answer AcceptorModel::on(const Target& target, const Part& it) {
  const bool takes_any =
      mutated(quorum::Mutation::kPartOfAnyVersion) && metas_.contains(std::string(target.key));
  Answer answer = find_state(target, takes_any ? meta_of(target.key).version : it.version);
  if (answer.kind != AnswerKind::kOk) return answer;
  if (!answer.meta.present()) {
    answer = of(AnswerKind::kTorn);
    answer.version = it.version;
    return answer;
  }
  answer.meta = {};
  const Value& value = data_.at(std::string(target.key));
  const auto from = base::parse_integer<size_t>(it.cursor);
  ASSERT(from);
  const std::vector<std::string> elements = elements_of(value, *from, it.count);
  text_.clear();
  size_t bytes = 0;
  for (const std::string& element : elements) bytes += element.size();
  if (it.largest != 0 && bytes > it.largest) {
    answer.cursor = redis::acceptor::kTooLargeForParts;
    return answer;
  }
  for (const std::string& element : elements) wire::append_bulk(text_, element);
  const size_t next = *from + it.count;
  state_ = std::to_string(next < element_count(value) ? next : 0);
  answer.reply = text_;
  answer.elements = elements.size();
  answer.cursor = state_;
  return answer;
}

Answer AcceptorModel::on(const Target& target, const redis::acceptor::Piece& it) {
  Slot& slot = slots_[target.slot];
  Answer answer = find_state(target, it.version);
  answer.meta = {};
  const Version copy{it.term, it.copy};
  if (slot.fence_term != it.term) {
    answer = of(AnswerKind::kStale);
    answer.fence_term = slot.fence_term;
  } else if (answer.kind == AnswerKind::kOk && it.cursor == "0" && copy < slot.copy) {
    answer.kind = AnswerKind::kOld;
    answer.version = slot.copy;
  } else if (answer.kind == AnswerKind::kOk && it.cursor == "0") {
    const std::string dump = value_of(std::string(target.key));
    List pieces;
    for (size_t from = 0; from < dump.size(); from += it.size)
      pieces.push_back(dump.substr(from, it.size));
    slot.staged = std::move(pieces);
    slot.copy = copy;
  } else if (answer.kind == AnswerKind::kOk &&
             (slot.copy != copy || !slot.staged ||
              std::to_string(element_count(*slot.staged)) != it.cursor)) {
    answer.kind = AnswerKind::kTorn;
    answer.version = it.version;
  }
  if (answer.kind != AnswerKind::kOk) return answer;
  List& pieces = std::get<List>(*slot.staged);
  text_.clear();
  wire::append_bulk(text_, pieces.front());
  pieces.erase(pieces.begin());
  state_ = std::to_string(pieces.size());
  if (pieces.empty()) {
    slot.staged.reset();
    slot.copy = {};
  }
  answer.reply = text_;
  answer.elements = 1;
  answer.cursor = state_;
  return answer;
}

Answer AcceptorModel::on(const Target& target, const Stage& it) {
  Slot& slot = slots_[target.slot];
  Answer answer = of(AnswerKind::kOk);
  if (slot.fence_term != it.term) {
    answer.kind = AnswerKind::kStale;
    answer.fence_term = slot.fence_term;
    return answer;
  }
  const Version copy{it.term, it.copy};
  const bool is_new = slot.copy != copy;
  if (copy < slot.copy) {
    answer.kind = AnswerKind::kOld;
    answer.version = slot.copy;
    return answer;
  }
  const Answer nack = refuse_writes(is_new);
  if (is_new) {
    if (nack.kind != AnswerKind::kOk) return nack;
    slot.staged.reset();
    slot.copy = copy;
  }
  const size_t before = slot.staged ? element_count(*slot.staged) : 0;
  if ((it.type == Type::kList || it.type == Type::kString) && before != it.offset) {
    answer.kind = AnswerKind::kNeedState;
    answer.version = copy;
    return answer;
  }
  const std::vector<std::string_view> elements = bulks(it.elements);
  if (elements.empty()) return answer;
  if (nack.kind != AnswerKind::kOk) return nack;
  add_elements(slot.staged, static_cast<char>(it.type), elements);
  return answer;
}

/// The model's cursor is the last key seen. A real cursor is a number, but callers treat it as
/// opaque.
Answer AcceptorModel::on(const Target&, const Scan& it) {
  auto next = it.cursor == "0" ? metas_.begin() : metas_.upper_bound(std::string(it.cursor));
  text_.clear();
  std::string meta;
  Answer answer = of(AnswerKind::kOk);
  for (uint32_t i = 0; i < it.count && next != metas_.end(); ++i, ++next) {
    wire::append_bulk(text_, next->first);
    meta.clear();
    append_meta(meta_of(next->first), meta);
    wire::append_bulk(text_, meta);
    state_ = next->first;
  }
  answer.cursor = next == metas_.end() ? std::string_view("0") : std::string_view(state_);
  answer.reply = text_;
  return answer;
}

Answer AcceptorModel::on(const Target&, const ReadFences& it) {
  text_.clear();
  for (const std::string_view number : bulks(it.slots.bytes)) {
    const Slot& slot = slots_[slot_named(number)];
    const std::string field = to_string(slot.fence_term) + "|" + std::to_string(slot.high_water);
    slot.fence_term == Term{} ? wire::append_null(text_, true) : wire::append_bulk(text_, field);
  }
  return list_of(it.slots.count);
}

Answer AcceptorModel::on(const Target& target, const ListKeys& it) {
  ++lists_;
  const Answer scanned = on(target, Scan{it.cursor, it.count});
  const std::vector<std::string_view> words = bulks(scanned.reply);
  std::string names;
  for (size_t i = 0; i < words.size(); i += 2) {
    wire::append_bulk(names, std::string(kMetaPrefix).append(words[i]));
  }
  text_ = std::move(names);
  Answer answer = list_of(words.size() / 2);
  answer.cursor = scanned.cursor;
  return answer;
}

Answer AcceptorModel::on(const Target&, const ReadMetas& it) {
  text_.clear();
  int missing_values = 0;
  for (const std::string_view key : bulks(it.keys.bytes)) {
    const std::string meta = stored_meta_of(key);
    meta.empty() ? wire::append_null(text_, true) : wire::append_bulk(text_, meta);
    missing_values += (meta_of(key).present() ? 1 : 0) - (data_.contains(std::string(key)) ? 1 : 0);
  }
  return missing_values != 0 ? of(AnswerKind::kTorn) : list_of(it.keys.count);
}

Answer AcceptorModel::on(const Target& target, const DumpKeys& it) {
  text_.clear();
  size_t elements = 0;
  size_t bytes = 0;
  for (const std::string_view key : bulks(it.keys.bytes)) {
    const Answer dump =
        on({target.pool, 0, target.incarnation, key}, DumpAt{meta_of(key).version, it.largest});
    const bool is_whole = dump.kind == AnswerKind::kOk && dump.form != Form::kParts &&
                          dump.state.size() <= it.largest;
    wire::append_bulk(text_, is_whole ? stored_meta_of(key) : "");
    wire::append_bulk(text_, is_whole ? dump.state : "");
    elements += 2;
    bytes += is_whole ? dump.state.size() : 0;
    if (bytes > it.largest) break;
  }
  return list_of(elements);
}

Answer AcceptorModel::on(const Target&, const CopyKeys& it) {
  text_.clear();
  const std::vector<std::string_view> words = bulks(it.keys.bytes);
  for (size_t i = 0; i < words.size(); i += 5) {
    Slot& slot = slots_[slot_named(words[i])];
    const std::string key(words[i + 2]);
    const auto meta = parse_meta(words[i + 3]);
    ASSERT(meta);
    const bool is_blank = !metas_.contains(key);
    const Version current = is_blank ? slot.gc_watermark : meta_of(key).version;
    const bool has_term = to_string(slot.fence_term) == words[i + 1];
    const bool is_newer =
        current < meta->version || mutated(is_blank ? quorum::Mutation::kCopyBelowWatermark
                                                    : quorum::Mutation::kCopyOverNewer);
    if (!has_term || !is_newer) {
      wire::append_bulk(text_, has_term && !is_blank && current == meta->version ? "1" : "0");
      continue;
    }
    if (const Answer nack = refuse_writes(false); nack.kind != AnswerKind::kOk) {
      if (meta->type == Type::kString || !meta->present()) return nack;
      wire::append_bulk(text_, "0");
      continue;
    }
    data_.erase(key);
    if (meta->type == Type::kString) {
      data_.emplace(key, Value(std::string(words[i + 4])));
    } else if (meta->present()) {
      data_.emplace(key, restored(words[i + 4]));
    }
    metas_[key] = {{meta->version, meta->type, meta->expires_at_ms, {}}, std::string(meta->reply)};
    if (meta->version.term == slot.fence_term) {
      slot.high_water = std::max(slot.high_water, meta->version.counter);
    }
    wire::append_bulk(text_, "1");
  }
  return list_of(words.size() / 5);
}

Answer AcceptorModel::on(const Target&, const Purge& it) {
  Answer answer = of(AnswerKind::kOk);
  const std::vector<std::string_view> words = bulks(it.keys.bytes);
  for (size_t i = 0; i < words.size(); i += 3) {
    Slot& slot = slots_[slot_named(words[i])];
    if (to_string(slot.fence_term) != words[i + 1]) continue;
    if (const Answer nack = refuse_writes(true); nack.kind != AnswerKind::kOk) return nack;
    const std::string key(words[i + 2]);
    slot.gc_watermark = {};
    metas_.erase(key);
    data_.erase(key);
    slot.locked_names.erase(key);
    ++answer.elements;
  }
  return answer;
}

Answer AcceptorModel::on(const Target& target, const RaiseWatermark& it) {
  Slot& slot = slots_[target.slot];
  Answer answer = of(AnswerKind::kOk);
  if (slot.fence_term != it.term) {
    answer.kind = AnswerKind::kStale;
    answer.fence_term = slot.fence_term;
    return answer;
  }
  const Version watermark{it.term, it.counter};
  const bool only_drops = it.only_drops || (it.tombstones.count != 0 &&
                                            mutated(quorum::Mutation::kDropWithoutWatermark));
  if (slot.gc_watermark < watermark) {
    if (const Answer nack = refuse_writes(true); nack.kind != AnswerKind::kOk) return nack;
    if (!only_drops) slot.gc_watermark = watermark;
    slot.high_water = std::max(slot.high_water, it.counter);
  }
  for (const std::string_view key : bulks(it.tombstones.bytes)) {
    const Meta meta = meta_of(key);
    const bool holds_lock = is_locked(key) && !mutated(quorum::Mutation::kForgetLock);
    if (!metas_.contains(std::string(key)) || meta.present() || holds_lock ||
        watermark < meta.version) {
      continue;
    }
    if (const Answer nack = refuse_writes(true); nack.kind != AnswerKind::kOk) return nack;
    metas_.erase(std::string(key));
    ++answer.elements;
  }
  return answer;
}

Answer AcceptorModel::list_of(size_t elements) const {
  Answer answer = of(AnswerKind::kOk);
  answer.reply = text_;
  answer.elements = elements;
  return answer;
}

std::string AcceptorModel::stored_meta_of(std::string_view key) const {
  std::string text;
  if (metas_.contains(std::string(key))) append_meta(meta_of(key), text);
  return text;
}

Meta AcceptorModel::meta_of(std::string_view key) const {
  const auto found = metas_.find(std::string(key));
  if (found == metas_.end()) return {};
  Meta meta = found->second.meta;
  meta.reply = found->second.recorded;
  return meta;
}

Type AcceptorModel::type_of(std::string_view key) const {
  const auto found = data_.find(std::string(key));
  return found == data_.end() ? Type::kNone : static_cast<Type>(letter_of(found->second));
}

std::string AcceptorModel::value_of(std::string_view key) const {
  const auto found = data_.find(std::string(key));
  return found == data_.end() ? std::string() : dump_of(found->second);
}

Term AcceptorModel::fence_term_of(uint16_t slot) const {
  const auto found = slots_.find(slot);
  return found == slots_.end() ? Term{} : found->second.fence_term;
}

std::pair<uint64_t, size_t> AcceptorModel::copy_of(uint16_t slot) const {
  const auto found = slots_.find(slot);
  if (found == slots_.end()) return {};
  const Slot& it = found->second;
  return {it.copy.counter, it.staged ? element_count(*it.staged) : 0};
}

Version AcceptorModel::gc_watermark_of(uint16_t slot) const {
  const auto found = slots_.find(slot);
  return found == slots_.end() ? Version{} : found->second.gc_watermark;
}

}  // namespace quorate::test
