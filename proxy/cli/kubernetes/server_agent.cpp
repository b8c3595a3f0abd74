#include "proxy/cli/kubernetes/server_agent.h"

#include <algorithm>
#include <chrono>
#include <csignal>
#include <iomanip>
#include <ostream>
#include <sstream>
#include <thread>
#include <utility>
#include <vector>

#include "backends/link/error_replies.h"
#include "backends/redis/info.h"
#include "backends/wire/resp_write.h"
#include "proxy/cli/change/await_job.h"
#include "proxy/cli/change/await_proxies.h"
#include "proxy/cli/change/change_command.h"
#include "proxy/cli/kubernetes/cluster_access.h"
#include "proxy/cli/kubernetes/server_logins.h"
#include "proxy/cli/kubernetes/server_state.h"
#include "proxy/client/blocking_client.h"
#include "proxy/config/address.h"
#include "proxy/config/substitution.h"
#include "proxy/config/utf8.h"
#include "proxy/exit_code.h"

namespace quorate::cli::kubernetes {

namespace {

using namespace std::chrono_literals;

/// After `helm uninstall` no leader ever answers.
constexpr base::Duration kLongestTimeWithoutLeader = 45s;
/// The leader lifts maxmemory around its own commands, and puts back the value of its last poll.
constexpr unsigned kLimitRepeats = 20;

volatile std::sig_atomic_t is_pod_stopping = 0;

/// Returns the reply of the pod's server, or why there is none. Tries each of `passwords`, because
/// the server may have older or newer ones than the files.
std::string ask_own_server(const ServerOptions& options, std::vector<std::string> passwords,
                           const std::string& request) {
  const bool is_redis = options.memcached.empty();
  const auto address = config::parse_address(is_redis ? options.redis : options.memcached);
  if (!address.ok()) return address.error();
  if (passwords.empty()) passwords.emplace_back();
  std::string problem;
  for (const std::string& password : passwords) {
    client::BlockingClient server(
        address.value(), is_redis ? config::Protocol::kRedis : config::Protocol::kMemcached,
        {.user = "", .password = password}, 2s);
    std::string reply = server.exchange(request);
    if (server.ok()) return reply;
    problem = server.problem();
    if (!link::tells_of_refused_login(problem)) break;
  }
  return problem;
}

/// Returns the value of a setting in the text of a redis.conf, or "".
std::string last_value_in(const std::string& text, std::string_view name) {
  std::istringstream lines(text);
  std::string value;
  for (std::string line; std::getline(lines, line);) {
    std::istringstream words(line);
    if (std::string first; words >> first && first == name) words >> std::quoted(value);
  }
  return value;
}

class Agent {
 public:
  Agent(const ServerOptions& options, std::ostream& err) : options_(options), err_(err) {}

  int run() {
    std::signal(SIGTERM, [](int) { is_pod_stopping = 1; });
    bool may_be_drained = !operator_token_file().empty();
    while (is_pod_stopping == 0) {
      if (!options_.logins.empty()) renew_logins();
      if (may_be_drained) may_be_drained = !end_drain();
      if (!options_.certificate.empty()) renew_certificate();
      if (!options_.redis_config.empty()) renew_memory_limit();
      std::this_thread::sleep_for(500ms);
    }
    return await_job(
        {.poll = [this](base::Duration waited) { return prepare_stop(waited); }, .interval = 250ms},
        err_);
  }

 private:
  std::string ask(const std::string& request) const {
    std::vector<std::string> passwords = loaded_logins_.passwords;
    passwords.insert(passwords.end(), logins_.passwords.begin(), logins_.passwords.end());
    return ask_own_server(options_, std::move(passwords), request);
  }

  /// Tries each voter: one may be cut off, lack a new token, or be of a release without roles.
  bool change(const char* what) {
    std::istringstream list(options_.admin);
    for (std::string admin; std::getline(list, admin, ',');) {
      if (!current_status(admin)) continue;
      const ChangeOptions options{
          .admin = admin, .request = {.action = what, .name = options_.address}, .wait = false};
      std::istringstream no_input;
      if (run_change(options, no_input, err_, err_) == kExitOk) return true;
    }
    std::this_thread::sleep_for(1s);
    return false;
  }

  /// Returns true when no drain is left to end. A later drain is an operator's, and stays.
  bool end_drain() {
    const auto status = current_status(options_.admin);
    if (!status) return false;
    return !has_drain_to_end(*status, options_.address) || change("backend ready");
  }

  void renew_certificate() {
    const auto content = config::read_file(options_.certificate, limits::kMiB);
    if (!content.ok() || content.value() == loaded_certificate_) return;
    const std::string reply =
        ask(options_.memcached.empty()
                ? wire::encode_command({"CONFIG", "SET", "tls-cert-file", options_.certificate})
                : "refresh_certs\r\n");
    if (wire::tree_of(reply).is_ok() || reply == "OK\r\n") {
      loaded_certificate_ = content.value();
      err_ << "the server has loaded " << options_.certificate << "\n";
    } else if (reply != last_reply_) {
      err_ << "quorate: the server keeps its old certificate: " << config::printable(reply) << "\n";
    }
    last_reply_ = reply;
  }

