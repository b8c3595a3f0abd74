#include "proxy/member/voter.h"

#include <algorithm>
#include <utility>

#include "consensus/cluster/stop_reasons.h"
#include "consensus/group/observer_rights.h"
#include "consensus/raft/jumps.h"
#include "proxy/common/clock.h"
#include "proxy/common/log.h"
#include "proxy/member/join/join_answers.h"
#include "proxy/member/member_table.h"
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

/// Returns false if a newcomer's question is about another member than its sender.
bool is_about_sender(const Question& question, const peer::Hello& sender) {
  if (const auto* one = std::get_if<Register>(&question)) return one->name == sender.name;
  if (const auto* two = std::get_if<Admit>(&question)) return two->id == sender.member;
  return true;
}

/// Returns true if a recovered cluster has retired the id. Ids are never used again.
bool is_left_out(const cluster::ClusterMap& map, raft::MemberId member) {
  return map.generation > 1 && raft::number(member) != 0 &&
         raft::number(member) < map.next_member && !map.members.contains(member);
}

}  // namespace

// ---- Start.

Voter::Voter(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
             const config::ClusterSettings& settings, const peer::Keyring& keyring,
             std::vector<cluster::DefinePool> seeds, DataDir found, Upcalls upcalls)
    : ClusterMember(loop, settings, std::move(upcalls)),
      mailbox_(mailbox),
      seeds_(std::move(seeds)),
      own_address_(settings.own_address()->text()),
      waiting_(std::move(found)),
      directory_(*waiting_->directory),
      joiner_(settings_, *waiting_, joiner_upcalls()),
      names_(founders_by_name(settings)),
      addresses_(settings),
      setup_timer_(loop) {
  peer::Local local = local_of(settings, keyring);
  local.hello.address = own_address_;
  local.refusal = [this](const peer::Hello& remote) { return refusal_for(remote); };
  local.agreed_name = [this](raft::MemberId id) {
    return names_.agreed(id, *map_, configuration()).value_or("");
  };
  port_.emplace(loop, buffer, std::move(local), settings.tls, random_number(), port_upcalls());
}

std::optional<std::string> Voter::start(int descriptor) {
  if (const int status = port_->listen(descriptor); status != 0) {
    close();
    return std::string("cannot listen for members: ") + uv_strerror(status);
  }
  setup_timer_.repeat(std::chrono::milliseconds(1), kSetupInterval, [this] { tick(); });
  if (waiting_->identity) start_group(*waiting_->identity);
  return std::nullopt;
}

Joiner::Upcalls Voter::joiner_upcalls() {
  Joiner::Upcalls upcalls;
  upcalls.ask = [this](const std::string& address, const Question& question,
                       Joiner::OnAnswer done) {
    port_->ask(address, encode(question),
               [this, done = std::move(done)](const std::string& text, const std::string& problem) {
                 note_refusal(problem);
                 done(text, problem);
               });
  };
  upcalls.search_marks = upcalls_.search_marks;
  upcalls.found = [this](const FounderDisks& disks) {
    const storage::Status done = write_founder(*waiting_, settings_, disks);
    if (!done) return stop_member(disk_failure(done.error()));
    start_group(*waiting_->identity);
  };
  upcalls.on_registered = [this](const Identity& identity) {
    identity_ = identity;
    const storage::Status done = take_identity(directory_, identity);
    if (!done) return stop_member(disk_failure(done.error()));
    start_group(identity);
  };
  upcalls.warn = [this](const std::string& why) { warn_once(why); };
  return upcalls;
}

