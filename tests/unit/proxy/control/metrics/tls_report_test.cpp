#include "proxy/control/metrics/tls_report.h"

#include <doctest/doctest.h>

#include <chrono>
#include <string>

namespace quorate::control {

TEST_CASE("the first failed handshake is logged at once, and the others once a minute") {
  using std::chrono::seconds;
  HandshakeLog log;
  tls::Tally::Counts counts{};
  const auto lines_at = [&](seconds time) {
    EventBatch batch;
    log.on_counts(counts, base::Instant(time), batch);
    std::string text;
    for (const LogLine& line : batch.lines) {
      for (const auto& field : line.fields) text += field.second + "|";
    }
    return text;
  };
  auto& failures = counts[static_cast<size_t>(tls::Party::kClient)].failures;
  auto& plain = failures[static_cast<size_t>(tls::Reason::kNotTls)];
  CHECK(lines_at(seconds(1)).empty());
  plain = {1, "a", "why"};
  CHECK(lines_at(seconds(2)) == "client|not_tls|1|a|why|");
  plain = {501, "b", "why"};
  failures[static_cast<size_t>(tls::Reason::kExpired)] = {2, "c", "old"};
  CHECK(lines_at(seconds(61)) == "client|expired|2|c|old|");
  CHECK(lines_at(seconds(62)) == "client|not_tls|500|b|why|");
  CHECK(lines_at(seconds(200)).empty());
  ++plain.total;
  CHECK(lines_at(seconds(201)) == "client|not_tls|1|b|why|");
}

}  // namespace quorate::control
