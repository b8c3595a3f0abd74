#include "proxy/relay/handshakes.h"

namespace quorate::relay {

using link::Backend;
using link::Link;
using link::ReplyPiece;

void Handshakes::begin(Link& link) {
  const BackendPlan& server = backends_.plan_of(link.backend());
  const link::Credentials credentials{.user = server.user,
                                      .password = server.password,
                                      .database = server.database,
                                      .readonly = server.says_readonly};
  const auto greeting = dialects_.of(link.flavor()).greeting(link, credentials);
  link.on_connected(chunks_, greeting.bytes, greeting.replies);
  turn_.wake_at(link.times.opened + backends_.of(link).limits().busy_timeout);
  turn_.attend(link);
}

void Handshakes::on_reply(Link& link, const ReplyPiece& piece) {
  Backend& backend = backends_.of(link);
  if (!piece.whole()) return losses_.drop(link, LinkLoss::kProtocol);
  const auto verdict = dialects_.of(link.flavor()).judge_greeting(link, piece.view());
  if (!verdict.refusal.empty()) {
    backend.last_refusal = verdict.refusal;
    return losses_.drop(link, LinkLoss::kGreeting);
  }
  backend.learn(verdict, turn_.now());
  if (verdict.client_id != 0) link.redis.client_id = verdict.client_id;
  link.greeting_answered();
  if (link.greeting_replies_left() == 0) on_ready(backend, link);
}

void Handshakes::on_ready(Backend& backend, Link& link) {
  link.become_ready();
  if (backend.removed()) [[unlikely]]
    backend.retire(link);  // the link serves only the requests that are already queued
  const bool was_down = backend.down();
  backend.on_ready();
  leads_.on_ready(backend);
  if (was_down) backends_.report(link.backend(), LinkEvent::Kind::kUp, LinkLoss::kUnwanted);
  ++backend.counters.connects;
  ++backend.counters.connected;
  turn_.attend(link);
  if (link.kind() == link::LinkKind::kPinned) {
    --backend.waiters.pinned_opening;
    links_.wake_pin_waiters(backend);
    Session* owner = clients_.find_live(link.owner);
    if (owner != nullptr && owner->wait == Wait::kBlocked) {
      if (!link.pendings().empty() && link.pendings().back().is_blocking) {
        clients_.count_blocked(*owner, true);
      }
      if (owner->has_left) dialects_.of(*owner).stop_waiting(*owner);
    }
  }
  receivers_.notify(&Receiver::on_backend_ready, backend, link);
}

}  // namespace quorate::relay
