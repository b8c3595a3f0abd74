// The steps that wait for a save, and the runner that makes model servers save.
#include "consensus/cluster/changes/saves.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <map>
#include <string>

#include "backends/redis/quorum/acceptor.h"
#include "consensus/cluster/cluster_codec.h"
#include "proxy/control/changes/operator_command.h"
#include "proxy/control/persistence/save_runner.h"
#include "proxy/control/quorum/copied_slots.h"
#include "proxy/control/quorum/replica_admission.h"
#include "tests/unit/consensus/cluster/quorum_maps.h"

namespace quorate::control {
namespace {

using namespace std::chrono_literals;
using cluster::Persistence;

struct SavingServer {
  Persistence persistence = Persistence::kSnapshots;
  std::string run_id;
  uint64_t memory = 1;  ///< the number of writes, which is also the offset
  uint64_t file = 0;
  uint64_t forked = 0;
  int ticks_left = 0;  ///< of the running save
  int saves = 0;
  bool forbids_saves = false;
};

/// A map with one pool, its servers, and the leader's runner.
struct SavingPool {
  cluster::ClusterMap map;
  std::map<std::string, SavingServer> servers;
  SaveRunner runner;
  base::Instant now = base::Instant{} + 1h;

  const cluster::Pool& pool() const { return map.pools.begin()->second; }
  cluster::Backend& backend(const std::string& name) { return map.backends.at(named(map, name)); }
  std::string waits_for() const { return save_waits_for(map, pool()).value_or(""); }

  void set(const std::string& name, Persistence persistence) {
    servers[name].run_id = "run-" + name;
    servers[name].persistence = backend(name).persistence = persistence;
  }

  /// The primary is a, and b and c are in sync.
  void make_shard() {
    done(map, cluster::RaiseVersion{4});
    cluster::DefinePool shards{.spec = {.name = "p", .consistency = cluster::Consistency::kAll}};
    for (const std::string name : {"a", "b", "c"})
      shards.backends.push_back({name, name + ":1", "", 1, false, name == "a" ? "" : "a"});
    done(map, shards);
    cluster::Shard next = pool().shards.front();
    next.since = ++next.view;
    for (const std::string name : {"a", "b", "c"}) {
      const cluster::ShardServer server{named(map, name), "run-" + name};
      next.managed.push_back({.server = server});
      if (name == "a") next.primary = server;
      if (name != "a") next.replicas.push_back({server, cluster::ReplicaStage::kInSync});
      backend(name).state = cluster::BackendState::kUp;
      set(name, Persistence::kSnapshots);
    }
    done(map, cluster::SetShard{pool().serial, next});
  }

  void make_quorum(uint32_t backends) {
    map = cluster::with_admitted({.cluster_version = 4}, cluster::pool_of(backends));
    for (uint32_t i = 0; i < backends; ++i)
      set({static_cast<char>('a' + i)}, Persistence::kSnapshots);
  }

  SaveRunner::Answer answer(SavingServer& server, const std::string& command) {
    SaveRunner::Answer reply{.persistence = server.persistence};
    if (!command.empty() && server.forbids_saves) {
      reply.command_error = "NOPERM";
    } else if (!command.empty()) {
      CHECK(
          std::ranges::none_of(servers, [](const auto& one) { return one.second.ticks_left > 0; }));
      server.forked = server.memory;
      server.ticks_left = 5;
    }
    reply.info = fmt::format(
        "run_id:{}\r\nmaster_repl_offset:{}\r\nrdb_bgsave_in_progress:{:d}\r\n"
        "rdb_last_save_time:{}\r\nrdb_last_bgsave_status:ok\r\n",
        server.run_id, server.memory, server.ticks_left > 0, server.saves);
    return reply;
  }

  void run(base::Duration time) {
    for (const base::Instant end = now + time; now < end; now += 100ms) {
      for (auto& [name, server] : servers) {
        if (server.ticks_left == 0 || --server.ticks_left > 0) continue;
        server.file = server.forked;
        ++server.saves;
      }
      const SaveRunner::Output output = runner.step(map, now);
      for (const SaveRunner::Question& question : output.questions) {
        SavingServer& asked = servers.at(map.backends.at(question.asked).spec.name);
        runner.on_answer(map, question.saver, answer(asked, question.command), now);
      }
      for (const cluster::NoteSave& note : output.proposals) done(map, note);
    }
  }

