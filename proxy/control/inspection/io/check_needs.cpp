#include "proxy/control/inspection/io/check_needs.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <iterator>
#include <utility>

#include "backends/redis/events/keyspace_event.h"
#include "backends/redis/info.h"
#include "consensus/base/format.h"
#include "proxy/client/blocking_client.h"
#include "proxy/client/keys/error.h"
#include "proxy/client/keys/keyspace.h"
#include "proxy/common/clock.h"
#include "proxy/config/address.h"
#include "proxy/config/login.h"
#include "proxy/control/inspection/io/inspect_backend.h"
#include "proxy/control/inspection/memory_growth.h"
#include "proxy/control/persistence/persistence_check.h"

namespace quorate::control {

namespace {

constexpr base::Duration kTimeForAllServers = std::chrono::seconds(10);
constexpr base::Duration kTimeForAnswer = std::chrono::seconds(2);
constexpr size_t kMaxIndexBytes = 4 * limits::kMiB;  // of all definitions at one server
constexpr size_t kMaxUnknownLines = 24;
constexpr uint64_t kKeysOfPage = 1000;

/// A connection whose failures are thrown as keys::TransientError. Unlike keys::Server, it returns
/// each error reply, because a replica answers a trial with READONLY.
class CheckedServer {
 public:
  CheckedServer(const config::BackendSettings& server, config::Protocol protocol, base::Instant end)
      : client_(client::log_in(server, protocol, kTimeForAnswer)), end_(end) {
    client_.set_max_reply_bytes(16 * limits::kMiB);
    if (protocol == config::Protocol::kRedis) client::name_as_inspector(client_);
    require_connection();
  }

  std::vector<std::string> ask_all(const redis::Pipeline& commands) {
    if (common::monotonic_now() > end_) throw keys::Error("the time for the check is over");
    client_.send(hides_misses_ ? redis::without_key_misses(commands.bytes) : commands.bytes);
    const base::Instant deadline = common::monotonic_now() + kTimeForAnswer;
    std::vector<std::string> replies;
    for (size_t bytes = 0; replies.size() < commands.count(); bytes += replies.back().size()) {
      if (bytes > 16 * limits::kMiB) throw keys::Error("its replies are too long");
      if (common::monotonic_now() > deadline) throw keys::Error("it answers too slowly");
      replies.push_back(client_.receive());
      require_connection();
    }
    return replies;
  }

  wire::RespTree ask(std::initializer_list<std::string_view> command) {
    redis::Pipeline one;
    one.add(command);
    return wire::tree_of(ask_all(one)[0]);
  }

  wire::RespTree require(std::initializer_list<std::string_view> command) {
    wire::RespTree reply = ask(command);
    if (reply.is_error()) throw keys::Error(redis::describe_error(*command.begin(), reply.text));
    return reply;
  }

  /// From now on, the read of a key that has just gone makes no event, if the server allows that.
  void hide_misses(const redis::CommandNames& names) {
    const wire::RespTree setting = ask({names("CONFIG"), "GET", redis::kEventSetting});
    hides_misses_ = redis::makes_miss_events(setting.text_of(redis::kEventSetting));
    if (hides_misses_ && ask({"TYPE", redis::kTrialSuffix}).is_error()) hides_misses_ = false;
  }

  std::string memcached_settings() {
    std::string text = client_.exchange("stats settings\r\n");
    require_connection();
    return text;
  }

 private:
  void require_connection() const {
    if (!client_.ok()) throw keys::TransientError(redis::sanitized(client_.problem()));
  }

