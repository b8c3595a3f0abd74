#include "proxy/client/keys/keyspace.h"

#include <algorithm>
#include <cstddef>
#include <random>
#include <utility>

#include "backends/redis/info.h"
#include "backends/redis/quorum/acceptor.h"
#include "consensus/base/error.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/keys/listing.h"

namespace quorate::keys {

namespace {

bool adds_negative_zero(const Words& command) {
  for (size_t i = 2; command.front() == "ZADD" && i < command.size(); i += 2) {
    if (command[i] == "-0") return true;
  }
  return false;
}

/// The compact encoding of a sorted set stores -0 as 0. A long member makes the server give that
/// encoding up, also after the member is removed again.
const std::string& long_member() {
  static const std::string member = [] {
    std::random_device random;
    return std::string(4096, '~') + std::to_string(random()) + std::to_string(random());
  }();
  return member;
}

/// Returns true for a pool that has one database, whichever number it accepts for it.
bool has_one_database(Keyspace& server) {
  return server.info("server").contains("\nquorate_database:");
}

}  // namespace

RespTree Keyspace::ask(uint32_t database, const Words& command) {
  RespTree reply;
  server_.use(database);
  retry_policy_.run([&] { reply = server_.ask(command); });
  return reply;
}

RespTree Keyspace::require(uint32_t database, const Words& command) {
  return server_.require(ask(database, command), "");
}

std::vector<RespTree> Keyspace::ask_all(uint32_t database, std::string_view requests, size_t count,
                                        bool allows_errors) {
  std::vector<RespTree> replies;
  if (count == 0) return replies;
  replies.reserve(count);
  server_.use(database);
  retry_policy_.run([&] {
    replies.clear();
    server_.send(requests, count);
    while (replies.size() < count) replies.push_back(server_.receive());
  });
  const auto error =
      std::ranges::find_if(replies, [](const RespTree& one) { return one.is_error(); });
  if (error != replies.end() && !allows_errors) server_.refuse(error->text, "");
  return replies;
}

std::string Keyspace::info(const std::string& section) {
  return server_.require(ask(0, {"INFO", section}), "INFO").text;
}

uint32_t Keyspace::count_databases() {
  if (has_one_database(*this)) return 1;
  uint32_t count = 1;
  RespTree reply;
  while (count < UINT16_MAX && !(reply = ask(0, {"SELECT", std::to_string(count)})).is_error()) {
    ++count;
  }
  server_.disconnect();  // the connection is in another database than it thinks
  const auto used = sizes();
  const bool hides_keys = !used.empty() && used.rbegin()->first >= count;
  if (hides_keys && !reply.text.ends_with("out of range")) server_.refuse(reply.text, "SELECT");
  return count;
}

std::map<uint32_t, uint64_t> Keyspace::sizes() {
  if (server_.is_byzantine()) return {{0, 0}};
  std::map<uint32_t, uint64_t> all = redis::Info(info("keyspace")).databases();
  if (all.empty() || all.rbegin()->first == 0 || !has_one_database(*this)) return all;
  // INFO shows each backend's `db`, which no client can select.
  uint64_t sum = 0;
  for (const auto& [database, keys] : all) sum += keys;
  return {{0, sum}};
}

uint64_t Keyspace::size() {
  uint64_t sum = 0;
  for (const auto& [database, keys] : sizes()) sum += keys;
  return sum;
}

void Keyspace::scan(uint32_t database, const std::function<bool(Words&)>& visit) {
  scan(database, visit, [] {}, nullptr);
}

void Keyspace::scan_with_types(uint32_t database,
                               const std::function<void(const Words&, const Words&)>& visit,
                               const std::function<void()>& on_restart) {
  Words types;
  const auto visit_page = [&](const Words& keys) {
    types.resize(keys.size());
    visit(keys, std::exchange(types, {}));
    return true;
  };
  scan(database, visit_page, on_restart, &types);
}

void Keyspace::scan(uint32_t database, const std::function<bool(Words&)>& visit,
                    const std::function<void()>& on_restart, Words* types) {
  // A server of a quorum pool that restarts gets its slots back in many steps. Each step ends a
  // scan.
  constexpr int kMaxRestarts = 300;
  int restarts = 0;
  std::string cursor = "0";
  bool is_asked = false;
  do {
    Words keys;
    retry_policy_.run([&] {
      const bool was_asked = std::exchange(is_asked, false);
      server_.use(database);
      try {
        client::BlockingClient& connection = server_.connection();
        if (!was_asked) ask_for_page(connection, cursor, types != nullptr);
        auto page = receive_page(connection, cursor, types);
        // A pool with prefix rules tells no types.
        if (!page && types != nullptr && page.error().is_error("ERR syntax error")) {
          types = nullptr;
          ask_for_page(connection, cursor);
          page = receive_page(connection, cursor);
        }
        if (!page) server_.abandon(page.error().summary(), "SCAN");
        keys = std::move(page).value();
        // The pool lists the next page while the caller reads the keys of this one.
        is_asked = types != nullptr && cursor != "0";
        if (is_asked) ask_for_page(connection, cursor, true);
      } catch (const TransientError& error) {
        const bool have_moved = base::tells_of(error.what(), base::ErrorKind::kKeysHaveMoved);
        // Only a new scan leaves out a server that is down.
        const bool is_down = base::tells_of(error.what(), base::ErrorKind::kCannotBeScanned);
        if ((have_moved || is_down) && cursor != "0" && restarts++ < kMaxRestarts) {
          cursor = "0";
          on_restart();
        }
        throw;
      }
    });
    if (!visit(keys)) return;
  } while (cursor != "0");
}

std::vector<bool> Keyspace::exist(uint32_t database, const Words& keys) {
  std::vector<Words> commands;
  commands.reserve(keys.size());
  for (const std::string& key : keys) commands.push_back({"EXISTS", key});
  std::vector<bool> found(keys.size());
  server_.use(database);
  retry_policy_.run([&] {
    server_.send(commands);
    for (size_t i = 0; i < keys.size(); ++i)
      found[i] = number_in(server_.receive_about(keys[i])) != 0;
  });
  return found;
}

void Keyspace::write(uint32_t database, std::span<const Record> records) {
  server_.use(database);
  retry_policy_.run([&] { write_once(records); });
}

void Keyspace::write_once(std::span<const Record> records) {
  constexpr size_t kMaxCommands = 500;
  constexpr size_t kMaxBytes = size_t{1} << 20;
  std::string bytes;
  std::vector<const Record*> senders;
  const auto flush = [&] {
    server_.send(bytes, senders.size());
    // All replies are read first, so that the connection can be used again.
    const Record* refused = nullptr;
    std::string error;
    for (const Record* sender : senders) {
      RespTree reply = server_.receive();
      if (refused != nullptr || !reply.is_error() || reply.is_error("BUSYKEY")) continue;
      refused = sender;
      error = std::move(reply.text);
    }
    if (refused != nullptr) server_.refuse(error, named_key(refused->key));
    bytes.clear();
    senders.clear();
  };
  const auto add = [&](const Record& record, const Words& words) {
    append_words(bytes, words);
    senders.push_back(&record);
    if (senders.size() >= kMaxCommands || bytes.size() >= kMaxBytes) flush();
  };
  for (const Record& record : records) {
    if (!record.exists()) add(record, {"UNLINK", record.key});
    for (const Words& words : record.commands) {
      const bool needs_long_member = adds_negative_zero(words);
      if (needs_long_member) add(record, {"ZADD", record.key, "0", long_member()});
      add(record, words);
      if (needs_long_member) add(record, {"ZREM", record.key, long_member()});
    }
  }
  flush();
}

bool is_reserved(std::string_view key) { return key.starts_with(redis::acceptor::kReservedPrefix); }

}  // namespace quorate::keys
