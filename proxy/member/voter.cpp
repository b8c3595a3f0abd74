#include "proxy/member/voter.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/stop_reasons.h"
#include "consensus/raft/jumps.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/own_program.h"
#include "proxy/member/peers/named_members.h"
#include "proxy/member/random.h"

namespace quorate::member {

namespace {

constexpr std::chrono::milliseconds kSetupInterval{100};

group::Options options_of(const config::ClusterSettings& settings) {
  group::Options options;
  options.raft.heartbeat_interval = settings.heartbeat_interval;
  options.raft.election_timeout = settings.election_timeout;
  options.raft.resend_timeout = std::max(options.raft.resend_timeout, settings.election_timeout);
  // A pause that must not depose a leader must not end a session either.
  options.session_timeout = std::max(options.session_timeout, 2 * settings.election_timeout);
  return options;
}

}  // namespace

// ---- Start.

Voter::Voter(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
             const config::ClusterSettings& settings, std::vector<cluster::DefinePool> seeds,
             Upcalls upcalls)
    : mailbox_(mailbox),
      settings_(settings),
      seeds_(std::move(seeds)),
      upcalls_(std::move(upcalls)),
      own_address_(settings.own_address()->text()),
      map_(std::make_shared<const cluster::ClusterMap>()),
      timer_(loop),
      setup_timer_(loop) {
  peer::Local local;
  local.hello.cluster = settings.name;
  local.hello.name = settings.member;
  local.hello.address = own_address_;
  local.hello.program = own_program(settings);
  local.secret = settings.secret;
  local.observer_secret = settings.observer_secret;
  if (!local.observer_secret.empty()) local.private_key = peer::voters_private_key(local.secret);
  local.refusal = [this](const peer::Hello& remote) { return refusal_for(remote); };
  local.agreed_name = [this](raft::MemberId id) { return agreed_name(id); };
  port_.emplace(loop, buffer, std::move(local), settings.tls, random_number(), port_upcalls());
}

Voter::~Voter() { ASSERT(timer_.is_closed()); }

base::Result<std::unique_ptr<Voter>, std::string> Voter::open(
    uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
    const config::ClusterSettings& settings, std::vector<cluster::DefinePool> seeds, DataDir found,
    int descriptor, Upcalls upcalls) {
  std::unique_ptr<Voter> voter(
      new Voter(loop, buffer, mailbox, settings, std::move(seeds), std::move(upcalls)));
  if (const int status = voter->port_->listen(descriptor); status != 0) {
    voter->close();
    return base::Failure{std::string("cannot listen for members: ") + uv_strerror(status)};
  }
  voter->begin(std::move(found));
  return voter;
}

void Voter::begin(DataDir found) {
  directory_ = found.directory.get();
  founder_ = {.name = settings_.member, .founded_with = found.founded_with, .disk = found.disk};
  for (const config::Address& one : settings_.join) join_through_.push_back(one.text());
  setup_timer_.repeat(std::chrono::milliseconds(1), kSetupInterval, [this] {
    measure_delay();
    watch_disk();
    tick();
  });
  if (found.identity) {
    identity_ = *found.identity;
    const raft::Durable durable = std::move(found.durable);
    waiting_ = std::move(found);
    return start_group(durable);
  }
  waiting_ = std::move(found);
  if (settings_.bootstrap.empty()) return;
  std::map<std::string, std::string> others;
  for (const config::BootstrapMember& one : settings_.bootstrap) {
    if (one.name != settings_.member) others[one.address.text()] = one.name;
  }
  founding_.emplace(std::move(others));
  search_marks();
}

void Voter::start_group(const raft::Durable& durable) {
  disk_.emplace(
      std::move(waiting_->directory), std::move(waiting_->storage), mailbox_,
      DiskThread::Upcalls{.on_persisted =
                              [this](uint64_t sequence) {
                                if (!stopped_.empty()) return;
                                group_->on_persisted(sequence, common::monotonic_now());
                                pump();
                              },
                          .on_failed = [this](const base::Error& why) { stop_member(why); }});
  cluster::Nonce nonce = random_nonce();
  if (waiting_->starts <= cluster::kMaxStarts) nonce.high = cluster::kStartsTag + waiting_->starts;
  stored_indexes_ = std::move(waiting_->stored_indexes);
  waiting_.reset();
  founding_.reset();
  founder_.has_log = true;
  named_ = named_in(durable);
  if (durable.hard_state.term > raft::kMaxCatchUp) {
    common::log_error(
        "the term on this disk is absurd",
        {{"term", durable.hard_state.term},
         {"hint",
          "if the other members have a leader, replace this member; if not, stop all "
          "members and run quorate member recover on the member with the longest log"}});
  }
  port_->local().hello.member = identity_.id;
  port_->local().hello.cluster_id = wire(identity_.cluster);
  const group::ProcessInfo self{.name = settings_.member,
                                .address = own_address_,
                                .nonce = nonce,
                                .wants_session = true,
                                .coordinator = settings_.role == config::MemberRole::kVoter,
                                .program = own_program(settings_),
                                .zone = settings_.zone};
  group_.emplace(identity_.id, self, options_of(settings_), durable, random_number(),
                 common::monotonic_now());
  group_->restore_stored_indexes(stored_indexes_);
  common::log_info("member started", {{"member", settings_.member},
                                      {"id", raft::number(identity_.id)},
                                      {"cluster", settings_.name},
                                      {"listen", own_address_}});
  pump();
}

PeerPort::Upcalls Voter::port_upcalls() {
  using common::monotonic_now;
  PeerPort::Upcalls upcalls;
  upcalls.on_member_message = [this](const peer::Hello& from, std::string_view bytes) {
    return !group_ || group_->on_message(from.member, from.program, bytes, monotonic_now());
  };
  upcalls.on_accepted = [this](const peer::Hello& from) {
    if (dialed_.contains(from.member) && !from.address.empty()) heard_[from.member] = from.address;
    // The cluster may have grown beyond the founders.
    if (founding_ && raft::number(from.member) != 0 && from.cluster_id != peer::ClusterId{} &&
        !from.address.empty()) {
      founding_->on_caller(from.address);
    }
  };
  upcalls.on_member_lost = [this](raft::MemberId member) {
    if (group_) group_->on_connection_lost(member, monotonic_now());
    if (upcalls_.on_member_lost) upcalls_.on_member_lost(member);
    again_ = true;
  };
  upcalls.on_undelivered = [this](raft::MemberId member) {
    if (group_) group_->on_connection_lost(member, monotonic_now());
  };
  upcalls.on_member_failed = [this](raft::MemberId member, const std::string& why) {
    on_refused(member, why);
  };
  upcalls.on_forward = [this](uint64_t reply_to, std::string_view bytes, Pieces more) {
    return !upcalls_.on_forward || upcalls_.on_forward(reply_to, bytes, std::move(more));
  };
  upcalls.on_forward_reply = [this](raft::MemberId from, std::string_view bytes, Pieces more) {
    return !upcalls_.on_forward_reply || upcalls_.on_forward_reply(from, bytes, std::move(more));
  };
  upcalls.after_forwards = [this] {
    if (upcalls_.after_forwards) upcalls_.after_forwards();
  };
  upcalls.on_observer_connected = [this](group::ConnectionId connection,
                                         const cluster::Program& program) {
    if (!group_) return;
    group_->on_observer_connected(connection, program, monotonic_now());
    if (!port_->is_restricted(group::number(connection))) return;
    const peer::Hello* proved = port_->certified_hello(group::number(connection));
    group_->restrict_observer(connection, proved != nullptr ? proved->name : "");
  };
  upcalls.on_observer_message = [this](group::ConnectionId connection, std::string_view bytes) {
    return group_ && group_->on_observer_message(connection, bytes, monotonic_now());
  };
  upcalls.on_observer_lost = [this](group::ConnectionId connection) {
    if (group_) group_->on_observer_lost(connection, monotonic_now());
    again_ = true;
  };
  upcalls.on_request = [this](uint64_t link, const std::string& text,
                              std::function<void(std::string)> answer) {
    answer_question(link, text, std::move(answer));
  };
  upcalls.name_of = [this](raft::MemberId member) { return member_name(member); };
  upcalls.after = [this] { pump(); };
  upcalls.on_drill_message = upcalls_.on_drill_message;
  upcalls.on_drill_link = upcalls_.on_drill_link;
  upcalls.on_stats = upcalls_.on_stats;
  upcalls.clock_sync = upcalls_.clock_sync;
  upcalls.max_memory = upcalls_.max_memory;
  upcalls.on_received = upcalls_.on_received;
  return upcalls;
}

// ---- Events and outputs.

void Voter::request(group::Request request, Answer answer) {
  if (!group_ || !stopped_.empty()) {
    return answer(group::Refused{group::Refused::Reason::kNoLeader,
                                 stopped_.empty() ? "this member has not joined its cluster yet"
                                                  : "this member has stopped: " + stopped_});
  }
  const group::RequestId id{++last_request_};
  requests_[id] = std::move(answer);
  group_->request(id, std::move(request), common::monotonic_now());
  pump();
}

void Voter::on_probe(const group::ProbeResult& result) {
  if (!group_ || !stopped_.empty()) return;
  group_->on_probe(result, common::monotonic_now());
  pump();
}

/// The group orders no probes from a learner.
bool Voter::orders_probes() const {
  return settings_.role == config::MemberRole::kVoter ||
         (group_ && group_->configuration().is_voter(identity_.id));
}

void Voter::on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) {
  if (!group_ || !stopped_.empty()) return;
  group_->on_traffic(backend, failures_in_a_row, common::monotonic_now());
  pump();
}