  client::BlockingClient client_;
  const base::Instant end_;
  bool hides_misses_ = false;
};

/// EXEC cannot be queued, so an empty transaction tries it. A denial is an EXECABORT error that
/// contains NOPERM.
bool is_exec_refused(CheckedServer& server) {
  if (!server.ask({wire::own_spelling("MULTI")}).is_ok()) return false;
  const wire::RespTree reply = server.ask({wire::own_spelling("EXEC")});
  return reply.is_error("ERR unknown") || reply.text.contains("NOPERM");
}

std::string glob_of_prefix(std::string_view prefix) {
  std::string glob;
  for (const char c : prefix) glob.append({'\\', c});
  return glob + '*';
}

std::vector<std::string> added_prefixes(const std::vector<std::string>& before,
                                        const std::vector<std::string>& after) {
  std::vector<std::string> added;
  std::ranges::set_difference(after, before, std::back_inserter(added));
  return added;
}

class NeedsChecker {
 public:
  NeedsChecker(const PoolNeeds& needs, const config::Settings& settings,
               const config::PoolSettings& pool, CheckScope scope, base::Instant end)
      : needs_(needs),
        change_(needs.change),
        settings_(settings),
        pool_(pool),
        scope_(scope),
        end_(end) {
    change_.before.compresses_hashes = pool.compress_hashes && !needs.begins_to_compress_hashes;
    change_.after.compresses_hashes = pool.compress_hashes;
    const cluster::KeyPolicies& was = change_.before.spec.policies;
    const cluster::KeyPolicies& is = change_.after.spec.policies;
    new_lists_.lease_prefixes = added_prefixes(was.lease_prefixes, is.lease_prefixes);
    new_lists_.near_cache_prefixes =
        added_prefixes(was.near_cache_prefixes, is.near_cache_prefixes);
    // A byzantine pool has only strings.
    looks_at_data_ =
        scope != CheckScope::kStepOfApply && trusts_servers(consistency()) &&
        (change_.start_of_listed_keys() || change_.spreads_keys() || !needs.migrations.empty());
  }

  NeedsVerdict run() {
    const bool is_redis = pool_.protocol == config::Protocol::kRedis;
    const bool compares = scope_ != CheckScope::kStepOfApply && needs_.moves_clients();
    for (const auto& [address, one] : needs_.servers) {
      if (!one.tasks.empty() || needs_.is_new || (compares && one.is_new) ||
          (is_redis && looks_at_data_ && one.has_keys) ||
          (one.gets_lists && new_lists_ != cluster::KeyPolicies{})) {
        servers_.push_back({address, one});
      }
    }
    for_each_server("the commands",
                    is_redis ? &NeedsChecker::try_redis : &NeedsChecker::try_memcached);
    if (is_redis && looks_at_data_) {
      for_each_server("the search indexes", &NeedsChecker::list_indexes);
      scans_end_ = end_ - (end_ - common::monotonic_now()) / 2;  // other pools may follow
      for_each_server("the keys", &NeedsChecker::scan);
    }
    for (Server& server : servers_) {
      judge_indexes(server);
      judge_commands(server);
      judge_room(server);
      if (!server.refusal.empty())
        verdict_.refusals.push_back(server.address + " " + server.refusal);
    }
    if (compares) compare();
    // One faulty server must not keep the operator from a change.
    if (!trusts_servers(consistency()) && verdict_.refusals.size() == 1)
      verdict_.unknown.push_back(std::exchange(verdict_.refusals, {}).front());
    return std::move(verdict_);
  }

 private:
  struct Server {
    std::string address;
    ServerNeeds needs;
    bool is_absent = false;
    bool has_log = false;   ///< an append-only file
    std::string refusal{};  ///< the first one
    std::map<redis::ServerTask, std::string> refused_tasks{};
    std::optional<std::set<std::string>> modules{};
    std::map<uint32_t, uint64_t> sizes{};  ///< of the pool's databases
    std::vector<SearchIndex> indexes{};
    std::optional<std::string> lost_document{};  ///< see LayoutChange::takes_from_index()
    bool is_scanned = false;
    std::optional<uint64_t> room{};  ///< see Info::room()
    bool is_full_cache = false;      ///< it has evicted keys, and may evict any key
    MemoryGrowth growth{};
    bool refuses_sizes = false;

