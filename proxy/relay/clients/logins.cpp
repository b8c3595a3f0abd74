#include "proxy/relay/clients/logins.h"

#include <algorithm>
#include <string>
#include <utility>

#include "consensus/ring/hash.h"

namespace quorate::relay {

namespace {

constexpr uint8_t kFreeFailures = 5;
constexpr size_t kWrongPasswordsKept = 64;
constexpr base::Duration kConnectionDelay = std::chrono::seconds(1);
/// After a right password the next login goes on at once, but its worker must see the outcome
/// first.
constexpr base::Duration kBetweenLogins = std::chrono::milliseconds(1);
constexpr base::Duration kLongestLoginWait = std::chrono::seconds(10);

/// Waiting logins go on in rounds, at the same moments in all workers. A guesser who connects again
/// after each reply then comes just after a round begins, so an honest client is newer at the next.
constexpr base::Duration kLoginRound = std::chrono::milliseconds(500);

base::Instant start_of_round(base::Instant time) {
  return time - time.time_since_epoch() % kLoginRound;
}

base::Instant round_after(base::Instant next_check, base::Instant now) {
  return next_check <= now ? now : start_of_round(next_check) + kLoginRound;
}

}  // namespace

// All unknown user names share one counter. The log omits these names, because a name may be a
// misplaced password.
std::string_view Logins::known_name(const Session& session, std::string_view user) const {
  const auto& users = pools_[session.pool].plan->users;
  const bool is_known = user == "default" || (users != nullptr && users->find(user) != nullptr);
  return is_known ? user : "(unknown)";
}

uint64_t Logins::source_of(const Session& session, std::string_view user) const {
  // A dual-stack socket shows an IPv4 address with this prefix.
  constexpr std::string_view kMapped("\0\0\0\0\0\0\0\0\0\0\xff\xff", 12);
  std::string source(session.peer.ip.begin(), session.peer.ip.begin() + session.peer.ip_bytes);
  if (source.starts_with(kMapped)) source.erase(0, kMapped.size());
  // One host can use all of 127.0.0.0/8, and all addresses of its IPv6 network.
  source.resize(source.size() == 4 && source[0] == 127 ? 1 : 8);
  source.append(known_name(session, user));
  return ring::hash_of(ring::HashKind::kXxh3, source) + session.pool;
}

bool Logins::is_repeated(uint64_t source, std::string_view password) const {
  return std::ranges::contains(wrong_, std::pair(source, wire::sha256_hex(password)));
}

Logins::Verdict Logins::admit(Session& session, std::string_view user, std::string_view password) {
  const base::Instant now = turn_.now();
  if (session.failed_logins >= kFreeFailures && !session.has_waited_to_log_in) {
    waiting_.emplace(now + kConnectionDelay, session.id);
    turn_.wake_at(now + kConnectionDelay);
    return Verdict::kWait;
  }
  const uint64_t source = source_of(session, user);
  const base::Instant next_check = facts_.login_failures.next_check(source);
  if (next_check <= now && !queues_.contains(source)) return Verdict::kCheck;
  if (is_repeated(source, password)) return Verdict::kCheck;
  Queue& queue = queues_.try_emplace(source, Queue{round_after(next_check, now), {}}).first->second;
  turn_.wake_at(queue.due);
  const auto [login, is_new] =
      queue.logins.try_emplace(session.client_id, Queue::Login{session.id, now});
  const bool is_late = has_waited_too_long(session, login->second);
  if (!is_late && (is_new || queue.due > now)) return Verdict::kWait;
  queue.logins.erase(login);
  return is_late ? Verdict::kRefuse : Verdict::kCheck;
}

void Logins::on_failure(Session& session, std::string_view user, std::string_view password) {
  PoolRuntime& pool = pools_[session.pool];
  ++pool.counters.auth_failures;
  session.has_waited_to_log_in = false;
  if (session.failed_logins < kFreeFailures) ++session.failed_logins;
  const uint64_t source = source_of(session, user);
  const bool is_guess = !is_repeated(source, password);
  if (is_guess) {
    if (wrong_.size() == kWrongPasswordsKept) wrong_.pop_front();
    wrong_.emplace_back(source, wire::sha256_hex(password));
  }
  facts_.login_failures.add(source, is_guess, pool.plan->limits.wrong_password_rate,
                            {.pool = pool.plan->name,
                             .client = session.peer.text(session.local_address()),
                             .user = std::string(known_name(session, user))},
                            turn_.now());
  if (const auto queue = queues_.find(source); is_guess && queue != queues_.end()) {
    queue->second.due = round_after(facts_.login_failures.next_check(source), turn_.now());
  }
}

// The input ends when the proxy is stopping, which a guesser must not delay.
bool Logins::has_waited_too_long(const Session& session, const Queue::Login& login) const {
  return turn_.now() - login.since >= (session.input_ended ? kConnectionDelay : kLongestLoginWait);
}

void Logins::resume_next(Queue& queue) {
  std::erase_if(queue.logins, [this](const auto& entry) {
    const Session* session = clients_.find(entry.second.session);
    return session == nullptr || session->dead || session->wait != Wait::kLogin;
  });
  Session* next = nullptr;
  std::pair<bool, uint8_t> best;
  for (const auto& [client, login] : queue.logins) {  // the oldest first
    Session* session = clients_.find(login.session);
    const std::pair rank(login.since >= start_of_round(turn_.now()), session->failed_logins);
    if (has_waited_too_long(*session, login) || (next != nullptr && best < rank)) continue;
    next = session;
    best = rank;
  }
  if (next != nullptr) clients_.resume(*next);
  for (const auto& [client, login] : queue.logins) {
    Session& session = *clients_.find(login.session);
    if (has_waited_too_long(session, login)) clients_.resume(session);
  }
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
  for (auto& [source, queue] : queues_) {
    if (queue.due <= turn_.now()) resume_next(queue);
    if (!queue.logins.empty()) turn_.wake_at(std::max(queue.due, turn_.now() + kBetweenLogins));
  }
  std::erase_if(queues_, [](const auto& entry) { return entry.second.logins.empty(); });
}

}  // namespace quorate::relay