void Voter::start_group(Identity identity) {
  identity_ = identity;
  const raft::Durable durable = std::move(waiting_->durable);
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
  joiner_.on_started(identity_.id);
  names_.read(durable);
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
  PeerPort::Upcalls upcalls(upcalls_.peers);
  upcalls.on_member_message = [this](const peer::Hello& from, std::string_view bytes) {
    return !group_ || group_->on_message(from.member, from.program, bytes, monotonic_now());
  };
  upcalls.on_accepted = [this](const peer::Hello& from) {
    if (from.address.empty()) return;
    addresses_.on_hello(from.member, from.address);
    // The cluster may have grown beyond the founders.
    if (raft::number(from.member) != 0 && from.cluster_id != peer::ClusterId{})
      joiner_.on_caller(from.address);
  };
  upcalls.on_member_lost = [this](raft::MemberId member) {
    if (group_) group_->on_connection_lost(member, monotonic_now());
    if (upcalls_.peers.on_member_lost) upcalls_.peers.on_member_lost(member);
    again_ = true;
  };
  upcalls.on_undelivered = [this](raft::MemberId member) {
    if (group_) group_->on_connection_lost(member, monotonic_now());
  };
  // Raft follows any leader with a higher term, so an older generation's must not reach it.
  upcalls.is_left_out = [this](raft::MemberId member) {
    return group_ && is_left_out(group_->map(), member);
  };
  upcalls.on_left_out = [this] {
    if (group_ && !group_->status().removed) stop_member(base::error_of(base::ErrorKind::kLeftOut));
  };
  upcalls.on_member_failed = std::bind_front(&Voter::on_refused, this);
  upcalls.on_observer_connected = [this](group::ConnectionId connection,
                                         const cluster::Program& program) {
    if (!group_) return;
    group_->on_observer_connected(connection, program, monotonic_now());
    restrict_observer(connection);
  };
  upcalls.on_observer_message = [this](group::ConnectionId connection, std::string_view bytes) {
    // An observer may come before the cluster is founded. It then tries again.
    if (!group_) port_->close_observer(connection);
    return !group_ || group_->on_observer_message(connection, bytes, monotonic_now());
  };
  upcalls.on_observer_lost = [this](group::ConnectionId connection) {
    if (group_) group_->on_observer_lost(connection, monotonic_now());
    again_ = true;
  };
  upcalls.on_request = std::bind_front(&Voter::answer_question, this);
  upcalls.name_of = [this](raft::MemberId member) { return member_name(member); };
  upcalls.after = [this] { pump(); };
  return upcalls;
}

// ---- Events and outputs.

void Voter::request(group::Request request, Answer answer) {
  if (!runs()) {
    return answer(group::Refused{group::Refused::Reason::kNoLeader,
                                 stopped_.empty() ? "this member has not joined its cluster yet"
                                                  : "this member has stopped: " + stopped_});
  }
  group_->request(add_request(std::move(answer)), std::move(request), common::monotonic_now());
  pump();
}

void Voter::on_probe(const group::ProbeResult& result) {
  if (!runs()) return;
  group_->on_probe(result, common::monotonic_now());
  pump();
}

/// The group orders no probes from a learner.
bool Voter::orders_probes() const {
  return settings_.role == config::MemberRole::kVoter ||
         (group_ && group_->configuration().is_voter(identity_.id));
}

void Voter::on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) {
  if (!runs()) return;
  group_->on_traffic(backend, failures_in_a_row, common::monotonic_now());
  pump();
}

void Voter::set_health(const group::HealthSummary& health) {
  if (group_) group_->set_health(health);
  // The others must know of an upgrade before its connections close.
  if (health.readiness.is_upgrading) pump();
}

std::shared_ptr<const group::Connectivity> Voter::connectivity() const {
  const bool is_current =
      runs() && !group_->outdated() && group_->configuration().contains(identity_.id);
  return is_current ? group_->connectivity() : Membership::connectivity();
}

cluster::SessionId Voter::session() const {
  return runs() ? group_->session() : cluster::SessionId{};
}

Delivery Voter::forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) {
  if (!stopped_.empty() || (group_ && group_->outdated())) return Delivery::kNobody;
  return port_->outbox().forward_to_member(to, bytes, std::move(more));
}

