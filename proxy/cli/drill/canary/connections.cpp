#include "proxy/cli/drill/canary/connections.h"

#include <algorithm>
#include <utility>

#include "proxy/common/clock.h"

namespace quorate::canaries {

namespace {

constexpr size_t kMaxIdle = 64;
constexpr size_t kMaxFailing = 1024;
constexpr base::Duration kTryAgainAfter = std::chrono::milliseconds(500);

}  // namespace

base::Result<Replies, std::string> Connections::ask(const config::Address& address,
                                                    const std::vector<std::string>& commands) {
  std::unique_ptr<Connection> connection = take_idle(address);
  if (connection == nullptr) {
    auto opened = open(address);
    if (!opened) {
      note_failure(address);
      return base::Failure{address.text() + ": " + opened.error()};
    }
    connection = std::move(opened).value();
  }
  Replies replies = connection->ask(commands);
  if (replies.problem.empty()) {
    keep(address, std::move(connection));
  } else {
    note_failure(address);
  }
  return replies;
}

std::unique_ptr<Connection> Connections::take_idle(const config::Address& address) {
  const std::lock_guard lock(mutex_);
  while (auto entry = idle_.extract(address.text())) {
    if (!entry.mapped()->is_spoiled()) return std::move(entry.mapped());
  }
  return nullptr;
}

base::Result<std::unique_ptr<Connection>, std::string> Connections::open(
    const config::Address& address) {
  auto opened = Connection::open(address, protocol_, timeout_);
  if (!opened) return opened;
  for (const HandshakeStep& greeting : handshake_) {
    const Replies replies = opened.value()->ask({greeting.command});
    if (!replies.problem.empty()) {
      return base::Failure{replies.tls_failure.empty() ? replies.problem : replies.tls_failure};
    }
    if (!replies.all[0].starts_with(greeting.reply_begins)) return base::Failure{greeting.refusal};
  }
  return opened;
}

void Connections::keep(const config::Address& address, std::unique_ptr<Connection> connection) {
  const std::lock_guard lock(mutex_);
  failing_.erase(address.text());
  if (idle_.size() == kMaxIdle) idle_.erase(idle_.begin());
  idle_.emplace(address.text(), std::move(connection));
}

void Connections::note_failure(const config::Address& address) {
  const std::lock_guard lock(mutex_);
  idle_.erase(address.text());  // each of them could cost another timeout
  if (failing_.size() == kMaxFailing) failing_.erase(failing_.begin());
  failing_.try_emplace(address.text(), Failing{address});
}

std::vector<config::Address> Connections::by_health(std::vector<config::Address> addresses,
                                                    size_t first) {
  if (addresses.empty()) return addresses;
  std::rotate(addresses.begin(),
              addresses.begin() + static_cast<ptrdiff_t>(first % addresses.size()),
              addresses.end());
  const std::lock_guard lock(mutex_);
  std::stable_partition(addresses.begin(), addresses.end(),
                        [&](const config::Address& one) { return !failing_.contains(one.text()); });
  return addresses;
}

void Connections::reconnect() {
  std::unique_lock lock(mutex_);
  const auto first =
      std::ranges::min_element(failing_, {}, [](const auto& one) { return one.second.next_try; });
  if (is_reconnecting_ || first == failing_.end() ||
      first->second.next_try > common::monotonic_now())
    return;
  is_reconnecting_ = true;
  first->second.next_try = common::monotonic_now() + kTryAgainAfter;
  const config::Address address = first->second.address;
  lock.unlock();
  if (auto opened = open(address)) keep(address, std::move(opened).value());
  lock.lock();
  is_reconnecting_ = false;
}

void Connections::close_idle() {
  const std::lock_guard lock(mutex_);
  idle_.clear();
}

}  // namespace quorate::canaries