  /// Plans the command, and applies its steps.
  OperatorCommand command(const OperatorRequest& request) {
    const auto planned = plan_operator_command(request, map, {});
    REQUIRE_MESSAGE(planned.ok(), (planned.ok() ? std::string() : planned.error()));
    for (const group::Request& step : planned.value().steps)
      done(map, std::get<cluster::Change>(step));
    return planned.value();
  }

  bool has(const std::string& name) const {
    return map.find_backend(pool().serial, name) != nullptr;
  }

  /// Begins to move a slot that `from` has, and `to` lacks.
  void begin_move(const std::string& from, const std::string& to) {
    for (slot = 0;; ++slot) {
      const auto& replicas = pool().replica_sets[run_of(pool(), slot).replica_set];
      if (replicas.contains(named(map, from)) && !replicas.contains(named(map, to))) break;
    }
    cluster::BeginMove::Slot move{slot, run_of(pool(), slot).configuration, {}};
    for (const cluster::Backend* one : map.backends_in(pool().serial)) {
      if (one->spec.name != from) move.replica_set.push_back(one->serial);
    }
    done(map, cluster::BeginMove{pool().serial, {move}});
  }

  /// Returns true if the move of the copied slot ends within the time.
  bool move_ends(base::Duration time) {
    for (const base::Instant end = now + time; now < end; run(100ms)) {
      if (run_of(pool(), slot).phase == cluster::SlotPhase::kStable) return true;
      copied.add(slot, run_of(pool(), slot).configuration);
      if (const auto change = copied.next(map, pool())) {
        const uint64_t id = done(map, *change).id;
        copied.on_applied(map.index, id);
      }
    }
    return false;
  }

