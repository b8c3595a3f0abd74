#include "proxy/drill/record/hearing.h"

#include <algorithm>
#include <utility>

namespace quorate::drill {

namespace {

constexpr size_t kBytesInAll = size_t{16} << 20;
constexpr size_t kLeastBytesOfOne = size_t{32} << 10;
constexpr size_t kMostBytesOfOne = size_t{1} << 20;

void attribute_to(const std::string& proxy, Testimony& testimony) {
  for (auto& [name, traffic] : testimony.pools) {
    for (HitClient& client : traffic.worst) client.proxy = proxy;
  }
  for (SeenEvent& event : testimony.events) {
    event.seen = {{proxy, event.first_ms()}};
    event.proxies = 1;
  }
}

}  // namespace

Hearing::Hearing(uint64_t drill, std::set<std::string> expected, bool is_brief)
    : expected_(std::move(expected)), is_brief_(is_brief), sum_{.drill = drill} {}

size_t Hearing::bytes_of_each() const {
  return std::clamp(kBytesInAll / (expected_.size() + 1), kLeastBytesOfOne, kMostBytesOfOne);
}

void Hearing::on_testimony(const std::string& proxy, bool is_trusted, std::string_view bytes) {
  if (sum_.witnesses.contains(proxy) || sum_.witnesses.size() == Testimony::kMostWitnesses) return;
  if (!is_trusted && (untrusted_bytes_ += bytes.size()) > 4 * kBytesInAll) return;
  auto testimony = decode_testimony(bytes);
  if (!testimony || testimony->drill != sum_.drill || testimony->witnesses.size() != 1 ||
      !testimony->witnesses.contains(proxy)) {
    return;
  }
  attribute_to(proxy, *testimony);
  if (!is_trusted) {
    std::erase_if(testimony->events,
                  [](const SeenEvent& one) { return one.kind == "writes_lost"; });
  }
  sum_.add(std::move(*testimony));
  if (is_brief_) sum_ = sum_.brief();
}

std::vector<std::string> Hearing::missing() const {
  std::vector<std::string> names;
  for (const std::string& name : expected_) {
    if (!sum_.witnesses.contains(name)) names.push_back(name);
  }
  return names;
}

Testimony Hearing::result() const {
  Testimony testimony = sum_;
  for (std::string& name : missing()) testimony.silent.insert(std::move(name));
  return testimony;
}

}  // namespace quorate::drill
