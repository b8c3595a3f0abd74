#include "proxy/member/local_member.h"

#include <chrono>
#include <tuple>
#include <utility>

#include "consensus/storage/posix_directory.h"
#include "proxy/common/log.h"
#include "proxy/member/observer.h"
#include "proxy/member/own_program.h"
#include "proxy/member/peers/peer_port.h"
#include "proxy/member/random.h"
#include "proxy/member/voter.h"

namespace quorate::member {

namespace {

constexpr int kLinkBits = 48;
constexpr base::Duration kLongestReopening = std::chrono::seconds(5);

/// The group refuses a session to an observer with a member's name.
config::ClusterSettings as_observer(config::ClusterSettings settings) {
  settings.join.push_back(*settings.own_address());
  for (const config::BootstrapMember& founder : settings.bootstrap)
    settings.join.push_back(founder.address);
  settings.role = config::MemberRole::kObserver;
  settings.session = false;
  settings.observer_secret.clear();
  return settings;
}

/// Returns nullopt if the directory is locked. A failure is for stopped().
std::optional<base::Result<DataDir, base::Error>> read_if_writable(
    const config::ClusterSettings& settings, bool is_member) {
  auto opened = storage::open_directory(settings.data_dir);
  if (!opened && opened.error().kind == storage::ErrorKind::kLocked) return std::nullopt;
  if (!opened) return base::Failure{disk_failure(opened.error())};
  storage::Directory& directory = *opened.value();
  if (is_marked_as_set_back(directory))
    return base::Failure{base::error_of(base::ErrorKind::kSetBack)};
  // The disk may only be unmounted for its repair, so no new log may begin here.
  if (const auto identity = read_identity(directory); is_member && identity && !identity.value()) {
    return base::Failure{base::error_of(base::ErrorKind::kDataDirIsEmpty)};
  }
  if (const auto error = try_disk(directory)) return base::Failure{disk_failure(*error)};
  auto found = read_data_dir(std::move(opened).value(), settings);
  if (!found)
    return base::Failure{base::error_of(base::ErrorKind::kDiskFailed, {": " + found.error()})};
  return std::move(found).value();
}

bool is_of_disk(base::ErrorKind kind) {
  using enum base::ErrorKind;
  return kind == kDiskFailed || kind == kDiskIsFull || kind == kDiskIsStalled ||
         kind == kDataDirIsEmpty;
}

/// The refusal comes before the proof of the secret, so it names no file.
std::string refusal_of_stopped(base::ErrorKind kind) {
  using enum base::ErrorKind;
  if (kind == kDiskIsStalled || kind == kSetBack) return base::text_of(kind);
  if (kind == kDiskIsFull) return base::text_of(kDiskIsFull, {""});
  return is_of_disk(kind) ? base::text_of(kDiskFailed, {""}) : base::text_of(kStopped);
}

}  // namespace

LocalMember::LocalMember(uv_loop_t* loop, io::ReadBuffer& buffer, common::Mailbox& mailbox,
                         config::ClusterSettings settings, std::function<int()> peer_socket,
                         Upcalls upcalls)
    : loop_(loop),
      buffer_(buffer),
      mailbox_(mailbox),
      settings_(std::move(settings)),
      peer_socket_(std::move(peer_socket)),
      upcalls_(std::move(upcalls)),
      map_(std::make_shared<const cluster::ClusterMap>()) {}

LocalMember::~LocalMember() = default;

// ---- The two parts.

std::optional<std::string> LocalMember::start(bool succeeds) {
  if (!succeeds) {
    const auto opened = open_log();
    if (opened) return std::nullopt;
    if (const auto directory = storage::open_directory(settings_.data_dir);
        directory && !stopped_) {
      if (const auto error = try_disk(*directory.value())) stopped_ = disk_failure(*error);
    }
    if (!stopped_) return opened.error();
    common::log_error("member stopped; the pools are still served", {{"why", stopped_->text}});
    subscribe();
    refuse_peers();
    return std::nullopt;
  }
  // With another directory, two processes would vote as this member.
  const auto directory = storage::open_directory(settings_.data_dir);
  if (directory || directory.error().kind != storage::ErrorKind::kLocked) {
    return settings_.data_dir + " is not the old process's data_dir; a change needs a restart";
  }
  subscribe();
  return std::nullopt;
}

base::Result<bool, std::string> LocalMember::open_log() {
  auto directory = storage::open_directory(settings_.data_dir);
  if (!directory) {
    if (directory.error().kind == storage::ErrorKind::kLocked && observer_.runs()) return false;
    return base::Failure{storage::to_string(directory.error())};
  }
  if (is_marked_as_set_back(*directory.value()))
    stopped_ = base::error_of(base::ErrorKind::kSetBack);
  if (is_set_back()) return base::Failure{stopped_->text};
  auto found = read_data_dir(std::move(directory).value(), settings_);
  if (!found) return base::Failure{found.error()};
  return start_voter(std::move(found).value());
}

base::Result<bool, std::string> LocalMember::reopen_log(base::Instant now) {
  reopening_since_ = reopening_since_.value_or(now);
  if (reopened_.valid() &&
      reopened_.wait_for(std::chrono::seconds(0)) == std::future_status::ready) {
    if (auto found = reopened_.get()) {
      reopening_since_.reset();
      if (found->ok()) return start_voter(std::move(*found).value());
      stopped_ = found->error();
      return base::Failure{stopped_->text};
    }
  }
  // A write that does not end also keeps the lock of an earlier Voter, or of a killed process.
  if (now - *reopening_since_ >= kLongestReopening)
    stopped_ = base::error_of(base::ErrorKind::kDiskIsStalled);
  if (!reopened_.valid()) {
    const cluster::Member* self = map_->find_member(settings_.member);
    const bool is_member = self != nullptr && self->role != cluster::MemberRole::kObserver;
    reopened_ = std::async(std::launch::async, read_if_writable, settings_, is_member);
  }
  return false;
}

base::Result<bool, std::string> LocalMember::start_voter(DataDir found) {
  if (refusing_port_) refusing_port_->close();
  must_demote_ = false;
  if (voter_.membership != nullptr) stalled_voters_.push_back(std::move(voter_.membership));
  std::erase_if(stalled_voters_,
                [](const auto& one) { return !static_cast<const Voter&>(*one).is_writing(); });
  voter_ = {};
  ++voters_started_;
  received_forwards_ = 0;
  has_caught_up_ = !observer_.runs();
  auto voter = Voter::open(loop_, buffer_, mailbox_, settings_, seeds_, std::move(found),
                           peer_socket_(), upcalls_for(voter_));
  if (!voter) return base::Failure{voter.error()};
  voter_.membership = std::move(voter).value();
  if (faults_) voter_.membership->inject(faults_);
  return true;
}

void LocalMember::close_log() {
  forwards_as_observer_ = false;
  end(voter_);
}

void LocalMember::demote() {
  subscribe();
  refuse_peers();
  close_log();
  // No reply to the Voter's forwards can arrive any more.
  const auto map = map_;
  for (const auto& [id, member] : map->members) upcalls_.on_member_lost(id);
}

void LocalMember::refuse_peers() {
  std::optional<std::string> reason = refusal_of_stopped(stopped_.value_or(base::Error()).kind);
  peer::Local local;
  local.hello.cluster = settings_.name;
  local.hello.name = settings_.member;
  local.hello.program = own_program(settings_);
  local.secret = settings_.secret;
  local.refusal = [reason](const peer::Hello&) { return reason; };
  refusing_port_ = std::make_unique<PeerPort>(loop_, buffer_, std::move(local), settings_.tls,
                                              random_number(), PeerPort::Upcalls{});
  if (refusing_port_->listen(peer_socket_()) != 0) refusing_port_->close();
}

std::optional<std::string> LocalMember::voter_problem() const {
  std::string why = voter_.membership->member_status().stopped;
  if (why.empty()) return std::nullopt;
  return why;
}

bool LocalMember::is_set_back() const {
  return stopped_ && stopped_->kind == base::ErrorKind::kSetBack;
}

void LocalMember::subscribe() {
  if (observer_.runs()) return;
  observer_ = {};
  observer_.membership =
      std::make_unique<Observer>(loop_, buffer_, as_observer(settings_), upcalls_for(observer_));
  if (faults_) observer_.membership->inject(faults_);
}

void LocalMember::unsubscribe() {
  has_caught_up_ = true;
  forwards_as_observer_ = false;
  end(observer_);
}

void LocalMember::end(Part& part) {
  if (!part.runs()) return;
  part.is_closed = true;
  part.membership->close();
  for (const auto& [number, give_up] : std::exchange(part.open, {})) give_up();
}

void LocalMember::close() {
  if ((stopped_ && stopped_->kind == base::ErrorKind::kDiskIsStalled) ||
      (voter_.runs() && voter().member_status().is_disk_stalled)) {
    common::log_warn("the exit waits for a stalled disk", {{"data_dir", settings_.data_dir}});
  }
  if (refusing_port_) refusing_port_->close();
  for (Part* part : {&voter_, &observer_}) {
    part->open.clear();
    end(*part);
  }
}

bool LocalMember::votes() const {
  return !observer_.runs() ? voter_.membership != nullptr : voter_.runs() && has_caught_up_;
}

const Voter& LocalMember::voter() const { return static_cast<const Voter&>(*voter_.membership); }

bool LocalMember::is_subscribed() const {
  return observer_.runs() && observer_.membership->member_status().has_leader;
}

std::optional<raft::MemberId> LocalMember::transfer_target() const {
  return voter_.runs() ? voter().transfer_target() : std::nullopt;
}

bool LocalMember::has_told_observers(raft::Index index) const {
  return !voter_.runs() || voter().has_told_observers(index);
}

Upcalls LocalMember::upcalls_for(Part& part) {
  Upcalls upcalls = upcalls_;
  upcalls.on_map = [this](std::shared_ptr<const cluster::ClusterMap> map) {
    on_map(std::move(map));
  };
  upcalls.on_stopped = [this](const base::Error& why) {
    must_demote_ = is_of_disk(why.kind) || why.kind == base::ErrorKind::kSetBack;
    if (must_demote_ || stopped_) stopped_ = why;
    if (!must_demote_) refuse_peers();
    upcalls_.on_stopped(why);
  };
  upcalls.on_events = [this, &part](const std::vector<group::Event>& events) {
    // Both parts apply the same changes, and a new Voter first repeats its whole log.
    if (!observer_.runs() || &part == &front()) upcalls_.on_events(events);
  };
  upcalls.on_stats = [this, &part](const StatsPeer& from, std::string_view bytes) {
    if (&part == &front() && upcalls_.on_stats) upcalls_.on_stats(from, bytes);
  };
  upcalls.on_forward = [this](uint64_t link, std::string_view bytes, Pieces more) {
    ++received_forwards_;
    return upcalls_.on_forward(uint64_t{voters_started_} << kLinkBits | link, bytes,
                               std::move(more));
  };
  upcalls.on_forward_reply = [this, &part](raft::MemberId from, std::string_view bytes,
                                           Pieces more) {
    --part.forwards;
    return upcalls_.on_forward_reply(from, bytes, std::move(more));
  };
  return upcalls;
}

void LocalMember::on_map(std::shared_ptr<const cluster::ClusterMap> map) {
  const bool has_session = voter_.runs() && voter().session() != cluster::SessionId{};
  has_caught_up_ = has_caught_up_ || has_session;
  if (has_session) stopped_.reset();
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
  if (voter_.runs()) voter_.membership->define(seeds);
}

void LocalMember::renew_tls(const tls::Choice& choice) {
  if (settings_.tls && choice) settings_.tls = choice;
  if (refusing_port_) refusing_port_->renew_tls(choice);
  for (const Part* part : {&voter_, &observer_}) {
    if (part->runs()) part->membership->renew_tls(choice);
  }
}

void LocalMember::request(group::Request request, Answer answer) {
  Part& part = front();
  const uint64_t number = ++last_request_;
  part.open[number] = [answer] { answer(group::Unknown{}); };
  part.membership->request(std::move(request), [&part, number, answer = std::move(answer)](
                                                   const group::Outcome& outcome) {
    part.open.erase(number);
    answer(outcome);
  });
}

void LocalMember::check_login(const std::string& address, const NewServer& server,
                              OnRefusal answer) {
  Part& part = front();
  const uint64_t number = ++last_request_;
  part.open[number] = [answer] { answer({}); };
  part.membership->check_login(address, server,
                               [&part, number, answer](const std::string& refusal) {
                                 part.open.erase(number);
                                 answer(refusal);
                               });
}

void LocalMember::list_members(std::function<void(MemberTable)> answer) {
  Part& part = front();
  const uint64_t number = ++last_request_;
  part.open[number] = [answer] { answer({}); };
  part.membership->list_members([&part, number, answer = std::move(answer)](MemberTable table) {
    part.open.erase(number);
    answer(std::move(table));
  });
}

void LocalMember::on_probe(const group::ProbeResult& result) {
  if (voter_.runs()) voter_.membership->on_probe(result);
}

void LocalMember::on_traffic(cluster::BackendSerial backend, uint32_t failures_in_a_row) {
  front().membership->on_traffic(backend, failures_in_a_row);
}

void LocalMember::set_health(const group::HealthSummary& health) {
  front().membership->set_health(health);
}

std::shared_ptr<const group::Connectivity> LocalMember::connectivity() const {
  return front().membership->connectivity();
}

// ---- Forwards.

Delivery LocalMember::forward_to_member(raft::MemberId to, std::string_view bytes, Pieces more) {
  Part& part = forwards_as_observer_ ? observer_ : front();
  const Delivery delivery = part.membership->forward_to_member(to, bytes, std::move(more));
  if (delivery == Delivery::kOnItsWay) ++part.forwards;
  return delivery;
}

uint64_t LocalMember::link_of(uint64_t reply_to) const {
  const bool is_current = voter_.runs() && reply_to >> kLinkBits == voters_started_;
  return is_current ? reply_to & ((uint64_t{1} << kLinkBits) - 1) : 0;
}

bool LocalMember::reply_forward(uint64_t reply_to, std::string_view bytes, Pieces more) {
  const uint64_t link = link_of(reply_to);
  if (link == 0) return false;
  --received_forwards_;
  return voter_.membership->reply_forward(link, bytes, std::move(more));
}

bool LocalMember::takes_replies(uint64_t reply_to) const {
  const uint64_t link = link_of(reply_to);
  return link == 0 || voter().takes_replies(link);
}

bool LocalMember::is_restricted(uint64_t reply_to) const {
  const uint64_t link = link_of(reply_to);
  return link == 0 || voter().is_restricted(link);
}

void LocalMember::flush_forwards() {
  for (const Part* part : {&voter_, &observer_}) {
    if (part->runs()) part->membership->flush_forwards();
  }
}

// ---- Drills.

void LocalMember::keep_drill_links(std::set<std::string> addresses) {
  front().membership->keep_drill_links(std::move(addresses));
}

void LocalMember::send_drill_message(DrillMessage note) {
  front().membership->send_drill_message(std::move(note));
}

void LocalMember::inject(PeerFaults faults) {
  faults_ = std::move(faults);
  for (const Part* part : {&voter_, &observer_}) {
    if (part->runs()) part->membership->inject(faults_);
  }
}

// ---- Status.

cluster::SessionId LocalMember::session() const {
  const cluster::SessionId session = voter_.runs() ? voter().session() : cluster::SessionId{};
  // The Observer may have learned first that the session has ended.
  return !observer_.runs() || map_->sessions.contains(session) ? session : cluster::SessionId{};
}

MemberStatus LocalMember::member_status() const {
  MemberStatus member_status = front().membership->member_status();
  if (stopped_) member_status.stopped = stopped_->text;
  return member_status;
}

std::map<std::string_view, uint64_t> LocalMember::refusals() const {
  return front().membership->refusals();
}

std::map<std::string, std::string> LocalMember::unreached_members() const {
  return front().membership->unreached_members();
}

}  // namespace quorate::member
