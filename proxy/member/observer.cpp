#include "proxy/member/observer.h"

#include <algorithm>
#include <utility>

#include "consensus/base/error.h"
#include "proxy/common/clock.h"
#include "proxy/member/random.h"
#include "proxy/peer/silence.h"

namespace quorate::member {

namespace {

using common::monotonic_now;

std::vector<std::string> texts_of(const std::vector<config::Address>& addresses) {
  std::vector<std::string> texts;
  texts.reserve(addresses.size());
  for (const config::Address& address : addresses) texts.push_back(address.text());
  return texts;
}

}  // namespace

Observer::Observer(uv_loop_t* loop, io::ReadBuffer& buffer, const config::ClusterSettings& settings,
                   const peer::Keyring& keyring, Upcalls upcalls)
    : ClusterMember(loop, settings, std::move(upcalls)) {
  peer::Local local = local_of(settings, keyring);
  local.agreed_name = [this](raft::MemberId id) {
    const auto member = map_->members.find(id);
    return member != map_->members.end() ? member->second.name : std::string();
  };
  PeerPort::Upcalls port(upcalls_.peers);
  port.on_voter_connected = [this](raft::MemberId member, const cluster::Program& program) {
    problem_.clear();
    voter_problems_.erase(core_->status(monotonic_now()).voter);
    core_->on_connected(member, program, monotonic_now());
  };
  port.on_voter_message = [this](std::string_view bytes) {
    if (!voter_problems_.empty() && member_status().has_leader) voter_problems_.clear();
    return core_->on_message(bytes, monotonic_now());
  };
  port.on_voter_lost = [this](const std::string& why) {
    problem_ = why;
    voter_problems_[core_->status(monotonic_now()).voter] = why;
    note_refusal(why);
    core_->on_lost(monotonic_now());
    again_ = true;
  };
  port.name_of = [this](raft::MemberId member) { return name_of(*map_, member); };
  port.after = [this] { pump(); };
  port_.emplace(loop, buffer, std::move(local), settings.tls, random_number(), std::move(port));

  const group::ProcessInfo self{.name = settings.member,
                                .address = {},
                                .nonce = random_nonce(),
                                .wants_session = settings.session,
                                .coordinator = false,
                                .session_ttl_ms = static_cast<uint32_t>(
                                    settings.session_expiry / std::chrono::milliseconds(1)),
                                .program = own_program(settings),
                                .zone = settings.zone};
  group::Options options;
  options.raft.heartbeat_interval = settings.heartbeat_interval;
  options.raft.election_timeout = settings.election_timeout;
  core_.emplace(self, options, texts_of(settings.join), random_number(), monotonic_now());
  pump();
}

void Observer::request(group::Request request, Answer answer) {
  core_->request(add_request(std::move(answer)), std::move(request), monotonic_now());
  pump();
}

void Observer::on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) {
  core_->on_traffic(backend, failures_in_a_row, monotonic_now());
  pump();
}

void Observer::set_health(const group::HealthSummary& health) {
  core_->set_health(health);
  pump();
}

void Observer::set_idle(bool is_idle) {
  core_->set_idle(is_idle, monotonic_now());
  port_->set_idle(is_idle);
  pump();
}

std::shared_ptr<const group::Connectivity> Observer::connectivity() const {
  return core_->connectivity();
}

void Observer::pump() {
  again_ = true;
  if (pumping_ || is_closed()) return;
  pumping_ = true;
  while (std::exchange(again_, false)) {
    group::ObserverOutput output = core_->take_output();
    if (output.disconnect) port_->disconnect_from_voter();
    if (output.connect) port_->connect_to_voter(*output.connect);
    for (const group::Bytes& bytes : output.send) port_->outbox().send_to_voter(*bytes);
    if (upcalls_.on_events && !output.events.empty()) upcalls_.on_events(output.events);
    if (output.map != nullptr) {
      const auto before = std::exchange(map_, output.map);
      refused_.clear();
      // The handshake refuses peers of another cluster from now on.
      port_->local().hello.cluster_id = wire(map_->cluster);
      if (before->members != map_->members) port_->review_names();
      connect_to_owners();
      port_->expect_new_sessions(*before, *map_);
      if (upcalls_.on_map) upcalls_.on_map(map_);
    }
    end_requests(output.ended);
  }
  pumping_ = false;
  port_->flush();
  if (again_) return pump();
  timer_.start_at(core_->next_deadline(), [this] {
    core_->on_time(monotonic_now());
    pump();
  });
}

void Observer::connect_to_owners() {
  const bool has_quorum_pool =
      std::ranges::any_of(map_->pools, [](const auto& one) { return one.second.spec.is_quorum(); });
  std::map<raft::MemberId, std::string> voters;
  for (const auto& [id, member] : map_->members) {
    if (has_quorum_pool && member.role == cluster::MemberRole::kVoter) voters[id] = member.address;
  }
  port_->set_members(voters);
}

MemberStatus Observer::member_status() const {
  const group::ObserverCoreStatus status = core_->status(monotonic_now());
  MemberStatus member_status = status_as(Role::kObserver);
  member_status.id = cluster::number(status.session);
  member_status.applied = status.index;
  member_status.behind = status.connected ? std::optional(status.behind_by()) : std::nullopt;
  member_status.has_leader = status.connected && status.behind_since == base::kNever;
  member_status.term = status.term;
  if (status.leader) member_status.leader = name_of(*map_, *status.leader);
  member_status.voter = status.voter;
  if (status.is_voter_set_back) {
    constexpr auto kKind = base::ErrorKind::kSetBack;
    member_status.problem = {kKind, status.voter + ": " + base::text_of(kKind)};
  } else if (!problem_.empty()) {
    member_status.problem = {.text = problem_};
  }
  member_status.voter_problems = voter_problems_;
  if (!member_status.has_leader)
    member_status.outdated = status.outdated.empty() ? refused_ : status.outdated;
  return member_status;
}

std::map<std::string, std::string> Observer::unreached_members() const {
  std::map<std::string, std::string> members;
  for (const auto& [id, why] : port_->problems()) members[name_of(*map_, id)] = why;
  for (const raft::MemberId id : port_->silent_members(monotonic_now())) {
    members[name_of(*map_, id)] = peer::kSilence;
  }
  return members;
}

void Observer::list_members(std::function<void(MemberTable)> answer) {
  std::vector<std::string> addresses;
  for (const auto& [id, member] : map_->members) {
    if (member.role == cluster::MemberRole::kVoter) addresses.push_back(member.address);
  }
  ask_for_table(std::move(addresses), std::move(answer));
}

}  // namespace quorate::member
