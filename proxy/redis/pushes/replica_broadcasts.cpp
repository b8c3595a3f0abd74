#include "proxy/redis/pushes/replica_broadcasts.h"

#include <algorithm>

#include "backends/redis/quorum/acceptor.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/ring/hash.h"
#include "proxy/redis/common/command.h"

namespace quorate::redis {

namespace {

/// The writes that one session remembers, and the largest value. Other writes are reported.
constexpr size_t kOwnWrites = 1024;
constexpr size_t kOwnValueBytes = 16 * limits::kKiB;

uint64_t hash_of_text(std::string_view text) { return ring::hash_of(ring::HashKind::kXxh3, text); }

}  // namespace

std::string ReplicaBroadcasts::servers_prefix(std::string_view prefix) {
  // The empty prefix stays, so that a server judges its overlaps as it would for the client.
  return prefix.empty() ? std::string() : std::string(acceptor::kMetaPrefix).append(prefix);
}

std::string ReplicaBroadcasts::clients_error(std::string_view error) {
  const std::string quoted = "'" + std::string(acceptor::kMetaPrefix);
  std::string text;
  for (size_t at = error.find(quoted); at != std::string_view::npos; at = error.find(quoted)) {
    text.append(error.substr(0, at + 1));
    error.remove_prefix(at + quoted.size());
  }
  return text.append(error);
}

void ReplicaBroadcasts::on_reported(Session& session, link::Link& link, std::string_view keys) {
  wire::RespCursor cursor(keys);
  std::string bulks;
  size_t count = 0;
  for (wire::RespElement element; cursor.read(element);) {
    if (!element.is_bulk() || !element.text.starts_with(acceptor::kMetaPrefix)) continue;
    const std::string_view key = element.text.substr(acceptor::kMetaPrefix.size());
    if (key.starts_with(acceptor::kReservedPrefix) || asks_for_value(session, link, key)) continue;
    wire::append_bulk(bulks, key);
    ++count;
  }
  if (count == 0) return;
  std::string array;
  wire::append_array(array, count);
  queue_.add(session, std::nullopt, array.append(bulks));
}

void ReplicaBroadcasts::remember_write(Session& session, std::string_view key,
                                       std::string_view value) {
  auto& writes = session.tracking->own_writes;
  if (writes.size() >= kOwnWrites) writes.clear();
  if (value.size() > kOwnValueBytes) return;
  writes[hash_of_text(key)] = {.value_hash = hash_of_text(value), .reported_by = {}};
}

void ReplicaBroadcasts::forget_write(Session& session, std::string_view key) {
  session.tracking->own_writes.erase(hash_of_text(key));
}

bool ReplicaBroadcasts::asks_for_value(Session& session, link::Link& link, std::string_view key) {
  auto& writes = session.tracking->own_writes;
  const auto write = writes.empty() ? writes.end() : writes.find(hash_of_text(key));
  if (write == writes.end()) return false;
  auto& reported_by = write->second.reported_by;
  if (std::ranges::contains(reported_by, link.backend()) || !link.has_room()) {
    writes.erase(write);
    return false;
  }
  reported_by.push_back(link.backend());
  const std::string question = wire::encode_command({"GET", key});
  ask(session, link, question);
  return true;
}

// A lost question needs no handler: its link is closed, which invalidates all keys.
void ReplicaBroadcasts::on_answer(Session* session, link::Link& link, const link::Pending& question,
                                  std::string_view answer) {
  if (session == nullptr || session->tracking == nullptr) return;
  std::string bytes;
  relay_.requests.copy_front(link, question, bytes);
  wire::Request asked;
  if (!frame_again(bytes, asked)) return queue_.add(*session, std::nullopt, {});
  const std::string_view key = asked.arguments[1];
  const auto& writes = session->tracking->own_writes;
  const auto write = writes.find(hash_of_text(key));
  wire::RespElement value;
  const bool is_own = write != writes.end() && wire::RespCursor(answer).read(value) &&
                      value.is_bulk() && hash_of_text(value.text) == write->second.value_hash;
  if (is_own) return;
  forget_write(*session, key);
  queue_.add_key(*session, std::nullopt, key);
}

}  // namespace quorate::redis
