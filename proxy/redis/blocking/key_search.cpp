#include "proxy/redis/blocking/key_search.h"

#include <algorithm>
#include <utility>
#include <vector>

namespace quorate::redis {

using session::BlockedCommand;
using Existence = BlockedCommand::Existence;

namespace {

/// Up to this many tries need no check, because a check and its try take as long.
constexpr size_t kTriesWithoutCheck = 2;
// The keys that are checked in one step. Where each key needs a request of its own, the steps begin
// small and grow, because an early key makes the later keys needless.
constexpr size_t kNarrowestSearchStep = 32;
constexpr size_t kWidestSearchStep = 1024;
constexpr size_t kSearchStepGrowth = 3;

Existence existence_of(const BlockedCommand& blocked, size_t key) {
  return blocked.existence.empty() ? Existence::kUnknown : blocked.existence[key];
}

}  // namespace

KeySearch::Result KeySearch::advance(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  while (blocked.next < blocked.keys.size()) {
    switch (existence_of(blocked, blocked.next)) {
      case Existence::kMissing: ++blocked.next; break;
      case Existence::kAsked: return Result::kWait;
      case Existence::kMayExist: return Result::kTry;
      case Existence::kUnknown:
        if (!is_worth_checks(session)) return Result::kTry;
        check(session);
        break;
    }
  }
  return Result::kNothing;
}

size_t KeySearch::end_of_run(const Session& session, size_t first) {
  const BlockedCommand& blocked = *session.blocked;
  if (first == blocked.keys.size()) return first;
  if (session.is_quorum()) return first + 1;
  PoolRuntime& pool = relay_.pools[session.pool];
  const auto group_of = [&](size_t index) {
    const std::string& key = blocked.keys[index];
    return pool.plan->group_of(key, relay_.backends.for_key(pool, key).number());
  };
  const uint32_t group = group_of(first);
  size_t end = first + 1;
  while (end < blocked.keys.size() && group_of(end) == group) ++end;
  return end;
}

bool KeySearch::is_worth_checks(const Session& session) {
  const BlockedCommand& blocked = *session.blocked;
  if (blocked.reads_streams) return false;
  // A busy queue usually has an element in its first key.
  if (blocked.next == 0 && blocked.rounds == 0) return false;
  size_t end = blocked.next;
  for (size_t tries = 0; tries < kTriesWithoutCheck; ++tries) end = end_of_run(session, end);
  return end < blocked.keys.size();
}

void KeySearch::check(Session& session) {
  BlockedCommand& blocked = *session.blocked;
  if (blocked.existence.empty()) {
    blocked.existence.assign(blocked.keys.size(), Existence::kUnknown);
    blocked.search = ++searches_;
  }
  const bool is_key_by_key = session.is_quorum() || relay_.pools[session.pool].plan->by_slot;
  const size_t width = is_key_by_key ? std::clamp(kSearchStepGrowth * blocked.next,
                                                  kNarrowestSearchStep, kWidestSearchStep)
                                     : kWidestSearchStep;
  std::vector<KeyChecks::Key> keys;
  for (size_t i = blocked.next; i < blocked.keys.size() && keys.size() < width; ++i) {
    blocked.existence[i] = Existence::kAsked;
    keys.push_back({.name = blocked.keys[i], .index = i});
  }
  checks_.ask({.asker = this,
               .pool = session.pool,
               .database = link::database_of(session.database),
               .session = session.id,
               .number = blocked.search},
              std::move(keys));
}

void KeySearch::on_checked(const KeyChecks::Question& question, const KeyChecks::Key& key,
                           bool may_exist) {
  Session* session = relay_.clients.find_live(question.session);
  if (session == nullptr || session->blocked == nullptr) return;
  BlockedCommand& blocked = *session->blocked;
  if (blocked.search != question.number) return;
  blocked.existence[key.index] = may_exist ? Existence::kMayExist : Existence::kMissing;
  if (key.index == blocked.next) relay_.clients.schedule(*session);
}

}  // namespace quorate::redis
