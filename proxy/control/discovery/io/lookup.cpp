#include "proxy/control/discovery/io/lookup.h"

#include <netdb.h>
#include <sys/socket.h>

#include <algorithm>
#include <memory>
#include <utility>
#include <vector>

#include "backends/io/resolved_addresses.h"

namespace quorate::control {

namespace {

constexpr addrinfo kLookupHints{.ai_family = AF_UNSPEC, .ai_socktype = SOCK_STREAM};

std::vector<std::string> sorted_ips_of(const addrinfo* found) {
  std::vector<std::string> ips = io::ips_of(found);
  std::ranges::sort(ips);
  return ips;
}

}  // namespace

Lookup in_one_family(const Lookup& lookup) {
  if (!lookup.ok()) return lookup;
  std::vector<std::string> v4 = lookup.value();
  std::erase_if(v4, [](const std::string& ip) { return ip.contains(':'); });
  return v4.empty() ? lookup.value() : v4;
}

Lookup look_up(const std::string& name) {
  addrinfo* found = nullptr;
  const int status = ::getaddrinfo(name.c_str(), nullptr, &kLookupHints, &found);
  if (status != 0) return base::Failure{std::string(::gai_strerror(status))};
  const Lookup lookup = sorted_ips_of(found);
  ::freeaddrinfo(found);
  return in_one_family(lookup);
}

struct Lookups::Query {
  uv_getaddrinfo_t request{};
  Lookups* owner = nullptr;  ///< nullptr if nobody waits for the result
  Done done;
};

void Lookups::begin(const std::string& name, Done done) {
  auto* query = new Query{.owner = this, .done = std::move(done)};
  query->request.data = query;
  queries_.insert(query);
  const int status =
      uv_getaddrinfo(loop_, &query->request, on_resolved, name.c_str(), nullptr, &kLookupHints);
  if (status != 0) on_resolved(&query->request, status, nullptr);
}

void Lookups::on_resolved(uv_getaddrinfo_t* request, int status, addrinfo* found) {
  const std::unique_ptr<Query> query(static_cast<Query*>(request->data));
  const Lookup lookup =
      status == 0 ? Lookup(sorted_ips_of(found)) : base::Failure{std::string(uv_strerror(status))};
  uv_freeaddrinfo(found);
  if (query->owner == nullptr) return;
  query->owner->queries_.erase(query.get());
  query->done(lookup, status == UV_EAI_NONAME || status == UV_EAI_NODATA);
}

void Lookups::close() {
  for (Query* query : std::exchange(queries_, {})) {
    query->owner = nullptr;
    uv_cancel(reinterpret_cast<uv_req_t*>(&query->request));
  }
}

}  // namespace quorate::control
