#include "proxy/control/migration/io/target_saver.h"

#include <chrono>
#include <thread>

#include "backends/redis/persistence/persistence.h"
#include "proxy/common/clock.h"

namespace quorate::control {

cluster::Persistence persistence_at(keys::Keyspace& server, const std::string& config_command) {
  return redis::persistence_of([&](size_t i) {
    return server.ask(0, {config_command, "GET", std::string(redis::kPersistenceSettings[i])});
  });
}

CopierResult TargetSaver::save(const CopierTask& task, keys::Keyspace& server) {
  using enum redis::SaveBarrier::Action;
  constexpr std::chrono::milliseconds kBetweenLooks{20};
  const base::Instant deadline = common::monotonic_now() + task.timeout;
  // The operator may change the settings or the rights of a server that cannot save.
  const cluster::Persistence persistence = persistence_at(server, config_command_);
  if (!barrier_ || target_ != task.target || persistence_ != persistence) {
    target_ = task.target;
    persistence_ = persistence;
    barrier_.emplace(persistence, target_.run_id);
  }
  do {
    const std::string info = server.info("default");
    const auto action = barrier_->on_info(redis::Info(info), common::monotonic_now());
    if (action == kRestarted) return {CopierResult::End::kNotYet, "has restarted"};
    if (action == kDone) {
      barrier_.reset();
      return {.persistence = persistence};
    }
    if (action == kSend) {
      const wire::RespTree reply = server.ask(0, {std::string(barrier_->command())});
      barrier_->on_reply(reply.is_error() ? std::optional<std::string_view>(reply.text)
                                          : std::nullopt);
    }
    idle_();
    std::this_thread::sleep_for(kBetweenLooks);
  } while (common::monotonic_now() < deadline);
  return {CopierResult::End::kNotYet, barrier_->problem().value_or("")};
}

}  // namespace quorate::control