    /// Returns 0 for an error, such as that of a key whose type has just changed.
    uint64_t size_in(std::string_view text) {
      const wire::RespTree reply = wire::tree_of(text);
      if (reply.is_error() && !reply.is_error("WRONGTYPE")) refuses_sizes = true;
      return static_cast<uint64_t>(std::max<int64_t>(reply.integer, 0));
    }
    void refuse(std::string why) {
      if (refusal.empty()) refusal = std::move(why);
    }
    void refuse_data(const std::optional<std::string>& what) {
      if (what) refuse("has " + *what);
    }
    bool has_module(const char* name) const { return modules && modules->contains(name); }
  };

  cluster::Consistency consistency() const { return change_.after.spec.consistency; }

  void for_each_server(const char* subject, void (NeedsChecker::*look)(Server&)) {
    for (Server& server : servers_) {
      try {
        if (!server.is_absent) (this->*look)(server);
      } catch (const keys::TransientError& error) {
        server.is_absent = true;
        if (scope_ == CheckScope::kApply && !is_quorum(consistency()) &&
            server.needs.tasks.contains(redis::ServerTask::kFence)) {
          server.refuse(
              fmt::format("cannot be fenced ({}). Repair or remove it first", error.what()));
        } else if (!server.needs.is_new || scope_ == CheckScope::kApply) {
          verdict_.unknown.push_back(server.address + " was not checked: " + error.what());
        }
      } catch (const keys::Error& error) {
        verdict_.unknown.push_back(fmt::format("{} of {} were not all checked: {}", subject,
                                               server.address, error.what()));
      }
    }
  }

  config::BackendSettings settings_of(const Server& server) const {
    const auto address = config::parse_address(server.address);
    if (!address.ok()) throw keys::Error(address.error());
    const config::Login login = config::login_for(pool_, address.value(), server.needs.name);
    config::BackendSettings backend;
    backend.address = config::with_tls(pool_, address.value(), server.needs.name);
    backend.user = login.user;
    backend.password = login.password;
    backend.db = config::database_for(pool_, address.value(), server.needs.name);
    return backend;
  }

  CheckedServer connect(const Server& server) const {
    if (common::monotonic_now() > end_) throw keys::Error("the time for the check is over");
    return {settings_of(server), pool_.protocol, end_};
  }

  // ---- Commands.

  void try_memcached(Server& server) {
    const std::string text = connect(server).memcached_settings();
    const auto lacks = [&](const char* name) {
      return text.contains(fmt::format("STAT {} no\r\n", name));
    };
    if (needs_.is_new && keeps_copies(consistency()) && lacks("flush_enabled"))
      server.refuse("refuses flush_all, which a replica needs: start it without -F");
    if (!server.needs.tasks.contains(redis::ServerTask::kRewrite)) return;
    if (lacks("cas_enabled"))
      server.refuse("has no CAS, which `pool reencrypt` needs: start it without -C");
    if (lacks("lru_crawler") || lacks("dump_enabled")) {
      server.refuse(
          "does not list its keys, which `pool reencrypt` needs: start it without -X and "
          "no_lru_crawler");
    }
  }

