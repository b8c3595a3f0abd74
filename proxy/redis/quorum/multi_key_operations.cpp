#include "proxy/redis/quorum/multi_key_operations.h"

#include <algorithm>
#include <array>
#include <utility>

#include "consensus/base/assert.h"
#include "consensus/base/release.h"
#include "proxy/quorum/limits.h"

namespace quorate::redis {

bool MultiKeyOperations::has_room(Session& session, size_t keys, size_t bytes) {
  if (keys <= limits::kPartsAtOnce) {
    return operations_.has_room(session, operations_.room().weight_of(session, bytes / keys, true));
  }
  if (waiting_parts_.size() < limits::kLongCommands) return true;  // the parts wait for room
  waiters_.add(session);
  return false;
}

void MultiKeyOperations::submit_each(Session& session, const Join& join,
                                     const wire::CommandSpec& spec,
                                     std::span<const std::string_view> keys, uint32_t first) {
  Parts parts{.session = session.id,
              .join = join.id,
              .pool = session.pool,
              .resp3 = session.flavor == link::Flavor::kResp3,
              .spec = &spec,
              .first = first};
  if (session.tracking != nullptr && !session.uses_other_pool()) [[unlikely]]
    parts.tracked = TrackedCommands::origin_of(session, join.slot);
  // A long command leaves half of the room to other commands.
  const size_t room = operations_.room().capacity() / (keys.size() > limits::kPartsAtOnce ? 2 : 1);
  while (parts.next < keys.size() && operations_.size() < room && !pools_.is_full(parts.pool)) {
    const size_t weight = weight_of(parts, keys[parts.next]);
    if (!operations_.room().admits(weight)) break;
    submit_part(parts, keys[parts.next], weight);
  }
  if (parts.next == keys.size()) return;
  for (const std::string_view key : keys.subspan(parts.next)) parts.keys.emplace_back(key);
  waiting_parts_.push_back(std::move(parts));
  session.hold_later_commands(Wait::kAnswered);  // later commands may use these keys
}

size_t MultiKeyOperations::weight_of(const Parts& parts, std::string_view key) const {
  const Session* session = relay_.clients.find(parts.session);
  if (session == nullptr) return 0;
  const bool is_read = parts.spec->flags.has(wire::CommandFlag::kReadonly);
  return operations_.room().weight_of(*session, key.size(), is_read);
}

void MultiKeyOperations::submit_part(Parts& parts, std::string_view key, size_t weight) {
  const std::array<std::string_view, 2> one{parts.spec->name, key};
  const auto refusal = command_.assign(*parts.spec, one, {});
  ASSERT(!refusal);
  operations_.submit_part(parts.pool, parts.session, weight, parts.join, parts.first + parts.next++,
                          parts.resp3, parts.tracked, command_);
  if (key.size() > quorum::limits::kWarmBytes) base::release(command_);
}

bool MultiKeyOperations::submit_some_parts(size_t count) {
  Parts parts = std::move(waiting_parts_.front());
  waiting_parts_.pop_front();
  const uint32_t before = parts.next;
  const bool is_abandoned = parts.spec->flags.has(wire::CommandFlag::kReadonly) &&
                            relay_.clients.find(parts.session) == nullptr;
  while (!parts.keys.empty() && parts.next < before + count) {
    if (is_abandoned) {
      relay_.joins.answer_fragment(parts.join, parts.first + parts.next++, {});
    } else {
      const size_t weight = weight_of(parts, parts.keys.front());
      const bool is_admitted =
          operations_.room().admits_part(weight) || operations_.running_parts() == 0;
      if (pools_.is_full(parts.pool) || !is_admitted) break;
      submit_part(parts, parts.keys.front(), weight);
    }
    parts.keys.pop_front();
  }
  const bool has_advanced = parts.next != before;
  if (!parts.keys.empty()) waiting_parts_.push_back(std::move(parts));
  return has_advanced;
}

size_t MultiKeyOperations::room_for_parts() const {
  const size_t taken = operations_.size();
  const size_t few = std::min(room_left(limits::kPartsWhenCrowded, operations_.running_parts()),
                              room_left(operations_.room().capacity(), taken));
  return std::max(room_left(operations_.room().capacity() / 2, taken), few);
}

void MultiKeyOperations::submit_waiting_parts() {
  size_t stalled = 0;
  while (stalled < waiting_parts_.size()) {
    const size_t room = room_for_parts();
    if (room == 0) return;
    const bool has_advanced = submit_some_parts(std::min<size_t>(room, limits::kPartsAtOnce));
    stalled = has_advanced ? 0 : stalled + 1;
  }
}

void MultiKeyOperations::wake_waiters() {
  const size_t places = room_left(limits::kLongCommands, waiting_parts_.size());
  waiters_.wake(relay_.clients, waiting_parts_.empty() ? SIZE_MAX : places);
}

bool MultiKeyOperations::has_any_in(cluster::PoolId pool) const {
  return std::ranges::contains(waiting_parts_, pool, &Parts::pool);
}

}  // namespace quorate::redis
