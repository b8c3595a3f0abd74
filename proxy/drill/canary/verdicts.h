// Verdicts: the sum of the judgements on many keys. Its size is bounded.
#pragma once

#include <cstdint>
#include <string>

#include "proxy/drill/canary/findings.h"
#include "proxy/drill/canary/key_book.h"
#include "proxy/drill/canary/rules.h"
#include "proxy/drill/canary/tally.h"

namespace quorate::canary {

struct BookedKey {
  Key key;
  base::Instant created{};
  KeyBook book;
};

class Verdicts {
 public:
  /// Adds the writes of a key. Without `is_checked`, those that are not proven lost are unchecked.
  void add(const BookedKey& booked, bool is_checked, const Rules& rules, const Tally& tally);
  /// Searches the key's history for an order that explains it, if the rules ask for that.
  void search(const BookedKey& booked, const Rules& rules);

  /// Returns findings that have only the judgements.
  drill::Findings findings() const;

 private:
  drill::Findings sum_;
  bool has_searched_ = false;
  bool has_given_up_ = false;
};

}  // namespace quorate::canary
