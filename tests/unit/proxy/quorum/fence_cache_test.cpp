// A simulation of batches and the generation. Three workers, each with a FenceCache, share one
// server that runs the real scripts. They take slots from each other, repeat old writes, and lose
// their connections, whose requests then run at any later time. A proxy of release 0.2.0 takes
// slots too. Each answer must be that of the model, which takes each request alone and checks
// everything.
#include "proxy/quorum/fence_cache.h"

#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "backends/wire/resp_write.h"
#include "consensus/base/random.h"
#include "consensus/cluster/cluster_change.h"
#include "tests/simulation/quorum/acceptor_model.h"
#include "tests/simulation/quorum/owned.h"
#include "tests/simulation/quorum/scripted_server.h"
#include "tests/unit/effort.h"

namespace quorate::test::generations {
namespace {

using base::Term;
using base::Version;
using namespace redis::acceptor;

constexpr cluster::PoolSerial kPool{1};
constexpr cluster::Nonce kIncarnation{1, 1};
constexpr std::array<uint16_t, 3> kSlotsUsed = {0, 100, 200};
constexpr uint64_t kKeys = 9;

/// The tables of a pool before and after the cluster version has risen to 3.
struct Tables {
  Tables() {
    cluster::ClusterMap map;
    map.cluster_version = 2;
    const auto change = [&map](const cluster::Change& what) {
      REQUIRE(cluster::apply(map, map.index + 1, what).ok());
    };
    cluster::DefinePool pool;
    pool.spec = {.name = "p", .consistency = cluster::Consistency::kQuorum, .replicas = 3};
    for (const std::string name : {"a", "b", "c"}) {
      pool.backends.push_back({.name = name, .address = name + ":1"});
    }
    change(pool);
    const cluster::BackendSerial serial = map.backends.begin()->first;
    change(cluster::NoteIdentity{serial, "", "run"});
    change(cluster::AdmitBackend{serial, {}, kIncarnation});
    before = cluster::ReplicaTable::build(map, *map.find_pool("p"));
    change(cluster::RaiseVersion{3});
    after = cluster::ReplicaTable::build(map, *map.find_pool("p"));
  }
  std::shared_ptr<const cluster::ReplicaTable> before, after;
};

/// How often the worlds have reached the cases that matter.
struct Reached {
  int unchecked_writes = 0, reads_with_known_terms = 0, repeated_reads = 0, late_batches = 0;
};

using Kept = std::shared_ptr<const OwnedRequest>;

struct Message {
  enum class Kind : uint8_t { kOne, kWrites, kReads, kRaise };
  Kind kind = Kind::kOne;
  std::vector<Kept> requests;  ///< by their ids
  WriteList writes;
  Reads reads;
  std::string bytes, replies;
};

struct Worker {
  uint32_t session = 0;
  const cluster::ReplicaTable* table = nullptr;
  std::map<uint16_t, Term> terms;
  uint64_t counter = 0;
  std::vector<Kept> earlier;  ///< writes that it may repeat
  std::deque<Kept> delayed;   ///< writes that it sends after later ones
  quorum::FenceCache fence;
  uint64_t connection = 1;
  std::deque<Message> sent, answered;
};

class World {
 public:
  World(uint64_t seed, const Tables& tables, Reached& reached)
      : random_(seed), tables_(tables), reached_(reached) {
    Message admit = alone({target_of(0), Admit{.cluster = {2, 2}, .next = kIncarnation}});
    execute(admit);
    for (uint32_t i = 0; i < workers_.size(); ++i) {
      workers_[i].session = i + 1;
      workers_[i].table = (seed % 2 == 0 ? tables.before : tables.after).get();
    }
  }

