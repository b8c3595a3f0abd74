#include "proxy/redis/blocking/key_checks.h"

#include <array>
#include <map>
#include <optional>
#include <utility>

#include "backends/wire/known_forms.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/text.h"

namespace quorate::redis {

namespace {

constexpr size_t kKeysPerCheck = 128;

/// Returns nothing if `reply` is not an integer.
std::optional<size_t> existing_keys_in(std::string_view reply) {
  if (!reply.starts_with(':') || !reply.ends_with("\r\n")) return std::nullopt;
  return base::parse_integer<size_t>(reply.substr(1, reply.size() - 3));
}

}  // namespace

void KeyChecks::ask(const Question& question, std::vector<Key> keys) {
  PoolRuntime& pool = relay_.pools[question.pool];
  std::map<uint32_t, std::vector<Key>> groups;
  for (Key& key : keys) {
    if (key.name.size() > limits::kCheckedKeyBytes) {
      question.asker->on_checked(question, key, true);
    } else if (pool.plan->is_quorum()) {
      start(question, {std::move(key)});
    } else {
      const cluster::BackendId backend = relay_.backends.for_key(pool, key.name).number();
      std::vector<Key>& group = groups[pool.plan->group_of(key.name, backend)];
      group.push_back(std::move(key));
      if (group.size() == kKeysPerCheck) start(question, std::exchange(group, {}));
    }
  }
  for (auto& [number, group] : groups) {
    if (!group.empty()) start(question, std::move(group));
  }
}

void KeyChecks::on_answer(base::SlabId id, std::string_view reply,
                          const std::optional<quorum::FoundState>& found) {
  Check& check = *checks_.find(id);
  const Question question = check.question;
  std::vector<Key> keys = std::move(check.keys);
  checks_.erase(id);
  const size_t existing = existing_keys_in(reply).value_or(keys.size());
  for (Key& key : keys) {
    if (existing == 0 || existing >= keys.size()) {
      key.found = found;
      question.asker->on_checked(question, key, existing != 0);
    } else {
      start(question, {std::move(key)});
    }
  }
}

void KeyChecks::on_reply(link::Link&, link::Pending& pending, const link::ReplyPiece& piece) {
  if (piece.last) on_answer(pending.owner, piece.whole() ? piece.view() : std::string_view());
}

void KeyChecks::on_no_reply(link::Backend&, const link::Pending& pending, RequestEnd) {
  on_answer(pending.owner, {});
}

void KeyChecks::start(const Question& question, std::vector<Key> keys) {
  Check& check = checks_.emplace();
  check.question = question;
  check.keys = std::move(keys);
  const bool is_quorum = relay_.pools[question.pool].plan->is_quorum();
  if (!(is_quorum ? send_to_replicas(check) : send_to_backend(check))) on_answer(check.id, {});
}

bool KeyChecks::send_to_backend(const Check& check) {
  const uint16_t database = check.question.database;
  link::Backend& backend =
      relay_.backends.for_key(relay_.pools[check.question.pool], check.keys.front().name);
  if (!backend.databases.contains(database)) return false;
  link::Link* link = relay_.links.for_question(backend);
  // Checks leave half of the link's queue to the commands of clients.
  if (link == nullptr || link->requests().unsent() > limits::kRequestHighWater / 2 ||
      !link->is_within(0.5)) {
    return false;
  }
  std::vector<std::string_view> words = {wire::own_spelling("EXISTS")};
  for (const Key& key : check.keys) words.push_back(key.name);
  text_.clear();
  wire::append_command(text_, words);
  relay_.requests.select_database(*link, database);
  const auto checked = relay::SyncScope::if_shared_by_users(relay_.sync_markers, *link);
  relay_.requests.send(
      *link, text_, *this,
      {.owner = check.id,
       .detail = database,
       .arrival = relay_.turn.now(),
       .wrong_types = wire::form_of(wire::RedisCommand::kExists, words).wrong_types});
  return true;
}

bool KeyChecks::send_to_replicas(const Check& check) {
  const cluster::PoolId pool = check.question.pool;
  const std::array<std::string_view, 2> words{"EXISTS", check.keys.front().name};
  const auto refusal =
      read_.assign(*wire::look_up_command(words).spec, words, relay_.pools[pool].plan->name);
  return !refusal && operations_.check_key(pool, check.id, read_);
}

}  // namespace quorate::redis
