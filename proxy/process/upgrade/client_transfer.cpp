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
                               common::Mailbox& mailbox, std::function<void()> before_clients)
    : channel_(channel),
      workers_(workers),
      before_clients_(std::move(before_clients)),
      staying_(workers.size()) {
  channel_.set_listener(*this);
  for (uint32_t worker = 0; worker < workers_.size(); ++worker) {
    workers_[worker]->give_clients([this, worker, &mailbox](worker::TransferBatch clients) {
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
  for (worker::TransferredClient& transferred : clients.leaving) {
    channel_.send(std::move(transferred.client), std::move(transferred.socket));
    senders_.push_back(workers_[worker].get());
  }
}

void ClientTransfer::pass_on(worker::TransferredClient transferred) {
  before_clients_();
  channel_.send(std::move(transferred.client), std::move(transferred.socket));
  senders_.push_back(nullptr);
}

void ClientTransfer::on_message(Message message, common::Descriptor /*descriptor*/) {
  if (!std::holds_alternative<Received>(message) || senders_.empty()) {
    channel_.close();
    return on_closed("a message is out of order");
  }
  ++moved_;
  if (senders_.front() != nullptr) senders_.front()->allow_transfers(1);
  senders_.pop_front();
}

void ClientTransfer::on_closed(const std::string& problem) {
  common::log_warn("lost the new process", {{"why", problem.empty() ? "it has ended" : problem},
                                            {"clients_on_their_way", senders_.size()}});
}

uint64_t ClientTransfer::staying() const {
  uint64_t sum = 0;
  for (const auto& count : staying_) sum += count.value_or(0);
  return sum;
}

bool ClientTransfer::has_clients() const {
  return !senders_.empty() || std::ranges::any_of(staying_, [](auto count) { return !count; });
}

bool ClientTransfer::is_complete() const {
  return senders_.empty() && std::ranges::all_of(staying_, [](auto count) { return count == 0U; });
}

}  // namespace quorate::process::upgrade