// Callbacks may call pump() again. A nested call only causes another turn of the loop below.
void Voter::pump() {
  again_ = true;
  if (pumping_ || !runs()) return;
  if (group_->was_set_back()) return stop_member(base::error_of(base::ErrorKind::kSetBack));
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
    port_->review_peers("handshake", [this](const peer::Connection& one) {
      return refusal_for_release(one.remote());
    });
  }
  if (output.peers) {
    addresses_.on_peers(std::move(*output.peers));
    port_->set_members(addresses_.dialed());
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
    addresses_.on_map(*map_, *output.map);
    port_->expect_new_sessions(*map_, *output.map);
    if (std::exchange(map_, output.map)->members != output.map->members) port_->review_names();
    refused_.clear();
    if (!adopt_cluster()) return false;
    if (upcalls_.on_map) upcalls_.on_map(map_);
  }
  end_requests(output.ended);
  for (const group::ProbeOrder& order : output.probes) {
    if (upcalls_.on_probe_order) upcalls_.on_probe_order(order);
  }
  return stopped_.empty();
}

/// Returns false if the member had to stop. Stores the cluster's id before a handshake shows it.
bool Voter::adopt_cluster() {
  if (!map_->cluster || map_->cluster == identity_.cluster) return true;
  if (identity_.cluster) {
    stop_member({.text = "the data directory belongs to cluster " + hex(identity_.cluster) +
                         ", the group is " + hex(map_->cluster)});
    return false;
  }
  identity_.cluster = map_->cluster;
  if (const storage::Status done = write_identity(directory_, identity_); !done) {
    stop_member(disk_failure(done.error()));
    return false;
  }
  port_->local().hello.cluster_id = wire(identity_.cluster);
  return true;
}

void Voter::stop_member(const base::Error& why) {
  if (!stopped_.empty()) return;
  stopped_ = why.text;
  if (is_final_stop(why.kind)) {
    if (const storage::Status done = record_final_stop(directory_, why.kind); !done) {
      common::log_error(
          "cannot record the stop in data_dir; do not start this member with it again",
          {{"why", storage::to_string(done.error())}});
    }
  }
  common::log_error("member stopped; the pools are still served", {{"why", why.text}});
  joiner_.stop();
  port_->close();
  timer_.stop();
  setup_timer_.stop();
  for (auto& [id, answer] : std::exchange(requests_, {})) answer(group::Unknown{});
  if (upcalls_.on_stopped) upcalls_.on_stopped(why);
}

void Voter::close() {
  // Late calls, such as a worker's last report, must find a stopped member: the timers are gone.
  if (stopped_.empty()) stopped_ = "this proxy is shutting down";
  joiner_.stop();
  ClusterMember::close();
  if (disk_) disk_->stop();
  waiting_.reset();
  setup_timer_.close();
}

// ---- The setup timer.

void Voter::tick() {
  // This timer measures the delay, because each event starts the group's timer anew.
  const base::Instant now = common::monotonic_now();
  if (group_) group_->on_local_delay(now - tick_due_.value_or(now), now);
  tick_due_ = now + kSetupInterval;
  if (group_) watch_disk();
  if (stopped_.empty()) joiner_.on_tick(group_ && group_->configuration().contains(identity_.id));
  if (runs()) propose_setup();
  if (runs()) find_moved_members();
}

void Voter::watch_disk() {
  if (std::string bytes = group_->stored_indexes();
      bytes != stored_indexes_ && common::monotonic_now() >= next_save_) {
    stored_indexes_ = bytes;
    disk_->write_stored_indexes(std::move(bytes));
    next_save_ = common::monotonic_now() + std::chrono::milliseconds(500);
  }
  disk_stall_.on_tick(group_->status().raft);
  if (disk_stall_.has_failed()) stop_member(base::error_of(base::ErrorKind::kDiskIsStalled));
}