  void try_redis(Server& server) {
    const redis::CommandNames names{pool_.rename_commands};
    CheckedServer connection = connect(server);
    read_info(server, connection.ask({wire::own_spelling("INFO")}));
    std::set<redis::ServerTask> tasks = server.needs.tasks;
    if (tasks.contains(redis::ServerTask::kMigration)) tasks.insert(redis::ServerTask::kFunctions);
    if (tasks.contains(redis::ServerTask::kRewrite))
      tasks.insert(redis::ServerTask::kRewriteHashes);
    if (tasks.erase(redis::ServerTask::kSave) != 0) {
      using enum cluster::Persistence;
      const auto level = configured_persistence(connection.ask_all(ask_for_persistence(names)));
      if (level == kSnapshots) tasks.insert(redis::ServerTask::kSave);
      if (level == kUnsyncedLog || level == kEverySecond || (level == kUnknown && server.has_log))
        tasks.insert(redis::ServerTask::kSaveLog);
      const bool waits = level == kUnknown && !server.has_log;
      if (waits && scope_ == CheckScope::kApply && server.needs.may_skip_save) {
        server.refuse(
            "does not answer CONFIG GET, so a step would wait until somebody makes it "
            "save. Allow that at the server, or give --no-save");
      } else if (waits && !server.needs.gets_copies) {  // the survey tells of a target
        verdict_.unknown.push_back(server.address +
                                   " does not answer CONFIG GET, so a step may wait until somebody "
                                   "makes it save; quorate pool save --force ends that wait");
      }
    }
    const bool refuses_exec = is_exec_refused(connection);
    // The end of the connection discards the transaction.
    const bool is_queued = connection.ask({wire::own_spelling("MULTI")}).is_ok();
    for (const redis::ServerTask task : tasks) {
      const auto replies = connection.ask_all(redis::task_trial_commands(task, names, is_queued));
      if (auto why = redis::read_task_trial(task, replies, refuses_exec))
        server.refused_tasks[task] = *why;
    }
    if (needs_.is_new && keeps_copies(consistency())) {
      if (refuses_exec && !is_quorum(consistency())) return server.refuse("refuses EXEC");
      if (!is_queued) return server.refuse("refuses MULTI");
      const auto replies = connection.ask_all(redis::trial_commands(consistency(), names));
      server.refuse(redis::read_trial(consistency(), replies).refusal);
    }
    const redis::Pipeline lists = redis::list_trial_commands(new_lists_);
    if (server.needs.gets_lists && lists.count() != 0)
      server.refuse(redis::read_list_trial(lists, connect(server).ask_all(lists)).value_or(""));
  }

  void read_info(Server& server, const wire::RespTree& reply) {
    const std::optional<uint32_t> only = settings_of(server).db;
    const uint32_t own = only.value_or(0);
    if (reply.is_error()) {
      server.sizes[own] = 0;
      if (looks_at_data_ && server.needs.has_keys && !only)
        verdict_.unknown.push_back(server.address +
                                   " refuses INFO, so only its database 0 was checked");
      return;
    }
    const redis::Info info(reply.text);
    server.has_log = info.number("aof_enabled") != 0;
    server.room = info.room();
    server.is_full_cache =
        info.number("evicted_keys") != 0 && info["maxmemory_policy"].starts_with("allkeys");
    has_functions_ = has_functions_ || info.number("number_of_libraries") != 0;
    server.modules.emplace();
    for (const std::string_view one : info.modules())
      server.modules->emplace(redis::info_attribute(one, "name"));
    server.sizes = info.databases();
    // Clients can select the other databases, too, unless another pool has them.
    for (const config::PoolSettings& pool : settings_.pools) {
      for (const config::BackendSettings& other : pool.backends) {
        if (&pool != &pool_ && other.database() != own && other.address.text() == server.address)
          server.sizes.erase(other.database());
      }
    }
    if (only) std::erase_if(server.sizes, [own](const auto& one) { return one.first != own; });
  }

  void judge_commands(Server& server) const {
    for (const auto& [task, why] : server.refused_tasks) {
      if (task == redis::ServerTask::kFunctions && !has_functions_) continue;
      if (task == redis::ServerTask::kRewriteHashes && !has_listed_hashes_) continue;
      const bool is_save = task == redis::ServerTask::kSave || task == redis::ServerTask::kSaveLog;
      server.refuse(why + (task == redis::ServerTask::kMigration
                               ? "; or give the keys up with --no-migrate"
                           : is_save && server.needs.may_skip_save ? "; or give --no-save"
                                                                   : ""));
    }
  }

  // ---- Settings.

