#include "tests/simulation/settlement/history.h"

#include <algorithm>
#include <map>
#include <set>

#include "backends/wire/resp_cursor.h"
#include "tests/simulation/kit/event_queue.h"

namespace quorate::settlement_simulation {

namespace {

using enum Call::Kind;

void require(bool holds, const char* otherwise, size_t call) {
  if (!holds) throw kit::Violation{"command " + std::to_string(call) + " " + otherwise};
}

/// Returns the last element of the reply, or nothing after an error or nil.
std::optional<size_t> number_in(const Call& call) {
  if (!call.reply) return std::nullopt;
  wire::RespCursor cursor(*call.reply);
  wire::RespElement element;
  while (!cursor.at_end()) cursor.read(element);
  if (element.is_error() || element.is_nil()) return std::nullopt;
  return std::stoul(std::string(element.text));
}

void check_log(const std::vector<Call>& calls, const std::deque<std::string>& log) {
  std::vector<size_t> places(calls.size());  // by call, from 1
  for (size_t place = 1; place <= log.size(); ++place) {
    const size_t call = std::stoul(log[place - 1]);
    require(std::exchange(places[call], place) == 0, "has run twice", call);
  }
  std::map<uint64_t, size_t> seen;  // by connection
  for (size_t i = 0; i < calls.size(); ++i) {
    const Call& call = calls[i];
    if ((call.kind != kRead && call.kind != kWrite) || call.is_unknown()) continue;
    const auto length = number_in(call);
    if (call.kind == kWrite)
      require(places[i] == length.value_or(0), "has a reply that the data does not show", i);
    if (!length) continue;
    const size_t before = std::exchange(seen[call.connection], *length);
    require(*length >= before + (call.kind == kWrite ? 1 : 0), "has overtaken another", i);
  }
}

void check_jobs(const std::vector<Call>& calls, const std::deque<std::string>& left) {
  std::multiset<size_t> jobs;
  for (const std::string& job : left) jobs.insert(std::stoul(job));
  size_t unknown_pops = 0;
  for (const Call& call : calls) {
    if (call.kind != kPop) continue;
    if (const auto job = number_in(call)) jobs.insert(*job);
    if (call.is_unknown()) ++unknown_pops;
  }
  for (size_t i = 0; i < calls.size(); ++i) {
    require(jobs.count(i) <= 1, "has a job that is there twice", i);
    if (calls[i].kind == kPush && number_in(calls[i]) && !jobs.contains(i))
      require(unknown_pops-- != 0, "has a job that is lost", i);
  }
}

}  // namespace

void check_history(const std::vector<Call>& calls, Lists lists) {
  check_log(calls, lists["log"]);
  check_jobs(calls, lists["jobs"]);
  for (size_t i = 0; i < calls.size(); ++i) {
    if (calls[i].kind == kEarlyRead)
      require(number_in(calls[i]).value_or(0) == 0, "has seen a later write of its client", i);
  }
}

}  // namespace quorate::settlement_simulation
