#include "backends/tls/tally.h"

namespace quorate::tls {

Tally& Tally::of_process() {
  static auto* const tally = new Tally;  // never destroyed: a thread may outlive main()
  return *tally;
}

void Tally::add_handshake(Party party, bool is_resumed) {
  const std::lock_guard lock(mutex_);
  OfParty& counts = counts_[static_cast<size_t>(party)];
  ++(is_resumed ? counts.resumed : counts.full);
}

void Tally::add_failure(Party party, const Failure& failure, std::string_view address) {
  const std::lock_guard lock(mutex_);
  Failures& same =
      counts_[static_cast<size_t>(party)].failures[static_cast<size_t>(failure.reason)];
  ++same.total;
  same.last_address = address;
  same.last_why = failure.why;
}

Tally::Counts Tally::counts() const {
  const std::lock_guard lock(mutex_);
  return counts_;
}

}  // namespace quorate::tls
