#include "tests/simulation/quorum/serial_history.h"

#include <algorithm>
#include <chrono>
#include <set>
#include <unordered_map>

#include "backends/wire/resp_write.h"
#include "consensus/base/assert.h"

namespace quorate::test {

namespace {

using canary::EventOutcome;

/// A depth-first search for a legal order, with a cache of visited states. These rules prune it:
/// - Using fewer calls with unknown ends is never worse.
/// - A read that fits is placed at once.
/// - A text in parentheses is written once. So it must not vanish while a later reply shows it.
/// - Texts that no reply shows differ only by length.
class OrderSearch {
 public:
  OrderSearch(std::vector<Call> calls, const SerialHistory::Options& options, uint64_t steps)
      : calls_(std::move(calls)), facts_(calls_.size()), options_(options), steps_left_(steps) {
    ASSERT(calls_.size() <= SerialHistory::kMaxCalls);
    for (size_t i = 0; i < calls_.size(); ++i) study(i);
    for (const size_t i : acknowledged_) must_ |= bit(i);
    std::ranges::stable_sort(acknowledged_, {}, [this](size_t i) { return calls_[i].ended; });
    for (size_t i = 0; i < calls_.size(); ++i) look_for_texts(i);
  }

  bool finds_order() { return found({}); }
  bool has_given_up() const { return steps_left_ == 0; }

 private:
  /// Each mask has a bit for each call.
  struct State {
    SingleServer server;
    uint64_t placed = 0;
    uint64_t unchanged = 0;  ///< WATCH calls whose key has not changed since
    uint64_t untouched = 0;  ///< WATCH calls whose key no command has tried to write since
  };
  struct Facts {
    std::set<std::string> keys;  ///< including the watched keys
    uint64_t watches = 0;
    uint64_t sent_before = 0;  ///< the acknowledged calls before it in its pipeline
    bool writes = false;
  };
  struct Shown {
    std::string text;
    uint64_t writer = 0;
    uint64_t readers = 0;
  };

  static uint64_t bit(size_t place) { return uint64_t{1} << place; }
  bool is_watch(size_t place) const { return calls_[place].commands[0][0] == "watch"; }

  /// Leaves out the calls that say nothing about the order. A WATCH counts only with its EXEC.
  void study(size_t place) {
    const Call& call = calls_[place];
    Facts& facts = facts_[place];
    for (const Words& command : call.commands) {
      for (const std::string& key : keys_in(command)) facts.keys.insert(key);
      facts.writes |= may_write(command);
    }
    if (call.is_pipelined) {
      facts.sent_before = facts_[place - 1].sent_before;
      if (calls_[place - 1].known == EventOutcome::kSucceeded) facts.sent_before |= bit(place - 1);
    }
    const bool has_succeeded = call.known == EventOutcome::kSucceeded;
    if (is_watch(place) || call.known == EventOutcome::kFailed ||
        (!has_succeeded && !facts.writes) ||
        (call.is_aborted() && options_.allows_needless_nil && !call.watches.empty())) {
      return;
    }
    (has_succeeded ? acknowledged_ : unknown_).push_back(place);
    for (const size_t watch : call.watches) {
      const std::string& key = calls_[watch].commands[0][1];
      acknowledged_.push_back(watch);
      watchers_[key] |= bit(watch);
      facts.watches |= bit(watch);
      facts.keys.insert(key);
    }
  }

  void look_for_texts(size_t place) {
    for (Words& command : calls_[place].commands) {
      for (std::string& word : command) {
        if (!word.starts_with('(')) continue;
        Shown shown{word, bit(place)};
        for (const size_t i : acknowledged_) {
          if (calls_[i].reply.find(word) != std::string::npos) shown.readers |= bit(i);
        }
        if (shown.readers != 0) {
          shown_.push_back(std::move(shown));
        } else if (calls_[place].known != EventOutcome::kSucceeded) {
          word.assign(word.size(), '~');
        }
      }
    }
  }

  bool found(State state) {
    if (has_given_up()) return false;
    --steps_left_;
    place_reads(state);
    if ((state.placed & must_) == must_) return true;
    const std::string contents = state.server.contents();
    if (is_hopeless(state, contents) || was_tried(state, contents)) return false;
    const base::Instant latest = latest_moment(state);
    for (const size_t i : acknowledged_) {
      if (can_be_next(state, i, latest) && found_after(state, i)) return true;
    }
    for (const auto& [key, expiry_ms] : state.server.expiries_ms()) {
      if (instant_of(expiry_ms) - options_.skew > latest) continue;
      State next = state;
      next.server.remove(key);
      note_change(next, key);
      if (found(std::move(next))) return true;
    }
    return std::ranges::any_of(
        unknown_, [&](size_t i) { return can_be_next(state, i, latest) && found_after(state, i); });
  }
  bool found_after(State state, size_t place) {
    return fits(state, place) && found(std::move(state));
  }

