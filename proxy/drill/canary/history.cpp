#include "proxy/drill/canary/history.h"

#include <algorithm>
#include <bit>
#include <unordered_map>

#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"
#include "consensus/base/text.h"

namespace quorate::canary {
namespace {

/// The content of a key: nothing ('-'), a string ('s'), a list ('l') or a set ('m').
struct Value {
  char type = '-';
  bool expires = false;
  std::vector<std::string> parts;
  /// A bit for each operation whose text is both in this value and in some reply.
  uint64_t holds = 0;

  bool operator==(const Value&) const = default;
  std::string text() const {
    std::string out(1, type);
    out += expires ? '!' : '.';
    for (const std::string& part : parts) out += part + ",";
    return out;
  }
};

constexpr const char* kWrongType = "-WRONGTYPE";

std::string increment(const Event& event, Value& value) {
  const auto before = base::parse_integer<int64_t>(value.type == '-' ? "0" : value.parts[0]);
  if (!before) return "-ERR value is not an integer or out of range\r\n";
  const int64_t sum = *before + base::parse_integer<int64_t>(event.text).value_or(0);
  value = {'s', value.expires, {std::to_string(sum)}};
  return ":" + value.parts[0] + "\r\n";
}

std::string add_member(const Event& event, Value& value) {
  value.type = 'm';
  const auto place = std::ranges::lower_bound(value.parts, event.text);
  if (place != value.parts.end() && *place == event.text) return ":0\r\n";
  value.parts.insert(place, event.text);
  return ":1\r\n";
}

/// Returns true if the command works on a key of this type.
bool accepts(Verb verb, char type) {
  if (type == '-') return true;
  switch (verb) {
    case Verb::kGet:
    case Verb::kAppend:
    case Verb::kIncrement: return type == 's';
    case Verb::kPush:
    case Verb::kPop:
    case Verb::kRange: return type == 'l';
    case Verb::kAdd:
    case Verb::kMembers: return type == 'm';
    case Verb::kSet:
    case Verb::kSetExpiring:
    case Verb::kSetIfAbsent:
    case Verb::kDelete: break;
  }
  return true;
}

/// Returns the reply that Redis would give, and applies the command to `value`.
std::string apply(const Event& event, Value& value) {
  if (!accepts(event.verb, value.type)) return kWrongType;
  std::string reply;
  const bool absent = value.type == '-';
  switch (event.verb) {
    case Verb::kGet:
      if (absent) return "_\r\n";
      wire::append_bulk(reply, value.parts[0]);
      return reply;
    case Verb::kSet:
    case Verb::kSetExpiring:
      value = {'s', event.verb == Verb::kSetExpiring, {event.text}};
      return "+OK\r\n";
    case Verb::kSetIfAbsent:
      if (!absent) return "_\r\n";
      value = {'s', false, {event.text}};
      return "+OK\r\n";
    case Verb::kAppend:
      if (absent) value = {'s', false, {""}};
      value.parts[0] += event.text;
      wire::append_integer(reply, static_cast<int64_t>(value.parts[0].size()));
      return reply;
    case Verb::kDelete: value = {}; return absent ? ":0\r\n" : ":1\r\n";
    case Verb::kPush:
      value.type = 'l';
      value.parts.push_back(event.text);
      wire::append_integer(reply, static_cast<int64_t>(value.parts.size()));
      return reply;
    case Verb::kPop:
      if (absent) return "_\r\n";
      wire::append_bulk(reply, value.parts.front());
      value.parts.erase(value.parts.begin());
      if (value.parts.empty()) value = {};
      return reply;
    case Verb::kIncrement: return increment(event, value);
    case Verb::kAdd: return add_member(event, value);
    case Verb::kRange:
    case Verb::kMembers:
      wire::append_array(reply, value.parts.size());
      for (const std::string& part : value.parts) wire::append_bulk(reply, part);
      return reply;
  }
  return reply;
}

/// A depth-first search for a legal order. These rules prune it:
/// - A visited state consists of the placed acknowledged operations, the key's value, and the
///   unknown operations that were used. Using fewer unknown operations is never worse.
/// - An acknowledged operation that fits and changes nothing is placed at once.
/// - Each text is written once, and values grow only at their ends. So a text that a later reply
///   shows must not be deleted or out of order.
/// - Texts that no reply shows differ only by length.
/// - If several equivalent unknown operations could be next, only the first is tried.
class Search {
 public:
  Search(std::vector<Event> events, uint64_t steps)
      : steps_left_(steps),
        events_(std::move(events)),
        sent_before_(events_.size()),
        shows_(events_.size()),
        texts_(events_.size()) {
    ASSERT(events_.size() <= History::kMaxEvents);
    for (size_t i = 0; i < events_.size(); ++i) {
      if (events_[i].known == EventOutcome::kFailed) continue;
      const bool is_acknowledged = events_[i].known == EventOutcome::kSucceeded;
      if (!is_acknowledged && is_read(events_[i])) continue;
      (is_acknowledged ? acknowledged_ : unknown_).push_back(i);
      if (!is_acknowledged) continue;
      must_ |= bit(i);
      for (size_t later = i + 1; later < events_.size(); ++later) {
        if (events_[later].client == events_[i].client) sent_before_[later] |= bit(i);
      }
    }
    std::ranges::stable_sort(acknowledged_, {}, [&](size_t i) { return events_[i].ended; });
    look_for_texts();
  }

