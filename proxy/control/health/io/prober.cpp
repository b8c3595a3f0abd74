#include "proxy/control/health/io/prober.h"

#include <algorithm>
#include <utility>

#include "backends/io/resolved_addresses.h"
#include "backends/link/link.h"
#include "backends/memcached/handshake.h"
#include "backends/redis/handshake.h"
#include "backends/redis/identity.h"
#include "backends/wire/own_spelling.h"
#include "backends/wire/resp_tree.h"
#include "backends/wire/resp_write.h"
#include "proxy/client/endpoints.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/common/timer.h"
#include "proxy/relay/shared/connection_settings.h"

namespace quorate::control {

namespace {

/// The prober stops asking for the run_id after this many unanswered requests in a row.
constexpr uint32_t kAsksForIdentity = 3;
/// Time from the start of a round to the start of a hurried round.
constexpr base::Duration kHurriedInterval = std::chrono::milliseconds(50);
/// Connecting may take this many rounds, so that a slow name server causes no permanent outage.
constexpr int kRoundsToConnect = 5;
/// The connection to a failed backend is replaced after this much silence.
constexpr base::Duration kFailedSilence = std::chrono::seconds(1);
constexpr std::string_view kUnkillable = "UNKILLABLE: it is busy with a script that has written";
/// Open connections are given up after this many failed rounds in which no TCP check passed.
constexpr uint64_t kFailuresUntilUnreachable = 2;

/// Returns true if a connection's first bytes are the error for too many clients. Such a server is
/// healthy. (memcached sends this error as text in the binary protocol, too.)
bool is_client_limit_error(std::string_view bytes) {
  return wire::is_error(bytes, "ERR max number of clients") ||
         bytes.starts_with("ERROR Too many open connections");
}

}  // namespace

// One backend's probe.
struct Prober::Probe {
  Prober* prober;
  ProbeTarget target;
  // The links do the handshake and the framing. A memcached accepts a login in only one of its two
  // protocols, so a failed handshake switches to the other link.
  link::Link first;
  link::Link binary;
  bool speaks_binary = false;
  io::Stream* stream = nullptr;
  common::Timer timer{prober->loop_};
  uint64_t round = 0;  // round counter, to detect late results of earlier rounds
  bool in_round = false;
  uint64_t order = 0;  // the order that started this round, or 0
  base::Instant began{};
  base::Instant due = base::kNever;  // the timer is set to this argument of probe_at()
  std::string server_version;
  std::string run_id;  // the server process behind this connection
  bool awaits_run_id = false;
  std::string busy_reply;   // the reply to PING, while ask_if_killable() is unanswered
  uint32_t unanswered = 0;  // unanswered requests for the run_id in a row

  Outage outage;
  bool has_missed = false;             // a round or connection failed since the last reply
  base::Instant asked = base::kNever;  // send time of the unanswered request
  std::optional<base::Duration> round_trip_time;  // of the last PING, until a result has it
  enum class TcpCheck : uint8_t { kNotTried, kTried, kAccepted } tcp_check = TcpCheck::kNotTried;
  std::optional<relay::BackendNews> death;  // of a connection; told when the server answers again
  bool is_accepting = false;  // a TCP check has succeeded while a TLS connection was being made

  bool lacks_dns = false;   // the last dial has ended in its lookup, perhaps after its round
  bool reconnects = false;  // true if the next round opens a new connection
  bool seeks_replacement = false;
  std::string former_run_id;  // the run_id before reconnecting, to detect a replacement

  Probe(Prober& owner, ProbeTarget to)
      : prober(&owner),
        target(std::move(to)),
        first(target.backend->id,
              target.protocol == cluster::Protocol::kRedis ? link::Flavor::kResp2
                                                           : link::Flavor::kMemcachedText,
              link::LinkKind::kMain),
        binary(target.backend->id, link::Flavor::kMemcachedBinary, link::LinkKind::kMain) {}

