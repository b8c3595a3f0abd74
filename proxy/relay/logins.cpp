#include "proxy/relay/logins.h"

#include <string>

#include "consensus/cluster/hash.h"

namespace quorate::relay {

namespace {

constexpr uint8_t kFreeFailures = 5;
constexpr base::Duration kConnectionDelay = std::chrono::seconds(1);
constexpr base::Duration kHostDelay = std::chrono::milliseconds(100);

}  // namespace

// All unknown user names share one counter. The log omits these names, because a name may be a
// misplaced password.
std::string_view Logins::known_name(const Session& session, std::string_view user) const {
  const auto& users = pools_[session.pool].plan->users;
  const bool is_known = user == "default" || (users != nullptr && users->find(user) != nullptr);
  return is_known ? user : "(unknown)";
}

uint64_t Logins::source_of(const Session& session, std::string_view user) const {
  // One host can use all of 127.0.0.0/8, and all addresses of its IPv6 network.
  const session::PeerAddress& peer = session.peer;
  const int host_bytes = peer.ip_bytes == 4 && peer.ip[0] == 127 ? 1 : 8;
  std::string source(peer.ip.begin(), peer.ip.begin() + host_bytes);
  source.append(known_name(session, user));
  return cluster::hash_of(cluster::HashKind::kXxh3, source) + session.pool;
}

bool Logins::must_wait(Session& session, std::string_view user) {
  if (session.has_waited_to_log_in) return false;
  const bool has_failed_often = session.failed_logins >= kFreeFailures;
  if (!has_failed_often &&
      !facts_.login_failures.is_guessing(source_of(session, user), turn_.now())) {
    return false;
  }
  const base::Instant due = turn_.now() + (has_failed_often ? kConnectionDelay : kHostDelay);
  waiting_.emplace(due, session.id);
  turn_.wake_at(due);
  return true;
}

void Logins::on_failure(Session& session, std::string_view user) {
  PoolRuntime& pool = pools_[session.pool];
  ++pool.counters.auth_failures;
  session.has_waited_to_log_in = false;
  if (session.failed_logins < kFreeFailures) ++session.failed_logins;
  facts_.login_failures.add(source_of(session, user),
                            {.pool = pool.plan->name,
                             .client = session.peer.text(session.local_address()),
                             .user = std::string(known_name(session, user))},
                            turn_.now());
}

void Logins::on_time() {
  while (!waiting_.empty() && waiting_.begin()->first <= turn_.now()) {
    Session* session = clients_.find(waiting_.begin()->second);
    waiting_.erase(waiting_.begin());
    if (session == nullptr || session->dead || session->wait != Wait::kLogin) continue;
    session->has_waited_to_log_in = true;
    clients_.resume(*session);
  }
  if (!waiting_.empty()) turn_.wake_at(waiting_.begin()->first);
}

}  // namespace quorate::relay
