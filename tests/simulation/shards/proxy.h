// Proxy: one worker of a proxy, with the production AckTracker, SequenceTracker, MarkerTracker,
// OldestTurn and MarkCheck. It has a link to the primary of its plan, and a feed at each replica
// that the plan awaits. Its plan may be very old.
#pragma once

#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "consensus/cluster/mark_check.h"
#include "proxy/relay/shards/marker_tracker.h"
#include "proxy/relay/shards/sequence_tracker.h"
#include "tests/simulation/shards/site.h"

namespace quorate::shard_simulation {

class Proxy {
 public:
  Proxy(Site& site, size_t number);

  /// What a dangerous command does to the server that runs it. Empty for any other command.
  using Harm = std::function<void(Server&)>;

  /// Sends a write of `element`, or a read.
  void begin(std::optional<size_t> element);
  void begin_deadly(std::optional<size_t> element, const Harm& harm);
  /// Returns the time at which the last acknowledged write had begun.
  Instant last_written() const { return last_written_; }

  void on_commit();
  void on_published(const Server& server, const relay::AckMessage& message);
  void on_died(const Server& server);
  void on_killed_clients();

  /// The proxy learns no map before `until`, and then only the newest.
  void deafen(Instant until);
  void freeze(Instant until) { frozen_until_ = until; }
  void lose_link();
  void lose_feeds(const Server* only = nullptr);
  /// The present link delivers no request before `until`.
  void delay_requests(Instant until);
  /// Ends all commands and connections.
  void restart();

 private:
  friend class PathRun;

  using Round = relay::AckTracker::Round;

  struct Command {
    uint64_t number;
    std::optional<size_t> element;
    bool waits;
    bool is_on_side_link;  // its reply belongs to the next round that is sent after the reply
    uint32_t since;
    uint32_t view;  // of the plan under which it was sent
    Instant began;
    Elements before;
    std::optional<Elements> reply{};
    Round round = 0;
    relay::RequestPlace place{};
    bool is_lost = false;  // its link has closed before the reply
    Instant sent_at{};
    Harm harm{};
    bool is_suspect = false;
  };
  struct Link {
    Server& server;
    uint64_t connection;
    Pipe out;
    uint64_t requests = 0;
    Instant delayed_until{};
    bool began_without_copies = false;
    bool began_without_mark = false;

    bool is_open() const { return server.is_connected(connection); }
  };
  struct Feed {
    cluster::ShardServer named;
    Server* server;
    uint64_t subscription = 0;  // 0 until it is subscribed
    uint64_t connection = 0;
  };

  void adopt(const Map& map);
  bool dial();
  void subscribe_later();
  void on_reply(uint64_t number, std::optional<Elements> reply);
  /// Returns true for a write while the plan has fewer copies than min_copies.
  bool is_held(std::optional<size_t> element) const { return element && tracker_.holds_writes(); }
  bool can_send();
  void send(std::optional<size_t> element, Instant began, const Elements& before,
            const Harm& harm = {});
  /// Returns the time at which the oldest unanswered command of the link was sent, or kNever.
  Instant oldest_sent_at() const;
  void mark_suspects();
  void resend(const Command& command, uint8_t history, Instant deadline);
  /// Returns the position of the PUBLISH.
  uint64_t publish(Round round, bool is_marker);
  void send_round(bool is_marker);
  void on_view(Round round, std::optional<uint32_t> view);
  void answer(const Command& command);
  /// Ends the commands as unknown.
  void give_up(std::vector<Command>& commands);
  void ping(const Feed& feed);
  void settle();
  /// Also holds for a primary that an operator has named, for which the oracle promises nothing.
  void check_not_applied(size_t element);
  void close(Feed& feed);
  void release();

  Site& site_;
  Scheduler& scheduler_;
  size_t number_;
  Map plan_;
  relay::AckTracker tracker_;
  relay::SequenceTracker sequence_;
  bool deletes_sequence_ = false;
  std::vector<Command> commands_;
  relay::MarkerTracker markers_;
  std::vector<Command> in_doubt_;  // of the last primary term
  uint64_t numbers_ = 0;
  Pipe replies_;
  Pipe acks_;
  std::deque<Link> links_;
  Link* link_ = nullptr;
  std::vector<Feed> feeds_;
  cluster::MarkCheck check_;  // of the primary
  std::map<const Server*, uint32_t> known_fences_;
  bool will_subscribe_ = false;
  Instant round_at_ = base::kNever;
  uint32_t repeats_ = 0;
  Instant deaf_until_{};
  Instant frozen_until_{};
  Instant last_written_{};
  Instant heard_{};  // the last reply to a command
};

}  // namespace quorate::shard_simulation