  CopiedSlots copied;
  uint16_t slot = 0;
};

TEST_CASE_FIXTURE(SavingPool, "servers save one at a time, and only those with persistence") {
  make_shard();
  set("c", Persistence::kNone);
  CHECK(command({.action = "pool save"}).awaits.saves);
  CHECK(waits_for() == "a:1 and 1 more have not saved yet");
  CHECK(cluster::decode_map(encode(map)).value() == map);
  run(3s);
  CHECK(waits_for().empty());
  CHECK(servers["a"].file + servers["b"].file == 2);
  CHECK(servers["c"].saves == 0);
}

TEST_CASE_FIXTURE(SavingPool, "a save that began before a request does not finish it") {
  make_shard();
  command({.action = "pool save"});
  run(300ms);
  REQUIRE(servers["a"].ticks_left > 0);
  for (auto& [name, server] : servers) server.memory = 2;
  command({.action = "pool save"});
  while (!waits_for().empty()) run(100ms);
  for (const auto& [name, server] : servers) CHECK(server.file == 2);
}

TEST_CASE_FIXTURE(SavingPool,
                  "a replica saves only what its primary had, and as the same process") {
  make_shard();
  servers["a"].memory = servers["c"].memory = 2;
  servers["c"].run_id = "other";
  command({.action = "pool save"});
  run(20s);
  CHECK(backend("b").saves.problem == "lags behind its primary");
  CHECK(backend("c").saves.problem == "has restarted");
  servers["b"].memory = 2;
  run(3s);
  CHECK(servers["b"].file == 2);
  CHECK(waits_for().starts_with("c:1 has restarted"));
}

TEST_CASE_FIXTURE(SavingPool, "a server that cannot save stops no other, and needs an operator") {
  make_shard();
  servers["a"].forbids_saves = true;
  command({.action = "pool save"});
  run(1min);
  CHECK(servers["b"].file + servers["c"].file == 2);
  CHECK(waits_for().starts_with("a:1 refuses BGSAVE"));
  command({.action = "pool save", .force = true});
  CHECK(waits_for().empty());
}

TEST_CASE_FIXTURE(SavingPool, "an optional save is dropped, and opens no gate of another step") {
  make_shard();
  servers["a"].forbids_saves = true;
  const OperatorRequest optional{.action = "pool save", .texts = {{"optional", "yes"}}};
  for (int repeated = 0; repeated < 2; ++repeated) {
    command(optional);
    run(10s);
    CHECK(waits_for().empty());
    CHECK(backend("a").saves.problem.starts_with("refuses BGSAVE"));
  }
  CHECK(servers["b"].saves == 2);
  command({.action = "backend remove", .name = "b"});
  command(optional);
  run(10s);
  CHECK(waits_for().starts_with("a:1 refuses BGSAVE"));
  CHECK_FALSE(gate_of_files(map, backend("b")).is_open);
}

TEST_CASE_FIXTURE(SavingPool, "a server with files leaves its shard after the others have saved") {
  make_shard();
  const OperatorRequest removal{.action = "backend remove", .name = "b"};
  OperatorCommand first;
  for (int repeated = 0; repeated < 2; ++repeated) {
    first = command(removal);
    CHECK(first.awaits.saves);
    CHECK(parse_operator_request(first.then)->name == "b");
    CHECK(backend("b").state == cluster::BackendState::kUp);
  }
  run(3s);
  CHECK(servers["a"].saves + servers["c"].saves == 2);
  CHECK(command(*parse_operator_request(first.then)).then.empty());
  CHECK_FALSE(has("b"));
  // A primary does not even switch over before that.
  command({.action = "backend remove", .name = "a"});
  CHECK(backend("a").state == cluster::BackendState::kUp);
}

TEST_CASE_FIXTURE(SavingPool, "the save of an interrupted removal does not count for a later one") {
  make_shard();
  const OperatorRequest removal{.action = "backend remove", .name = "b"};
  command(removal);
  run(3s);
  for (auto& [name, server] : servers) server.memory = 2;
  const OperatorCommand later = command(removal);
  REQUIRE(later.awaits.saves);
  CHECK(command(*parse_operator_request(later.then)).awaits.saves);
  run(3s);
  CHECK(servers["a"].file + servers["c"].file == 4);
  command(*parse_operator_request(later.then));
  CHECK_FALSE(has("b"));
}

TEST_CASE_FIXTURE(SavingPool,
                  "the removal of a primary needs no second save after its switchover") {
  make_shard();
  const OperatorCommand saving = command({.action = "backend remove", .name = "a"});
  run(3s);
  const OperatorCommand switchover = command(*parse_operator_request(saving.then));
  CHECK_FALSE(switchover.awaits.saves);
  CHECK(switchover.then == saving.then);
}

TEST_CASE_FIXTURE(SavingPool, "the server that persists most leaves its shard only by force") {
  make_shard();
  set("a", Persistence::kNone);
  set("b", Persistence::kEverySecond);
  const auto refused = plan_operator_command({.action = "backend remove", .name = "b"}, map, {});
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().find("persist less than b") != std::string::npos);
  command({.action = "backend remove", .name = "b", .force = true});
  CHECK_FALSE(has("b"));
  const OperatorCommand replacement =
      command({.action = "backend replace", .name = "c", .address = "d:1", .force = true});
  command(*parse_operator_request(replacement.then));
  CHECK_FALSE(has("c"));
}

TEST_CASE_FIXTURE(SavingPool, "each server that may become the primary saves before `none`") {
  make_shard();
  set("b", Persistence::kAlways);
  set("c", Persistence::kNone);
  OperatorRequest request{.action = "pool set", .consistency = "none"};
  const auto refused = plan_operator_command(request, map, {});
  REQUIRE_FALSE(refused.ok());
  CHECK(refused.error().starts_with("the primary a persists less than b"));
  request.force = true;
  command(request);
  CHECK(backend("a").saves.is_pending());
  CHECK(backend("b").saves.is_pending());
  CHECK_FALSE(backend("c").saves.is_pending());
}

TEST_CASE_FIXTURE(SavingPool, "the shard's own record counts until the persistence is noted") {
  make_shard();
  for (const char* name : {"a", "b", "c"}) backend(name).persistence = Persistence::kUnknown;
  cluster::Shard& shard = map.pools.begin()->second.shards.front();
  shard.find_managed(named(map, "b"))->is_persistent = true;
  const OperatorRequest to_none{.action = "pool set", .consistency = "none"};
  CHECK_FALSE(plan_operator_command({.action = "backend remove", .name = "b"}, map, {}).ok());
  CHECK_FALSE(plan_operator_command(to_none, map, {}).ok());
  shard.find_managed(named(map, "a"))->is_persistent = true;
  CHECK(command({.action = "backend remove", .name = "b"}).awaits.saves);
  CHECK(save_before_none(map, pool()).servers.size() == 2);
}

TEST_CASE_FIXTURE(SavingPool, "the refusal of a removal names all that --force would override") {
  const OperatorRequest removal{.action = "backend remove", .name = "b"};
  const auto names = [&](const char* words) {
    const auto refused = plan_operator_command(removal, map, {});
    return !refused.ok() && refused.error().find(words) != std::string::npos;
  };
  SUBCASE("in a shard") {
    make_shard();
    command({.action = "pool set", .numbers = {{"min_copies", 3}}});
    set("b", Persistence::kAlways);
    CHECK(names("would refuse writes"));
    CHECK(names("persist less than b"));
    CHECK(names("not made to save"));
  }
  SUBCASE("in a migration") {
    map = cluster::map_with_pool(cluster::OnEject::kKeep, "--", 0, /*min_up=*/2);
    done(map, cluster::RaiseVersion{4});
    map.members[cluster::MemberId{1}].role = cluster::MemberRole::kVoter;
    CHECK(names("min_up = 2"));
    CHECK(names("persists less than their source"));
  }
}

TEST_CASE_FIXTURE(SavingPool, "a slot leaves a server with files after its new replica has saved") {
  make_quorum(4);
  begin_move("a", "d");
  SUBCASE("the new replica saves once") {
    CHECK(move_ends(3s));
    CHECK(servers["d"].saves == 1);
    CHECK(servers["b"].saves == 0);
  }
  SUBCASE("a server without files is not waited for") {
    set("a", Persistence::kNone);
    CHECK(move_ends(3s));
    CHECK(servers["d"].saves == 0);
  }
  SUBCASE("a new replica that persists less needs an operator") {
    set("d", Persistence::kNone);
    CHECK_FALSE(move_ends(1min));
    CHECK(waits_for().starts_with("d:1 persists less"));
    command({.action = "pool save", .force = true});
    CHECK(move_ends(1s));
    begin_move("a", "d");
    CHECK(move_ends(1s));
  }
  SUBCASE("remaining replicas that all persist less need an operator") {
    set("b", Persistence::kNone);
    set("c", Persistence::kNone);
    CHECK_FALSE(move_ends(300ms));
    restart(map, "d");
    servers["d"] = {};
    CHECK_FALSE(move_ends(1min));
    CHECK(waits_for().starts_with("b:1 persists less"));
    command({.action = "pool save", .force = true});
    CHECK(move_ends(1s));
  }
  SUBCASE("the others save if the new replica has lost its data") {
    CHECK_FALSE(move_ends(300ms));
    restart(map, "d");
    servers["d"] = {};
    CHECK(move_ends(5s));
    CHECK(servers["b"].file + servers["c"].file == 2);
  }
}

TEST_CASE_FIXTURE(SavingPool, "a restarted replica is emptied only after the others have saved") {
  make_quorum(3);
  ReplicaAdmission admission([] { return cluster::Nonce{9, 9}; });
  const auto is_emptied_within = [&](base::Duration time) {
    for (const base::Instant end = now + time; now < end; run(100ms)) {
      const ReplicaAdmission::Input input{map, true, [](auto) { return true; }, now};
      std::vector<AdmitTask> tasks = admission.on_tick(input);
      for (size_t i = 0; i < tasks.size(); ++i) {
        if (tasks[i].action == AdmitTask::Action::kAdmit) return true;
        const cluster::Backend& asked = map.backends.at(tasks[i].backend);
        const uint64_t first = number(asked.serial);
        AdmitResult result{.backend = asked.serial};
        result.who.process = result.who.run_id = asked.run_id;
        result.who.keys = result.who.all_keys = 100;
        result.marker = redis::acceptor::to_text(cluster::Nonce{first, first});
        const ReplicaAdmission::Output output = admission.on_result(input, result);
        if (output.task) tasks.push_back(*output.task);
        if (!output.proposal) continue;
        done(map, *output.proposal);
        admission.on_outcome(result.backend, true, now);
      }
    }
    return false;
  };
  restart(map, "a");
  servers["c"].forbids_saves = true;
  CHECK_FALSE(is_emptied_within(20s));
  CHECK(servers["b"].saves == 1);
  CHECK(command({.action = "backend remove", .name = "a"}).awaits.saves);
  servers["c"].forbids_saves = false;
  CHECK(is_emptied_within(1min));
  CHECK(servers["c"].file == 1);
}

}  // namespace
}  // namespace quorate::control
