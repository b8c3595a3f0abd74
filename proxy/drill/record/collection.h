// Collection: one round in which a proxy collects the observations of all proxies. Pure.
//
// Each proxy counts once, and speaks only for itself. The observations are added up as they arrive,
// so the memory does not grow with the number of proxies.
#pragma once

#include <cstddef>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/drill/record/observations.h"

namespace quorate::drill {

/// Returns the name that a proxy knows itself by: "web" for the observer "shop/web".
std::string own_name(const std::string& proxy);

class Collection {
 public:
  Collection(uint64_t drill, std::set<std::string> expected, bool is_brief);

  /// Returns the size to which each proxy should shorten its observations.
  size_t bytes_of_each() const;
  /// Ignores bytes that are not observations of this drill. An untrusted proxy has only
  /// observer_secret: it knows its clients, but it is not believed about lost writes.
  void on_observations(const std::string& proxy, bool is_trusted, std::string_view bytes);

  /// Returns the expected proxies that have not answered.
  std::vector<std::string> missing() const;
  /// Returns the sum, which names the missing proxies as silent.
  Observations result() const;

 private:
  std::set<std::string> expected_;
  bool is_brief_;
  Observations sum_;
  size_t untrusted_bytes_ = 0;
};

}  // namespace quorate::drill
