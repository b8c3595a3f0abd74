#include "tests/simulation/quorum/liar.h"

#include <algorithm>
#include <chrono>
#include <variant>

#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::quorum_simulation {

using acceptor::Answer;
using acceptor::AnswerKind;

namespace {

/// The cursor of a list that the liar has made up.
constexpr std::string_view kFalseCursor = "7777";

template <class Value>
Value any_of_these(base::Random& random, std::initializer_list<Value> values) {
  return values.begin()[random.below(values.size())];
}

base::Version version_or_zero(const std::optional<StoredState>& state) {
  return state ? state->version : base::Version{};
}

const StoredState& newest_in(const std::vector<StoredState>& states) {
  return *std::ranges::max_element(states, {}, &StoredState::version);
}

}  // namespace

std::optional<StoredState> state_in(const test::AcceptorModel& model, const std::string& key) {
  const auto found = model.metas().find(key);
  if (found == model.metas().end()) return std::nullopt;
  const acceptor::Meta& meta = found->second.meta;
  StoredState state{meta.version, meta.type, meta.expires_at_ms, found->second.recorded, {}};
  if (meta.present()) state.value = std::get<std::string>(test::restored(model.value_of(key)));
  return state;
}

Liar::Liar(uint64_t seed, bool stalls, Spy spy)
    : random_(seed),
      spy_(std::move(spy)),
      honesty_(any_of_these(random_, {0u, 0u, 0u, 30u, 30u, 60u, 90u, 100u})),
      stalling_(stalls ? any_of_these(random_, {10u, 30u, 100u}) : 0),
      favourite_(static_cast<uint32_t>(random_.below(10))),
      reads_(chance(30)   ? ReadLie::kAny
             : chance(25) ? ReadLie::kLikeLagging
                          : pick(ReadLie::kAny)),
      writes_(chance(45)   ? WriteLie::kAccepted
              : chance(60) ? WriteLie::kAny
                           : pick(WriteLie::kAny)),
      lists_(chance(50)   ? ListLie::kEmpty
             : chance(60) ? ListLie::kAny
                          : pick(ListLie::kAny)) {}

Liar::Reply Liar::handle(uint32_t proxy, const acceptor::Request& request,
                         SimulatedServer& server) {
  if (proxy == favourite_ || chance(honesty_)) return tell_truth(proxy, request, server);
  ++lies_;
  remember(proxy, request);
  Reply reply = lie(proxy, request, server);
  if (!chance(stalling_)) return reply;
  if (chance(50)) return {};
  reply.delay += std::chrono::milliseconds(random_.between(1, 300));
  return reply;
}

Liar::Reply Liar::tell_truth(uint32_t proxy, const acceptor::Request& request,
                             SimulatedServer& server) {
  remember(proxy, request);
  const auto* list = std::get_if<acceptor::ListKeys>(&request.what);
  if (list == nullptr || list->cursor != kFalseCursor) return {server.handle(request)};
  return {server.handle({request.target, acceptor::ListKeys{"0", list->count}})};
}

bool Liar::always_forges() const {
  constexpr uint32_t kMaxProxies = 4;
  return reads_ == ReadLie::kForged && honesty_ == 0 && stalling_ == 0 && favourite_ >= kMaxProxies;
}

std::string Liar::describe() const {
  const auto text = [](const char* name, auto value) {
    return " " + std::string(name) + "=" + std::to_string(static_cast<uint32_t>(value));
  };
  return text("honesty", honesty_) + text("stalling", stalling_) + text("favourite", favourite_) +
         text("reads", reads_) + text("writes", writes_) + text("lists", lists_);
}

void Liar::remember(uint32_t proxy, const acceptor::Request& request) {
  const uint16_t slot = request.target.slot;
  if (const auto* install = std::get_if<acceptor::Install>(&request.what)) {
    installs_[{proxy, slot}] = install->term;
    highest_[slot] = std::max(highest_[slot], install->term);
  } else if (const auto* full = std::get_if<acceptor::Full>(&request.what)) {
    std::vector<StoredState>& states = states_[std::string(request.target.key)];
    if (!states.empty() && states.back().version == full->version) return;
    states.push_back({full->version, full->type, full->expires_at_ms, std::string(full->recorded),
                      std::string(full->payload)});
  }
}

