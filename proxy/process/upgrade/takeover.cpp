#include "proxy/process/upgrade/takeover.h"

#include <fcntl.h>
#include <unistd.h>

#include "proxy/common/log.h"
#include "proxy/version.h"

namespace quorate::process {

std::optional<std::string> Takeover::await_offer(common::Descriptor channel) {
  stage_ = Stage::kGreeted;
  ::fcntl(channel.number(), F_SETFD, FD_CLOEXEC);
  if (!channel_.open(std::move(channel), *this)) return "only a running proxy may pass --take-over";
  channel_.send(upgrade::Hello{.pid = static_cast<uint32_t>(::getpid()), .release = kVersion});
  while (!has_offer_ && channel_.is_open()) uv_run(loop_, UV_RUN_ONCE);
  stage_ = Stage::kOffered;
  sockets_.inherit(std::exchange(received_sockets_, {}));
  state_.inherit_backend_ids(offer_);
  admin_port_.begin_takeover(offer_.admin_port, offer_.token);
  listeners_.hold_back();
  return problem_;
}

void Takeover::begin() {
  warn(state_.warnings(offer_));
  if (offer_.has_log && membership_.peer_socket() == nullptr) {
    return upcalls_.fail(
        "the old process has a vote or a log; it can give them up only by a restart", "");
  }
  membership_.handover().when_subscribed([this] { channel_.send(upgrade::Subscribed{}); });
  membership_.handover().when_voting([this](const std::optional<std::string>& problem) {
    if (problem) return upcalls_.fail("cannot take part in the cluster", *problem);
    if (stage_ == Stage::kOffered) stage_ = Stage::kJoined;
  });
}

void Takeover::on_tick(const control::Tick&) {
  if (!is_taking_over()) return;
  const auto blocker = state_.blocker(offer_);
  if (stage_ == Stage::kJoined && !blocker) {
    warn(state_.refusals());
    stage_ = Stage::kReady;
    return channel_.send(upgrade::Ready{std::move(warnings_)});
  }
  if (stage_ != Stage::kOffered && stage_ != Stage::kJoined) return;
  const std::string reason = blocker.value_or("its place in the cluster");
  if (std::exchange(blocker_, reason) != reason) channel_.send(upgrade::Waiting{reason});
}

void Takeover::warn(const std::vector<std::string>& warnings) {
  for (const std::string& warning : warnings) {
    common::log_warn("upgrade", {{"warning", warning}});
    warnings_.push_back(warning);
  }
}

void Takeover::on_message(upgrade::Message message, common::Descriptor descriptor) {
  if (stage_ == Stage::kGreeted) return on_greeting_answered(message, std::move(descriptor));
  auto* client = std::get_if<session::MovedClient>(&message);
  if (const auto* script = std::get_if<upgrade::Script>(&message)) {
    state_.on_script(*script);
  } else if (const auto* stages = std::get_if<upgrade::Stages>(&message)) {
    state_.on_stages(*stages);
  } else if (const auto* workloads = std::get_if<upgrade::Workloads>(&message)) {
    state_.on_workloads(*workloads);
  } else if (std::holds_alternative<upgrade::Commit>(message) && stage_ == Stage::kReady) {
    on_commit(std::get<upgrade::Commit>(message));
  } else if (client != nullptr && stage_ == Stage::kServing) {
    on_client(std::move(*client), std::move(descriptor));
  } else if (const auto* withdrawn = std::get_if<upgrade::Withdrawn>(&message)) {
    upcalls_.stop_expecting(withdrawn->client_id);
  } else {
    refuse("a message is out of order");
  }
}

void Takeover::on_client(session::MovedClient client, common::Descriptor socket) {
  using Step = session::MovedClient::Step;
  channel_.send(upgrade::Received{});
  if (socket.is_open() || client.step == Step::kAnnounced)
    return upcalls_.on_client({std::move(socket), std::move(client)});
  if (client.step == Step::kAnnouncement) return answer({client.id, false});
  common::log_warn("client lost in the upgrade",
                   {{"pool", client.pool}, {"why", "too many open files"}});
}

void Takeover::on_greeting_answered(upgrade::Message& message, common::Descriptor descriptor) {
  if (auto* offer = std::get_if<upgrade::Offer>(&message)) {
    offer_ = std::move(*offer);
    has_offer_ = true;
  } else if (const auto* ready = std::get_if<upgrade::ReadySince>(&message)) {
    ready_since_ms_ = ready->time_ms;
  } else if (auto* databases = std::get_if<upgrade::Databases>(&message)) {
    databases_ = std::move(databases->text);
  } else if (!descriptor.is_open()) {
    refuse("a descriptor did not arrive");
  } else if (auto* socket = std::get_if<upgrade::Socket>(&message)) {
    received_sockets_.push_back({std::move(socket->key), descriptor.release(), socket->is_lent});
  } else if (std::holds_alternative<upgrade::ErrorOutput>(message)) {
    error_output_ = std::move(descriptor);
  } else {
    refuse("a message is out of order");
  }
}

void Takeover::on_commit(const upgrade::Commit& commit) {
  if (!upcalls_.open_ports()) return;
  state_.on_commit(commit);
  listeners_.release();
  upcalls_.publish_plan();
  stage_ = Stage::kServing;
  if (error_output_.is_open()) ::dup2(error_output_.number(), STDERR_FILENO);
  error_output_ = {};
  channel_.send(upgrade::Serving{});
  admin_port_.end_takeover();
  upcalls_.on_serving();
}

void Takeover::refuse(const std::string& problem) {
  channel_.close();
  on_closed(problem);
}

void Takeover::on_closed(const std::string& problem) {
  if (stage_ == Stage::kGreeted) {
    problem_ = problem.empty() ? "the old process has gone" : problem;
    return;
  }
  if (!problem.empty()) common::log_error("cannot talk with the old process", {{"why", problem}});
  if (stage_ != Stage::kServing)
    return upcalls_.fail("the old process has given up the upgrade", "");
  state_.on_last_client();
  upcalls_.stop_expecting(std::nullopt);
}

}  // namespace quorate::process
