// Compares the acceptor's scripts on a real redis-server with AcceptorModel, the simulator's
// backend. Both get the same random requests, and the answers must be equal in every field.
//
//   acceptor_differential_test [--operations n] [--seed s]
//
// Versions, bases, terms and watermarks come from small ranges, so that every kind of answer
// occurs. The test fails if a kind of answer never occurred.
#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

#include "backends/redis/quorum/batches.h"
#include "backends/wire/resp_cursor.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/random.h"
#include "consensus/base/text.h"
#include "tests/integration/redis_commands/own_server.h"
#include "tests/simulation/quorum/acceptor_model.h"

namespace quorate::test {
namespace {

using namespace redis::acceptor;
using base::Random;
using base::Term;
using base::Version;

constexpr cluster::PoolSerial kPool{7};
constexpr cluster::Nonce kCluster{1, 2};
constexpr uint16_t kSlotsUsed = 3;
constexpr size_t kKeys = 9;
constexpr size_t kBatch = 40;
constexpr std::string_view kLock = "L65536:1:258,65536:2:7";
constexpr std::string_view kUnlock = "W65536:2:7";
constexpr const char* kAnswers[] = {"OK",   "DUP",     "NOFENCE", "STALE", "CFG",
                                    "OLD",  "OLDSEQ",  "NEED",    "TORN",  "ERR",
                                    "NACK", "FOREIGN", "BROKEN"};

/// One request, with the strings that its views point to.
struct Asked {
  Request request;
  std::string key, arguments, payload, other_payload, recorded, cursor;
  bool unordered = false;  // the reply's elements may come in any order
};

/// The requests that get their replies together.
struct Sent {
  size_t first = 0;  ///< the place of the request, if both batches are empty
  size_t replies = 1;
  WriteList writes{};
  Reads reads{};
};

std::string described(const Request& request) {
  std::string text;
  encode(request, text);
  std::replace(text.begin(), text.end(), '\r', ' ');
  std::replace(text.begin(), text.end(), '\n', ' ');
  return text;
}

std::string sorted(std::string_view reply) {
  std::vector<std::string> parts;
  wire::RespCursor cursor(reply);
  wire::RespElement element;
  while (cursor.read(element)) parts.push_back(element.type + std::string(element.text));
  std::ranges::sort(parts);
  std::string text;
  for (const std::string& part : parts) text += part + "\n";
  return text;
}

class Comparison {
 public:
  explicit Comparison(uint64_t seed) : random_(seed) {
    std::string loads;
    append_script_loads(loads, kScripts);
    const std::string hello = server_.exchange("*2\r\n$5\r\nHELLO\r\n$1\r\n3\r\n", 1);
    require(hello[0] == '%', "HELLO 3");
    const std::string replies = server_.exchange(loads, kScripts);
    wire::RespCursor cursor(replies);
    for (size_t i = 0; i < kScripts; ++i) {
      require(is_loaded(static_cast<Script>(i), cursor.skip()), "SCRIPT LOAD gives our sha1");
    }
  }

