#include "proxy/relay/backends/script_errors.h"

#include <utility>

#include "backends/redis/redirection.h"

namespace quorate::relay {

using link::ErrorCode;
using link::Link;

namespace {

constexpr base::Duration kRefusalLasts = std::chrono::seconds(1);
constexpr base::Duration kProbePause = std::chrono::milliseconds(100);

/// Returns false if the session's lent link may be inside a transaction, an upload or a wait.
bool can_send_probe(const Session& session) {
  return (session.transaction == nullptr || !session.transaction->begun) &&
         session.large == nullptr && !session.is_blocked() &&
         (session.wait == Wait::kNone || session.wait == Wait::kAnswered);
}

}  // namespace

void ScriptErrors::judge(Link& link, ErrorCode code) {
  link::Backend& backend = backends_.of(link);
  link::Pending& pending = link.pendings().front();
  if (!link::is_about_server(code)) return backend.counters.count_error(code);
  if (Requests::is_probe(pending)) {
    link.redis.probe_error = code;
    link.redis.probed_script = pending.slot;
    pending.runs_script = false;
  }
  if (!pending.runs_script) {
    backend.refusal = code;
    backend.refused_at = turn_.now();
  } else if (is_from_server(link, code)) {
    pending.runs_script = false;
  } else {
    probe_after(link, std::exchange(code, ErrorCode::kOther));
  }
  backend.counters.count_error(code);
}

bool ScriptErrors::is_from_server(const Link& link, ErrorCode code) const {
  if (link.redis.probe_error == code && link.redis.probed_script == link.popped()) return true;
  const link::Backend& backend = backends_.of(link);
  // Only the probe before the script is evidence enough for a retry.
  if (retries_refusals(link) && code != ErrorCode::kOom && code != ErrorCode::kMisconf)
    return false;
  return backend.refusal == code && turn_.now() < backend.refused_at + kRefusalLasts;
}

bool ScriptErrors::retries_refusals(const Link& link) const {
  return link.redis.follows_redirects || primaries_.is_in_shard(backends_.of(link));
}

void ScriptErrors::probe_after(Link& link, ErrorCode code) {
  link::Backend& backend = backends_.of(link);
  if (turn_.now() < backend.next_probe) return;
  backend.next_probe = turn_.now() + kProbePause;
  // A node of a Redis Cluster takes only its own keys.
  std::string request;
  const link::Pending& pending = link.pendings().front();
  if (backends_.pool_of(link).plan->by_slot && link.front_begin() < pending.end) {
    requests_.copy_front(link, pending, request);
  }
  const auto key = dialects_.of(link.flavor()).first_key_of(request);
  std::string probe;
  redis::append_write_probe(probe, key ? std::string_view(*key) : redis::kProbeKey);

  // The probe tests this very connection if it can, because a new one may reach another server.
  const bool is_for_client = pending.kind == link::PendingKind::kClient;
  Session* session = link.is_lent()  ? clients_.find_live(link.owner)
                     : is_for_client ? clients_.find_live(pending.owner)
                                     : nullptr;
  const bool is_for_session =
      !retries_refusals(link) && session != nullptr && can_send_probe(*session);
  Link* to = link.takes_requests() && (is_for_session || !link.is_lent())
                 ? &link
                 : links_.for_question(backend);
  if (to == nullptr) return;
  if (code == ErrorCode::kReadonly && to == &link && is_for_session &&
      session->slots.in_flight() == 1 && !session->skip_next_reply) {
    // The client's next command waits for the answer, and so uses the renewed connection.
    requests_.forward(*session, link, probe.data(), probe.size(),
                      {.shape = kSilent, .detail = link.redis.database});
    return session->hold_later_commands(Wait::kAnswered);
  }
  const auto checked = SyncScope::if_shared_by_users(sync_markers_, *to);
  requests_.append(*to, probe);
  requests_.expect(*to, {.detail = to->redis.database, .arrival = turn_.now()});
}

}  // namespace quorate::relay
