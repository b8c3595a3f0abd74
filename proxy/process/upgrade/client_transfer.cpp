#include "proxy/process/upgrade/client_transfer.h"

#include <algorithm>
#include <memory>
#include <utility>

#include "proxy/common/log.h"

namespace quorate::process::upgrade {

namespace {

constexpr uint32_t kClientsOfWorker = 32;

}  // namespace

ClientTransfer::ClientTransfer(Channel& channel, const control::Workers& workers,
                               common::Mailbox& mailbox, uint16_t format,
                               base::Duration drain_timeout, std::function<void()> before_clients)
    : channel_(channel),
      workers_(workers),
      takes_state_(format > kOldestFormat),
      before_clients_(std::move(before_clients)),
      staying_(workers.size()) {
  channel_.set_listener(*this);
  for (uint32_t worker = 0; worker < workers_.size(); ++worker) {
    workers_[worker]->give_clients(
        {takes_state_, drain_timeout}, [this, worker, &mailbox](worker::TransferBatch clients) {
          mailbox.post(
              [this, worker, held = std::make_shared<worker::TransferBatch>(std::move(clients))] {
                on_clients(worker, *held);
              });
        });
    workers_[worker]->allow_transfers(kClientsOfWorker);
  }
}

void ClientTransfer::on_clients(uint32_t worker, worker::TransferBatch& clients) {
  staying_[worker] = clients.staying;
  before_clients_();
  for (const uint64_t id : clients.withdrawn) channel_.send(Withdrawn{id});
  for (worker::TransferredClient& transferred : clients.leaving) {
    sent_.push_back({workers_[worker].get(),
                     transferred.client.step == session::MovedClient::Step::kAnnouncement});
    channel_.send(std::move(transferred.client), std::move(transferred.socket));
  }
}

void ClientTransfer::pass_on(worker::TransferredClient transferred) {
  before_clients_();
  channel_.send(std::move(transferred.client), std::move(transferred.socket));
  sent_.push_back({nullptr, false});
}

void ClientTransfer::on_message(Message message, common::Descriptor /*descriptor*/) {
  if (const auto* expects = std::get_if<Expects>(&message)) {
    for (const auto& worker : workers_)
      worker->on_announced(expects->client_id, expects->is_subscribed);
    return;
  }
  if (!std::holds_alternative<Received>(message) || sent_.empty()) {
    channel_.close();
    return on_closed("a message is out of order");
  }
  if (!sent_.front().is_announcement) ++moved_;
  if (sent_.front().sender != nullptr) sent_.front().sender->allow_transfers(1);
  sent_.pop_front();
}

void ClientTransfer::on_closed(const std::string& problem) {
  common::log_warn("lost the new process", {{"why", problem.empty() ? "it has ended" : problem},
                                            {"clients_on_their_way", sent_.size()}});
}

uint64_t ClientTransfer::staying() const {
  uint64_t sum = 0;
  for (const auto& count : staying_) sum += count.value_or(0);
  return sum;
}

bool ClientTransfer::has_clients() const {
  return !sent_.empty() || std::ranges::any_of(staying_, [](auto count) { return !count; });
}

bool ClientTransfer::is_complete() const {
  return sent_.empty() && std::ranges::all_of(staying_, [](auto count) { return count == 0U; });
}

}  // namespace quorate::process::upgrade