  /// Returns the first difference from the model, or "".
  std::string run(int steps) {
    for (; steps > 0 && difference_.empty(); --steps) {
      // One worker does most of the work, so that its terms last for a while.
      step(workers_[random_.chance_ppm(920'000) ? 0 : 1 + random_.below(2)]);
    }
    return difference_;
  }

 private:
  void step(Worker& worker) {
    const uint64_t what = random_.below(1000);
    if (what < 200) return write(worker);
    if (what < 250) return read(worker);
    if (what < 270) return raise_watermark(worker);
    if (what < 272) return install(worker, some_slot());
    if (what < 278) return install_as_old_release();
    if (what < 280) worker.table = tables_.after.get();
    if (what < 300) return drop_tombstones();
    if (what < 315) return cut(worker);
    if (what < 335) return run_late();
    if (what < 690) return run_next(worker);
    take_reply(worker);
  }

  // ---- The workers.

  static Target target_of(uint16_t slot, std::string_view key = {}) {
    return {kPool, slot, kIncarnation, key};
  }
  static uint16_t slot_of(const std::string& key) {
    return kSlotsUsed[static_cast<size_t>(key[1]) % kSlotsUsed.size()];
  }
  uint16_t some_slot() { return kSlotsUsed[random_.below(kSlotsUsed.size())]; }
  std::string some_key() { return "k" + std::to_string(random_.below(kKeys)); }

  static Message alone(const Request& request) {
    Message message;
    message.requests.push_back(std::make_shared<OwnedRequest>(request));
    encode(request, message.bytes);
    return message;
  }
  /// Drops a write that must wait, and has the generation raised.
  static void send_write(Worker& worker, Message message) {
    if (worker.fence.may_write(worker.connection)) {
      worker.fence.note_sent(message.writes, worker.connection);
      worker.sent.push_back(std::move(message));
    } else if (!worker.fence.is_raising()) {
      Message& raise = worker.sent.emplace_back();
      raise.kind = Message::Kind::kRaise;
      encode_raise_generation(kPool, worker.fence.begin_raise(), raise.bytes);
    }
  }
  static void send_alone(Worker& worker, const Request& request) {
    worker.fence.note_lone_write(request, worker.counter);
    send_write(worker, alone(request));
  }

  Term next_term(const cluster::ReplicaTable& table, uint16_t slot, uint32_t session) {
    return Term::of(table.slot(slot).configuration, ++bump_, session);
  }
  void install(Worker& worker, uint16_t slot) {
    worker.terms[slot] = next_term(*worker.table, slot, worker.session);
    send_alone(worker, {target_of(slot), Install{worker.terms[slot], 1}});
  }
  void raise_watermark(Worker& worker) {
    const uint16_t slot = some_slot();
    if (worker.terms[slot] == Term{}) return;
    send_alone(worker, {target_of(slot), RaiseWatermark{worker.terms[slot], worker.counter}});
  }

  Kept new_write(Worker& worker) {
    const std::string key = some_key();
    const uint16_t slot = slot_of(key);
    const bool has_lost = worker.sent.empty() && model_.fence_term_of(slot) != worker.terms[slot];
    if (worker.terms[slot] == Term{} || (has_lost && random_.chance_ppm(300'000))) {
      install(worker, slot);
    }
    const Version version{worker.terms[slot], ++worker.counter};
    const std::string value = std::to_string(random_.below(1000));
    const auto found = model_.metas().find(key);
    const Version base = found == model_.metas().end() ? Version{} : found->second.meta.version;
    std::string command;
    for (const std::string& word : {std::string("APPEND"), key, value}) {
      wire::append_bulk(command, word);
    }
    Request request{target_of(slot, key), Full{.version = version}};
    const uint64_t kind = random_.below(10);
    if (kind < 4) {
      request.what =
          Full{.version = version, .form = Form::kString, .type = Type::kString, .payload = value};
    } else if (kind < 7) {
      // A command with a runner travels alone.
      request.what = Delta{.version = version,
                           .base = base,
                           .arguments = command,
                           .argument_count = 3,
                           .largest_whole = kind == 4 ? 1u << 30 : 0};
    }
    return worker.earlier.emplace_back(std::make_shared<OwnedRequest>(request));
  }
  void write(Worker& worker) {
    Writes writes;
    Message message;
    const auto close = [&] {
      if (writes.empty()) return;
      message.kind = Message::Kind::kWrites;
      worker.fence.prepare(writes.list());
      message.writes = writes.close(message.bytes);
      send_write(worker, std::exchange(message, {}));
    };
    std::vector<Kept> requests;
    for (uint64_t left = 1 + random_.below(3); left > 0; --left) {
      const size_t recent = std::min<size_t>(worker.earlier.size(), 8);
      const uint64_t what = random_.below(100);
      if (what < 5 && recent > 0) {
        requests.push_back(worker.earlier[worker.earlier.size() - 1 - random_.below(recent)]);
      } else if (what < 15 && !worker.delayed.empty()) {
        requests.push_back(worker.delayed.front());
        worker.delayed.pop_front();
      } else if (what < 22) {
        worker.delayed.push_back(new_write(worker));
      } else {
        requests.push_back(new_write(worker));
      }
    }
    for (const Kept& kept : requests) {
      const auto kind = Writes::kind_of(kept->request);
      if (!kind || !writes.has_room_for(kept->request.target)) close();
      if (!kind) {
        send_alone(worker, kept->request);
        continue;
      }
      writes.add(kept->request, *kind, message.requests.size());
      message.requests.push_back(kept);
    }
    close();
  }
  void read(Worker& worker) {
    Message& message = worker.sent.emplace_back();
    message.kind = Message::Kind::kReads;
    const bool avoids_blank = random_.chance_ppm(950'000);
    while (message.requests.size() < 5) {
      std::string key = some_key();
      for (int i = 0; i < 50 && avoids_blank && !model_.metas().contains(key); ++i)
        key = some_key();
      const uint16_t slot = slot_of(key);
      std::string command;
      for (const std::string& word : {std::string("STRLEN"), key}) wire::append_bulk(command, word);
      const Request request{target_of(slot, key),
                            Read{.form = static_cast<ReadForm>(random_.below(3)),
                                 .configuration = worker.table->slot(slot).configuration,
                                 .term = random_.chance_ppm(500'000) ? worker.terms[slot] : Term{},
                                 .arguments = command,
                                 .argument_count = 2}};
      message.reads.add(request, message.requests.size());
      message.requests.push_back(std::make_shared<OwnedRequest>(request));
    }
    worker.fence.prepare(message.reads);
    message.reads.encode(message.bytes);
  }
  static void take_reply(Worker& worker) {
    if (worker.answered.empty()) return;
    Message& message = worker.answered.front();
    if (message.kind == Message::Kind::kRaise) {
      worker.fence.end_raise(decode_raised_generation(message.replies));
    } else if (message.kind == Message::Kind::kWrites) {
      WriteAnswers answers(message.replies, message.requests.size());
      worker.fence.note_reply(message.writes, answers, worker.connection);
      for (const BatchedWrite& write : message.writes.writes) {
        worker.fence.note_answer(*worker.table, write, answers.next());
      }
    } else if (message.kind == Message::Kind::kReads) {
      ReadAnswers answers(message.reads.list(), message.replies);
      worker.fence.note_reply(message.reads.list(), answers);
      for (const BatchedRead& read : message.reads.list().reads) {
        worker.fence.note_answer(*worker.table, read, answers.next());
      }
    }
    worker.answered.pop_front();
  }

  // ---- The network.

  void cut(Worker& worker) {
    for (Message& message : worker.sent) late_.push_back(std::move(message));
    worker.sent.clear();
    worker.answered.clear();
    ++worker.connection;
    if (worker.fence.is_raising()) worker.fence.end_raise({});
  }
  void run_next(Worker& worker) {
    if (worker.sent.empty()) return;
    execute(worker.answered.emplace_back(std::move(worker.sent.front())));
    worker.sent.pop_front();
  }
  /// The requests of one connection keep their order.
  void run_late() {
    if (late_.empty()) return;
    reached_.late_batches += late_.front().writes.generation ? 1 : 0;
    execute(late_.front());
    late_.pop_front();
  }

  // ---- The server.

  void install_as_old_release() {
    const uint16_t slot = some_slot();
    const Term term = next_term(*tables_.before, slot, 9);
    if (model_.handle({target_of(slot), Install{term, 0}}).kind != AnswerKind::kOk) return;
    std::string command;
    wire::append_command(
        command, {"HSET", fence_key(kPool), std::to_string(slot), base::to_string(term) + "|0"});
    server_.execute(command);
  }
  void drop_tombstones() {
    for (const auto& [key, held] : std::map(model_.metas())) {
      if (held.meta.present() || model_.gc_watermark_of(slot_of(key)) < held.meta.version) continue;
      model_.evict_meta(key);
      server_.remove(std::string(kMetaPrefix) + key);
    }
  }
  void execute(Message& message) {
    message.replies = server_.execute(message.bytes);
    if (message.kind == Message::Kind::kOne) {
      const Request& request = message.requests[0]->request;
      compare(message, decode(expected_of(request), message.replies), model_.handle(request));
    } else if (message.kind == Message::Kind::kWrites) {
      compare_writes(message);
    } else if (message.kind == Message::Kind::kReads) {
      ReadAnswers answers(message.reads.list(), message.replies);
      for (const BatchedRead& read : message.reads.list().reads) {
        const std::optional<Answer> answer = answers.next();
        if (!read.reads_slot())
          ++(answer ? reached_.reads_with_known_terms : reached_.repeated_reads);
        if (answer) compare(message, *answer, model_.handle(message.requests[read.id]->request));
      }
    }
  }
  void compare_writes(const Message& message) {
    WriteAnswers answers(message.replies, message.requests.size());
    std::vector<std::pair<BatchedWrite, Answer>> all;
    for (const BatchedWrite& write : message.writes.writes) all.emplace_back(write, answers.next());
    std::ranges::sort(all, {}, [](const auto& one) { return one.first.version.counter; });
    for (const auto& [write, answer] : all) {
      const Request& request = message.requests[write.id]->request;
      reached_.unchecked_writes += answers.is_current() ? 1 : 0;
      compare(message, answer,
              answers.is_current() ? model_.handle_at_generation(request) : model_.handle(request));
    }
  }
  void compare(const Message& message, const Answer& real, const Answer& modelled) {
    std::string what(difference(real, modelled));
    if (what.empty() && real.reply != modelled.reply) what = "reply";
    if (what.empty() || !difference_.empty()) return;
    difference_ = what + " differs: " + message.bytes + " gave " + message.replies;
  }

  base::Random random_;
  const Tables& tables_;
  Reached& reached_;
  ScriptedServer server_;
  AcceptorModel model_;
  std::array<Worker, 3> workers_;
  std::deque<Message> late_;
  uint16_t bump_ = 0;
  std::string difference_;
};

TEST_CASE("a batch that names a generation gets the answers of single requests") {
  const Tables tables;
  REQUIRE(tables.after->slot(0).configuration > tables.before->slot(0).configuration);
  Reached reached;
  for (uint64_t seed = 1; seed <= test::effort(80U); ++seed) {
    INFO("seed ", seed);
    REQUIRE(World(seed, tables, reached).run(600) == "");
  }
  CHECK(reached.unchecked_writes > test::effort(400U));
  CHECK(reached.reads_with_known_terms > test::effort(50U));
  CHECK(reached.repeated_reads > test::effort(10U));
  CHECK(reached.late_batches > test::effort(50U));
}

}  // namespace
}  // namespace quorate::test::generations
