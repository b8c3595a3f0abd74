#include "proxy/cli/drill/lookout.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include "proxy/cli/drill/fleet_reader.h"
#include "proxy/common/clock.h"

namespace quorate::cli {

namespace {

/// The desk ends a drill after this time without a sign of life.
constexpr base::Duration kDeskSilence = std::chrono::seconds(10);

}  // namespace

Lookout::Lookout(AdminPorts& ports, uint64_t number, drill::Fleet before)
    : ports_(ports),
      number_(number),
      before_(std::move(before)),
      last_contact_(common::monotonic_now()) {
  using namespace std::chrono_literals;
  threads_.emplace_back([this] { repeat(500ms, &Lookout::send_alive); });
  threads_.emplace_back([this] { repeat(500ms, &Lookout::read_clients); });
  threads_.emplace_back([this] { repeat(200ms, &Lookout::look_at_fleet); });
}

Lookout::~Lookout() {
  {
    const std::scoped_lock lock(mutex_);
    ends_ = true;
  }
  ending_.notify_all();
  for (std::thread& thread : threads_) thread.join();
}

Sighting Lookout::sighting() const {
  const std::scoped_lock lock(mutex_);
  return sighting_;
}

void Lookout::repeat(base::Duration pause, void (Lookout::*task)()) {
  while (true) {
    (this->*task)();
    std::unique_lock lock(mutex_);
    if (ending_.wait_for(lock, pause, [this] { return ends_; })) return;
  }
}

void Lookout::send_alive() {
  const auto answer = ports_.post(
      "/api/v1/drill", json_text({{"do", "alive"}, {"number", number_}}), kShortPatience);
  const base::Instant now = common::monotonic_now();
  const std::scoped_lock lock(mutex_);
  if (!answer.ok()) {
    if (now - last_contact_ > kDeskSilence) sighting_.out_of_reach = answer.error().text;
    return;
  }
  last_contact_ = now;
  if (field<bool>(answer.value(), "running", true)) return;
  sighting_.stopped = field<std::string>(answer.value(), "why");
  if (sighting_.stopped.empty()) sighting_.stopped = "the proxies have ended the drill";
}

void Lookout::read_clients() {
  const auto answer = ports_.get(
      "/api/v1/drill/testimony?brief=1&number=" + std::to_string(number_), kShortPatience);
  if (!answer.ok() || !part(answer.value(), "pools").is_object()) return;
  const std::scoped_lock lock(mutex_);
  for (const auto& [name, pool] : part(answer.value(), "pools").items()) {
    sighting_.clients[name] = {
        .commands = field<uint64_t>(pool, "commands"),
        .errors = field<uint64_t>(pool, "errors"),
        .unknown = field<uint64_t>(pool, "unknown"),
        .longest_pause = std::chrono::microseconds(field<int64_t>(pool, "longest_pause_us")),
        .p99 = std::chrono::microseconds(field<int64_t>(pool, "p99_us"))};
  }
}

void Lookout::look_at_fleet() {
  if (!watches_fleet_) return;
  const auto fleet = glance_at_fleet(ports_);
  std::string missing =
      fleet.ok() ? drill::still_missing(before_, fleet.value()) : fleet.error().text;
  const std::scoped_lock lock(mutex_);
  sighting_.looked = common::monotonic_now();
  sighting_.missing = std::move(missing);
}

}  // namespace quorate::cli
