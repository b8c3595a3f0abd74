// Databases: SELECT, and the session's database on links that sessions share.
//
// A backend that lacks the session's database would refuse the SELECT and run the next command in
// another database. So the first command for a database waits until the backend has accepted a
// SELECT of that database.
#pragma once

#include <string_view>

#include "proxy/redis/common/command.h"
#include "proxy/redis/common/own_replies.h"
#include "proxy/redis/common/question_receiver.h"
#include "proxy/redis/common/relay_names.h"
#include "proxy/redis/pushes/invalidations.h"

namespace quorate::redis {

class Databases final : public FailingQuestionReceiver {
 public:
  Databases(Core& relay, Invalidations& invalidations, FailedQuestions& failed, OwnReplies& replies)
      : FailingQuestionReceiver(relay, failed), invalidations_(invalidations), replies_(replies) {}

  DispatchResult select(const Command& command);
  /// Returns nothing if the command may run. Refuses MOVE, SWAPDB and COPY with DB in a pool that
  /// is one database of its servers (the setting `db`).
  Stop check_target(const Command& command);

  /// Returns nothing if `link` takes the session's request now and has the session's database
  /// and modes. Otherwise the command waits, or is refused.
  Stop pick(Session& session, link::Backend& backend, Use use, link::Link*& link);
  /// Returns nothing if `backend` is known to have the session's database. Otherwise the command
  /// waits, or is refused.
  Stop require(Session& session, link::Backend& backend);

 private:
  /// Closes a client whose SELECT a plain server would accept. Many libraries ignore the error,
  /// and would go on in the wrong database.
  void close_after_select(Session& session);
  /// Asks the backend for the database, or refuses the command if that question has failed.
  DispatchResult verify(Session& session, link::Backend& backend, uint16_t database);
  DispatchResult try_select(Session& session, link::Link& link, uint16_t database);
  void on_answer(Session* session, link::Link& link, const link::Pending& question,
                 std::string_view answer) override;

  Invalidations& invalidations_;
  OwnReplies& replies_;
};

}  // namespace quorate::redis