void Voter::propose_setup() {
  if (!group_->leader() || group_->outdated()) return;
  const bool leads = group_->leader() == identity_.id;
  if (!map_->cluster) {
    // The leader first tries all founders, because a founder may know an existing cluster.
    if (leads && port_->has_tried_all()) propose("cluster", cluster::FoundCluster{random_nonce()});
    return;
  }
  const auto own = map_->members.find(identity_.id);
  if (own != map_->members.end() &&
      (own->second.name != settings_.member || own->second.address != own_address_)) {
    propose("name", cluster::DescribeMember{identity_.id, settings_.member, own_address_});
  }
  // A member that has moved may not know where the leader is. The leader dials the stored address.
  std::vector<cluster::DescribeMember> moved;
  for (const auto& [id, member] : map_->members) {
    const peer::Hello* hello = port_->hello_of(id);
    if (hello != nullptr && hello->name == member.name && !hello->address.empty() &&
        hello->address != member.address) {
      moved.push_back({id, member.name, hello->address});
    }
  }
  for (const cluster::DescribeMember& one : moved) propose("address of " + one.name, one);
  for (const cluster::DefinePool& seed : seeds_) {
    // An incident tells of a pool that waits for the cluster version.
    if (cluster::version_needed_by(seed) > map_->cluster_version) continue;
    if (map_->find_pool(seed.spec.name) == nullptr) propose("pool " + seed.spec.name, seed);
  }
}

void Voter::propose(const std::string& what, const cluster::Change& change) {
  if (!proposing_.insert(what).second) return;
  request(change, [this, what](const group::Outcome& outcome) {
    proposing_.erase(what);
    const auto* refused = std::get_if<group::Refused>(&outcome);
    if (refused == nullptr || refused->reason != group::Refused::Reason::kInvalid) return;
    // Each voter proposes the pools of its file, and only one can be the first.
    if (refused->text != what + " already exists") warn_once(what + ": " + refused->text);
  });
}

void Voter::warn_once(const std::string& why) {
  if (std::exchange(last_warning_, why) != why)
    common::log_warn("cluster request failed", {{"why", why}});
}

void Voter::find_moved_members() {
  const auto unreached = port_->problems();
  if (unreached.empty()) return;
  addresses_.on_unreached(unreached, *map_);
  port_->set_members(addresses_.dialed());
  if (group_->leader() || !identity_.cluster) return;
  for (const std::string& address : addresses_.take_search(unreached, common::monotonic_now())) {
    port_->ask(address, encode(Question(ListMembers{})), [](const auto&, const auto&) {});
  }
}

// ---- Peers.

void Voter::restrict_observer(group::ConnectionId connection) {
  const peer::Authenticator* proofs = port_->authenticator_of(group::number(connection));
  if (proofs == nullptr || proofs->credential() == nullptr) return;
  const peer::Hello* certified = port_->certified_hello(group::number(connection));
  group_->restrict_observer(connection, {.credential = proofs->credential(),
                                         .name = certified != nullptr ? certified->name : "",
                                         .credentials = port_->local().keyring.credentials.size()});
}

void Voter::renew_keyring(const peer::Keyring& keyring) {
  if (!runs()) return port_->renew_keyring(keyring);
  std::set<std::string, std::less<>> removed;
  for (const auto& credential : port_->local().keyring.credentials)
    removed.insert(credential->name);
  for (const auto& credential : keyring.credentials) removed.erase(credential->name);
  // A pool that a credential has lost must no longer wait for its sessions.
  const auto names_lost_pool = [&](const cluster::Session& session) {
    return std::ranges::any_of(keyring.credentials, [&](const auto& credential) {
      const auto is_own = [&](const auto& keys) { return credential->has_pool(*map_, keys.pool); };
      return credential->name == cluster::credential_of(session) &&
             !std::ranges::all_of(session.keys, is_own);
    });
  };
  const std::vector<group::ObserverStatus> observers = group_->observers();
  port_->renew_keyring(keyring);
  if (!runs()) return;
  // A session whose end is not committed still expires. An observer that another voter accepts
  // opens a new one.
  std::set<cluster::SessionId> ended;
  for (const group::ObserverStatus& observer : observers) {
    if (port_->authenticator_of(group::number(observer.connection)) == nullptr)
      ended.insert(observer.session);
    restrict_observer(observer.connection);
  }
  for (const auto& [id, session] : map_->sessions) {
    if (!ended.contains(id) && !removed.contains(cluster::credential_of(session)) &&
        !names_lost_pool(session)) {
      continue;
    }
    group_->request(add_request([](const group::Outcome&) {}),
                    cluster::EndSession{id, cluster::SessionEnd::kExpired},
                    common::monotonic_now());
  }
  pump();
}

