#include "consensus/group/messages.h"

#include <algorithm>

#include "consensus/base/fields.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/mutation.h"
#include "consensus/raft/codec.h"

namespace quorate::group {
namespace {

using base::Is;

struct Format {
  using Reader = base::FieldReader<Format>;
  using Writer = base::FieldWriter<Format>;

  static void fields(auto& io, Is<Duration> auto& m) {
    auto nanoseconds = static_cast<uint64_t>(m.count());
    io(nanoseconds);
    io.assign(m, Duration(static_cast<int64_t>(nanoseconds)));
  }

  // ---- Types that have a codec of their own.

  static void fields(Writer& io, Is<raft::Message> auto& m) { raft::encode(m, io.out()); }
  static void fields(Reader& io, Is<raft::Message> auto& m) {
    io.accept(m, raft::decode_message(io.rest()));
  }
  static void fields(Writer& io, Is<cluster::Change> auto& m) { io(cluster::encode(m)); }
  static void fields(Reader& io, Is<cluster::Change> auto& m) {
    io.accept(m, cluster::decode_change(io.bytes()));
  }
  static void fields(Writer& io, Is<raft::Configuration> auto& m) {
    std::string bytes;
    raft::encode(m, bytes);
    io(bytes);
  }
  static void fields(Reader& io, Is<raft::Configuration> auto& m) {
    io.accept(m, raft::decode_configuration(io.bytes()));
  }

  // ---- Requests and their outcomes.

  static void fields(auto& io, Is<raft::AddLearner> auto& m) {
    uint8_t joining = m.joining ? 1 : 0;  // a reader takes every value but 0 as true
    io(m.id, m.address, joining);
    io.assign(m.joining, joining != 0);
  }
  static void fields(auto& io, Is<raft::Promote> auto& m) { io(m.id); }
  static void fields(auto& io, Is<raft::Remove> auto& m) { io(m.id); }
  static void fields(auto& io, Is<TransferLeadership> auto& m) { io(m.target); }
  static void fields(auto& io, Is<Done> auto& m) { io(m.index, m.id, m.epoch); }
  static void fields(auto& io, Is<Refused> auto& m) {
    io.choice(m.reason, Refused::Reason::kRejected);
    io(m.text);
  }
  static void fields(auto&, Is<Unknown> auto&) {}

  // ---- Between members.

  static void fields(auto& io, Is<ReportRequest> auto& m) {
    io(m.term);
    io.unbounded(m.stamp);
  }
  static void fields(auto& io, Is<ProbeSummary> auto& m) {
    io(m.backend, m.failures, m.answers, m.age, m.run_id);
    io.require(m.run_id.size() <= cluster::kMaxNameBytes);
  }
  static void fields(auto& io, Is<SessionContact> auto& m) { io(m.session, m.age, m.confirmed); }
  static void fields(auto& io, Is<HealthReport> auto& m) {
    io(m.term);
    io.unbounded(m.stamp);
    io(m.held, m.summaries, m.sessions);
  }
  static void fields(auto& io, Is<Forward> auto& m) {
    io(m.term);
    io.unbounded(m.life);
    io(m.request, m.what);
  }
  static void fields(auto& io, Is<ForwardEnd> auto& m) {
    io.unbounded(m.life);
    io(m.request, m.outcome);
  }
  static void fields(auto& io, Is<ObserverGroup> auto& m) {
    io(m.program.cluster_version, m.program.release, m.count, m.name, m.sessions);
    io.require(m.program.release.size() <= cluster::kMaxReleaseBytes &&
               m.name.size() <= cluster::kMaxNameBytes);
  }
  static void fields(auto& io, Is<VersionReport> auto& m) {
    io(m.term);
    io.unbounded(m.stamp);
    io(m.outdated, m.observers);
    io.require(m.observers.size() <= kMaxObserverGroups);
  }

  static void fields(auto& io, Is<IncidentSummary> auto& m) {
    io(m.pool, m.is_down, m.what, m.why, m.next);
    io.require(std::max({m.pool.size(), m.what.size(), m.why.size(), m.next.size()}) <=
               kMaxSummaryTextBytes);
  }
  static void fields(auto& io, Is<HealthSummary> auto& m) {
    io(m.pools, m.incidents, m.readiness.since_ms, m.readiness.session, m.readiness.is_upgrading);
    const auto is_name = [](const std::string& name) {
      return name.size() <= cluster::kMaxNameBytes;
    };
    io.require(m.pools.size() <= cluster::kMaxPools && std::ranges::all_of(m.pools, is_name) &&
               std::ranges::is_sorted(m.pools) && m.incidents.size() <= kMaxSummaryIncidents);
  }
  static void fields(auto& io, Is<ObserverHealth> auto& m) {
    io(m.name, m.health);
    io.require(m.name.size() <= cluster::kMaxNameBytes);
  }
  static void fields(auto& io, Is<LinkState> auto& m) {
    io(m.unreached_members, m.unreached_backends, m.silent_backends, m.health, m.observers,
       m.next_backend);
    io.require(std::ranges::is_sorted(m.unreached_members) &&
               std::ranges::is_sorted(m.unreached_backends) &&
               std::ranges::is_sorted(m.silent_backends) &&
               m.observers.size() <= kMaxSummaryObservers);
  }
  static void fields(auto& io, Is<Advertisement> auto& m) {
    io(m.origin);
    io.unbounded(m.life);
    io(m.sequence, m.age, m.state);
  }
  static void fields(auto& io, Is<Stored> auto& m) {
    io(m.member);
    io.unbounded(m.life);
    io(m.index);
  }
  static void fields(auto& io, Is<Advertisements> auto& m) { io(m.all, m.stored, m.padding); }
  static void fields(auto& io, Is<RoundTripTimes::Entry> auto& m) {
    io(m.pool, m.time);
    io.require(m.time >= Duration(0) && m.time <= std::chrono::hours(24));
  }
  static void fields(auto& io, Is<RoundTripTimes> auto& m) {
    io(m.pools);
    io.require(m.pools.size() <= cluster::kMaxPools);
  }

