#include "backends/link/error_replies.h"

#include <doctest/doctest.h>

#include <string>
#include <utility>

namespace quorate::link {

namespace {

std::string kind_of(Flavor flavor, const std::string& reply) {
  const auto failure = failure_of_reply(flavor, reply + "\r\n");
  return std::string(failure ? kFailureNames[static_cast<size_t>(*failure)] : "none");
}

}  // namespace

TEST_CASE("each code is found by its own name") {
  for (size_t i = 0; i < kErrorCodeNames.size(); ++i) {
    CHECK(code_of_text(std::string(kErrorCodeNames[i]) + " why") == static_cast<ErrorCode>(i));
  }
}

TEST_CASE("a Redis error tells whose fault it is, and whether the command may have run") {
  const std::pair<const char*, const char*> cases[] = {
      {"+OK", "none"},
      {"-", "client_error"},
      {"!9\r\nOOM a b c", "oom"},
      {"-BUSY Redis is busy", "refused"},
      {"-BUSYGROUP exists", "client_error"},
      {"-ERR all 4 pinned_connections to backend A are in use by blocked clients", "unavailable"},
      {"-ERR EXEC was executed, but its reply is larger than max_split", "unknown"},
      {"-ERR the backends' replies do not fit together", "refused"},
      {"-EXECABORT Transaction discarded because of: CLUSTERDOWN no quorum", "clusterdown"},
      {"-EXECABORT Transaction discarded because of: ERR backend A unavailable", "unavailable"},
      {"-EXECABORT Transaction discarded because of: wrong number", "client_execabort"},
      {"-UNBLOCKED force unblock from blocking operation", "unavailable"},
      {"-UNBLOCKED client unblocked via CLIENT UNBLOCK", "client_error"}};
  for (const auto& [reply, kind] : cases) CHECK(kind_of(Flavor::kResp3, reply) == kind);
}

TEST_CASE("a memcached error tells the same") {
  const std::pair<const char*, const char*> cases[] = {
      {"STORED", "none"},
      {"STAT pid 1", "none"},
      {"EXISTS", "none"},
      {"EN", "none"},
      {"SERVER_ERROR backend A timed out", "timeout"},
      {"SERVER_ERROR INDETERMINATE backend A: outcome unknown", "unknown"},
      {"SERVER_ERROR line is larger than max_split", "client_error"},
      {"SERVER_ERROR temporary failure", "refused"},
      {"CLIENT_ERROR unauthenticated", "client_denied"}};
  for (const auto& [reply, kind] : cases) CHECK(kind_of(Flavor::kMemcachedText, reply) == kind);
}

}  // namespace quorate::link