  void run(uint64_t operations) {
    for (uint64_t done = 0; done < operations; done += kBatch) {
      if (random_.chance_ppm(300'000)) disturb();
      ask_batch();
    }
  }

  /// Checks that a copy keeps scores bit for bit. The model has no sorted sets.
  void copy_sorted_set() {
    const Target source{kPool, 1, {1, 1}, "source"};
    const Target copy{kPool, 1, {1, 1}, "copy"};
    const Term term = Term::of(1, 0, 1);
    const auto ask = [&](const Request& request) {
      std::string bytes;
      encode(request, bytes);
      received_ = server_.exchange(bytes, static_cast<size_t>(expected_of(request).replies));
      const Answer answer = decode(expected_of(request), received_);
      require(answer.kind == AnswerKind::kOk, "of a sorted set: " + described(request));
      return answer;
    };
    ask({source, Admit{.cluster = kCluster, .next = source.incarnation}});
    ask({source, Install{.term = term, .joined = 1}});
    std::string members;
    uint32_t count = 2;
    for (const std::string_view word : {"ZADD", "source"}) wire::append_bulk(members, word);
    const auto add_member = [&](std::string_view score) {
      wire::append_bulk(members, score);
      wire::append_bulk(members, "m" + std::to_string(count));
      count += 2;
    };
    for (const char* score : {"inf", "-inf", "-0", "0.1", "5e-324", "1.7976931348623157e308",
                              "9007199254740993", "-0.30000000000000004", "3"}) {
      add_member(score);
    }
    for (int i = 0; i < 1000; ++i) add_member(std::to_string(i) + "e-3");
    ask({source, Delta{.version = {term, 1}, .arguments = members, .argument_count = count}});
    const Answer state = ask({source, DumpAt{.version = {term, 1}, .largest = 1}});
    require(state.form == Form::kParts && state.elements == (count - 2) / 2, "it has parts");
    Adopt adopt{.version = {term, 2}, .type = Type::kSortedSet, .copy = 3};
    adopt.elements = state.elements;
    std::string cursor = "0";
    do {
      const Answer part = ask({source, Part{.version = {term, 1}, .cursor = cursor, .count = 100}});
      cursor = part.cursor;
      const std::string elements(part.reply);
      Stage stage{.term = term, .copy = adopt.copy, .type = adopt.type};
      stage.elements = elements;
      stage.element_count = static_cast<uint32_t>(part.elements);
      ask({copy, stage});
    } while (cursor != "0");
    ask({copy, adopt});
    const auto all = [&](const char* key) {
      std::string bytes;
      wire::append_array(bytes, 5);
      for (const char* word : {"ZRANGE", key, "0", "-1", "WITHSCORES"}) {
        wire::append_bulk(bytes, word);
      }
      return server_.exchange(bytes, 1);
    };
    require(all("copy") == all("source"), "a sorted set arrives as it is");
    server_.call({"FLUSHALL"});
  }

  void report() {
    std::printf("%-9s", "");
    for (const char* answer : kAnswers) std::printf("%9s", answer);
    std::printf("\n");
    for (const auto& [script, counts] : seen_) {
      std::printf("%-9s", script.c_str());
      for (const uint64_t count : counts) std::printf("%9lu", count);
      std::printf("\n");
    }
  }

  /// Returns true if every possible kind of answer has occurred.
  bool all_seen() const {
    const std::map<std::string, std::vector<AnswerKind>> expected = {
        {"admit", {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kForeign}},
        {"install",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kNack}},
        {"put",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOld, AnswerKind::kOldSequence, AnswerKind::kNack}},
        {"lock",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOld, AnswerKind::kOldSequence, AnswerKind::kNeedState, AnswerKind::kTorn,
          AnswerKind::kNack}},
        {"confirm",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOld, AnswerKind::kOldSequence, AnswerKind::kNack}},
        {"delete",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOld, AnswerKind::kOldSequence, AnswerKind::kNack}},
        {"command",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOld, AnswerKind::kOldSequence, AnswerKind::kNeedState, AnswerKind::kTorn,
          AnswerKind::kError, AnswerKind::kNack}},
        {"current",
         {AnswerKind::kOk, AnswerKind::kNeedState, AnswerKind::kTorn, AnswerKind::kError,
          AnswerKind::kNack}},
        {"known", {AnswerKind::kOk, AnswerKind::kStale, AnswerKind::kTorn}},
        {"full",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOld, AnswerKind::kOldSequence, AnswerKind::kNack}},
        {"delta",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOld, AnswerKind::kOldSequence, AnswerKind::kNeedState, AnswerKind::kTorn,
          AnswerKind::kError, AnswerKind::kNack}},
        {"run",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kOld,
          AnswerKind::kOldSequence, AnswerKind::kNeedState, AnswerKind::kTorn}},
        {"single",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kError, AnswerKind::kNack}},
        {"replay",
         {AnswerKind::kOk, AnswerKind::kDuplicate, AnswerKind::kStale, AnswerKind::kNeedState,
          AnswerKind::kTorn, AnswerKind::kNack}},
        {"read",
         {AnswerKind::kOk, AnswerKind::kStale, AnswerKind::kNoFence,
          AnswerKind::kOtherConfiguration, AnswerKind::kTorn}},
        {"adopt", {AnswerKind::kOk, AnswerKind::kStale, AnswerKind::kOld, AnswerKind::kTorn}},
        {"dumpat", {AnswerKind::kOk, AnswerKind::kNeedState, AnswerKind::kTorn}},
        {"part", {AnswerKind::kOk, AnswerKind::kNeedState, AnswerKind::kTorn}},
        {"stage",
         {AnswerKind::kOk, AnswerKind::kStale, AnswerKind::kOld, AnswerKind::kNeedState,
          AnswerKind::kNack}},
        {"watermark", {AnswerKind::kOk, AnswerKind::kStale, AnswerKind::kNack}},
        {"fences", {AnswerKind::kOk, AnswerKind::kNoFence}},
        {"list", {AnswerKind::kOk, AnswerKind::kNoFence}},
        {"metas", {AnswerKind::kOk, AnswerKind::kNoFence, AnswerKind::kTorn}},
        {"dumpkeys", {AnswerKind::kOk, AnswerKind::kNoFence}},
        {"copykeys", {AnswerKind::kOk, AnswerKind::kNoFence, AnswerKind::kNack}},
        {"purge", {AnswerKind::kOk, AnswerKind::kNoFence}},
        {"scan", {AnswerKind::kOk, AnswerKind::kNoFence}},
    };
    bool all = true;
    for (const auto& [script, answers] : expected) {
      for (const AnswerKind answer : answers) {
        const auto found = seen_.find(script);
        if (found != seen_.end() && found->second[static_cast<size_t>(answer)] > 0) continue;
        std::printf("never: %s answering %s\n", script.c_str(),
                    kAnswers[static_cast<size_t>(answer)]);
        all = false;
      }
    }
    return all;
  }

 private:
  [[noreturn]] static void fail(const std::string& what) {
    std::printf("FAILED: %s\n", what.c_str());
    std::exit(1);
  }
  static void require(bool holds, const std::string& what) {
    if (!holds) fail(what);
  }

  // ---- Server events.

  void disturb() {
    switch (random_.below(40)) {
      case 0:
        server_.call({"FLUSHALL"});
        model_.flush();
        break;
      case 1:
      case 2:
      case 3:
      case 4: {
        const std::string key = some_key();
        server_.call({"DEL", key});
        model_.evict_data(key);
        break;
      }
      case 5:
      case 6: {
        const std::string key = some_key();
        server_.call({"DEL", std::string(kMetaPrefix) + key});
        model_.evict_meta(key);
        break;
      }
      case 7:
        server_.call({"CONFIG", "SET", "maxmemory", "1"});
        nack(Nack::kOutOfMemory);
        break;
      case 8:
        server_.call({"CONFIG", "SET", "min-replicas-to-write", "1"});
        nack(Nack::kNoReplicas);
        break;
      default: break;
    }
  }
  /// Runs one batch while the server refuses with `nack`, then restores the server's settings.
  void nack(Nack nack) {
    model_.set_nack(nack);
    ask_batch();
    server_.call({"CONFIG", "SET", "maxmemory", "0"});
    server_.call({"CONFIG", "SET", "min-replicas-to-write", "0"});
    model_.set_nack(Nack::kNone);
  }

  // ---- Requests.

  void ask_batch() {
    std::vector<Asked> asked;
    asked.reserve(kBatch);
    std::vector<Sent> sent;
    std::string bytes;
    Writes writes;
    Reads reads;
    const Generation generation = read_generation();
    const auto close = [&] {
      if (!writes.empty()) {
        name_generation(writes.list(), generation);
        sent.push_back({.writes = writes.close(bytes)});
      } else if (reads.size() > 0) {
        reads.set_generation(generation);
        const size_t replies = reads.encode(bytes);
        sent.push_back({.replies = replies, .reads = std::exchange(reads, {})});
      }
    };
    // Bases and versions are guessed from the state before the batch, as no answer is known yet.
    for (size_t i = 0; i < kBatch; ++i) {
      Asked& one = asked.emplace_back();
      const bool joins = (!writes.empty() || reads.size() > 0) && random_.chance_ppm(700'000);
      joins ? draw_companion(asked[i - 1], one) : draw(one);
      bind(one);
      const Request& request = one.request;
      if (const auto kind = Writes::kind_of(request)) {
        const auto has_counter = [&](const BatchedWrite& write) {
          return write.version.counter == counter_of(request);
        };
        if (reads.size() > 0 || !writes.has_room_for(request.target) ||
            std::ranges::any_of(writes.list().writes, has_counter)) {
          close();
        }
        writes.add(request, *kind, i);
      } else if (Reads::takes(request)) {
        if (!writes.empty() || !reads.has_room_for(request.target)) close();
        BatchedRead& read = reads.add(request, i);
        if (random_.chance_ppm(500'000)) read.known_term = model_.fence_term_of(read.slot);
      } else {
        close();
        highest_ = std::max(highest_, counter_of(request));
        encode(request, bytes);
        sent.push_back({.first = i, .replies = expected_of(request).replies});
      }
    }
    close();
    size_t replies = 0;
    for (const Sent& one : sent) replies += one.replies;
    check(asked, sent, server_.exchange(bytes, replies));
  }

  Generation read_generation() {
    std::string bytes;
    wire::append_command(bytes, {"HGET", fence_key(kPool), "n"});
    const std::string reply = server_.exchange(bytes, 1);
    wire::RespElement element;
    require(wire::RespCursor(reply).read(element), "HGET");
    return base::parse_integer<Generation>(element.text).value_or(0);
  }
  static uint64_t counter_of(const Request& request) {
    if (const auto* raise = std::get_if<RaiseWatermark>(&request.what)) return raise->counter;
    if (const auto* adopt = std::get_if<Adopt>(&request.what)) return adopt->version.counter;
    if (const auto* full = std::get_if<Full>(&request.what)) return full->version.counter;
    const auto* delta = std::get_if<Delta>(&request.what);
    return delta != nullptr ? delta->version.counter : 0;
  }
  /// Usually names the generation, if a proxy may do so. The model still has the terms of that
  /// time.
  void name_generation(WriteList& list, Generation generation) {
    const uint64_t before = highest_;
    bool may_name = random_.chance_ppm(800'000);
    for (BatchedWrite& write : list.writes) {
      may_name = may_name && write.version.counter > before;
      highest_ = std::max(highest_, write.version.counter);
      write.is_term_known =
          model_.fence_term_of(write.slot) == write.version.term && random_.chance_ppm(700'000);
    }
    if (may_name) list.generation = generation;
  }

  void check(std::vector<Asked>& asked, std::vector<Sent>& sent, std::string_view received) {
    wire::RespCursor cursor(received);
    for (Sent& group : sent) {
      const std::string_view rest = cursor.rest();
      for (size_t left = group.replies; left > 0; --left) cursor.skip();
      const std::string_view own = rest.substr(0, rest.size() - cursor.rest().size());
      if (!group.writes.writes.empty()) {
        check_writes(asked, group.writes, own);
      } else if (group.reads.size() > 0) {
        check_reads(asked, group.reads.list(), own);
      } else {
        Asked& one = asked[group.first];
        const Answer real = decode(expected_of(one.request), own);
        if (auto* full = std::get_if<Full>(&one.request.what)) full->payload = one.other_payload;
        if (auto* copy = std::get_if<CopyKeys>(&one.request.what))
          copy->keys.bytes = one.other_payload;
        compare(one, real, model_.handle(one.request), own);
      }
    }
  }
  void check_writes(const std::vector<Asked>& asked, const WriteList& list,
                    std::string_view reply) {
    WriteAnswers answers(reply, list.writes.size());
    std::map<uint64_t, std::pair<const Asked*, Answer>> by_counter;
    for (const BatchedWrite& write : list.writes) {
      by_counter[write.version.counter] = {&asked[write.id], answers.next()};
    }
    for (const auto& [counter, one] : by_counter) {
      const auto& [write, answer] = one;
      if (answers.is_current()) count("current", answer);
      compare(*write, answer,
              answers.is_current() ? model_.handle_at_generation(write->request)
                                   : model_.handle(write->request),
              reply);
    }
  }
  void check_reads(const std::vector<Asked>& asked, const ReadList& list,
                   std::string_view replies) {
    ReadAnswers answers(list, replies);
    for (const BatchedRead& read : list.reads) {
      const std::optional<Answer> answer = answers.next();
      require(answer || !read.reads_slot(), "a read without a known term is never repeated");
      if (!answer) continue;
      if (!read.reads_slot()) count("known", *answer);
      compare(asked[read.id], *answer, model_.handle(asked[read.id].request), replies);
    }
  }

  std::string some_key() { return "k" + std::to_string(random_.below(kKeys)); }
  Term some_term() {
    return Term::of(1 + static_cast<uint32_t>(random_.below(2)),
                    static_cast<uint16_t>(random_.below(3)),
                    1 + static_cast<uint32_t>(random_.below(2)));
  }
  /// Returns a term, usually the slot's installed term.
  Term likely_term(uint16_t slot) {
    const Term installed = model_.fence_term_of(slot);
    return random_.chance_ppm(900'000) && installed != Term{} ? installed : some_term();
  }
  Version likely_base(const std::string& key) {
    const auto found = model_.metas().find(key);
    if (random_.chance_ppm(150'000)) return {some_term(), random_.below(50)};
    return found == model_.metas().end() ? Version{} : found->second.meta.version;
  }
  Type likely_type(const std::string& key) {
    const auto found = model_.metas().find(key);
    if (random_.chance_ppm(50'000)) return Type::kString;
    return found == model_.metas().end() ? Type::kNone : found->second.meta.type;
  }
  Version next_version(uint16_t slot) {
    const Term term = likely_term(slot);
    if (random_.chance_ppm(250'000)) return {term, 1 + random_.below(counter_)};
    if (random_.chance_ppm(100'000)) return {term, counter_};
    return {term, ++counter_};
  }

  void add(Asked& asked, std::vector<std::string_view> args) {
    for (const std::string_view arg : args) wire::append_bulk(asked.arguments, arg);
    count_ += static_cast<uint32_t>(args.size());
  }
  void draw_write(Asked& asked) {
    const std::string value =
        random_.chance_ppm(50'000) ? std::string(200, 'x') : std::to_string(random_.below(100));
    const std::string_view key = asked.key;
    reply_from_ = ReplyFrom::kCommand;
    switch (random_.below(15)) {
      case 0: return add(asked, {"SET", key, value});
      case 1: return add(asked, {"APPEND", key, value});
      case 2: reply_from_ = ReplyFrom::kValue; return add(asked, {"INCR", key});
      case 3:
        reply_from_ = ReplyFrom::kValue;
        return add(asked, {"INCRBY", key, "9007199254740993"});
      case 4: return add(asked, {"GETDEL", key});
      case 5: return add(asked, {"RPUSH", key, value, "two"});
      case 6: return add(asked, {"LPUSH", key, value});
      case 7: return add(asked, {"LPOP", key});
      case 8: return add(asked, {"RPOP", key});
      case 9: return add(asked, {"HSET", key, "f", value});
      case 10:
        reply_from_ = ReplyFrom::kField;
        return add(asked, {"HINCRBY", key, "n", "9007199254740993"});
      case 11: return add(asked, {"HDEL", key, "f"});
      case 12: return add(asked, {"SADD", key, value});
      case 13: return add(asked, {"SREM", key, value});
      default: return add(asked, {"DEL", key});
    }
  }
  void draw_read(Asked& asked) {
    const std::string_view key = asked.key;
    switch (random_.below(12)) {
      case 10: return add(asked, {"GETRANGE", key, "0", "100"});
      case 11: return add(asked, {"LINDEX", key, random_.chance_ppm(500'000) ? "0" : "-1"});
      case 0: return add(asked, {"GET", key});
      case 1: return add(asked, {"STRLEN", key});
      case 2: return add(asked, {"LLEN", key});
      case 3: return add(asked, {"LRANGE", key, "0", "-1"});
      case 4: return add(asked, {"HGET", key, "f"});
      case 5: asked.unordered = true; return add(asked, {"HGETALL", key});
      case 6: asked.unordered = true; return add(asked, {"SMEMBERS", key});
      case 7: return add(asked, {"SISMEMBER", key, "7"});
      case 8: return add(asked, {"EXISTS", key});
      default: return add(asked, {"SCARD", key});
    }
  }

  void draw(Asked& asked) {
    asked.key = some_key();
    Target& target = asked.request.target;
    target.pool = kPool;
    target.slot = static_cast<uint16_t>(random_.below(kSlotsUsed));
    // A key always belongs to the same slot, as in production.
    target.slot = static_cast<uint16_t>(asked.key[1] % kSlotsUsed);
    target.incarnation = model_.incarnation() ? model_.incarnation() : cluster::Nonce{9, 9};
    if (random_.chance_ppm(20'000)) target.incarnation = {3, random_.below(3)};
    count_ = 0;
    const uint64_t kind = random_.below(1000);
    if (kind < 8 || (!model_.incarnation() && kind < 100)) return draw_admit(asked);
    if (kind < 14) {
      asked.request.what = Install{.term = some_later_term(target.slot),
                                   .joined = 1 + static_cast<uint32_t>(random_.below(2))};
      asked.unordered = true;
    } else if (kind < 330) {
      draw_full(asked);
    } else if (kind < 540) {
      draw_delta(asked);
    } else if (kind < 600) {
      draw_effects(asked);
    } else if (kind < 680) {
      draw_transaction(asked);
    } else if (kind < 800) {
      draw_reading(asked);
    } else if (kind < 820) {
      asked.request.what = DumpAt{likely_base(asked.key), random_.below(2)};
      asked.unordered = true;
    } else if (kind < 835) {
      asked.request.what = Part{.version = likely_base(asked.key), .count = 1000};
      asked.unordered = true;
    } else if (kind < 870) {
      draw_copy(asked);
    } else if (kind < 990) {
      draw_bulk(asked);
    } else {
      asked.request.what = Scan{.cursor = "0", .count = 1000};
      asked.unordered = true;
    }
  }
  /// Draws a request about many keys. bind() sets its list.
  void draw_bulk(Asked& asked) {
    const uint16_t slot = asked.request.target.slot;
    const uint64_t kind = random_.below(20);
    for (size_t number = random_.below(kKeys); number < kKeys; number += 1 + random_.below(4)) {
      const std::string key = "k" + std::to_string(number);
      const auto its_slot = static_cast<uint16_t>(key[1] % kSlotsUsed);
      const std::string slot_text = std::to_string(its_slot);
      const Term term = likely_term(its_slot);
      if (kind < 6) {
        draw_copied_key(asked, its_slot, term, key);
      } else if (kind == 6) {
        add(asked, {slot_text, to_string(term), key});
      } else {
        add(asked, {kind == 7 ? slot_text : key});
      }
    }
    auto& what = asked.request.what;
    if (kind < 6) return void(what = CopyKeys{});
    switch (kind) {
      case 6: what = Purge{}; break;
      case 7: what = ReadFences{}; break;
      case 8:
        what = ListKeys{.count = 1000};
        asked.unordered = true;
        break;
      case 9:
      case 10: what = ReadMetas{}; break;
      case 11:
      case 12: what = DumpKeys{.largest = 1 + random_.below(4)}; break;  // too small for a dump
      default:
        what = RaiseWatermark{likely_term(slot), random_.below(counter_ + 3), {}, kind == 13};
    }
  }
  void draw_copied_key(Asked& asked, uint16_t slot, Term term, std::string_view key) {
    Meta meta{
        .version = random_.chance_ppm(200'000) ? likely_base(std::string(key)) : next_version(slot),
        .type = random_.chance_ppm(300'000) ? Type::kNone : Type::kString,
        .reply = random_.chance_ppm(500'000) ? kUnlock : ""};
    meta.version.term = std::min(meta.version.term, term);
    highest_ = std::max(highest_, meta.version.counter);
    std::string real = meta.present() ? std::to_string(random_.below(1000)) : "";
    std::string modelled = real;
    if (!dumps_.empty() && random_.chance_ppm(300'000)) {
      const Dump& dump = dumps_[random_.below(dumps_.size())];
      std::tie(real, modelled, meta.type) = std::tie(dump.real, dump.modelled, dump.type);
    }
    std::string stored;
    append_meta(meta, stored);
    const size_t begin = asked.arguments.size();
    add(asked, {std::to_string(slot), to_string(term), key, stored});
    asked.other_payload += asked.arguments.substr(begin);
    add(asked, {real});
    wire::append_bulk(asked.other_payload, modelled);
  }
  Term some_later_term(uint16_t slot) {
    const Term installed = model_.fence_term_of(slot);
    if (random_.chance_ppm(400'000)) return some_term();
    if (random_.chance_ppm(200'000)) return installed;
    if (installed.bump() > 60'000) return some_term();
    return Term::of(std::max(installed.configuration(), 1u) + (random_.chance_ppm(30'000) ? 1 : 0),
                    static_cast<uint16_t>(installed.bump() + 1),
                    1 + static_cast<uint32_t>(random_.below(2)));
  }
  void draw_admit(Asked& asked) {
    const cluster::Nonce held = model_.incarnation();
    Admit admit{.cluster = kCluster, .expected = held, .next = {5, 1 + random_.below(1000)}};
    if (random_.chance_ppm(200'000)) admit.cluster = {8, 8};
    if (random_.chance_ppm(200'000)) admit.expected = {8, 8};
    if (random_.chance_ppm(200'000)) admit.next = held ? held : admit.next;
    if (held && random_.chance_ppm(700'000)) admit.expected = {8, 9};  // rarely start anew
    admit.keeps = random_.chance_ppm(500'000);
    asked.request.what = admit;
  }
  /// Returns a reply or a mark. The text is static.
  std::string_view some_recorded() {
    constexpr std::array<std::string_view, 5> kRecorded = {"", "+OK", "$|s|0|L", kLock, kUnlock};
    return kRecorded[random_.below(kRecorded.size())];
  }
  void draw_full(Asked& asked) {
    Full full{.version = next_version(asked.request.target.slot)};
    asked.recorded = some_recorded();
    full.is_about_lock = asked.recorded.starts_with('L') || random_.chance_ppm(200'000);
    const uint64_t form = random_.below(3);
    if (form == 1 || (form == 2 && dumps_.empty())) {
      full.form = Form::kString;
      full.type = Type::kString;
      asked.payload = asked.other_payload = std::to_string(random_.below(1000));
    } else if (form == 2) {
      const Dump& dump = dumps_[random_.below(dumps_.size())];
      full.form = Form::kDump;
      full.type = dump.type;
      asked.payload = dump.real;
      asked.other_payload = dump.modelled;
    }
    if (full.form != Form::kDeleted && random_.chance_ppm(300'000)) {
      full.expires_at_ms = 1'900'000'000'000 + random_.between(0, 9);
    }
    asked.request.what = full;
  }
  /// Draws a request that can usually be sent together with `before`.
  void draw_companion(const Asked& before, Asked& asked) {
    asked.key = some_key();
    Target& target = asked.request.target = before.request.target;
    target.slot = static_cast<uint16_t>(asked.key[1] % kSlotsUsed);
    count_ = 0;
    if (Reads::takes(before.request)) return draw_reading(asked);
    random_.chance_ppm(400'000) ? draw_full(asked) : draw_delta(asked);
    auto* delta = std::get_if<Delta>(&asked.request.what);
    if (delta != nullptr) delta->largest_whole = 0;
    Version& version =
        delta != nullptr ? delta->version : std::get<Full>(asked.request.what).version;
    if (random_.chance_ppm(800'000)) version.counter = ++counter_;
  }
  void draw_delta(Asked& asked) {
    Delta delta{.version = next_version(asked.request.target.slot), .base = likely_base(asked.key)};
    if (random_.chance_ppm(300'000)) delta.expires_at_ms = 1'900'000'000'123;
    if (random_.chance_ppm(250'000)) {
      delta.body = Body::kNothing;
      delta.base_type = likely_type(asked.key);
      if (random_.chance_ppm(800'000)) delta.mark = random_.chance_ppm(700'000) ? kLock : kUnlock;
    } else {
      draw_write(asked);
      delta.reply = reply_from_;
      delta.mark = some_tag();
      const auto found = model_.metas().find(asked.key);
      if (found != model_.metas().end() && !found->second.recorded.starts_with('L') &&
          random_.chance_ppm(800'000)) {
        delta.base_type = likely_type(asked.key);
      }
      if (reply_from_ == ReplyFrom::kCommand) delta.largest_whole = some_largest_whole();
    }
    asked.request.what = delta;
  }
  std::string_view some_tag() { return random_.chance_ppm(500'000) ? "R0?:L[o\\9" : ""; }
  /// Returns the bound for a delta that runs on all, brings its effects, or brings its state.
  uint64_t some_largest_whole() { return std::array<uint64_t, 3>{0, 1, 1 << 30}[random_.below(3)]; }
  /// Draws effects. Their lengths are usually those of a runner with the model's present value.
  void draw_effects(Asked& asked) {
    Delta delta{.version = next_version(asked.request.target.slot),
                .base = likely_base(asked.key),
                .expires_at_ms = random_.chance_ppm(300'000) ? 1'900'000'000'123 : 0,
                .body = Body::kEffects,
                .mark = some_tag()};
    AcceptorModel runner = model_;
    const std::string before = runner.measure(asked.key);
    std::string commands;
    for (uint64_t left = random_.below(4); left > 0; --left) {
      Asked one;
      one.key = asked.key;
      draw_write(one);
      const std::vector<std::string_view> words = bulks(one.arguments);
      runner.damage_value(words);
      wire::append_bulk(commands, std::to_string(words.size()));
      commands += one.arguments;
      ++count_;
    }
    add(asked, {":7", before, random_.chance_ppm(100'000) ? "l1" : runner.measure(asked.key)});
    asked.arguments += commands;
    asked.request.what = delta;
  }
  /// Draws a part or the end of a copy, usually of the copy in progress. The copy's number
  /// determines its type.
  void draw_copy(Asked& asked) {
    const uint16_t slot = asked.request.target.slot;
    const auto [begun, staged] = model_.copy_of(slot);
    const uint64_t copy = random_.chance_ppm(700'000) ? begun : random_.below(begun + 3);
    const Type type = std::array{Type::kList, Type::kSet, Type::kHash}[copy % 3];
    if (random_.chance_ppm(400'000)) {
      asked.request.what = Adopt{.version = next_version(slot),
                                 .type = type,
                                 .recorded = some_recorded(),
                                 .copy = copy,
                                 .elements = staged + (random_.chance_ppm(100'000) ? 1 : 0)};
      return;
    }
    for (uint64_t i = 0, pairs = random_.below(3); i < pairs; ++i) {
      const std::string first = "a" + std::to_string(random_.below(3));
      const std::string second = "b" + std::to_string(random_.below(3));
      add(asked, {first, second});
    }
    asked.request.what = Stage{.term = likely_term(slot),
                               .copy = copy,
                               .type = type,
                               .offset = random_.chance_ppm(800'000) ? staged : 1};
  }
  void draw_transaction(Asked& asked) {
    Delta delta{.version = next_version(asked.request.target.slot),
                .base = likely_base(asked.key),
                .body = Body::kTransaction,
                .largest_whole = some_largest_whole(),
                .mark = some_tag()};
    if (random_.chance_ppm(300'000)) delta.expires_at_ms = 1'900'000'000'123;
    for (uint64_t i = 0, count = 1 + random_.below(4); i < count; ++i) {
      Asked one;
      one.key = asked.key;
      const uint32_t before = count_;
      count_ = 0;
      draw_write(one);
      const std::string head = letter_of(reply_from_) + std::to_string(count_);
      wire::append_bulk(asked.arguments, head);
      asked.arguments += one.arguments;
      count_ += before + 1;
      if (random_.chance_ppm(100'000)) add(asked, {"P3", "PUBLISH", "channel", "message"});
    }
    asked.request.what = delta;
  }
  void draw_reading(Asked& asked) {
    Read read{.form = static_cast<ReadForm>(random_.below(3)),
              .configuration = model_.fence_term_of(asked.request.target.slot).configuration()};
    if (random_.chance_ppm(100'000)) read.configuration += 1;
    if (random_.chance_ppm(300'000)) read.term = likely_term(asked.request.target.slot);
    if (read.form == ReadForm::kCommand) draw_read(asked);
    asked.request.what = read;
  }

  /// Points the request's views at the strings in `asked`.
  void bind(Asked& asked) {
    asked.request.target.key = asked.key;
    if (auto* full = std::get_if<Full>(&asked.request.what)) {
      full->payload = asked.payload;
      full->recorded = asked.recorded;
    } else if (auto* delta = std::get_if<Delta>(&asked.request.what)) {
      delta->arguments = asked.arguments;
      delta->argument_count = count_;
    } else if (auto* stage = std::get_if<Stage>(&asked.request.what)) {
      stage->elements = asked.arguments;
      stage->element_count = count_;
    } else if (auto* read = std::get_if<Read>(&asked.request.what)) {
      read->arguments = asked.arguments;
      read->argument_count = count_;
    }
    const Bulks list{asked.arguments, count_};
    std::visit(
        [&](auto& what) {
          if constexpr (requires { what.keys; }) what.keys = list;
          if constexpr (requires { what.slots; }) what.slots = list;
          if constexpr (requires { what.tombstones; }) what.tombstones = list;
        },
        asked.request.what);
  }

  // ---- Answers.

  static std::string name_of(const Request& request) {
    constexpr const char* kNames[] = {"admit", "install",  "full",    "delta",  "read",
                                      "adopt", "dumpat",   "part",    "stage",  "watermark",
                                      "purge", "scan",     "piece",   "fences", "list",
                                      "metas", "dumpkeys", "copykeys"};
    const auto* delta = std::get_if<Delta>(&request.what);
    if (const auto kind = Writes::kind_of(request)) {
      switch (*kind) {
        case Writes::Kind::kString: return "put";
        case Writes::Kind::kConfirm: return "confirm";
        case Writes::Kind::kDelete: return "delete";
        case Writes::Kind::kLock: return "lock";
        default: return "command";
      }
    }
    if (delta != nullptr && delta->body == Body::kTransaction) return "run";
    if (delta != nullptr && delta->body == Body::kEffects) return "replay";
    if (delta != nullptr && delta->largest_whole != 0) return "single";
    return kNames[request.what.index()];
  }

  void count(const std::string& name, const Answer& answer) {
    auto& counts = seen_[name];
    counts.resize(std::size(kAnswers));
    ++counts[static_cast<size_t>(answer.kind)];
  }
  void compare(const Asked& asked, const Answer& real, const Answer& modelled,
               std::string_view bytes) {
    count(name_of(asked.request), real);
    const auto check = [&](bool holds, const char* what) {
      if (holds) return;
      fail(std::string(what) + " differs: " + kAnswers[static_cast<size_t>(real.kind)] +
           ", model " + kAnswers[static_cast<size_t>(modelled.kind)] + "\n  asked " +
           described(asked.request) + "\n  received " + std::string(bytes) + "\n  model says " +
           std::string(modelled.reply));
    };
    check(real.kind != AnswerKind::kBroken, "it is broken:");
    const std::string what(difference(real, modelled));
    check(what.empty(), what.c_str());
    if (real.kind == AnswerKind::kNack || real.kind == AnswerKind::kForeign) return;
    if (asked.unordered) {
      check(sorted(real.reply) == sorted(modelled.reply), "reply (in any order)");
    } else {
      check(real.reply == modelled.reply, "reply");
    }
    if (real.form == Form::kDump) return keep_dump(real, modelled);
    check(real.state == modelled.state, "state");
  }
  void keep_dump(const Answer& real, const Answer& modelled) {
    if (dumps_.size() >= 16) dumps_.erase(dumps_.begin());
    dumps_.push_back({std::string(real.state), std::string(modelled.state), modelled.meta.type});
  }

  struct Dump {
    std::string real, modelled;
    Type type;
  };

  Random random_;
  OwnServer server_;
  AcceptorModel model_;
  std::string received_;  // storage for the views of the last sorted-set answer
  std::vector<Dump> dumps_;
  std::map<std::string, std::vector<uint64_t>> seen_;
  uint64_t counter_ = 10;
  uint64_t highest_ = 0;  // the highest counter that was sent
  uint32_t count_ = 0;    // bulk strings in the arguments being drawn
  ReplyFrom reply_from_ = ReplyFrom::kCommand;
};

}  // namespace
}  // namespace quorate::test

int main(int argc, char** argv) {
  uint64_t operations = 1'000'000;
  uint64_t seed = 1;
  for (int i = 1; i + 1 < argc; i += 2) {
    if (std::strcmp(argv[i], "--operations") == 0)
      operations = std::strtoull(argv[i + 1], nullptr, 10);
    if (std::strcmp(argv[i], "--seed") == 0) seed = std::strtoull(argv[i + 1], nullptr, 10);
  }
  quorate::test::Comparison comparison(seed);
  comparison.copy_sorted_set();
  comparison.run(operations);
  comparison.report();
  return comparison.all_seen() ? 0 : 1;
}