  void compare() {
    std::vector<config::BackendSettings> backends;
    std::vector<const ServerNeeds*> roles;
    for (const auto& [address, one] : needs_.servers) {
      const auto tried = std::ranges::find(servers_, address, &Server::address);
      if ((tried != servers_.end() && tried->is_absent) || !config::parse_address(address).ok())
        continue;
      backends.push_back(settings_of({address, one}));
      roles.push_back(&one);
    }
    std::vector<ComparedServer> configs = inspect_configs(pool_, backends, kTimeForAnswer, end_);
    for (size_t i = 0; i < configs.size(); ++i) {
      configs[i].is_new = roles[i]->is_new;
      if (!roles[i]->is_new && !roles[i]->has_keys) configs[i].config.is_replica = true;
    }
    config::PoolSettings next = pool_;
    next.consistency = consistency();
    ServersVerdict found = judge_servers(configs, settings_, next, !needs_.migrations.empty());
    if (!found.refusal.empty()) verdict_.refusals.push_back(std::move(found.refusal));
    verdict_.unknown.insert(verdict_.unknown.begin(), found.warnings.begin(), found.warnings.end());
  }

  // ---- Data.

  /// A managed server may search without a module, so each server is asked.
  void list_indexes(Server& server) {
    if (!server.needs.has_keys && server.address != needs_.next_search_server) return;
    CheckedServer connection = connect(server);
    if (const uint32_t own = settings_of(server).database(); own != 0)
      connection.require({"SELECT", std::to_string(own)});
    const wire::RespTree names = connection.ask({"FT._LIST"});
    if (names.is_error("NOPERM") || (names.is_error() && server.has_module("search"))) {
      if (change_.spreads_keys() || !needs_.next_search_server.empty())
        server.refuse("refuses FT._LIST, and may have a search index. Allow that at the server");
      throw keys::Error(redis::describe_error("FT._LIST", names.text));
    }
    size_t bytes = 0;
    for (const wire::RespTree& name : names.elements) {
      if (bytes > kMaxIndexBytes) throw keys::Error("there are too many");
      server.indexes.push_back(read_index(name.text, connection.ask({"FT.INFO", name.text})));
      for (const std::string& one : server.indexes.back().prefixes)
        bytes += sizeof(std::string) + one.size();
    }
  }

  /// Returns "B lacks the module M" if `source` has a module that a migration's target lacks.
  std::optional<std::string> missing_module(const Server& source) const {
    for (const Server& target : servers_) {
      if (!target.needs.gets_copies || !target.modules || !source.modules) continue;
      for (const std::string& name : *source.modules) {
        if (!target.modules->contains(name))
          return target.address + " lacks the module " + redis::sanitized(name);
      }
    }
    return std::nullopt;
  }

  bool may_break_index_in_keys(const Server& server) const {
    return server.needs.has_keys && server.has_module("ft") &&
           (change_.spreads_keys() || change_.start_of_listed_keys());
  }

  void scan(Server& server) {
    const std::optional<std::string> start =
        may_break_index_in_keys(server) || missing_module(server) ? std::string()
                                                                  : change_.start_of_listed_keys();
    if (!server.needs.has_keys || !start) return;
    // Each server gets its share of the time that is left.
    const auto waiting = std::count_if(&server, &servers_.back() + 1,
                                       [](const Server& one) { return one.needs.has_keys; });
    const base::Instant began = common::monotonic_now();
    const base::Instant deadline = began + (scans_end_ - began) / waiting;
    CheckedServer connection = connect(server);
    // Otherwise STRLEN and HLEN count as uses of a key. Servers before Redis 7.2 refuse this.
    connection.ask({wire::own_spelling("CLIENT"), "NO-TOUCH", "ON"});
    connection.hide_misses({pool_.rename_commands});
    uint64_t seen = 0;
    uint64_t visited = 0;  // also the keys that do not match
    uint64_t total = 0;
    for (const auto& [database, size] : server.sizes) total += size;
    for (const auto& [database, size] : server.sizes) {
      if (database != 0)
        require_for_scan(server, "SELECT", connection.ask({"SELECT", std::to_string(database)}));
      std::string cursor = "0";
      do {
        seen += scan_page(server, connection, glob_of_prefix(*start), cursor);
        if (!server.refusal.empty()) return;
        visited += kKeysOfPage;
        if (cursor != "0" && common::monotonic_now() > deadline) {
          server.growth.extrapolate(visited, total);
          throw keys::Error("the time for the scan was over after " + base::counted(seen, "key") +
                            kScanIsIncomplete);
        }
      } while (cursor != "0");
    }
    server.is_scanned = true;
  }

