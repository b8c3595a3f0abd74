#include "proxy/member/local_member.h"

#include <tuple>
#include <utility>

#include "proxy/common/log.h"
#include "proxy/member/observer.h"
#include "proxy/member/random.h"
#include "proxy/member/voter.h"

namespace quorate::member {

namespace {

/// The group refuses a session to an observer with a member's name.
config::ClusterSettings as_observer(config::ClusterSettings settings) {
  settings.join.push_back(*settings.own_address());
  for (const config::BootstrapMember& founder : settings.bootstrap)
    settings.join.push_back(founder.address);
  settings.role = config::MemberRole::kObserver;
  settings.session = false;
  return settings;
}

}  // namespace

LocalMember::LocalMember(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
                         config::ClusterSettings settings, peer::Keyring keyring,
                         std::function<int()> peer_socket, Upcalls upcalls)
    : loop_(loop),
      buffer_(buffer),
      mailbox_(mailbox),
      settings_(std::move(settings)),
      keyring_(std::move(keyring)),
      peer_socket_(std::move(peer_socket)),
      upcalls_(std::move(upcalls)),
      map_(std::make_shared<const cluster::ClusterMap>()) {}

// ---- The two parts.

std::optional<std::string> LocalMember::start(bool succeeds) {
  if (!succeeds) {
    const auto opened = open_log();
    if (opened) return std::nullopt;
    log_.test_disk();
    if (!stopped()) return opened.error();
    common::log_error("member stopped; the pools are still served", {{"why", stopped()->text}});
    subscribe();
    refuse_peers();
    return std::nullopt;
  }
  // With another directory, two processes would vote as this member.
  if (!log_.is_locked()) {
    return settings_.data_dir + " is not the old process's data_dir; a change needs a restart";
  }
  subscribe();
  return std::nullopt;
}

base::Result<bool, std::string> LocalMember::reopen_log(base::Instant now) {
  const cluster::Member* self = map_->find_member(settings_.member);
  const bool is_member = self != nullptr && self->role != cluster::MemberRole::kObserver;
  return start_voter(log_.reopen(is_member, now));
}

base::Result<bool, std::string> LocalMember::start_voter(LogOpener::Opened found) {
  if (!found) return base::Failure{found.error()};
  if (!found.value()) return false;
  if (refusing_port_) refusing_port_->close();
  must_demote_ = false;
  if (parts_.voter.member != nullptr) stalled_voters_.push_back(std::move(parts_.voter.member));
  std::erase_if(stalled_voters_,
                [](const auto& one) { return !static_cast<const Voter&>(*one).is_writing(); });
  parts_.voter = {};
  router_.on_new_voter();
  parts_.has_caught_up = !parts_.observer.runs();
  auto voter = std::make_unique<Voter>(loop_, buffer_, mailbox_, settings_, keyring_, seeds_,
                                       *std::move(found).value(), upcalls_for(parts_.voter));
  if (auto why = voter->start(peer_socket_())) return base::Failure{std::move(*why)};
  parts_.voter.member = std::move(voter);
  if (faults_) parts_.voter.member->inject(faults_);
  return true;
}

void LocalMember::close_log() {
  router_.set_through_observer(false);
  end(parts_.voter);
}

void LocalMember::demote() {
  subscribe();
  refuse_peers();
  close_log();
  // No reply to the Voter's forwards can arrive any more.
  const auto map = map_;
  for (const auto& [id, member] : map->members) upcalls_.peers.on_member_lost(id);
}

void LocalMember::refuse_peers() {
  peer::Local local = local_of(settings_, keyring_);
  local.refusal = [reason = log_.refusal_for_peers()](const peer::Hello&) { return reason; };
  refusing_port_ = std::make_unique<PeerPort>(loop_, buffer_, std::move(local), settings_.tls,
                                              random_number(), PeerPort::Upcalls());
  if (refusing_port_->listen(peer_socket_()) != 0) refusing_port_->close();
}

std::optional<std::string> LocalMember::voter_problem() const {
  std::string why = parts_.voter.member->member_status().stopped;
  if (why.empty()) return std::nullopt;
  return why;
}

void LocalMember::subscribe() {
  if (parts_.observer.runs()) return;
  parts_.observer = {};
  parts_.observer.member = std::make_unique<Observer>(loop_, buffer_, as_observer(settings_),
                                                      keyring_, upcalls_for(parts_.observer));
  if (faults_) parts_.observer.member->inject(faults_);
}

void LocalMember::unsubscribe() {
  parts_.has_caught_up = true;
  router_.set_through_observer(false);
  end(parts_.observer);
}

void LocalMember::end(Part& part) {
  if (!part.runs()) return;
  part.member->close();
  for (const auto& [number, give_up] : std::exchange(part.open, {})) give_up();
}

void LocalMember::close() {
  if (log_.has_stopped_by(base::ErrorKind::kDiskIsStalled) ||
      (parts_.voter.runs() && voter().member_status().is_disk_stalled)) {
    common::log_warn("the exit waits for a stalled disk", {{"data_dir", settings_.data_dir}});
  }
  if (refusing_port_) refusing_port_->close();
  for (Part* part : {&parts_.voter, &parts_.observer}) {
    part->open.clear();
    end(*part);
  }
}

const Voter& LocalMember::voter() const { return static_cast<const Voter&>(*parts_.voter.member); }

bool LocalMember::is_subscribed() const {
  return parts_.observer.runs() && parts_.observer.member->member_status().has_leader;
}

std::optional<raft::MemberId> LocalMember::transfer_target() const {
  return parts_.voter.runs() ? voter().transfer_target() : std::nullopt;
}

bool LocalMember::has_told_observers(raft::Index index) const {
  return !parts_.voter.runs() || voter().has_told_observers(index);
}

Upcalls LocalMember::upcalls_for(Part& part) {
  Upcalls upcalls = upcalls_;
  upcalls.on_map = [this](std::shared_ptr<const cluster::ClusterMap> map) {
    on_map(std::move(map));
  };
  upcalls.on_stopped = [this](const base::Error& why) {
    must_demote_ = log_.on_voter_stopped(why);
    if (!must_demote_) refuse_peers();
    upcalls_.on_stopped(why);
  };
  upcalls.on_events = [this, &part](const std::vector<group::Event>& events) {
    // Both parts apply the same changes, and a new Voter first repeats its whole log.
    if (!parts_.observer.runs() || &part == &parts_.front()) upcalls_.on_events(events);
  };
  upcalls.peers.on_stats = [this, &part](const StatsPeer& from, std::string_view bytes) {
    if (&part == &parts_.front() && upcalls_.peers.on_stats) upcalls_.peers.on_stats(from, bytes);
  };
  upcalls.peers.on_forward = [this](uint64_t link, std::string_view bytes, Pieces more) {
    return upcalls_.peers.on_forward(router_.on_received(link), bytes, std::move(more));
  };
  upcalls.peers.on_forward_reply = [this, &part](raft::MemberId from, std::string_view bytes,
                                                 Pieces more) {
    --part.forwards;
    return upcalls_.peers.on_forward_reply(from, bytes, std::move(more));
  };
  return upcalls;
}

void LocalMember::on_map(std::shared_ptr<const cluster::ClusterMap> map) {
  const bool has_session = parts_.voter.runs() && voter().session() != cluster::SessionId{};
  parts_.has_caught_up = parts_.has_caught_up || has_session;
  if (has_session) log_.on_recovered();
  if (std::tie(map->generation, map->index) >= std::tie(map_->generation, map_->index)) {
    map_ = std::move(map);
  } else if (!has_session) {
    return;
  }
  upcalls_.on_map(map_);
}

// ---- Requests.

void LocalMember::define(const std::vector<cluster::DefinePool>& seeds) {
  seeds_ = seeds;
  if (parts_.voter.runs()) parts_.voter.member->define(seeds);
}

void LocalMember::renew_tls(const tls::Choice& choice) {
  if (settings_.tls && choice) settings_.tls = choice;
  if (refusing_port_) refusing_port_->renew_tls(choice);
  for (const Part* part : {&parts_.voter, &parts_.observer}) {
    if (part->runs()) part->member->renew_tls(choice);
  }
}

void LocalMember::renew_keyring(const peer::Keyring& keyring) {
  keyring_ = keyring;
  for (const Part* part : {&parts_.voter, &parts_.observer}) {
    if (part->runs()) part->member->renew_keyring(keyring);
  }
}

/// Returns `answer` for a request to the front part. If that part ends first, `answer` gets
/// `if_ended`.
template <class Callback, class Value>
Callback LocalMember::keep_open(Callback answer, Value if_ended) {
  Part& part = parts_.front();
  const uint64_t number = ++last_request_;
  part.open[number] = [answer, if_ended] { answer(if_ended); };
  return [&part, number, answer](const auto& value) {
    part.open.erase(number);
    answer(value);
  };
}

void LocalMember::request(group::Request request, Answer answer) {
  front().request(std::move(request), keep_open(std::move(answer), group::Unknown{}));
}

void LocalMember::check_login(const std::string& address, const NewServer& server,
                              OnRefusal answer) {
  front().check_login(address, server, keep_open(std::move(answer), std::nullopt));
}

void LocalMember::list_members(std::function<void(MemberTable)> answer) {
  front().list_members(keep_open(std::move(answer), MemberTable{}));
}

void LocalMember::on_probe(const group::ProbeResult& result) {
  if (parts_.voter.runs()) parts_.voter.member->on_probe(result);
}

void LocalMember::inject(PeerFaults faults) {
  faults_ = std::move(faults);
  for (const Part* part : {&parts_.voter, &parts_.observer}) {
    if (part->runs()) part->member->inject(faults_);
  }
}

// ---- Status.

cluster::SessionId LocalMember::session() const {
  const cluster::SessionId session = parts_.voter.runs() ? voter().session() : cluster::SessionId{};
  // The Observer may have learned first that the session has ended.
  return !parts_.observer.runs() || map_->sessions.contains(session) ? session
                                                                     : cluster::SessionId{};
}

MemberStatus LocalMember::member_status() const {
  MemberStatus member_status = front().member_status();
  if (stopped()) member_status.stopped = stopped()->text;
  return member_status;
}

}  // namespace quorate::member
