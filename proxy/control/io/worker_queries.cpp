#include "proxy/control/io/worker_queries.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/common/clock.h"
#include "proxy/common/log.h"

namespace quorate::control {

template <class Reply, class Ask>
void WorkerQueries::gather(Ask ask, std::function<void(std::vector<Reply>)> answer) {
  struct Gathering {
    std::vector<Reply> replies;
    std::function<void(std::vector<Reply>)> answer;
  };
  auto gathering = std::make_shared<Gathering>();
  gathering->answer = std::move(answer);
  for (auto& worker : workers_) {
    ask(*worker, [this, gathering](Reply reply) {
      mailbox_.post([this, gathering, reply = std::move(reply)]() mutable {
        gathering->replies.push_back(std::move(reply));
        if (gathering->replies.size() == workers_.size()) {
          gathering->answer(std::move(gathering->replies));
        }
      });
    });
  }
}

void WorkerQueries::gather_reports(std::function<void(std::vector<relay::WorkerReport>)> answer) {
  gather([](worker::Worker& worker, auto then) { worker.report(true, std::move(then)); },
         std::move(answer));
}

void WorkerQueries::gather_counters(std::function<void(std::vector<relay::WorkerReport>)> answer) {
  gather([](worker::Worker& worker, auto then) { worker.report(false, std::move(then)); },
         std::move(answer));
}

void WorkerQueries::gather_samples(std::function<void(std::vector<relay::Sample>)> answer) {
  gather<std::vector<relay::Sample>>(
      [](worker::Worker& worker, auto then) { worker.report_samples(std::move(then)); },
      [answer = std::move(answer)](const std::vector<std::vector<relay::Sample>>& replies) {
        std::vector<relay::Sample> all;
        for (const auto& samples : replies) all.insert(all.end(), samples.begin(), samples.end());
        answer(std::move(all));
      });
}

void WorkerQueries::gather_workloads(std::function<void(std::vector<relay::Workloads>)> answer) {
  gather<relay::Workloads>(
      [](worker::Worker& worker, auto then) { worker.report_workloads(std::move(then)); },
      std::move(answer));
}

void WorkerQueries::gather_recorded(uint64_t drill,
                                    std::function<void(relay::RecordedPools)> answer) {
  gather<relay::RecordedPools>(
      [drill](worker::Worker& worker, auto then) {
        worker.report_recorded(drill, std::move(then));
      },
      [answer = std::move(answer)](const std::vector<relay::RecordedPools>& replies) {
        relay::RecordedPools sum;
        for (const relay::RecordedPools& pools : replies) {
          for (const auto& [id, recorded] : pools) sum[id] += recorded;
        }
        answer(std::move(sum));
      });
}

void WorkerQueries::ask_for_client(uint32_t asker, const relay::Gathering& gathering,
                                   const relay::ServingPlan& plan) {
  const session::ClientQuestion& question = gathering.question;
  const cluster::PoolId pool = question.filter.pool;
  const bool is_served = pool < plan.pools.size() && plan.pools[pool] != nullptr;
  if (question.kind == session::ClientQuestion::Kind::kPause && is_served) {
    common::log_warn("pool paused", {{"pool", plan.pools[pool]->name},
                                     {"client_id", question.asker},
                                     {"milliseconds", static_cast<uint64_t>(question.pause_ms)},
                                     {"to_end_it", "quorate pool unpause"}});
  }
  note_pause(question);
  gather<session::ClientAnswer>(
      [&question](worker::Worker& worker, auto then) { worker.answer(question, std::move(then)); },
      [this, asker, gathering](std::vector<session::ClientAnswer> answers) {
        workers_[asker]->gathered(gathering, std::move(answers));
      });
}

void WorkerQueries::note_pause(const session::ClientQuestion& question) {
  if (question.kind == session::ClientQuestion::Kind::kUnpause) pauses_.erase(question.filter.pool);
  if (question.kind != session::ClientQuestion::Kind::kPause) return;
  auto& [until, writes_only] = pauses_[question.filter.pool];
  until = std::max(until, common::monotonic_now() + std::chrono::milliseconds(question.pause_ms));
  writes_only = question.pause_writes_only;
}

std::optional<WorkerQueries::Pause> WorkerQueries::pause_of(cluster::PoolId pool) const {
  const auto found = pauses_.find(pool);
  if (found == pauses_.end()) return std::nullopt;
  const auto left = (found->second.first - common::monotonic_now()) / std::chrono::milliseconds(1);
  return left > 0 ? std::optional(Pause{left, found->second.second}) : std::nullopt;
}

void WorkerQueries::pause(cluster::PoolId pool, int64_t milliseconds, bool writes_only) {
  tell_all({.kind = session::ClientQuestion::Kind::kPause,
            .filter = {.pool = pool},
            .pause_ms = milliseconds,
            .pause_writes_only = writes_only});
}

void WorkerQueries::unpause(cluster::PoolId pool) {
  tell_all({.kind = session::ClientQuestion::Kind::kUnpause, .filter = {.pool = pool}});
}

void WorkerQueries::tell_all(const session::ClientQuestion& question) {
  note_pause(question);
  for (auto& worker : workers_) worker->answer(question, [](const session::ClientAnswer&) {});
}

}  // namespace quorate::control