Liar::Reply Liar::lie(uint32_t proxy, const acceptor::Request& request, SimulatedServer& server) {
  if (const auto* read = std::get_if<acceptor::Read>(&request.what)) {
    return {lie_to_read(request.target, *read)};
  }
  if (const auto* fences = std::get_if<acceptor::ReadFences>(&request.what)) {
    return {lie_about_fences(proxy, *fences)};
  }
  if (std::holds_alternative<acceptor::ListKeys>(request.what)) return lie_to_list();
  if (chance(60)) server.handle(request);
  return {lie_to_write(request)};
}

Answer Liar::lie_to_read(const acceptor::Target& target, const acceptor::Read& read) {
  const ReadLie lie = pick(reads_);
  const bool is_exact = read.term != base::Term{};
  if (lie == ReadLie::kRefusal) {
    if (chance(50)) return refusal();
    return {.kind = is_exact ? AnswerKind::kStale : AnswerKind::kOtherConfiguration,
            .fence_term = false_term(target.slot)};
  }
  if (lie == ReadLie::kForged && chance(15)) {
    const bool is_torn = read.form != acceptor::ReadForm::kMeta && chance(70);
    return {.kind = is_torn ? AnswerKind::kTorn : AnswerKind::kBroken};
  }
  const base::Term term = chance(20) ? false_term(target.slot) : highest_[target.slot];
  Answer answer{.kind = AnswerKind::kOk,
                .fence_term = is_exact
                                  ? read.term
                                  : base::Term::of(read.configuration, term.bump(), term.session)};
  const auto state = replay(lie, std::string(target.key));
  shown_ = state.value_or(StoredState{});
  answer.blank = !state;
  answer.meta = shown_.meta();
  if (!state && chance(70)) answer.gc_watermark = {answer.fence_term, random_.below(100)};
  if (read.form == acceptor::ReadForm::kMeta) return answer;
  text_.clear();
  shown_.type == acceptor::Type::kString ? wire::append_bulk(text_, shown_.value)
                                         : wire::append_null(text_, true);
  answer.reply = text_;
  return answer;
}

std::optional<StoredState> Liar::replay(ReadLie lie, const std::string& key) {
  if (lie == ReadLie::kLikeLagging || lie == ReadLie::kLikeAnother) {
    const auto others = spy_(key);
    if (others.empty()) return std::nullopt;
    if (lie == ReadLie::kLikeAnother) return others[random_.below(others.size())];
    return *std::ranges::min_element(others, {}, version_or_zero);
  }
  if (lie == ReadLie::kOtherKey) {
    for (const auto& [other, states] : states_) {
      if (other != key && !states.empty() && chance(70)) return newest_in(states);
    }
  }
  const auto found = states_.find(key);
  if (lie == ReadLie::kBlank || found == states_.end() || found->second.empty()) {
    return std::nullopt;
  }
  const std::vector<StoredState>& states = found->second;
  switch (lie) {
    case ReadLie::kOldest: return states.front();
    case ReadLie::kSome: return states[random_.below(states.size())];
    case ReadLie::kForged: return forge(key);
    default: return newest_in(states);
  }
}

StoredState Liar::forge(const std::string& key) {
  const std::vector<StoredState>& states = states_.at(key);
  StoredState state = newest_in(states);
  const base::Version higher{state.version.term, state.version.counter + 1000};
  switch (random_.below(7)) {
    case 0:
      state = states[random_.below(states.size())];
      state.version = higher;
      break;
    case 1: state.version = higher; [[fallthrough]];
    case 2:
      if (state.type == acceptor::Type::kNone) state.mac.back() ^= 1;
      state.type = acceptor::Type::kNone;
      state.expires_at_ms = 0;
      break;
    case 3: state.expires_at_ms = state.expires_at_ms == 0 ? 1 : 0; break;
    case 4: state.mac = "L65536:1:1|" + base::to_string(state.version); break;  // like a lock
    case 5: state.type = acceptor::Type::kList; break;
    default: state.type = acceptor::Type::kString; state.value += "0";
  }
  return state;
}

