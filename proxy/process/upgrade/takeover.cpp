#include "proxy/process/upgrade/takeover.h"

namespace quorate::process {

upgrade::Predecessor::Upcalls Takeover::predecessor_upcalls() {
  return {
      .on_script = [this](const upgrade::Script& script) { state_.on_script(script); },
      .on_stages = [this](const upgrade::Stages& stages) { state_.on_stages(stages); },
      .on_commit = [this](const upgrade::Commit& commit) { return on_commit(commit); },
      .on_serving =
          [this] {
            admin_port_.end_takeover();
            upcalls_.on_serving();
          },
      .on_client = upcalls_.on_client,
      .on_abandoned = [this] { upcalls_.fail("the old process has given up the upgrade", ""); }};
}

std::optional<std::string> Takeover::await_offer(common::Descriptor channel) {
  auto why = predecessor_.await_offer(std::move(channel), sockets_);
  const upgrade::Offer& offer = predecessor_.offer();
  state_.inherit_backend_ids(offer);
  admin_port_.begin_takeover(offer.admin_port, offer.token);
  listeners_.hold_back();
  return why;
}

void Takeover::begin() {
  for (std::string& warning : state_.warnings(predecessor_.offer()))
    predecessor_.warn(std::move(warning));
  if (predecessor_.offer().has_log && membership_.peer_socket() == nullptr) {
    return upcalls_.fail(
        "the old process has a vote or a log; it can give them up only by a restart", "");
  }
  membership_.handover().when_subscribed([this] { predecessor_.say_subscribed(); });
  membership_.handover().when_voting([this](const std::string& problem) {
    if (problem.empty()) return predecessor_.say_joined();
    upcalls_.fail("cannot take part in the cluster", problem);
  });
}

void Takeover::on_tick(const control::Tick&) {
  if (!predecessor_.is_taking_over()) return;
  const auto blocker = state_.blocker(predecessor_.offer());
  if (!blocker && predecessor_.has_joined()) {
    for (std::string& warning : state_.refusals()) predecessor_.warn(std::move(warning));
  }
  predecessor_.report(blocker.value_or(""));
}

bool Takeover::on_commit(const upgrade::Commit& commit) {
  if (!upcalls_.open_ports()) return false;
  state_.on_commit(commit);
  listeners_.release();
  upcalls_.publish_plan();
  return true;
}

}  // namespace quorate::process
