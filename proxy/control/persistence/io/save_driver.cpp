#include "proxy/control/persistence/io/save_driver.h"

#include <chrono>
#include <span>
#include <string>
#include <utility>

#include "backends/redis/persistence/persistence.h"
#include "backends/redis/shard_poll.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_tree.h"
#include "proxy/common/clock.h"
#include "proxy/control/persistence/persistence_check.h"
#include "proxy/control/plan/server_plan.h"

namespace quorate::control {
namespace {

/// The fork of a large server takes seconds.
constexpr base::Duration kSaveQuestionTimeout = std::chrono::seconds(10);

SaveRunner::Answer read_save_answer(std::span<const std::string> replies, bool has_command) {
  SaveRunner::Answer answer;
  if (has_command) {
    const wire::RespTree reply = wire::tree_of(replies.front());
    if (reply.is_error()) answer.command_error = redis::sanitized(reply.text);
    replies = replies.subspan(1);
  }
  const size_t settings = std::size(redis::kPersistenceSettings);
  answer.persistence = configured_persistence(replies);
  for (size_t i = 0; i < replies.size(); ++i) {
    const wire::RespTree reply = wire::tree_of(replies[i]);
    if (reply.is_error() && (i >= settings || redis::is_transient_error(replies[i])))
      return {.failure = redis::sanitized(reply.text)};
    if (i >= settings) answer.info += reply.text;
  }
  return answer;
}

}  // namespace

void SaveDriver::on_tick(const Tick& tick) {
  const bool is_on_duty = tick.is_serving && tick.membership.member_status().leads;
  if (!is_on_duty) runner_ = {};
  std::erase_if(connections_, [this](const auto& entry) {
    if (runner_.has_attempt(entry.first)) return false;
    async_client_.end(entry.second.id);
    return true;
  });
  if (!is_on_duty) return;
  SaveRunner::Output output = runner_.step(topology_.map(), tick.now);
  for (const SaveRunner::Question& question : output.questions) ask(question);
  if (open_proposals_ != 0) return;
  open_proposals_ = output.proposals.size();
  for (cluster::NoteSave& note : output.proposals) {
    tick.membership.request(cluster::Change(std::move(note)),
                            [this](const group::Outcome&) { --open_proposals_; });
  }
}

void SaveDriver::ask(const SaveRunner::Question& question) {
  const cluster::BackendSerial saver = question.saver;
  const cluster::Backend& server = topology_.map().backends.at(question.asked);
  const cluster::Pool& pool = topology_.map().pools.at(server.pool);
  const config::PoolSettings* own = settings_.find_pool(pool.spec.name);
  if (own == nullptr && !pool.is_plain_text)
    return take_answer(saver, {.failure = "the file of the cluster's leader lacks the pool"});
  Connection& connection = connections_[saver];
  if (std::exchange(connection.asked, question.asked) != question.asked)
    async_client_.end(connection.id);
  const relay::BackendPlan plan = server_plan(own, server.spec.address, server.spec.name);
  async_client_.renew_login(connection.id, plan);
  if (!async_client_.is_open(connection.id)) {
    connection.id =
        async_client_.open_redis(plan, kSaveQuestionTimeout, [this, saver](const base::Error& why) {
          if (connections_.at(saver).has_question) take_answer(saver, {.failure = why.text});
        });
  }
  const bool has_command = !question.command.empty();
  redis::Pipeline save;
  if (has_command) save.add({question.command});
  redis::Pipeline look = ask_for_persistence(
      own != nullptr ? redis::CommandNames{own->rename_commands} : redis::CommandNames());
  look.add({wire::own_spelling("INFO"), "replication"});
  connection.has_question = true;
  async_client_.set_timeout(connection.id, kSaveQuestionTimeout);
  async_client_.ask(connection.id, save.bytes + look.bytes, save.count() + look.count(),
                    [this, saver, has_command](const auto& replies) {
                      take_answer(saver, read_save_answer(replies, has_command));
                    });
}

void SaveDriver::take_answer(cluster::BackendSerial saver, const SaveRunner::Answer& answer) {
  connections_[saver].has_question = false;
  runner_.on_answer(topology_.map(), saver, answer, common::monotonic_now());
}

}  // namespace quorate::control