  link::Link& link() { return speaks_binary ? binary : first; }
  OutageLimits outage_limits() const {
    // In a cluster, an ejection needs several failures seen by a majority. Without a cluster one
    // failure may move keys, so the grace is longer.
    return {target.timeout * (order != 0 ? 1 : 2), target.busy_timeout,
            target.backend->busy_threshold};
  }
};

Prober::Prober(uv_loop_t* loop, io::ReadBuffer& buffer, uint64_t seed, OnResult on_result,
               OnNews on_news)
    : loop_(loop),
      dialer_(loop, *this, buffer),
      random_(seed),
      on_result_(std::move(on_result)),
      on_news_(std::move(on_news)) {}

Prober::~Prober() { ASSERT(probes_.empty()); }

void Prober::schedule(Probe& probe, base::Duration wait, void (Prober::*then)(Probe&)) {
  // A timer may fire up to 1 ms early.
  probe.timer.start(wait + std::chrono::milliseconds(1),
                    [&probe, then] { (probe.prober->*then)(probe); });
}

Prober::Probe* Prober::find(cluster::BackendId id) const {
  const auto found = probes_.find(id);
  return found != probes_.end() ? found->second : nullptr;
}

const relay::BackendPlan* Prober::server_of(cluster::BackendId id) const {
  const Probe* probe = find(id);
  return probe != nullptr ? probe->target.backend.get() : nullptr;
}

void Prober::set_targets(const std::vector<ProbeTarget>& targets) {
  std::map<cluster::BackendId, Probe*> kept;
  for (const ProbeTarget& target : targets) {
    const auto existing = probes_.find(target.backend->id);
    if (existing != probes_.end()) {
      Probe& known = *existing->second;
      // Another proxy has found another process at this address. Without a new connection, the two
      // proxies would contradict each other forever.
      const std::string& agreed = target.backend->run_id;
      if (agreed != known.target.backend->run_id && !agreed.starts_with(known.run_id)) {
        known.reconnects = true;
      }
      if (relay::needs_new_connections(*known.target.backend, *target.backend)) {
        if (known.in_round || known.asked != base::kNever) {
          known.reconnects = true;
        } else {
          disconnect(known);
        }
      }
      const base::Duration ordered_timeout = known.target.timeout;
      known.target = target;
      if (known.order != 0) known.target.timeout = ordered_timeout;
      kept.insert(*existing);
      probes_.erase(existing);
      continue;
    }
    auto* probe = new Probe(*this, target);
    kept[target.backend->id] = probe;
    if (target.interval == base::Duration::zero()) continue;
    // The first round starts at once. Later rounds spread out, as each follows its own reply.
    schedule(*probe, base::Duration::zero(), &Prober::begin_round);
  }
  for (auto& [id, probe] : probes_) {
    if (probe->stream != nullptr) probe->stream->close();
    probe->link().close(chunks_);
    probe->timer.close();
    // This call may come from within a result of the probe.
    common::call_later(loop_, {}, [removed = probe] { delete removed; });
  }
  probes_ = std::move(kept);
}

void Prober::ask(cluster::BackendId id, uint64_t order, base::Duration timeout) {
  Probe* probe = find(id);
  if (probe == nullptr) return;
  if (probe->in_round) on_round_expired(*probe);
  probe->order = order;
  probe->target.timeout = timeout;
  begin_round(*probe);
}

void Prober::probe_at(cluster::BackendId id, base::Instant time, bool keeps_connection) {
  Probe* probe = find(id);
  if (probe == nullptr || probe->in_round) return;
  if (!keeps_connection && probe->stream != nullptr) {
    if (!probe->seeks_replacement && !probe->run_id.empty()) probe->former_run_id = probe->run_id;
    probe->awaits_run_id = false;
    disconnect(*probe);
  }
  if (std::exchange(probe->due, time) == time) return;
  if (time == base::kNever) return probe->timer.stop();
  schedule(*probe, time - common::monotonic_now(), &Prober::begin_round);
}

void Prober::hurry(cluster::BackendId id) {
  Probe* probe = find(id);
  if (probe == nullptr || probe->in_round || probe->target.interval == base::Duration::zero())
    return;
  const base::Instant due = probe->began + std::min(kHurriedInterval, probe->target.interval);
  schedule(*probe, due - common::monotonic_now(), &Prober::begin_round);
}

void Prober::give_up(cluster::BackendId id) {
  Probe* probe = find(id);
  if (probe == nullptr) return;
  disconnect(*probe);
  probe->death = relay::BackendNews::kConnectionSilent;
  probe->outage.on_broken_link();
  on_news_(id, relay::BackendNews::kUnreachable);
}

void Prober::look_for_replacement(cluster::BackendId id) {
  if (Probe* probe = find(id)) probe->reconnects = probe->seeks_replacement = true;
}

void Prober::close() {
  dialer_.close();
  set_targets({});
}

void Prober::begin_round(Probe& probe) {
  ++probe.round;
  probe.in_round = true;
  probe.due = base::kNever;
  probe.began = common::monotonic_now();
  schedule(probe, probe.target.timeout, &Prober::on_round_expired);
  const relay::BackendPlan& backend = *probe.target.backend;
  if (probe.stream != nullptr && io::ResolvedAddresses::of_process().has_left(
                                     backend.host, backend.port, probe.stream->peer_ip())) {
    disconnect(probe);
  }
  if (probe.asked != base::kNever) {
    if (probe.tcp_check != Probe::TcpCheck::kAccepted) tcp_check(probe);
    return;
  }
  if (std::exchange(probe.reconnects, false)) {
    if (probe.former_run_id.empty()) probe.former_run_id = probe.run_id;
    disconnect(probe);
  }
  probe.stream != nullptr ? ping(probe) : dial(probe);
}

void Prober::on_round_expired(Probe& probe) {
  const base::Instant now = common::monotonic_now();
  const base::Duration delay = now - (probe.began + probe.target.timeout);
  if (delay > probe.target.timeout) probe.outage.on_own_pause(delay, probe.began, now);
  if (probe.stream == nullptr ? !probe.is_accepting : probe.tcp_check == Probe::TcpCheck::kTried) {
    return miss(probe, Symptom::kUnreachable,
                probe.lacks_dns ? base::error_of(base::ErrorKind::kDnsTimedOut)
                                : base::Error{base::ErrorKind::kNoAnswer,
                                              "no answer to a new connection in time"});
  }
  miss(probe, Symptom::kSilent, {base::ErrorKind::kNoAnswer, "no answer in time"});
}

void Prober::ping(Probe& probe) {
  probe.asked = common::monotonic_now();
  std::string request = probe.target.is_large ? redis::large_probe() : std::string(redis::kProbe);
  if (probe.target.protocol != cluster::Protocol::kRedis) {
    request = memcached::greeting(probe.link().flavor(), {}).bytes;
  }
  send_request(probe, request);
}

/// Dials the IP address of the open connection: DNS may be slow, or may have changed.
void Prober::tcp_check(Probe& probe) {
  probe.tcp_check = Probe::TcpCheck::kTried;
  const relay::BackendPlan& backend = *probe.target.backend;
  const auto done = [this, id = backend.id, asked = probe.asked](io::Stream* stream,
                                                                 const base::Error& why) {
    // A local lack of file descriptors is no evidence about the server.
    const bool may_live = stream != nullptr || why.kind == base::ErrorKind::kOutOfDescriptors;
    if (stream != nullptr) stream->close();
    Probe* checked = find(id);
    if (may_live && checked != nullptr && checked->asked == asked)
      checked->tcp_check = Probe::TcpCheck::kAccepted;
  };
  dialer_.dial_backend(
      {.host = probe.stream->peer_ip(), .port = backend.port, .path = backend.path},
      probe.target.timeout * kRoundsToConnect, done);
}

void Prober::tcp_check_during_dial(Probe& probe) {
  schedule(probe, probe.began + probe.target.timeout - common::monotonic_now(),
           &Prober::on_round_expired);
  if (probe.stream != nullptr || probe.is_accepting) return;
  io::Endpoint port = client::endpoint_of(*probe.target.backend);
  port.tls = {};
  dialer_.dial_backend(
      port, probe.target.timeout,
      [this, id = probe.target.backend->id](io::Stream* stream, const base::Error&) {
        if (stream == nullptr) return;
        stream->close();
        Probe* checked = find(id);
        if (checked != nullptr && checked->stream == nullptr) checked->is_accepting = true;
      });
}

void Prober::dial(Probe& probe) {
  const relay::BackendPlan& backend = *probe.target.backend;
  const io::Endpoint endpoint = client::endpoint_of(backend);
  if (endpoint.tls) {
    schedule(probe, probe.began + probe.target.timeout / 2 - common::monotonic_now(),
             &Prober::tcp_check_during_dial);
  }
  dialer_.dial_backend(
      endpoint, probe.target.timeout * kRoundsToConnect,
      [this, id = backend.id, round = probe.round](io::Stream* stream, const base::Error& why) {
        on_dialed(id, round, stream, why);
      });
}

void Prober::on_dialed(cluster::BackendId id, uint64_t round, io::Stream* stream,
                       const base::Error& why) {
  Probe* found = find(id);
  if (found == nullptr || found->stream != nullptr) {
    if (stream != nullptr) stream->close();
    return;
  }
  Probe& probe = *found;
  probe.lacks_dns = why.kind == base::ErrorKind::kDnsTimedOut;
  if (why.kind != base::ErrorKind::kTls) probe.is_accepting = false;
  if (stream == nullptr) {
    if (probe.round != round) return;
    return refuse(probe, why);
  }
  probe.stream = stream;
  probe.asked = common::monotonic_now();
  probe.tcp_check = Probe::TcpCheck::kAccepted;
  probe.link().open(probe.asked, round);
  stream->owner = &probe;
  stream->tune(0);
  const relay::BackendPlan& backend = *probe.target.backend;
  const link::Credentials credentials{
      .user = backend.user, .password = backend.password, .database = backend.database};
  const auto greeting = probe.target.protocol == cluster::Protocol::kRedis
                            ? redis::greeting(probe.link().flavor(), credentials)
                            : memcached::greeting(probe.link().flavor(), credentials);
  probe.link().on_connected(chunks_, greeting);
  stream->want_reading(true);
  send(probe);
}

void Prober::send_request(Probe& probe, std::string_view request) {
  probe.link().requests().append(chunks_, request);
  probe.link().push({.kind = link::PendingKind::kReceiver});
  send(probe);
}

void Prober::send(Probe& probe) {
  std::string bytes;
  probe.link().visit_unsent([&bytes](const char* part, size_t size) {
    bytes.append(part, size);
    return true;
  });
  const uv_buf_t buffer = uv_buf_init(bytes.data(), static_cast<unsigned>(bytes.size()));
  const ssize_t written = probe.stream->is_writing() ? 0 : probe.stream->try_write(&buffer, 1);
  if (written < 0) return;  // closed by the server: on_read() and on_end() will follow
  // A socket that cannot take a few bytes counts as a failed server.
  if (written != static_cast<ssize_t>(bytes.size())) return refuse(probe, {.text = "cannot write"});
  probe.link().on_sent(chunks_, bytes.size());
}

void Prober::on_read(io::Stream& stream, const char* bytes, size_t count) {
  auto& probe = *static_cast<Probe*>(stream.owner);
  link::Link& link = probe.link();
  if (link.state() == link::LinkState::kHandshake && is_client_limit_error({bytes, count})) {
    disconnect(probe);
    return succeed(probe);
  }
  const uint64_t opening = link.opening();
  link.framer.begin_bytes(link.carry.put_before(bytes), bytes + count);
  link::ReplyPiece piece;
  while (true) {
    const auto result = link.next_piece(piece);
    if (result == link::ReadResult::kMore) return link.end_bytes(chunks_);
    if (result == link::ReadResult::kBroken || !piece.whole()) break;
    judge(probe, piece.view());
    // A link that judge() has closed must not be touched any more.
    if (probe.stream != &stream || link.opening() != opening) return;
  }
  refuse(probe, base::error_of(base::ErrorKind::kOtherProtocol, {"the pool's protocol"}));
}

void Prober::judge(Probe& probe, std::string_view reply) {
  link::Link& link = probe.link();
  const bool redis = probe.target.protocol == cluster::Protocol::kRedis;
  if (link.state() == link::LinkState::kHandshake) {
    const auto verdict = redis ? redis::judge_greeting_reply(link.flavor(), reply)
                               : memcached::judge_greeting_reply(link.flavor(), reply);
    if (verdict.refusal.starts_with("BUSY ")) {
      probe.reconnects = true;  // PING gets the same reply, and the next round tries the handshake
    } else if (!verdict.refusal.empty()) {
      return refuse(probe, {.text = verdict.refusal});
    }
    if (!verdict.server_version.empty()) probe.server_version = verdict.server_version;
    link.greeting_answered();
    if (link.greeting_replies_left() != 0) return;
    link.become_ready();
    if (!redis) return succeed(probe);
    probe.outage.on_progress(common::monotonic_now());
    // Redis answers HELLO while it still loads data. Only PING shows that commands work.
    return ping(probe);
  }
  if (link.pendings().empty()) return refuse(probe, {.text = "unexpected reply"});
  link.pop();
  if (std::exchange(probe.awaits_run_id, false)) {  // INFO was sent before any pending PING
    return on_identity(probe, redis::read_identity(reply).run_id);
  }
  if (!probe.busy_reply.empty()) {
    std::string why = std::exchange(probe.busy_reply, {});
    if (wire::is_error(reply, "UNKILLABLE ")) why = kUnkillable;
    if (wire::tree_of(reply).text == "OK") {
      common::log_warn("killed a script that kept a primary busy",
                       {{"backend", probe.target.backend->label}});
    }
    probe.asked = base::kNever;
    probe.tcp_check = Probe::TcpCheck::kNotTried;
    return miss(probe, Symptom::kBusy, {.text = std::move(why)});
  }
  const wire::RespTree pong = wire::tree_of(reply);
  // NOPERM counts as healthy: the server replied, although the user may not run PING.
  const bool is_pong = pong.is_bulk || (pong.is_text() && pong.text == "PONG");
  if (redis && !is_pong && !pong.is_error("NOPERM ")) {
    std::string error(reply.substr(0, reply.find("\r\n")));
    if (!pong.is_error("BUSY ")) return refuse(probe, {.text = std::move(error)});
    return ask_if_killable(probe, std::move(error));
  }
  if (redis) probe.round_trip_time = common::monotonic_now() - probe.asked;
  if (redis && probe.run_id.empty()) request_run_id(probe);
  succeed(probe);
}

/// Sends the kill command that does not fit the script. It kills nothing, but a server gives it
/// -UNKILLABLE if the script has written. No other command tells that. When the kill is due, sends
/// the command that fits.
void Prober::ask_if_killable(Probe& probe, std::string busy_reply) {
  const bool is_eval = busy_reply.contains("SCRIPT KILL");
  const bool is_function = busy_reply.contains("FUNCTION KILL");
  std::string request(redis::kProbe);
  if (is_eval || is_function) {
    request.clear();
    const bool kills = probe.target.may_kill_scripts &&
                       probe.outage.is_kill_due(common::monotonic_now(), probe.outage_limits());
    wire::append_command(request, {is_eval == kills ? "SCRIPT" : "FUNCTION", "KILL"});
  }
  probe.busy_reply = std::move(busy_reply);
  send_request(probe, request);
}

/// Requests the run_id. This request is not part of a round, so a missing reply is no failure.
void Prober::request_run_id(Probe& probe) {
  if (probe.unanswered >= kAsksForIdentity) return;
  probe.awaits_run_id = true;
  send_request(probe, wire::encode_command({wire::own_spelling("INFO"), "server"}));
}

void Prober::on_identity(Probe& probe, std::string run_id) {
  probe.run_id = std::move(run_id);
  probe.unanswered = 0;
  if (probe.reconnects || !std::exchange(probe.seeks_replacement, false)) return;
  const std::string left = std::exchange(probe.former_run_id, {});
  if (!left.empty() && !probe.run_id.empty() && left != probe.run_id) {
    on_news_(probe.target.backend->id, relay::BackendNews::kReplaced);
  }
}

void Prober::disconnect(Probe& probe) {
  if (probe.stream != nullptr) probe.stream->close();
  probe.stream = nullptr;
  const bool wants_login = probe.target.protocol != cluster::Protocol::kRedis &&
                           !probe.target.backend->password.empty() &&
                           probe.link().state() == link::LinkState::kHandshake;
  probe.link().close(chunks_);
  if (wants_login) probe.speaks_binary = !probe.speaks_binary;
  probe.asked = base::kNever;
  probe.tcp_check = Probe::TcpCheck::kNotTried;
  probe.run_id.clear();
  probe.busy_reply.clear();
  if (std::exchange(probe.awaits_run_id, false)) ++probe.unanswered;
}

void Prober::on_end(io::Stream& stream, int status) {
  auto& probe = *static_cast<Probe*>(stream.owner);
  base::Error why = client::why_server_ended(stream, status);
  // A close between two rounds is no failure: the next round reconnects and decides.
  probe.has_missed = true;
  if (probe.link().state() == link::LinkState::kReady && !probe.death)
    probe.death = relay::BackendNews::kConnectionClosed;
  hurry(probe.target.backend->id);
  refuse(probe, std::move(why));
}

void Prober::succeed(Probe& probe) {
  probe.asked = base::kNever;
  probe.tcp_check = Probe::TcpCheck::kNotTried;
  probe.outage.on_answer();
  if (std::exchange(probe.has_missed, false)) {
    on_news_(probe.target.backend->id, relay::BackendNews::kAnswers);
  }
  if (const auto death = std::exchange(probe.death, std::nullopt))
    on_news_(probe.target.backend->id, *death);
  if (probe.in_round) end_round(probe, std::nullopt);
}

void Prober::refuse(Probe& probe, base::Error why) {
  disconnect(probe);
  miss(probe, Symptom::kRefused, std::move(why));
}

void Prober::miss(Probe& probe, Symptom symptom, base::Error why) {
  if (!probe.in_round) return;
  probe.has_missed = true;
  const base::Instant now = common::monotonic_now();
  const ProbeTarget& target = probe.target;
  const bool failed = probe.outage.on_symptom(symptom, probe.began, now, probe.outage_limits());
  if (probe.tcp_check == Probe::TcpCheck::kTried) {
    if (probe.outage.failures() >= kFailuresUntilUnreachable) {
      disconnect(probe);
      on_news_(target.backend->id, relay::BackendNews::kUnreachable);
    }
  } else if (probe.asked != base::kNever) {
    const bool is_stuck = failed ? now - probe.asked >= kFailedSilence : probe.outage.is_overdue();
    if (is_stuck) {
      probe.death = relay::BackendNews::kConnectionSilent;
      disconnect(probe);
    }
  }
  end_round(probe, std::move(why));
}

void Prober::end_round(Probe& probe, std::optional<base::Error> failure) {
  probe.in_round = false;
  // Jitter keeps many proxies from probing at the same instant.
  const int64_t interval = probe.target.interval.count();
  probe.timer.stop();
  if (interval > 0) {
    schedule(probe, base::Duration{interval - random_.between(0, interval / 10)},
             &Prober::begin_round);
  }
  const base::Instant now = common::monotonic_now();
  const bool answered = !failure;
  on_result_({.backend = probe.target.backend->id,
              .order = std::exchange(probe.order, 0),
              .answered = answered,
              .undecided = !answered && probe.outage.failures() == 0,
              .failure = std::move(failure).value_or(base::Error()),
              .server_version = probe.server_version,
              .run_id = answered ? probe.run_id : std::string(),
              .outage = probe.outage.length(now),
              .round_trip_time = std::exchange(probe.round_trip_time, std::nullopt)});
}

}  // namespace quorate::control
