#include "proxy/process/worker_queries.h"

#include <utility>

#include "proxy/io/log.h"

namespace quorate::process {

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

void WorkerQueries::gather_reports(std::function<void(std::vector<control::WorkerReport>)> answer) {
  gather([](io::Worker& worker, auto then) { worker.report(true, std::move(then)); },
         std::move(answer));
}

void WorkerQueries::gather_counters(
    std::function<void(std::vector<control::WorkerReport>)> answer) {
  gather([](io::Worker& worker, auto then) { worker.report(false, std::move(then)); },
         std::move(answer));
}

void WorkerQueries::gather_samples(std::function<void(std::vector<relay::Sample>)> answer) {
  gather<std::vector<relay::Sample>>(
      [](io::Worker& worker, auto then) { worker.report_samples(std::move(then)); },
      [answer = std::move(answer)](const std::vector<std::vector<relay::Sample>>& replies) {
        std::vector<relay::Sample> all;
        for (const auto& samples : replies) all.insert(all.end(), samples.begin(), samples.end());
        answer(std::move(all));
      });
}

void WorkerQueries::gather_witnessed(uint64_t drill,
                                     std::function<void(relay::WitnessedPools)> answer) {
  gather<relay::WitnessedPools>(
      [drill](io::Worker& worker, auto then) { worker.report_witnessed(drill, std::move(then)); },
      [answer = std::move(answer)](const std::vector<relay::WitnessedPools>& replies) {
        relay::WitnessedPools sum;
        for (const relay::WitnessedPools& pools : replies) {
          for (const auto& [id, witnessed] : pools) sum[id] += witnessed;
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
    io::log_warn("pool paused", {{"pool", plan.pools[pool]->name},
                                 {"client_id", question.asker},
                                 {"milliseconds", static_cast<uint64_t>(question.pause_ms)},
                                 {"to_end_it", "quorate pool unpause"}});
  }
  auto answers = std::make_shared<std::vector<session::ClientAnswer>>();
  for (auto& worker : workers_) {
    worker->answer(
        gathering.question, [this, asker, gathering, answers](session::ClientAnswer answer) {
          mailbox_.post([this, asker, gathering, answers, answer = std::move(answer)]() mutable {
            answers->push_back(std::move(answer));
            if (answers->size() < workers_.size()) return;
            workers_[asker]->gathered(gathering, std::move(*answers));
          });
        });
  }
}

void WorkerQueries::unpause(cluster::PoolId pool) {
  for (auto& worker : workers_) {
    worker->answer({.kind = session::ClientQuestion::Kind::kUnpause, .filter = {.pool = pool}},
                   [](const session::ClientAnswer&) {});
  }
}

}  // namespace quorate::process