  bool has_given_up() const { return steps_left_ == 0; }

  bool found(uint64_t done, const Value& value) {
    if (has_given_up()) return false;
    --steps_left_;
    place_what_changes_nothing(done, value);
    if ((done & must_) == must_) return true;
    if (is_hopeless(done, value) || was_tried(done, value)) return false;
    for (const std::vector<size_t>* list : {&acknowledged_, &unknown_}) {
      for (const size_t i : *list) {
        if (!can_be_next(done, i) || (list == &unknown_ && has_stand_in(done, i))) continue;
        Value next = value;
        if (!fits(i, next) || (list == &unknown_ && next == value)) continue;
        if (found(done | bit(i), next)) return true;
      }
    }
    return value.expires && found(done, Value{});
  }

 private:
  static uint64_t bit(size_t index) { return uint64_t{1} << index; }
  static bool is_read(const Event& event) {
    return event.verb == Verb::kGet || event.verb == Verb::kRange || event.verb == Verb::kMembers;
  }
  /// Returns true if the operation's text must stay as it is. The rules about texts leave it out.
  static bool keeps_text(const Event& event) {
    return event.verb == Verb::kIncrement || event.verb == Verb::kAdd;
  }
  /// Returns true if the operation writes its own text.
  static bool is_writer(const Event& event) {
    return !is_read(event) && !keeps_text(event) && event.verb != Verb::kDelete &&
           event.verb != Verb::kPop;
  }

  /// Finds the texts ("v" and a number) that each reply shows. Makes all other texts alike.
  void look_for_texts() {
    for (size_t i = 0; i < events_.size(); ++i) {
      if (is_writer(events_[i])) writers_.emplace(events_[i].text, bit(i));
    }
    uint64_t shown = 0;
    for (const size_t i : acknowledged_) {
      const std::string& reply = events_[i].reply;
      for (size_t at = reply.find('v'); at != std::string::npos; at = reply.find('v', at + 1)) {
        const size_t end = reply.find_first_not_of("0123456789", at + 1);
        texts_[i].push_back(reply.substr(at, end - at));
        shows_[i] |= writer_of(texts_[i].back());
      }
      shown |= shows_[i];
    }
    for (size_t i = 0; i < events_.size(); ++i) {
      if ((shown & bit(i)) != 0 || keeps_text(events_[i])) continue;
      writers_.erase(events_[i].text);
      events_[i].text.assign(is_writer(events_[i]) ? events_[i].text.size() : 0, '~');
    }
  }
  uint64_t writer_of(const std::string& text) const {
    const auto found = writers_.find(text);
    return found == writers_.end() ? 0 : found->second;
  }

