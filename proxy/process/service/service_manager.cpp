#include "proxy/process/service/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdlib>
#include <utility>

#include "proxy/common/clock.h"

namespace quorate::process {

namespace {

constexpr std::chrono::seconds kServiceStatusInterval{1};
constexpr size_t kLongestServiceStatus = 1000;
/// The watchdog is fed so many times within its limit, so that one late feeding does no harm.
constexpr int kFeedingsPerLimit = 4;

}  // namespace

ServiceManager::ServiceManager(const control::Workers& workers,
                               const control::IncidentTracker& incident_tracker)
    : workers_(workers), incident_tracker_(incident_tracker) {
  if (const char* name = std::getenv("NOTIFY_SOCKET"); name != nullptr) socket_ = name;
  // The socket is opened now: clients may use up all descriptors later.
  if (!socket_.empty())
    descriptor_ = common::Descriptor(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  // $WATCHDOG_PID is not compared: after an upgrade, it names the first program.
  if (const char* limit = std::getenv("WATCHDOG_USEC"); limit != nullptr) {
    const auto microseconds = std::clamp<int64_t>(std::strtoll(limit, nullptr, 10), 0, UINT32_MAX);
    feeding_interval_ = std::chrono::microseconds(microseconds) / kFeedingsPerLimit;
  }
}

void ServiceManager::ready() {
  if (state_ != State::kStarting) return;
  state_ = State::kServing;
  say("READY=1");
}

void ServiceManager::reloading() const {
  if (state_ != State::kServing) return;
  const auto now = common::monotonic_now().time_since_epoch() / std::chrono::microseconds(1);
  say("RELOADING=1\nMONOTONIC_USEC=" + std::to_string(now));
}

void ServiceManager::reloaded() const {
  if (state_ == State::kServing) say("READY=1");
}

void ServiceManager::stopping() {
  if (state_ != State::kServing) return;
  state_ = State::kStopping;
  say("STOPPING=1\nSTATUS=finishing the commands of its clients");
}

void ServiceManager::hand_over(pid_t successor) {
  state_ = State::kHandedOver;
  say("MAINPID=" + std::to_string(successor));
}

void ServiceManager::on_tick(const control::Tick& tick) {
  if (socket_.empty() || state_ != State::kServing) return;
  feed_watchdog(tick.now);
  if (tick.now < next_status_) return;
  next_status_ = tick.now + kServiceStatusInterval;
  std::string status = incident_tracker_.incidents()
                           .headline(incident_tracker_.now_ms())
                           .substr(0, kLongestServiceStatus);
  // A headline may quote a server. A line break in it would begin another message.
  std::ranges::replace_if(status, [](char letter) { return letter < ' ' || letter > '~'; }, ' ');
  if (status != status_ && say("STATUS=" + status)) status_ = std::move(status);
}

void ServiceManager::feed_watchdog(base::Instant now) {
  if (feeding_interval_ == base::Duration{} || now < next_feeding_ || !question_.expired()) return;
  if (!say("WATCHDOG=1")) return;
  next_feeding_ = now + feeding_interval_;
  const auto question = std::make_shared<bool>();
  question_ = question;
  for (const auto& worker : workers_) worker->report(false, [question](relay::WorkerReport) {});
}

bool ServiceManager::say(std::string_view message) const {
  sockaddr_un address{};
  if (socket_.empty() || socket_.size() >= sizeof address.sun_path) return false;
  address.sun_family = AF_UNIX;
  socket_.copy(address.sun_path, socket_.size());
  if (socket_.front() == '@') address.sun_path[0] = 0;  // an abstract name
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + socket_.size());
  return ::sendto(descriptor_.number(), message.data(), message.size(), MSG_DONTWAIT | MSG_NOSIGNAL,
                  reinterpret_cast<const sockaddr*>(&address), size) >= 0;
}

}  // namespace quorate::process