const char* Voter::refusal_for_forward(uint64_t reply_to, const std::string& pool) {
  const peer::Authenticator* proofs = port_->authenticator_of(reply_to);
  if (proofs == nullptr) return "the connection is gone";
  if (proofs->credential() == nullptr) return nullptr;
  // An observer of release 0.3.0 cannot prove a key.
  const bool needs_key =
      map_->cluster_version >= 4 && port_->local().keyring.mac_keys.contains(pool);
  const char* why = nullptr;
  if (!proofs->credential()->has_pool(pool)) {
    why = "the credential of this observer does not have this pool";
  } else if (needs_key && !proofs->has_proved_mac_key(pool)) {
    why = "this observer does not have the mac_key of this pool";
  }
  if (why != nullptr) port_->note_refused_forward(reply_to, pool);
  return why;
}

std::optional<std::string> Voter::refusal_for_release(const peer::Hello& remote) const {
  const auto why = group_ ? group_->refusal_for(remote.member, remote.program) : std::nullopt;
  if (why) return remote.name + ": " + *why;
  return std::nullopt;
}

std::optional<std::string> Voter::refusal_for(const peer::Hello& remote) const {
  if (auto why = refusal_for_release(remote)) return why;
  if (raft::number(remote.member) == 0 || remote.cluster_id != peer::ClusterId{})
    return std::nullopt;
  const auto name = names_.announced(remote.member, *map_);
  if (!name) return std::nullopt;
  return base::text_of(
      base::ErrorKind::kLostItsDisk,
      {*name, "remove it from the cluster (quorate member remove), then let it join"});
}

/// Notes why a member has refused this proxy. Stops a founder that has taken an old id after
/// the loss of its disk.
void Voter::on_refused(raft::MemberId by, const std::string& why) {
  note_refusal(why);
  if (!stopped_.empty() || identity_.cluster || !base::tells_of(why, base::ErrorKind::kLostItsDisk))
    return;
  stop_member(
      {.text = "member " + member_name(by) + ": " + why +
               ". This proxy will not create a new cluster: empty its data_dir, and restart it"});
}

void Voter::answer_question(uint64_t link, const std::string& text,
                            std::function<void(std::string)> answer) {
  const auto question = decode_question(text);
  if (!question) return answer(encode_error(question.error()));
  if (port_->is_restricted(link) && !std::holds_alternative<ListMembers>(question.value())) {
    port_->note_refused_order(link);
    return answer(encode_error(group::kObserverRefusal));
  }
  const peer::Hello* sender = port_->certified_hello(link);
  if (sender != nullptr && !is_about_sender(question.value(), *sender)) {
    return answer(encode_error(sender->name + " may not join in the name of another member"));
  }
  if (std::holds_alternative<AskFounder>(question.value()))
    return answer(encode_founder(joiner_.founder()));
  if (!group_) return answer(encode_error("this member has not joined its cluster yet"));
  if (const auto* server = std::get_if<NewServer>(&question.value())) {
    return answer(encode_refusal(upcalls_.refusal_for_login(*server)));
  }
  if (const auto* reload = std::get_if<MemberReload>(&question.value());
      reload && upcalls_.reload) {
    if (reload->file_hash == 0) return answer(encode_error("the reload names no file"));
    return upcalls_.reload(*reload, [answer, open = std::weak_ptr(until_close_)](std::string json) {
      if (!open.expired()) answer(std::move(json));
    });
  }
  JoinAnswer next;
  if (const auto* one = std::get_if<Register>(&question.value())) {
    if (!map_->cluster || !group_->leader())
      return answer(encode_error("the cluster has no leader"));
    const auto is_connected = [this](raft::MemberId id) {
      return id == identity_.id || port_->hello_of(id) != nullptr;
    };
    next = answer_register(*one, *map_, is_connected, own_program(settings_).release);
  } else if (const auto* two = std::get_if<Admit>(&question.value())) {
    next = answer_admit(*two, *map_, group_->configuration());
  } else if (group_->status().leads) {
    next = encode_table(table_of(*group_, identity_.id, *map_, common::monotonic_now()));
  } else {
    next = encode_error("this member is not the leader");
  }
  const auto* first = std::get_if<JoinRequest>(&next);
  if (first == nullptr) return answer(std::get<std::string>(next));
  request(first->request, [answer, text_for = first->answer](const group::Outcome& outcome) {
    answer(text_for(outcome));
  });
}

