#include "proxy/drill/record/collection.h"

#include <algorithm>
#include <utility>

namespace quorate::drill {

namespace {

constexpr size_t kBytesInAll = size_t{16} << 20;
constexpr size_t kMinBytesOfOne = size_t{32} << 10;
constexpr size_t kMaxBytesOfOne = size_t{1} << 20;

void attribute_to(const std::string& proxy, Observations& observations) {
  for (auto& [name, traffic] : observations.pools) {
    for (AffectedClient& client : traffic.worst) client.proxy = proxy;
  }
  for (ObservedEvent& event : observations.events) {
    event.seen = {{proxy, event.first_ms()}};
    event.proxies = 1;
  }
}

}  // namespace

std::string own_name(const std::string& proxy) { return proxy.substr(proxy.find('/') + 1); }

Collection::Collection(uint64_t drill, std::set<std::string> expected, bool is_brief)
    : expected_(std::move(expected)), is_brief_(is_brief), sum_{.drill = drill} {}

size_t Collection::bytes_of_each() const {
  return std::clamp(kBytesInAll / (expected_.size() + 1), kMinBytesOfOne, kMaxBytesOfOne);
}

void Collection::on_observations(const std::string& proxy, bool is_trusted,
                                 std::string_view bytes) {
  if (sum_.reporters.contains(proxy) || sum_.reporters.size() == Observations::kMaxReporters)
    return;
  if (!is_trusted && (untrusted_bytes_ += bytes.size()) > 4 * kBytesInAll) return;
  auto observations = decode_observations(bytes);
  if (!observations || observations->drill != sum_.drill || observations->reporters.size() != 1 ||
      !observations->reporters.contains(own_name(proxy))) {
    return;
  }
  observations->reporters = {{proxy, observations->reporters.begin()->second}};
  attribute_to(proxy, *observations);
  if (!is_trusted) {
    std::erase_if(observations->events,
                  [](const ObservedEvent& one) { return one.is(control::EventKind::kWritesLost); });
  }
  sum_.add(std::move(*observations));
  if (is_brief_) sum_ = sum_.brief();
}

std::vector<std::string> Collection::missing() const {
  std::vector<std::string> names;
  for (const std::string& name : expected_) {
    if (!sum_.reporters.contains(name)) names.push_back(name);
  }
  return names;
}

Observations Collection::result() const {
  Observations observations = sum_;
  for (std::string& name : missing()) observations.silent.insert(std::move(name));
  return observations;
}

}  // namespace quorate::drill