  /// Throws if the reply is an error.
  void require_for_scan(Server& server, const char* command, const wire::RespTree& reply) const {
    if (!reply.is_error()) return;
    if ((reply.is_error("NOPERM") || reply.is_error("ERR unknown")) &&
        change_.start_of_listed_keys()) {
      server.refuse(fmt::format(
          "refuses {}, so the types of its keys are unknown. Allow that at the server", command));
    }
    throw keys::Error(redis::describe_error(command, reply.text));
  }

  /// Returns the number of keys.
  size_t scan_page(Server& server, CheckedServer& connection, const std::string& glob,
                   std::string& cursor) {
    const wire::RespTree page = connection.ask(
        {wire::own_spelling("SCAN"), cursor, "MATCH", glob, "COUNT", std::to_string(kKeysOfPage)});
    require_for_scan(server, "SCAN", page);
    if (page.elements.size() != 2) throw keys::Error(redis::describe_error("SCAN", page.summary()));
    cursor = page.elements[0].text;
    const std::vector<wire::RespTree>& names = page.elements[1].elements;
    redis::Pipeline questions;
    for (const wire::RespTree& name : names) questions.add({"TYPE", name.text});
    const std::vector<std::string> replies = connection.ask_all(questions);
    std::vector<std::string> strings;
    std::vector<std::string> hashes;
    for (size_t i = 0; i < names.size() && server.refusal.empty(); ++i) {
      const wire::RespTree type = wire::tree_of(replies[i]);
      // The pool's clients cannot use a key to which the proxy has no right.
      if (type.is_error("NOPERM") && type.text.contains("key")) continue;
      require_for_scan(server, "TYPE", type);
      const std::string& key = names[i].text;
      if (keys::is_reserved(key) || pool_of_prefix(change_.after.spec, key) != pool_.name) continue;
      judge_key(server, key, type.text);
      if (!change_.encrypts(key) && !(server.room && change_.decompresses(key))) continue;
      if (type.text == "string") strings.push_back(key);
      if (type.text == "hash" && server.room) hashes.push_back(key);
    }
    measure_strings(server, connection, strings);
    measure_hashes(server, connection, hashes);
    return names.size();
  }

  void measure_strings(Server& server, CheckedServer& connection,
                       const std::vector<std::string>& strings) const {
    redis::Pipeline questions;
    for (const std::string& key : strings) {
      questions.add({"STRLEN", key});
      questions.add({"GETRANGE", key, "0", std::to_string(kStartOfValue - 1)});
    }
    const std::vector<std::string> replies = connection.ask_all(questions);
    auto reply = replies.begin();
    for (const std::string& key : strings) {
      const uint64_t size = server.size_in(*reply++);
      const std::string start = wire::tree_of(*reply++).text;
      server.refuse_data(change_.refusal_for_size(key, size, start, pool_.limits));
      server.growth.add(change_.growth_of_string(key, size, start));
    }
  }

  void measure_hashes(Server& server, CheckedServer& connection,
                      const std::vector<std::string>& hashes) const {
    redis::Pipeline questions;
    for (const std::string& key : hashes) questions.add({"HLEN", key});
    const std::vector<std::string> replies = connection.ask_all(questions);
    for (size_t i = 0; i < hashes.size(); ++i) {
      const std::string& key = hashes[i];
      if (!change_.before.spec.policies.of(key).encrypts())
        server.growth.add(change_.growth_of_hash(key, server.size_in(replies[i])));
      if (change_.before.encodes_hash(key)) server.growth.add_encoded_hash();
    }
  }

  void judge_room(Server& server) {
    if (server.refuses_sizes) {
      verdict_.unknown.push_back(server.address +
                                 " refuses STRLEN or HLEN, so the sizes of values are unknown");
    }
    if (!server.room) return;
    const auto found =
        server.growth.judge(*server.room, server.is_full_cache, !needs_.migrations.empty());
    if (!found) return;
    if (found->refuses) return server.refuse(found->text);
    verdict_.unknown.push_back(server.address + " " + found->text);
  }