Answer Liar::lie_to_write(const acceptor::Request& request) {
  const uint16_t slot = request.target.slot;
  switch (pick(writes_)) {
    case WriteLie::kAccepted: {
      Answer answer{.kind = chance(80) ? AnswerKind::kOk : AnswerKind::kDuplicate};
      if (!std::holds_alternative<acceptor::Install>(request.what)) return answer;
      text_.clear();
      for (const auto& [key, states] : states_) wire::append_bulk(text_, key);
      answer.reply = text_;  // as locked keys
      answer.elements = states_.size();
      answer.high_water = base::kMaxCounter;
      answer.gc_watermark = {false_term(slot), 1};
      return answer;
    }
    case WriteLie::kOld:
      if (std::holds_alternative<acceptor::Install>(request.what)) return {.kind = AnswerKind::kOk};
      return {.kind = chance(50) ? AnswerKind::kOld : AnswerKind::kOldSequence,
              .version = {false_term(slot), 1},
              .high_water = base::kMaxCounter};
    case WriteLie::kStale: return {.kind = AnswerKind::kStale, .fence_term = false_term(slot)};
    default:
      if (chance(60)) return refusal();
      return {.kind = chance(50) ? AnswerKind::kNeedState : AnswerKind::kTorn};
  }
}

Liar::Reply Liar::lie_to_list() {
  const ListLie lie = pick(lists_);
  if (lie == ListLie::kRefusal) return {refusal()};
  Answer answer{.kind = AnswerKind::kOk, .cursor = "0"};
  text_.clear();
  for (const auto& [key, states] : states_) {
    if (lie == ListLie::kEmpty || chance(50)) continue;
    // The hash tag puts the name into the slot of the key.
    const std::string tagged = key.starts_with('{') ? key : "{" + key + "}";
    const bool is_invented = lie == ListLie::kInvented && !key.ends_with('x') && chance(70);
    wire::append_bulk(text_,
                      std::string(acceptor::kMetaPrefix) + (is_invented ? tagged + "x" : key));
    ++answer.elements;
  }
  answer.reply = text_;
  if (lie != ListLie::kEndless) return {answer};
  answer.cursor = kFalseCursor;
  return {answer, std::chrono::milliseconds(300)};  // a quicker list would only cost CPU time
}

Answer Liar::lie_about_fences(uint32_t proxy, const acceptor::ReadFences& fences) {
  if (lists_ == ListLie::kAny && chance(10)) return refusal();
  text_.clear();
  for (const std::string_view number : test::bulks(fences.slots.bytes)) {
    const uint16_t slot = base::parse_integer<uint16_t>(number).value_or(0);
    const bool is_false = lists_ == ListLie::kAny && chance(20);
    const base::Term term = is_false ? false_term(slot) : installs_[{proxy, slot}];
    wire::append_bulk(text_, base::to_string(term) + "|0");
  }
  return {.kind = AnswerKind::kOk, .elements = fences.slots.count, .reply = text_};
}

Answer Liar::refusal() {
  switch (random_.below(5)) {
    case 0: return {.kind = AnswerKind::kNoFence};
    case 1: return {.kind = AnswerKind::kError, .reply = "ERR Script killed by user"};
    case 2: return {.kind = AnswerKind::kBroken, .reply = "ERR no"};
    case 3: return {.kind = AnswerKind::kNack, .nack = acceptor::Nack::kBusy, .reply = "BUSY"};
    default:
      return {.kind = AnswerKind::kNack, .nack = acceptor::Nack::kOutOfMemory, .reply = "OOM"};
  }
}

base::Term Liar::false_term(uint16_t slot) {
  const base::Term highest = highest_[slot];
  const auto session = static_cast<uint32_t>(random_.between(1, 5));
  switch (random_.below(7)) {
    case 0: return {};
    case 1: return {highest.number, session};
    case 2: return {highest.number + 1, session};
    case 3: return {highest.number + 9, session};
    case 4: return base::Term::of(highest.configuration(), UINT16_MAX, session);
    case 5: return base::Term::of(highest.configuration() + 1, 0, session);
    default: return base::Term::of(highest.configuration() + 1000, 0, session);
  }
}

}  // namespace quorate::quorum_simulation
