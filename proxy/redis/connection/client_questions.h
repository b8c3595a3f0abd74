// ClientQuestions: the CLIENT commands that concern the clients of all workers, such as LIST, KILL
// and PAUSE.
//
//   gather() --> Turn::gatherings --> answer() in every worker --> on_gathered() --> reply
//
// A worker has one question under way at a time, and the others wait in order. So the lists that
// are being built do not grow with the number of clients that ask. A waiting question counts for
// its client, and ends with that client's session.
#pragma once

#include <deque>
#include <string>
#include <vector>

#include "proxy/redis/blocking/unblocker.h"
#include "proxy/redis/common/command.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/connection/tracking_commands.h"

namespace quorate::redis {

class ClientQuestions final : public Receiver {
 public:
  ClientQuestions(Core& relay, TrackingCommands& tracking, Unblocker& unblocker)
      : Receiver(relay.receivers), relay_(relay), tracking_(tracking), unblocker_(unblocker) {}

  /// Opens the command's reply slot, and queues the question for all workers.
  DispatchResult gather(Session& session, session::ClientQuestion question);
  /// Returns this worker's answer. Applies the question to this worker's clients.
  session::ClientAnswer answer(const session::ClientQuestion& question);
  /// Takes the answers of all workers, and replies to the client.
  void on_gathered(const relay::Gathering& gathering,
                   const std::vector<session::ClientAnswer>& answers);

  void on_session_end(Session& session) override;

 private:
  /// Passes the first waiting question to the workers, after the previous one was answered.
  void start_next();

  Core& relay_;
  TrackingCommands& tracking_;
  Unblocker& unblocker_;
  std::deque<relay::Gathering> waiting_;
  bool is_gathering_ = false;
};

}  // namespace quorate::redis
