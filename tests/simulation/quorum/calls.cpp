// The clients of a world with transactions or with a liar. A client waits for its replies before
// its next call, as a session does around a command on several keys. Only commands on one key are
// sent in a pipeline.
#include <algorithm>
#include <utility>

#include "backends/redis/quorum/command_reply.h"
#include "backends/redis/quorum/quorum_command.h"
#include "backends/redis/quorum/script_effects.h"
#include "consensus/base/assert.h"
#include "tests/simulation/quorum/world.h"

namespace quorate::quorum_simulation {

using namespace std::chrono_literals;
using test::Call;

namespace {

/// The checker's bound. A history that needs more is counted as undecided.
constexpr uint64_t kSearchSteps = 300'000;

redis::QuorumCommand command_of(const Call& call, const std::vector<Call>& history) {
  redis::QuorumCommand command;
  redis::TransactionBuilder transaction;
  for (const test::Words& words : call.commands) {
    const std::vector<std::string_view> views(words.begin(), words.end());
    const wire::CommandSpec& spec = *wire::look_up_command(views).spec;
    const auto refused =
        call.is_multi ? transaction.add(spec, views, "p") : command.assign(spec, views, "p");
    if (refused) throw Violation{words_of(call) + " is refused: " + *refused};
  }
  if (!call.is_multi) return command;
  std::vector<redis::WatchedKey> watched;
  for (const size_t place : call.watches) {
    const auto seen = redis::watched_version(history[place].reply);
    if (!seen) throw Violation{"WATCH was answered " + history[place].reply};
    watched.push_back({history[place].commands[0][1], *seen});
  }
  const auto refused = transaction.end(watched, "p");
  ASSERT(!refused);
  return transaction.command();
}

/// Returns the call's message, or "".
std::string_view message_of(const Call& call) {
  const test::Words& last = call.commands.back();
  return last[0] == "publish" ? std::string_view(last[2]) : std::string_view();
}

}  // namespace

void World::add_workload() {
  std::vector<std::string> names;
  for (const Key& key : keys_) names.push_back(key.name);
  workload_.emplace(profile_, random_, std::move(names));
}

void World::call_turn(uint32_t client) {
  Client& me = clients_[client];
  if (is_calm_ || calls_.calls().size() >= profile_.operations) return;
  const Proxy& proxy = proxies_[me.proxy];
  if (proxy.coordinator == nullptr || proxy.is_leaving) {
    me.proxy = static_cast<uint32_t>(random_.below(profile_.proxies));
  } else if (me.under_way == 0) {
    const auto has_failed = [this](size_t watch) {
      return calls_.at(watch).known != EventOutcome::kSucceeded;
    };
    if (me.plan.empty() || std::ranges::any_of(me.watches, has_failed)) {
      me.plan = workload_->draw(now_of(proxy).wall.count() / 1000);
      me.watches.clear();
    }
    do {
      Call call = std::move(me.plan.front());
      me.plan.erase(me.plan.begin());
      if (call.is_multi) call.watches = std::exchange(me.watches, {});
      if (call.commands[0][0] == "watch") me.watches.push_back(calls_.calls().size());
      submit_call(client, std::move(call));
    } while (!me.plan.empty() && me.plan.front().is_pipelined);
  }
  const int64_t longest_us = std::max(profile_.think_us, profile_.delay_us);
  after(std::chrono::microseconds(random_.between(1, longest_us)),
        [this, client] { call_turn(client); });
}

void World::submit_call(uint32_t client, Call call) {
  Client& me = clients_[client];
  call.client = client;
  call.began = now();
  const redis::QuorumCommand command = command_of(call, calls_.calls());
  const uint64_t id = next_operation_++;
  note("client " + std::to_string(client) + " at proxy " + std::to_string(me.proxy) + ": " +
       words_of(call) + " (" + std::to_string(id) + ")");
  ++me.under_way;
  proxies_[me.proxy].pending[id] = {.event = calls_.add(std::move(call)), .client = client};
  const bool waits_for_replies = profile_.depth == 1 && me.under_way == 1 && !is_calm_;
  on_proxy(me.proxy, [this, id, command, waits_for_replies](Proxy& proxy) {
    proxy.coordinator->submit(quorum::OperationId{id}, command, now_of(proxy), waits_for_replies);
  });
}

void World::end_call(size_t place, EventOutcome known, std::string_view reply) {
  Call& call = calls_.at(place);
  call.ended = now();
  call.known = known;
  call.reply = reply;
  if (call.is_aborted()) ++counts_[Count::kNilExecs];
  if (profile_.is_flawless && known != EventOutcome::kSucceeded) {
    throw Violation{"without a fault, " + words_of(call) + " ends with " + call.reply};
  }
}

void World::note_published(std::string_view messages) {
  while (const auto message = redis::take_message(messages)) {
    const std::string text(message->payload);
    note("  " + text + " is published");
    ++counts_[Count::kPublished];
    if (!published_.emplace(text, now()).second) throw Violation{text + " is published twice"};
  }
}

/// Each of the final calls must succeed, and each begins after the previous one has ended.
void World::final_calls() {
  first_final_call_ = calls_.calls().size();
  std::vector<Call> calls = {workload_->read_all(), workload_->set_all(), workload_->read_all()};
  if (profile_.ends_deleted) calls.push_back(workload_->delete_all());
  for (uint32_t i = 0; i < calls.size(); ++i) {
    after(i * 500ms, [this, i, call = calls[i]] { submit_call(i % 2, call); });
  }
}

/// A message proves that its transaction has taken effect.
void World::check_messages() {
  for (size_t place = 0; place < calls_.calls().size(); ++place) {
    Call& call = calls_.at(place);
    if (message_of(call).empty()) continue;
    const auto published = published_.find(std::string(message_of(call)));
    if (published == published_.end()) {
      if (!profile_.is_flawless || call.is_aborted()) continue;
      throw Violation{"without a fault, " + words_of(call) + " has published nothing"};
    }
    if (call.known == EventOutcome::kFailed || call.is_aborted()) {
      throw Violation{words_of(call) + " has published, although it did not run"};
    }
    if (call.known == EventOutcome::kSucceeded) {
      call.ended = std::min(call.ended, published->second);
    } else {
      call.known = EventOutcome::kSucceeded;
      call.ended = published->second;
      call.reply.clear();
    }
  }
}

void World::check_calls() {
  for (const Call& call : std::span(calls_.calls()).subspan(first_final_call_)) {
    if (call.known == EventOutcome::kSucceeded) continue;
    throw Violation{"after the faults, " + words_of(call) + " is not served: " + call.reply};
  }
  check_messages();
  const test::SerialHistory::Options options{.epoch = kWallEpoch,
                                             .skew = kLargestSkew + 1ms,
                                             .allows_needless_nil = !profile_.is_flawless};
  const std::optional<bool> verdict = calls_.is_serializable(options, kSearchSteps);
  is_undecided_ = !verdict;
  if (verdict == false) throw Violation{"not strictly serializable:" + calls_.describe()};
}

}  // namespace quorate::quorum_simulation
