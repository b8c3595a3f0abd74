#include "proxy/process/upgrade/predecessor.h"

#include <fcntl.h>
#include <unistd.h>

#include <cstdint>
#include <utility>

#include "proxy/common/log.h"
#include "proxy/version.h"

namespace quorate::process::upgrade {

Predecessor::Predecessor(uv_loop_t* loop, Upcalls upcalls)
    : loop_(loop), upcalls_(std::move(upcalls)), channel_(loop) {}

std::optional<std::string> Predecessor::await_offer(common::Descriptor channel,
                                                    common::ListeningSockets& sockets) {
  stage_ = Stage::kGreeted;
  ::fcntl(channel.number(), F_SETFD, FD_CLOEXEC);
  if (!channel_.open(std::move(channel), *this)) return "only a running proxy may pass --take-over";
  channel_.send(Hello{.pid = static_cast<uint32_t>(::getpid()), .release = kVersion});
  while (!has_offer_ && channel_.is_open()) uv_run(loop_, UV_RUN_ONCE);
  stage_ = Stage::kOffered;
  sockets.inherit(std::exchange(sockets_, {}));
  return problem_;
}

void Predecessor::warn(std::string warning) {
  common::log_warn("upgrade", {{"warning", warning}});
  warnings_.push_back(std::move(warning));
}

void Predecessor::say_subscribed() { channel_.send(Subscribed{}); }

void Predecessor::say_joined() {
  if (stage_ == Stage::kOffered) stage_ = Stage::kJoined;
}

void Predecessor::report(const std::string& blocker) {
  if (stage_ == Stage::kJoined && blocker.empty()) {
    stage_ = Stage::kReady;
    return channel_.send(Ready{std::move(warnings_)});
  }
  if (stage_ != Stage::kOffered && stage_ != Stage::kJoined) return;
  const std::string reason = blocker.empty() ? "its place in the cluster" : blocker;
  if (std::exchange(blocker_, reason) != reason) channel_.send(Waiting{reason});
}

void Predecessor::on_message(Message message, common::Descriptor descriptor) {
  if (stage_ == Stage::kGreeted) return on_greeting_answered(message, std::move(descriptor));
  auto* client = std::get_if<session::MovedClient>(&message);
  if (const auto* script = std::get_if<Script>(&message)) {
    upcalls_.on_script(*script);
  } else if (const auto* stages = std::get_if<Stages>(&message)) {
    upcalls_.on_stages(*stages);
  } else if (std::holds_alternative<Commit>(message) && stage_ == Stage::kReady) {
    commit(std::get<Commit>(message));
  } else if (client != nullptr && stage_ == Stage::kServing) {
    channel_.send(Received{});
    if (descriptor.is_open())
      return upcalls_.on_client({std::move(descriptor), std::move(*client)});
    common::log_warn("client lost in the upgrade",
                     {{"pool", client->pool}, {"why", "too many open files"}});
  } else {
    refuse("a message is out of order");
  }
}

void Predecessor::on_greeting_answered(Message& message, common::Descriptor descriptor) {
  if (auto* offer = std::get_if<Offer>(&message)) {
    offer_ = std::move(*offer);
    has_offer_ = true;
  } else if (const auto* ready = std::get_if<ReadySince>(&message)) {
    ready_since_ms_ = ready->time_ms;
  } else if (!descriptor.is_open()) {
    refuse("a descriptor did not arrive");
  } else if (auto* socket = std::get_if<Socket>(&message)) {
    sockets_.push_back({std::move(socket->key), descriptor.release(), socket->is_lent});
  } else if (std::holds_alternative<ErrorOutput>(message)) {
    error_output_ = std::move(descriptor);
  } else {
    refuse("a message is out of order");
  }
}

void Predecessor::commit(const Commit& terms) {
  if (!upcalls_.on_commit(terms)) return;
  stage_ = Stage::kServing;
  if (error_output_.is_open()) ::dup2(error_output_.number(), STDERR_FILENO);
  error_output_ = {};
  channel_.send(Serving{});
  upcalls_.on_serving();
}

void Predecessor::refuse(const std::string& problem) {
  channel_.close();
  on_closed(problem);
}

void Predecessor::on_closed(const std::string& problem) {
  if (stage_ == Stage::kGreeted) {
    problem_ = problem.empty() ? "the old process has gone" : problem;
    return;
  }
  if (!problem.empty()) common::log_error("cannot talk with the old process", {{"why", problem}});
  if (stage_ != Stage::kServing) upcalls_.on_abandoned();
}

}  // namespace quorate::process::upgrade
