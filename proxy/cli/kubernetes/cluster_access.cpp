#include "proxy/cli/kubernetes/cluster_access.h"

#include <chrono>
#include <ostream>
#include <sstream>
#include <utility>

#include "proxy/cli/admin_access.h"
#include "proxy/cli/admin_client.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/exit_code.h"

namespace quorate::cli::kubernetes {

std::optional<admin::StatusReply> current_status(const std::string& admins) {
  std::istringstream list(admins);
  for (std::string address; std::getline(list, address, ',');) {
    const AdminAnswer answer = admin_get(address, "/api/v1/status", std::chrono::seconds(2));
    if (!answer.is_usable()) continue;
    auto status = reply_in<admin::StatusReply>(answer);
    const bool is_current =
        status.cluster.has_leader && status.cluster.epoch != 0 && status.cluster.outdated.empty();
    if (is_current) return status;
  }
  return std::nullopt;
}

std::optional<OwnObserver> start_observer(const std::string& config_file, base::Duration timeout,
                                          std::ostream& err) {
  auto file = read_settings(config_file, err);
  if (!file) return std::nullopt;
  const auto address = admin_address_in(*file);
  if (!address || file->cluster.role != config::MemberRole::kObserver) {
    err << "quorate: " << config_file << " needs role = \"observer\", and an admin port\n";
    return std::nullopt;
  }
  auto child = Child::start({own_program(), "run", "--config", config_file}, "");
  if (!child.ok()) {
    err << "quorate: " << child.error() << "\n";
    return std::nullopt;
  }
  OwnObserver observer{std::move(child).value(), std::move(*file), *address};
  const auto poll = [&](base::Duration waited) -> JobStatus {
    if (current_status(observer.admin)) return {.exit_code = kExitOk};
    if (observer.child.runs() && waited < timeout) return {.progress = "waiting for the cluster"};
    return {.exit_code = kExitNoLeader, .message = "quorate: no leader with a pool answers\n"};
  };
  if (await_job({.poll = poll, .interval = std::chrono::milliseconds(200)}, err) != kExitOk)
    return std::nullopt;
  return observer;
}

}  // namespace quorate::cli::kubernetes