  void renew_logins() {
    const std::string problem = load_logins().value_or("");
    if (std::exchange(logins_problem_, problem) != problem && !problem.empty())
      err_ << "quorate: the server lacks new logins: " << config::printable(problem) << "\n";
  }

  /// Returns why the server does not have the logins of the files.
  std::optional<std::string> load_logins() {
    auto logins = read_server_logins(options_.logins);
    if (!logins.ok()) return logins.error();
    logins_ = std::move(logins).value();
    // The server's container may restart alone.
    std::string info = ask(wire::encode_command({"INFO", "server"}));
    const std::string run_id{redis::Info(info)["run_id"]};
    if (run_id.empty()) return info;
    if (logins_ == loaded_logins_ && run_id == run_id_) return std::nullopt;
    std::string reply = ask(wire::encode_command({"ACL", "USERS"}));
    const wire::RespTree users = wire::tree_of(reply);
    if (users.elements.empty()) return reply;
    for (const std::string& request : requests_for(logins_, options_.sidecar_rules, users)) {
      const wire::RespTree result = wire::tree_of(ask(request));
      // The error is not shown: Redis repeats a wrong rule in it, and that may be a password.
      if (!result.is_ok() && result.kind != wire::RespTree::Kind::kInteger)
        return "ACL SETUSER or ACL DELUSER has failed";
    }
    loaded_logins_ = logins_;
    run_id_ = run_id;
    err_ << "the server has loaded " << options_.logins << "\n";
    return std::nullopt;
  }

  /// A new pod with a lower limit or another policy cannot join a primary that has the old ones.
  void renew_memory_limit() {
    const auto content = config::read_file(options_.redis_config, limits::kMiB);
    if (!content.ok()) return;
    if (content.value() != redis_config_ && !redis_config_.empty()) repeats_left_ = kLimitRepeats;
    redis_config_ = content.value();
    if (repeats_left_ == 0) return;
    bool is_set = true;
    for (const char* name : {"maxmemory-policy", "maxmemory"}) {
      const std::string value = last_value_in(redis_config_, name);
      const std::string request = wire::encode_command({"CONFIG", "SET", name, value});
      is_set = is_set && wire::tree_of(ask(request)).is_ok();
    }
    if (is_set) --repeats_left_;
  }

  JobStatus prepare_stop(base::Duration waited) {
    if (!options_.logins.empty()) renew_logins();  // the wait may take minutes
    std::string reason = "no leader answers";
    if (const auto status = current_status(options_.admin)) {
      leader_seen_ = waited;
      reason = take_step(*status);
    }
    if (reason.empty()) return {.exit_code = kExitOk, .message = "the server may stop\n"};
    if (waited < std::chrono::seconds(options_.timeout_seconds) &&
        waited - leader_seen_ < kLongestTimeWithoutLeader) {
      return {.progress = "waiting: " + reason};
    }
    return {.exit_code = kExitFailed,
            .message = "quorate: the server stops, although " + reason + "\n"};
  }

  /// Returns why the server must still run, or "".
  std::string take_step(const admin::StatusReply& status) {
    const StopStep step = next_stop_step(status, options_.address);
    if (step.action == StopStep::Action::kWait) return step.reason;
    if (step.action == StopStep::Action::kDrain) {
      change("backend drain");
      return "it is not drained";
    }
    if (stop_index_ == 0) stop_index_ = status.cluster.applied;
    const auto lagging = proxies_without(options_.admin, stop_index_);
    const bool is_known = !lagging || std::ranges::all_of(*lagging, &LaggingProxy::is_down);
    return is_known ? "" : "a proxy still has an older map";
  }

  const ServerOptions& options_;
  std::ostream& err_;
  std::string redis_config_;
  unsigned repeats_left_ = 0;
  ServerLogins logins_;  // of the files
  ServerLogins loaded_logins_;
  std::string run_id_;  // of the server that has loaded_logins_
  std::string logins_problem_;
  std::string loaded_certificate_;
  std::string last_reply_;        // to the request to load the certificate
  base::Duration leader_seen_{};  // since SIGTERM
  uint64_t stop_index_ = 0;       // of the first map that has allowed the stop
};

std::optional<std::string> why_probe_fails(const ServerOptions& options) {
  std::string run_id;
  if (!options.redis.empty()) {
    const std::string reply = ask_own_server(options, read_server_passwords(options.logins),
                                             wire::encode_command({"INFO", "server"}));
    run_id = redis::Info(reply)["run_id"];
    if (run_id.empty()) return options.redis + ": " + reply;
  }
  const auto status = current_status(options.admin);
  if (!status) return "no leader answers";
  return options.address.empty() ? why_any_unready(*status)
                                 : why_unready(*status, options.address, run_id);
}

}  // namespace

int run_agent(const ServerOptions& options, std::ostream& err) { return Agent(options, err).run(); }

int run_ready(const ServerOptions& options, std::ostream& err) {
  const auto why = why_probe_fails(options);
  if (!why) return kExitOk;
  err << "quorate: " << config::printable(*why) << "\n";
  return kExitFailed;
}

}  // namespace quorate::cli::kubernetes