  /// Returns true if some reply can no longer be explained.
  bool is_hopeless(uint64_t done, const Value& value) const {
    return std::ranges::any_of(acknowledged_, [&](size_t i) {
      const uint64_t shown = shows_[i] & done;
      if ((done & bit(i)) != 0 || shown == 0) return false;
      return (shown & ~value.holds) != 0 || !can_become(value, i, std::popcount(shown));
    });
  }
  /// Returns true if a value with the first `count` texts of a reply can grow into that reply.
  bool can_become(const Value& value, size_t index, int count) const {
    const std::vector<std::string>& texts = texts_[index];
    if (events_[index].verb == Verb::kGet) {
      std::string all;
      for (const std::string& text : texts) all += text;
      return value.type == 's' && all.starts_with(value.parts[0]);
    }
    if (events_[index].verb != Verb::kRange) return true;
    return value.type == 'l' && std::ssize(value.parts) >= count &&
           std::equal(texts.begin(), texts.begin() + count, value.parts.end() - count);
  }
  /// Returns true if an earlier, equivalent unknown operation can be used instead.
  bool has_stand_in(uint64_t done, size_t index) const {
    return std::ranges::any_of(unknown_, [&](size_t i) {
      return i < index && events_[i].verb == events_[index].verb &&
             events_[i].text == events_[index].text && can_be_next(done, i);
    });
  }
  /// Returns false if an unplaced operation ended before this operation began, or was sent earlier
  /// by the same client.
  bool can_be_next(uint64_t done, size_t index) const {
    if ((done & bit(index)) != 0 || (sent_before_[index] & ~done) != 0) return false;
    for (const size_t i : acknowledged_) {
      if ((done & bit(i)) == 0) return events_[index].began <= events_[i].ended;
    }
    return true;
  }
  /// Returns true if the recorded reply matches `value`. Applies the command to `value`.
  bool fits(size_t index, Value& value) const {
    const Event& event = events_[index];
    const uint64_t first = value.type == 'l' ? writer_of(value.parts[0]) : 0;
    const std::string reply = apply(event, value);
    if (event.verb == Verb::kPop) value.holds &= ~first;
    const bool has_written = is_writer(event) && reply != kWrongType && reply[0] != '_';
    if (has_written) value.holds |= writer_of(event.text);
    if (event.known != EventOutcome::kSucceeded) return true;
    // Errors are compared by their code only.
    return reply == kWrongType ? event.reply.starts_with(reply) : event.reply == reply;
  }
  void place_what_changes_nothing(uint64_t& done, const Value& value) const {
    for (bool again = true; again;) {
      again = false;
      for (const size_t i : acknowledged_) {
        const Verb verb = events_[i].verb;  // a SET of the current text may be needed later
        if (verb == Verb::kSet || verb == Verb::kSetExpiring || !can_be_next(done, i)) continue;
        Value next = value;
        if (!fits(i, next) || !(next == value)) continue;
        done |= bit(i);
        again = true;
      }
    }
  }
  bool was_tried(uint64_t done, const Value& value) {
    std::vector<uint64_t>& used = tried_[std::to_string(done & must_) + value.text()];
    const uint64_t mine = done & ~must_;
    if (std::ranges::any_of(used, [&](uint64_t less) { return (less & ~mine) == 0; })) return true;
    std::erase_if(used, [&](uint64_t more) { return (mine & ~more) == 0; });
    used.push_back(mine);
    return false;
  }

  uint64_t steps_left_;
  std::vector<Event> events_;
  // per event: its client's earlier acknowledged events
  std::vector<uint64_t> sent_before_;
  std::vector<uint64_t> shows_;                  // per event: the writers of the texts in its reply
  std::vector<std::vector<std::string>> texts_;  // per event: the texts in its reply, in order
  std::vector<size_t> acknowledged_;             // sorted by end time
  std::vector<size_t> unknown_;
  uint64_t must_ = 0;
  std::unordered_map<std::string, uint64_t> writers_;  // by text
  std::unordered_map<std::string, std::vector<uint64_t>> tried_;
};

}  // namespace

std::optional<bool> History::is_linearizable(uint64_t steps) const {
  Search search(events_, steps);
  if (search.found(0, Value{})) return true;
  return search.has_given_up() ? std::nullopt : std::optional(false);
}

std::optional<std::string> History::violation() const {
  if (is_linearizable(UINT64_MAX) == true) return std::nullopt;
  return "not linearizable:" + describe();
}

std::string History::describe() const {
  std::string text;
  constexpr const char* kVerbs[] = {"get",  "set", "setpx", "setnx", "append", "delete",
                                    "push", "pop", "range", "incr",  "add",    "members"};
  constexpr const char* kKnown[] = {"open", "ok", "failed", "unknown"};
  for (const Event& event : events_) {
    std::string reply = event.reply;
    for (char& c : reply) c = c == '\r' || c == '\n' ? ' ' : c;
    text += "\n  client " + std::to_string(event.client) + " " +
            std::to_string(event.began.time_since_epoch().count() / 1000) + ".." +
            (event.known == EventOutcome::kSucceeded
                 ? std::to_string(event.ended.time_since_epoch().count() / 1000)
                 : "") +
            " us " + kVerbs[static_cast<int>(event.verb)] + " " + event.text + " " +
            kKnown[static_cast<int>(event.known)] + " " + reply;
  }
  return text;
}

}  // namespace quorate::canary