  // ---- From an observer to its voter.

  static void fields(auto& io, Is<cluster::Nonce> auto& m) { io.unbounded(m.high, m.low); }
  static void fields(auto& io, Is<Subscribe> auto& m) {
    io(m.version, m.cluster, m.generation, m.index, m.name, m.interval);
    io.require(m.name.size() <= cluster::kMaxNameBytes);
  }
  static void fields(auto& io, Is<Confirm> auto& m) { io(m.messages, m.index, m.session); }
  static void fields(auto& io, Is<Propose> auto& m) { io(m.request, m.what); }
  static void fields(auto& io, Is<FailureReport> auto& m) { io(m.backend, m.failures); }
  static void fields(auto& io, Is<SetInterval> auto& m) { io(m.interval); }

  // ---- From a voter to its observer.

  static void fields(auto& io, Is<Piece> auto& m) {
    io(m.offset, m.size, m.data);
    io.require(m.offset <= m.size && m.data.size() <= m.size - m.offset);
  }
  static void fields(auto& io, Is<FeedEntry> auto& m) { io(m.index, m.data); }
  static void fields(auto& io, Is<Changes> auto& m) {
    io(m.previous, m.last, m.entries);
    io.require(m.previous < m.last);
    Index before = m.previous;
    for (const FeedEntry& entry : m.entries) {
      io.require(entry.index > before && entry.index <= m.last);
      before = entry.index;
    }
  }
  static void fields(auto& io, Is<Keepalive> auto& m) {
    MemberId leader = m.leader.value_or(MemberId{});
    io(m.index, m.term, leader);
    if (leader != MemberId{}) io.assign(m.leader, leader);
  }
  static void fields(auto& io, Is<ProposeEnd> auto& m) { io(m.request, m.outcome); }
  static void fields(auto& io, Is<Goodbye> auto& m) {
    io.choice(m.reason, Goodbye::Reason::kOutdated);
  }
};

template <class Message>
std::optional<Message> decode(std::string_view bytes) {
  auto message = base::decode_fields<Format, Message>(bytes);
  if (!message) return std::nullopt;
  return std::move(message).value();
}

}  // namespace

const char* to_string(Goodbye::Reason reason) {
  switch (reason) {
    case Goodbye::Reason::kOtherCluster: return "the voter belongs to another cluster";
    case Goodbye::Reason::kTooMany: return "the voter has too many observers";
    case Goodbye::Reason::kRemoved: return "the voter was removed from the cluster";
    case Goodbye::Reason::kProtocol:
      return "this observer timed out at the voter, or their protocol versions differ";
    case Goodbye::Reason::kOutdated: return "the voter must be upgraded";
  }
  return "?";
}

const char* to_string(Refused::Reason reason) {
  switch (reason) {
    case Refused::Reason::kInvalid: return "invalid";
    case Refused::Reason::kNoLeader: return "no leader";
    case Refused::Reason::kBusy: return "busy";
    case Refused::Reason::kRejected: return "rejected";
  }
  return "?";
}

std::optional<Refused> refusal_to_send(const Request& request, const cluster::Program& receiver) {
  const auto* change = std::get_if<cluster::Change>(&request);
  if (change == nullptr || mutated(Mutation::kSendUnreadableRequest)) return std::nullopt;
  const auto* raise = std::get_if<cluster::RaiseVersion>(change);
  const auto needed =
      raise != nullptr ? raise->cluster_version : cluster::version_needed_by(*change);
  if (needed <= receiver.cluster_version) return std::nullopt;
  return Refused{Refused::Reason::kInvalid,
                 "every member must know cluster version " + std::to_string(needed) +
                     " first: one of the voters runs " + to_string(receiver)};
}

std::string encode(const MemberMessage& message) { return base::encode_fields<Format>(message); }
std::string encode(const ObserverMessage& message) { return base::encode_fields<Format>(message); }
std::string encode(const VoterMessage& message) { return base::encode_fields<Format>(message); }

std::optional<MemberMessage> decode_member_message(std::string_view bytes) {
  return decode<MemberMessage>(bytes);
}

std::optional<ObserverMessage> decode_observer_message(std::string_view bytes) {
  return decode<ObserverMessage>(bytes);
}

std::optional<VoterMessage> decode_voter_message(std::string_view bytes) {
  return decode<VoterMessage>(bytes);
}

}  // namespace quorate::group