void Voter::set_health(const group::HealthSummary& health) {
  if (group_) group_->set_health(health);
  // The others must know of an upgrade before its connections close.
  if (health.readiness.is_upgrading) pump();
}

std::shared_ptr<const group::Connectivity> Voter::connectivity() const {
  const bool is_current = group_ && stopped_.empty() && !group_->outdated() &&
                          group_->configuration().contains(identity_.id);
  return is_current ? group_->connectivity() : Membership::connectivity();
}

cluster::SessionId Voter::session() const {
  return group_ && stopped_.empty() ? group_->session() : cluster::SessionId{};
}

Delivery Voter::forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) {
  if (!stopped_.empty() || (group_ && group_->outdated())) return Delivery::kNobody;
  return port_->outbox().forward_to_member(to, bytes, std::move(more));
}

bool Voter::reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) {
  return stopped_.empty() && port_->outbox().reply_forward(reply_to, bytes, std::move(more));
}

bool Voter::takes_replies(uint64_t reply_to) const {
  return !stopped_.empty() || port_->outbox().takes_replies(reply_to);
}

void Voter::flush_forwards() {
  if (stopped_.empty()) port_->flush();
}

// Callbacks may call pump() again. A nested call only causes another turn of the loop below.
void Voter::pump() {
  again_ = true;
  if (pumping_ || !group_ || !stopped_.empty()) return;
  if (group_->was_set_back()) {
    if (const storage::Status done = mark_as_set_back(*directory_); !done) {
      common::log_error("cannot mark data_dir as set back; do not start this member with it again",
                        {{"why", storage::to_string(done.error())}});
    }
    return stop_member(base::error_of(base::ErrorKind::kSetBack));
  }
  pumping_ = true;
  while (std::exchange(again_, false) && stopped_.empty()) {
    group::Output output = group_->take_output();
    if (!carry_out(output)) break;
    again_ = again_ || output.more;
  }
  pumping_ = false;
  if (!stopped_.empty()) return;
  port_->flush();
  // flush() may have closed a connection, which can produce more output.
  if (again_) return pump();
  // A timer of 0 ms that is started from a timer would keep libuv from reading its sockets.
  constexpr base::Duration kShortestWait = std::chrono::milliseconds(1);
  // A timer that is about to fire stays, or a stream of events would postpone it for ever.
  if (timer_.is_active() && timer_.due_in() <= kShortestWait) return;
  timer_.start_at(std::max(group_->next_deadline(), common::monotonic_now() + kShortestWait),
                  [this] {
                    group_->on_time(common::monotonic_now());
                    pump();
                  });
}

