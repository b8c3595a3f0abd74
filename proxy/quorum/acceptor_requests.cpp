#include "proxy/quorum/acceptor_requests.h"

namespace quorate::quorum {

bool AcceptorRequests::take(RequestId id, AcceptorRequest& request) {
  const auto number = static_cast<uint64_t>(id);
  const auto index = static_cast<uint32_t>(number);
  if (index >= records_.size()) return false;
  AcceptorRequest& entry = records_[index];
  if (entry.about == About::kFree || entry.generation != number >> 32) return false;
  request = entry;
  entry.about = About::kFree;
  free_.push_back(index);
  return true;
}

RequestId AcceptorRequests::add(const AcceptorRequest& request) {
  if (free_.empty()) {
    free_.push_back(static_cast<uint32_t>(records_.size()));
    records_.emplace_back();
  }
  const uint32_t index = free_.back();
  free_.pop_back();
  const uint32_t generation = records_[index].generation + 1;
  records_[index] = request;
  records_[index].generation = generation;
  return RequestId{uint64_t{generation} << 32 | index};
}

}  // namespace quorate::quorum
