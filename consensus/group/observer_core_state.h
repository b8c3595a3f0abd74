// ObserverCore::State: the implementation of ObserverCore (observer_core.h). subscription.cpp
// handles the connection and the map; observer_core.cpp handles time, requests and output.
#pragma once

#include <map>

#include "consensus/base/random.h"
#include "consensus/group/messages.h"
#include "consensus/group/observer_core.h"

namespace quorate::group {

class ObserverCore::State {
 public:
  State(ProcessInfo process, const Options& options, std::vector<std::string> voters, uint64_t seed,
        Instant now);

  void on_connected(raft::MemberId member, const cluster::Program& program, Instant now);
  void on_lost(Instant now);
  bool on_message(std::string_view bytes, Instant now);
  void on_traffic(BackendSerial backend, uint32_t failures_in_a_row, Instant now);
  void on_time(Instant now);
  void set_health(HealthSummary health);
  void set_voters(std::vector<std::string> voters);
  void request(RequestId id, Request what, Instant now);
  ObserverOutput take_output();
  Instant next_deadline() const;

  const cluster::ClusterMap& map() const { return map_; }
  std::shared_ptr<const cluster::ClusterMap> published() const { return published_; }
  std::shared_ptr<const Connectivity> connectivity() const { return connectivity_; }
  ObserverCoreStatus status(Instant now) const;

 private:
  enum class Link : uint8_t { kNone, kConnecting, kOpen };
  struct Pending {
    std::optional<RequestId> id;  ///< nullopt for the request that opens this process's session
    Request what;
    Instant deadline{};
    bool sent = false;
  };

  // subscription.cpp
  void connect();
  void lose();
  void leave(const std::string& why);
  Duration interval() const;
  void handle(Piece message);
  void handle(const Changes& message);
  void handle(const Keepalive& message);
  void handle(const ProposeEnd& message);
  void handle(const Goodbye& message);
  void handle(Advertisements message);
  void send_health();
  void take_map(const std::string& bytes);
  bool apply(const FeedEntry& entry);
  void become_outdated(const std::string& why);
  void watch_map();
  void confirm();
  bool is_ahead_of_only_voter() const;
  void check_whether_behind();
  std::vector<std::string> known_voters() const;

  // observer_core.cpp
  void send(const ObserverMessage& message);
  void send_waiting();
  void start(std::optional<RequestId> id, Request what);
  void finish(uint64_t number, Outcome outcome);
  void expire_requests();
  void want_session();
  void note(EventKind kind, std::string text) { output_.events.push_back({kind, std::move(text)}); }

  ProcessInfo process_;
  Options options_;
  base::Random random_;
  Instant now_;

  // The connection.
  std::vector<std::string> voters_;  ///< the initial addresses
  std::string voter_;
  raft::MemberId voters_id_{};
  cluster::Program voters_program_;
  Link link_ = Link::kNone;
  bool heard_anything_ = false;  ///< on this connection
  size_t tries_ = 0;             ///< attempts since a voter last replied
  Instant next_try_{};
  Instant heard_{};  ///< the time of the last message, or the start of the attempt to connect
  Instant led_{};    ///< the last time that the voter knew a leader
  bool is_leaderless_ = false;  ///< the last Keepalive of any voter has named no leader
  raft::Term term_ = 0;
  std::optional<MemberId> leader_;  ///< as last reported by the voter
  Instant next_confirm_{};
  uint64_t messages_ = 0;  ///< Pieces and Changes on this connection

  // The map.
  cluster::ClusterMap map_;
  bool has_map_ = false;
  std::shared_ptr<const cluster::ClusterMap> published_;
  bool map_changed_ = false;
  std::string snapshot_;  ///< the pieces received so far
  Index voters_index_ = 0;
  Instant behind_since_;
  /// The voter's later entries continue another history, so the map stays until a recovery.
  bool is_voter_set_back_ = false;
  std::string outdated_;  ///< ObserverCoreStatus::outdated
  SessionId session_{};

  // Link states.
  HealthSummary health_;
  std::shared_ptr<const Connectivity> connectivity_ = std::make_shared<const Connectivity>();

  // Requests.
  uint64_t last_request_ = 0;
  std::map<uint64_t, Pending> pending_;
  bool session_asked_ = false;
  Instant next_session_try_{};
  std::string session_refusal_;  ///< the last refusal, so that it is logged only once
  Index session_index_ = 0;      ///< the session is not expected in the map before this index

  ObserverOutput output_;
};

}  // namespace quorate::group