bool Voter::carry_out(group::Output& output) {
  if (output.fatal) {
    stop_member({.text = *output.fatal});
    return false;
  }
  if (output.persist) disk_->write(std::move(*output.persist));
  // A peer that is too old must be gone before the messages with the raise are sent.
  if (output.map != nullptr && output.map->cluster_version > map_->cluster_version) {
    port_->review_peers([this](const peer::Hello& remote) { return refusal_for_release(remote); });
  }
  if (output.peers) {
    // The Raft configuration keeps a member's first address for good.
    for (auto& [id, address] : *output.peers) {
      if (dialed_.contains(id)) address = dialed_.at(id);
    }
    dialed_ = std::move(*output.peers);
    std::erase_if(heard_, [this](const auto& one) { return !dialed_.contains(one.first); });
    port_->set_members(dialed_);
  }
  for (const group::MemberEnvelope& one : output.to_members) {
    port_->outbox().send_to_member(one.to, *one.bytes);
  }
  for (const group::ObserverEnvelope& one : output.to_observers) {
    port_->outbox().send_to_observer(one.to, *one.bytes);
  }
  for (const group::ConnectionId connection : output.refused_orders) {
    port_->note_refused_order(group::number(connection));
  }
  for (const group::ConnectionId connection : output.close) port_->close_observer(connection);
  if (upcalls_.on_events && !output.events.empty()) upcalls_.on_events(output.events);
  if (output.map != nullptr) {
    for (const auto& [id, member] : output.map->members) {
      const auto before = map_->members.find(id);
      if (before != map_->members.end() && before->second.address != member.address)
        heard_.erase(id);
    }
    port_->expect_new_sessions(*map_, *output.map);
    if (std::exchange(map_, output.map)->members != output.map->members) port_->review_names();
    refused_.clear();
    if (!adopt_cluster()) return false;
    if (upcalls_.on_map) upcalls_.on_map(map_);
  }
  for (const group::RequestEnd& end : output.ended) {
    auto node = requests_.extract(end.id);
    if (!node.empty()) node.mapped()(end.outcome);
  }
  for (const group::ProbeOrder& order : output.probes) {
    if (upcalls_.on_probe_order) upcalls_.on_probe_order(order);
  }
  return stopped_.empty();
}