  void judge_key(Server& server, const std::string& key, const std::string& type) {
    server.refuse_data(change_.refusal_for_key(key, type));
    if (type == "hash" && (change_.before.encodes_hash(key) || change_.after.encodes_hash(key)))
      has_listed_hashes_ = true;
    if (auto index = index_in_key(key, type)) {
      server.refuse_data(change_.refusal_for_index(*index));
      if (server.indexes.empty()) server.indexes.push_back(std::move(*index));
    }
    if (type == "hash" && change_.takes_from_index(key)) {
      server.lost_document = key;
      for (const SearchIndex& index : server.indexes)
        server.refuse_data(change_.refusal_for_document(index, key));
    }
    const auto moves = [&](const MigrationRoutes& one) { return one.route_of(key).has_value(); };
    if (!is_module_type(type) || std::ranges::none_of(needs_.migrations, moves)) return;
    if (const auto missing = missing_module(server)) {
      server.refuse(
          fmt::format("has the {} of type \"{}\", which would migrate, and {}: load it there",
                      keys::named_key(key), redis::sanitized(type), *missing));
    }
  }

  void judge_indexes(Server& server) {
    if (!server.needs.has_keys || !looks_at_data_) return;
    const auto next = std::ranges::find(servers_, needs_.next_search_server, &Server::address);
    for (const SearchIndex& index : server.indexes) {
      server.refuse_data(change_.refusal_for_index(index));
      if (server.lost_document)
        server.refuse_data(change_.refusal_for_document(index, *server.lost_document));
      if (index.is_in_keys || needs_.migrations.empty()) continue;
      if (change_.before.search_server.empty()) {
        verdict_.unknown.push_back(
            fmt::format("{} has {}, which does not follow the keys that migrate", server.address,
                        named_index(index)));
      } else if (server.address == change_.before.search_server && next != servers_.end() &&
                 !std::ranges::contains(next->indexes, index.name, &SearchIndex::name)) {
        server.refuse(
            fmt::format("has {}, and a migration copies no index: run its FT.CREATE at {} first",
                        named_index(index), next->address));
      }
    }
    if (may_break_index_in_keys(server) && change_.spreads_keys() && !server.is_scanned) {
      server.refuse(
          "has RediSearch 1, and the scan for its indexes is incomplete. An index works only on "
          "one server");
    }
  }

  const PoolNeeds& needs_;
  LayoutChange change_;
  const config::Settings& settings_;
  const config::PoolSettings& pool_;
  const CheckScope scope_;
  const base::Instant end_;
  base::Instant scans_end_{};
  cluster::KeyPolicies new_lists_;
  bool looks_at_data_ = false;
  bool has_functions_ = false;
  bool has_listed_hashes_ = false;
  std::vector<Server> servers_;
  NeedsVerdict verdict_;
};

}  // namespace

NeedsVerdict check_needs(const std::map<std::string, PoolNeeds>& pools,
                         const config::Settings& settings, CheckScope scope) {
  const base::Instant end = common::monotonic_now() + kTimeForAllServers;
  NeedsVerdict all;
  for (const auto& [name, needs] : pools) {
    const config::PoolSettings* pool = settings.find_pool(name);
    if (pool == nullptr) {
      all.unknown.push_back("no server of pool " + name +
                            " was checked: this proxy's file lacks it");
      continue;
    }
    NeedsVerdict one = NeedsChecker(needs, settings, *pool, scope, end).run();
    if (!one.refusals.empty()) return {std::move(one.refusals)};
    std::ranges::move(one.unknown, std::back_inserter(all.unknown));
  }
  if (const size_t count = all.unknown.size(); count > kMaxUnknownLines) {
    all.unknown.resize(kMaxUnknownLines);
    all.unknown.push_back("and " + base::counted(count - kMaxUnknownLines, "more warning"));
  }
  return all;
}

}  // namespace quorate::control
