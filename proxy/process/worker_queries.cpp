#include "proxy/process/worker_queries.h"

#include <utility>

#include "proxy/io/log.h"

namespace quorate::process {

void WorkerQueries::gather_reports(std::function<void(std::vector<control::WorkerReport>)> answer) {
  struct Gathering {
    std::vector<control::WorkerReport> reports;
    std::function<void(std::vector<control::WorkerReport>)> answer;
  };
  auto gathering = std::make_shared<Gathering>();
  gathering->answer = std::move(answer);
  for (auto& worker : workers_) {
    worker->report([this, gathering](control::WorkerReport report) {
      mailbox_.post([this, gathering, report = std::move(report)]() mutable {
        gathering->reports.push_back(std::move(report));
        if (gathering->reports.size() == workers_.size()) {
          gathering->answer(std::move(gathering->reports));
        }
      });
    });
  }
}

void WorkerQueries::ask_for_client(uint32_t asker, const relay::Gathering& gathering,
                                   const relay::ServingPlan& plan) {
  const session::ClientQuestion& question = gathering.question;
  if (question.kind == session::ClientQuestion::Kind::kPause) {
    io::log_warn("pool paused", {{"pool", plan.pools[question.filter.pool]->name},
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