/// Uses the setup timer, because each event starts the group's timer anew.
void Voter::measure_delay() {
  const base::Instant now = common::monotonic_now();
  if (group_) group_->on_local_delay(now - tick_due_.value_or(now), now);
  tick_due_ = now + kSetupInterval;
}

void Voter::watch_disk() {
  if (!group_) return;
  if (std::string bytes = group_->stored_indexes();
      bytes != stored_indexes_ && common::monotonic_now() >= next_save_) {
    stored_indexes_ = bytes;
    disk_->write_stored_indexes(std::move(bytes));
    next_save_ = common::monotonic_now() + std::chrono::milliseconds(500);
  }
  disk_stall_.on_tick(group_->status().raft);
  if (disk_stall_.has_failed()) stop_member(base::error_of(base::ErrorKind::kDiskIsStalled));
}

void Voter::stop_member(const base::Error& why) {
  if (!stopped_.empty()) return;
  stopped_ = why.text;
  common::log_error("member stopped; the pools are still served", {{"why", why.text}});
  port_->close();
  timer_.stop();
  setup_timer_.stop();
  for (auto& [id, answer] : std::exchange(requests_, {})) answer(group::Unknown{});
  if (upcalls_.on_stopped) upcalls_.on_stopped(why);
}

void Voter::close() {
  // Late calls, such as a worker's last report, must find a stopped member: the timers are gone.
  if (stopped_.empty()) stopped_ = "this proxy is shutting down";
  *is_closed_ = true;
  requests_.clear();
  upcalls_ = {};
  port_->close();
  if (disk_) disk_->stop();
  waiting_.reset();
  timer_.close();
  setup_timer_.close();
}

}  // namespace quorate::member