// ---- Status.

std::string Voter::member_name(raft::MemberId id) const {
  const peer::Hello* hello = id == identity_.id ? &port_->local().hello : port_->hello_of(id);
  return names_.shown(id, *map_, configuration(), hello != nullptr ? &hello->name : nullptr);
}

std::map<std::string, std::string> Voter::unreached_members() const {
  std::map<std::string, std::string> members;
  for (const auto& [id, why] : port_->problems()) members[member_name(id)] = why;
  return members;
}

MemberStatus Voter::member_status() const {
  MemberStatus member_status = status_as(Role::kVoter);
  member_status.id = raft::number(identity_.id);
  member_status.stopped = stopped_;
  member_status.is_disk_stalled = stopped_.empty() && disk_stall_.is_stalled();
  member_status.applied = map_->index;
  member_status.outdated = refused_;
  if (!group_) {
    member_status.role = Role::kJoining;
    member_status.problem = joiner_.problem();
    return member_status;
  }
  const group::GroupStatus status = group_->status();
  if (!group_->configuration().is_voter(identity_.id)) {
    const bool learner = group_->configuration().contains(identity_.id);
    member_status.role =
        learner ? Role::kLearner : (status.removed ? Role::kRemoved : Role::kJoining);
  }
  member_status.term = status.raft.term;
  member_status.applied = group_->map().index;
  member_status.behind = status.raft.commit - std::min(status.raft.commit, member_status.applied);
  // The leader of a superseded map only keeps the log, and does none of the work at the servers.
  member_status.leads = status.leads && !map_->is_superseded();
  member_status.has_observer_without_session = status.has_observer_without_session;
  member_status.observers_left_without_session = status.observers_left_without_session;
  member_status.has_leader = stopped_.empty() && status.raft.leader && !group_->outdated();
  member_status.outdated = member_status.has_leader ? "" : group_->outdated().value_or(refused_);
  member_status.version_waits_for = group_->version_waits_for();
  if (status.raft.leader) member_status.leader = member_name(*status.raft.leader);
  return member_status;
}

void Voter::list_members(std::function<void(MemberTable)> answer) {
  if (!runs() || !group_->leader()) return answer({});
  if (group_->status().leads)
    return answer(table_of(*group_, identity_.id, *map_, common::monotonic_now()));
  const auto leader = addresses_.dialed().find(*group_->leader());
  if (leader == addresses_.dialed().end()) return answer({});
  ask_for_table({leader->second}, std::move(answer));
}

std::optional<raft::MemberId> Voter::transfer_target() const {
  if (!runs()) return std::nullopt;
  const base::Instant now = common::monotonic_now();
  std::optional<raft::PeerStatus> best;
  for (const raft::PeerStatus& peer : group_->status().raft.peers) {
    const bool is_fit = group_->configuration().is_voter(peer.id) &&
                        now - peer.last_contact < settings_.election_timeout;
    if (is_fit && (!best || peer.match > best->match)) best = peer;
  }
  return best ? std::optional(best->id) : std::nullopt;
}

bool Voter::has_told_observers(raft::Index index) const {
  return !group_ || std::ranges::all_of(group_->observers(), [index](const auto& one) {
    return one.confirmed >= index;
  });
}

}  // namespace quorate::member
