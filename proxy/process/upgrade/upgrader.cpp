#include "proxy/process/upgrade/upgrader.h"

#include <unistd.h>

#include <chrono>
#include <csignal>

#include "consensus/base/text.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/config/units.h"
#include "proxy/version.h"

namespace quorate::process {

namespace {

/// The answer to the operator waits this long for clients that are finishing a command, and longer
/// while clients are on their way.
constexpr base::Duration kWaitForBusyClients = std::chrono::milliseconds(500);
constexpr base::Duration kWaitForClients = std::chrono::seconds(10);
/// The old process waits this long for the last requests to its admin port.
constexpr base::Duration kWaitForAdminRequests = std::chrono::seconds(2);
/// The time to send the last replies, once drain_timeout is over.
constexpr base::Duration kWaitForLastReplies = std::chrono::seconds(1);

/// Returns the body of the admin port's response.
std::string reply_json(const upgrade::Outcome& outcome) {
  const upgrade::Reply reply{.ok = outcome.problem.empty(),
                             .old_pid = ::getpid(),
                             .old_release = std::string(kVersion),
                             .outcome = outcome,
                             .drain_timeout = config::duration_text(outcome.drain_timeout)};
  return common::write_json(reply) + "\n";
}

}  // namespace

void Upgrader::begin(const std::string& body, Answer answer) {
  base::Duration timeout = upgrade::kDefaultTimeout;
  if (!body.empty())
    timeout = std::chrono::milliseconds(base::parse_integer<uint32_t>(body).value_or(0));
  if (timeout == base::Duration::zero() || timeout > upgrade::kMaxTimeout) {
    return answer(400, reply_json({.problem = "the timeout must be from 1 ms to 1 hour"}));
  }
  if (const auto why = refusal_for_upgrade()) {
    common::log_warn("upgrade refused", {{"why", *why}});
    const bool serves = phase_ == control::Phase::kServing && !client_transfer_;
    return answer(409, reply_json({.problem = *why, .old_serves = serves}));
  }
  common::log_info("upgrading", {{"program", command_.front()}});
  answer_ = std::move(answer);
  successor_.start(command_, timeout, common::monotonic_now());
}

void Upgrader::take_client(worker::TransferredClient client) {
  if (client_transfer_ && client_transfer_->can_pass_on(client.client))
    return client_transfer_->pass_on(std::move(client));
  const uint64_t id = client.client.id;
  if (client.client.step == session::MovedClient::Step::kAnnouncement) {
    client.answer = [this, id](bool is_subscribed) {
      mailbox_.post([this, id, is_subscribed] { takeover_.answer({id, is_subscribed}); });
    };
  }
  workers_[session::worker_of_moved(id, workers_.size())]->take_client(std::move(client));
}

void Upgrader::stop_expecting(std::optional<uint64_t> client_id) {
  for (const auto& worker : workers_) worker->stop_expecting(client_id);
}

std::optional<std::string> Upgrader::refusal_for_changes() const {
  if (client_transfer_) return "an upgrade has replaced this process";
  if (is_upgrading()) return "an upgrade is running; try again when it has ended";
  return std::nullopt;
}

bool Upgrader::postpones_reload() {
  if (!successor_.is_starting()) return false;
  has_postponed_reload_ = true;
  common::log_info("the reload waits for the upgrade");
  return true;
}

std::optional<std::string> Upgrader::refusal_for_upgrade() const {
  if (phase_ != control::Phase::kServing) return "the proxy is shutting down";
  if (::getpid() == 1) {
    return "this process has pid 1, so its container would end with it; replace the container";
  }
  if (auto why = upcalls_.refusal()) return why;
  if (auto why = refusal_for_changes()) return why;
  return membership_.handover().refusal_for_upgrade();
}

upgrade::Successor::Upcalls Upgrader::successor_upcalls() {
  return {.send_offer = [this] { return send_offer(); },
          .on_subscribed = [this] { membership_.handover().give_up(); },
          .send_commit = [this] { state_.send_commit(channel_); },
          .on_end =
              [this](upgrade::Outcome outcome) {
                outcome_ = std::move(outcome);
                outcome_.problem.empty() ? on_replaced() : on_failed();
              }};
}

std::optional<std::string> Upgrader::send_offer() {
  if (!state_.fits_format(successor_.format())) {
    return "that release is too old for the cluster version in use; only a proxy without a "
           "cluster can go back, by a restart";
  }
  for (const common::ListeningSockets::Entry& entry : sockets_.list()) {
    common::Descriptor copy = common::Descriptor::copy_of(entry.descriptor);
    if (!copy.is_open()) return "this process has too many open files";
    channel_.send(upgrade::Socket{entry.key, entry.is_lent}, std::move(copy));
  }
  channel_.send(upgrade::ErrorOutput{}, common::Descriptor::copy_of(STDERR_FILENO));
  if (const uint64_t since_ms = upcalls_.announce_upgrade())
    channel_.send(upgrade::ReadySince{since_ms});
  upgrade::Offer offer{.admin_port = admin_port_.port(),
                       .token = admin_port_.token(),
                       .has_log = membership_.handover().has_log()};
  state_.send_offer(std::move(offer), channel_);
  return std::nullopt;
}

void Upgrader::on_failed() {
  membership_.handover().take_back();
  common::log_error("upgrade failed", {{"why", outcome_.problem}, {"output", outcome_.output}});
  outcome_.old_serves = phase_ == control::Phase::kServing;
  upcalls_.renew_ready_file();  // the new process may have put its pid there
  std::exchange(answer_, {})(409, reply_json(outcome_));
  if (std::exchange(has_postponed_reload_, false)) ::kill(::getpid(), SIGHUP);
}

void Upgrader::on_replaced() {
  const auto successor = static_cast<pid_t>(outcome_.new_pid);
  service_.hand_over(successor);
  common::log_info("upgraded", {{"pid", outcome_.new_pid}, {"version", outcome_.new_release}});
  if (std::exchange(has_postponed_reload_, false)) ::kill(successor, SIGHUP);
  replaced_at_ = common::monotonic_now();
  client_transfer_.emplace(channel_, workers_, mailbox_, successor_.format(),
                           settings_.drain_timeout, [this] { state_.send_new_scripts(channel_); });
  sockets_.leave_files();
  listeners_.close_all();
  admin_port_.hand_over();
}

void Upgrader::send_answer() {
  if (!client_transfer_ || !answer_) return;
  outcome_.clients_moved = client_transfer_->moved();
  outcome_.clients_staying = client_transfer_->staying();
  outcome_.drain_timeout = settings_.drain_timeout;
  if (!channel_.is_open()) {
    outcome_.problem = "the new process has taken over, but has ended at once; see the log";
  }
  std::exchange(answer_, {})(outcome_.problem.empty() ? 200 : 409, reply_json(outcome_));
}

void Upgrader::on_tick(const control::Tick& tick) {
  successor_.on_tick(tick.now);
  if (!client_transfer_ || phase_ != control::Phase::kServing) return;
  const base::Duration waited = tick.now - replaced_at_;
  if (client_transfer_->is_complete() ||
      waited >= (client_transfer_->has_clients() ? kWaitForClients : kWaitForBusyClients)) {
    send_answer();
  }
  const bool is_done = client_transfer_->is_complete() && !takeover_.awaits_clients() &&
                       (admin_port_.is_unused() || waited >= kWaitForAdminRequests);
  // An older process needs this one to pass its clients on, until its own drain_timeout.
  const bool is_late = waited >= settings_.drain_timeout && !answer_ && !takeover_.awaits_clients();
  // Without the new process, the service manager must soon see that the service has ended.
  if (!is_done && !is_late && channel_.is_open()) return;
  leave(is_late ? kWaitForLastReplies : settings_.drain_timeout);
}

void Upgrader::leave(base::Duration timeout) {
  send_answer();
  common::log_info("leaving", {{"pid", static_cast<uint64_t>(::getpid())},
                               {"clients_handed_over", client_transfer_->moved()},
                               {"clients_to_close", client_transfer_->staying()}});
  upcalls_.drain(timeout);
}

}  // namespace quorate::process
