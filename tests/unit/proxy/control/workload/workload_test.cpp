#include <doctest/doctest.h>

#include <algorithm>
#include <array>
#include <string>
#include <vector>

#include "consensus/base/random.h"
#include "proxy/control/workload/refusal_history.h"
#include "proxy/control/workload/workload_gossip.h"

namespace quorate::control {
namespace {

relay::Workload workload_with(const relay::CommandKindView& kind, std::string_view key) {
  relay::Workload workload;
  workload.add(workload.begin_call(), kind, relay::pattern_of(key));
  return workload;
}

TEST_CASE("a pattern ends at the first id of its key") {
  for (const auto& [key, text] : std::vector<std::pair<std::string, std::string>>{
           {"order:17:items", "order:*"},
           {"lock7", "lock*"},
           {"app2:queue:default", "app2:queue:default"},
           {":1:views", ":1:views"},
           {"session:x9f3k2", "session:*"},
           {"job-abc12345-77", "job-*"},
           {"a:\xff\n", "a:*"},
           {"a:" + std::string(99, 'x'), "a:*"},
           {"", ""}}) {
    CHECK(relay::pattern_of(key).text() == text);
  }
  CHECK_FALSE(relay::pattern_of("1700000000").may_begin_with("cache:"));
  CHECK_FALSE(relay::pattern_of("user:7").may_begin_with("user:count:"));
}

TEST_CASE("the pattern of a key, and that of each start, may begin with each start of the key") {
  constexpr std::string_view kBytes = "ax17:\n";
  std::vector<std::string> keys{""};
  for (size_t i = 0; keys[i].size() < 5; ++i) {
    for (const char byte : kBytes) keys.push_back(keys[i] + byte);
  }
  for (const std::string_view key : keys) {
    for (size_t size = 0; size <= key.size(); ++size) {
      if (!relay::pattern_of(key).may_begin_with(key.substr(0, size)) ||
          !relay::pattern_under(key.substr(0, size)).may_begin_with(key)) {
        FAIL(key, " ", size);
      }
    }
  }
}

TEST_CASE("a full workload is bounded, and loses no command and no key") {
  base::Random random(1);
  relay::Workload workload;
  workload.share_memory(64);
  std::vector<std::pair<std::string, std::string>> sent;
  for (int i = 0; i < 3000; ++i) {
    std::string key;
    while (key.size() < 9) key += "abcdefghijklmnopqrstuvwxyz::-7"[random.below(30)];
    sent.emplace_back("c" + std::to_string(random.below(8)), key);
    workload.add(workload.begin_call(), {sent.back().first}, relay::pattern_of(key));
  }
  const std::vector<CommandUse> uses = uses_in(workload);
  CHECK(uses.size() <= 256);
  uint64_t count = 0;
  for (const CommandUse& use : uses) count += use.count;
  CHECK(count == sent.size());
  for (const auto& one : sent) {
    CHECK(std::ranges::any_of(workload.rows_of({one.first}), [&](const auto& row) {
      return row.keys.view().may_begin_with(one.second);
    }));
  }
  for (size_t i = 0; i < 2 * relay::Workload::kMaxKinds; ++i)
    workload.rows_of({std::to_string(i), static_cast<relay::Needs>(i)});
  CHECK(workload.kinds().size() <= relay::Workload::kMaxKinds);
}

TEST_CASE("a damaged workload is refused, or has printable names") {
  const std::string bytes = encode_workload(
      {{{"p", workload_with({"eval", 0, link::RefusalReason::kLeases}, "order:1")}}});
  CHECK(use_text(refusals_in(decode_workload(bytes)->of("p")).at(0)) == "EVAL on `order:*`");
  for (size_t i = 0; i < bytes.size(); ++i) {
    CHECK_FALSE(decode_workload(bytes.substr(0, i)));
    const auto decoded = decode_workload(std::string(bytes).replace(i, 1, "\x1b"));
    if (!decoded) continue;
    for (const admin::RefusalReply& one : refusal_replies(decoded->of("p"), true))
      CHECK((one.reason + one.command + one.prefix).find('\x1b') == std::string::npos);
  }
}

TEST_CASE("the gossip counts each command once, repairs a lost message, and forgets old rows") {
  WorkloadGossip sender;
  WorkloadGossip receiver;
  uint64_t now_ms = WorkloadGossip::kRetentionMs;
  const auto run = [&](uint32_t seconds, bool arrives) {
    size_t messages = 0;
    for (; seconds > 0; --seconds) {
      for (const auto& [link, report] : sender.on_second(std::array{uint64_t{1}}, now_ms += 1000)) {
        ++messages;
        const relay::Workload pool = decode_workload(report.workload)->of("p");
        if (arrives && report.is_sum) receiver.add_sum("p", pool, now_ms);
        if (arrives && !report.is_sum) receiver.add_news("p", pool, false, now_ms);
      }
    }
    return messages;
  };
  sender.add_news("p", workload_with({"incr"}, "a:1"), true, now_ms);
  run(2, true);
  CHECK(uses_in(receiver.sum().of("p")).at(0).count == 1);
  sender.add_news("p", workload_with({"incr"}, "b:1"), true, now_ms);
  CHECK(run(1, false) == 1);
  CHECK(run(WorkloadGossip::kSecondsBetweenSums, true) == 1);
  CHECK(uses_in(receiver.sum().of("p")).size() == 2);
  CHECK(receiver.sum().of("p").commands == 2);
  now_ms += WorkloadGossip::kRetentionMs;
  run(WorkloadGossip::kSecondsBetweenSums, true);
  CHECK(sender.sum().of("p").kinds().empty());
}

TEST_CASE("an observer that floods its voter drops no small report of another, and is a gap") {
  WorkloadGossip voter;
  CHECK(voter.admits(1, 2'000'000));
  CHECK_FALSE(voter.lacks_reports());
  CHECK_FALSE(voter.admits(1, 2'000'000));
  CHECK(voter.admits(2, 1000));
  for (uint32_t second = 0; second < WorkloadGossip::kSecondsBetweenSums; ++second) {
    CHECK(voter.lacks_reports());
    voter.on_second({}, 0);
  }
  CHECK_FALSE(voter.lacks_reports());
  CHECK(voter.admits(1, 2'000'000));
}

TEST_CASE("refusals repeat from the third on, until twice their distance has passed") {
  const auto refusal = workload_with({"eval", 0, link::RefusalReason::kCrossShard}, "lock:1");
  for (const uint64_t gap_ms : {10'000U, 600'000U, 86'400'000U}) {
    RefusalHistory history;
    for (uint64_t i = 1; i <= 3; ++i) {
      history.add(refusal, {}, i * gap_ms);
      CHECK(history.repeated({}, i * gap_ms).size() == i / 3);
    }
    const uint64_t end_ms = 3 * gap_ms + std::clamp<uint64_t>(2 * gap_ms, 30'000, 7'200'000);
    CHECK(history.repeated({}, end_ms).size() == 1);
    CHECK(history.repeated({}, end_ms + 1).empty());
    CHECK(history.repeated(std::array{std::string("cross_shard * lock:")}, end_ms).empty());
    CHECK(history.repeated(std::array{std::string("cross_shard EVAL job:")}, end_ms).size() == 1);
  }
}

TEST_CASE("a conflict says how often it was seen") {
  const CommandUse use{{"eval", relay::need::kOneShard, link::RefusalReason::kCrossShard},
                       {.keys = {"order:", relay::Suffix::kId}, .count = 60, .last_ms = 600'000}};
  CHECK(conflict_text(use, 600'000).starts_with("EVAL on `order:*`, seen 6 times a minute: "));
  CHECK(
      conflict_text(use, 900'000).starts_with("EVAL on `order:*`, seen 60 times, last 5 min ago"));
}

}  // namespace
}  // namespace quorate::control