  /// Returns the earliest end among the acknowledged calls that are not placed.
  base::Instant latest_moment(const State& state) const {
    for (const size_t i : acknowledged_) {
      if ((state.placed & bit(i)) == 0) return calls_[i].ended;
    }
    return base::kNever;
  }
  bool can_be_next(const State& state, size_t place, base::Instant latest) const {
    if ((state.placed & bit(place)) != 0 || calls_[place].began > latest) return false;
    if (((facts_[place].watches | facts_[place].sent_before) & ~state.placed) != 0) return false;
    return std::ranges::all_of(facts_[place].keys, [&](const std::string& key) {
      const int64_t expiry_ms = state.server.expiry_ms_of(key);
      return expiry_ms == 0 || calls_[place].began <= instant_of(expiry_ms) + options_.skew;
    });
  }
  base::Instant instant_of(int64_t wall_ms) const {
    return base::Instant(std::chrono::milliseconds(wall_ms) - options_.epoch);
  }

  void place_reads(State& state) const {
    for (uint64_t before = ~state.placed; before != state.placed;) {
      before = state.placed;
      for (const size_t i : acknowledged_) {
        if (facts_[i].writes || is_watch(i)) continue;
        if (can_be_next(state, i, latest_moment(state))) fits(state, i);
      }
    }
  }

  /// Returns false if the call cannot have run now. Otherwise places it. A read that does not fit
  /// leaves the state as it was.
  bool fits(State& state, size_t place) const {
    const Call& call = calls_[place];
    const uint64_t watches = facts_[place].watches;
    if (call.is_aborted()) {
      if ((watches & ~state.untouched) == 0) return false;
    } else if (is_watch(place)) {
      state.unchanged |= bit(place);
      if (!options_.allows_needless_nil) state.untouched |= bit(place);
    } else {
      if ((watches & ~state.unchanged) != 0) return false;
      const std::string reply = run(state, call);
      const bool is_known = call.known == EventOutcome::kSucceeded && !call.reply.empty();
      if (is_known && reply != call.reply) return false;
    }
    state.placed |= bit(place);
    state.unchanged &= ~watches;
    state.untouched &= ~watches;
    return true;
  }
  std::string run(State& state, const Call& call) const {
    std::string reply;
    std::vector<std::string> changed;
    if (call.is_multi) wire::append_array(reply, call.commands.size());
    for (const Words& command : call.commands) {
      reply += state.server.run(command, changed);
      if (state.untouched == 0 || !may_write(command)) continue;
      for (const std::string& key : keys_in(command)) state.untouched &= ~watchers_of(key);
    }
    for (const std::string& key : changed) note_change(state, key);
    return reply;
  }
  void note_change(State& state, const std::string& key) const {
    state.unchanged &= ~watchers_of(key);
    state.untouched &= ~watchers_of(key);
  }
  uint64_t watchers_of(const std::string& key) const {
    const auto watchers = watchers_.find(key);
    return watchers == watchers_.end() ? 0 : watchers->second;
  }

  bool is_hopeless(const State& state, const std::string& contents) const {
    return std::ranges::any_of(shown_, [&](const Shown& shown) {
      return (state.placed & shown.writer) != 0 && (shown.readers & ~state.placed) != 0 &&
             contents.find(shown.text) == std::string::npos;
    });
  }
  bool was_tried(const State& state, const std::string& contents) {
    std::string name;
    for (const uint64_t mask : {state.placed & must_, state.unchanged, state.untouched}) {
      name.append(std::to_string(mask)).append(" ");
    }
    std::vector<uint64_t>& used = tried_[name + contents];
    const uint64_t mine = state.placed & ~must_;
    if (std::ranges::any_of(used, [&](uint64_t less) { return (less & ~mine) == 0; })) return true;
    used.push_back(mine);
    return false;
  }

  std::vector<Call> calls_;
  std::vector<Facts> facts_;
  SerialHistory::Options options_;
  uint64_t steps_left_;
  std::vector<size_t> acknowledged_;  // sorted by their ends
  std::vector<size_t> unknown_;
  uint64_t must_ = 0;
  std::unordered_map<std::string, uint64_t> watchers_;  // by key
  std::vector<Shown> shown_;
  std::unordered_map<std::string, std::vector<uint64_t>> tried_;
};

}  // namespace

std::optional<bool> SerialHistory::is_serializable(const Options& options, uint64_t steps) const {
  OrderSearch search(calls_, options, steps);
  if (search.finds_order()) return true;
  return search.has_given_up() ? std::nullopt : std::optional(false);
}

std::string words_of(const Call& call) {
  std::string text = call.is_multi ? "multi;" : "";
  for (const Words& command : call.commands) {
    for (const std::string& word : command) text.append(text.empty() ? "" : " ").append(word);
    if (call.is_multi) text += ";";
  }
  return call.is_multi ? text + " exec" : text;
}

std::string SerialHistory::describe() const {
  constexpr const char* kEnds[] = {"open", "ok", "failed", "unknown"};
  const auto time = [](base::Instant at) {
    return std::to_string(at.time_since_epoch().count() / 1000);
  };
  std::string text;
  for (const Call& call : calls_) {
    std::string reply = call.reply;
    for (char& c : reply) c = c == '\r' || c == '\n' ? ' ' : c;
    text += "\n  client " + std::to_string(call.client) + " " + time(call.began) + ".." +
            (call.known == EventOutcome::kSucceeded ? time(call.ended) : "") + " us " +
            words_of(call) + " -> " + kEnds[static_cast<int>(call.known)] + " " + reply;
  }
  return text;
}

}  // namespace quorate::test
