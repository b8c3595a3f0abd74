#include "proxy/client/blocking_faults.h"

#include <atomic>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <thread>
#include <utility>

#include "proxy/client/blocking_socket.h"
#include "proxy/common/clock.h"

namespace quorate::client {

namespace {

constexpr std::chrono::milliseconds kLookForThaw{5};

std::atomic<std::shared_ptr<const link::FaultTable>> table_of_process;

}  // namespace

void BlockingFaults::set_table(std::shared_ptr<const link::FaultTable> table) {
  table_of_process.store(std::move(table));
}

BlockingFaults::BlockingFaults(std::string address, base::Duration timeout)
    : address_(std::move(address)),
      timeout_(timeout),
      random_(static_cast<uint64_t>(common::monotonic_now().time_since_epoch().count())) {}

link::InjectedFault BlockingFaults::current() const {
  const auto table = table_of_process.load();
  return table != nullptr ? table->on_connection(address_, false) : link::InjectedFault{};
}

std::optional<base::Error> BlockingFaults::before_connect() const {
  const link::InjectedFault fault = current();
  if (!fault.resets()) return std::nullopt;
  const bool is_dead = fault.kind == link::InjectedFault::Kind::kDead;
  return base::Error{.text = std::generic_category().message(is_dead ? ECONNREFUSED : ENETUNREACH)};
}

std::optional<base::Error> BlockingFaults::before_send() {
  has_asked_ = true;
  if (current().fails(random_.next()))
    return base::Error{.text = std::generic_category().message(ECONNRESET)};
  return wait({});
}

std::optional<base::Error> BlockingFaults::before_receive() {
  const bool is_first = std::exchange(has_asked_, false);
  return wait(is_first ? current().delay_for(random_.next()) : base::Duration{});
}

std::optional<base::Error> BlockingFaults::wait(base::Duration delay) const {
  using Kind = link::InjectedFault::Kind;
  for (const base::Instant began = common::monotonic_now();;
       std::this_thread::sleep_for(kLookForThaw)) {
    const link::InjectedFault fault = current();
    const base::Duration waited = common::monotonic_now() - began;
    if (fault.resets()) return base::Error{.text = std::generic_category().message(ECONNRESET)};
    if (fault.kind != Kind::kFrozen && (fault.kind != Kind::kSlow || waited >= delay))
      return std::nullopt;
    if (waited >= timeout_) return no_answer_within(timeout_);
  }
}

}  // namespace quorate::client
