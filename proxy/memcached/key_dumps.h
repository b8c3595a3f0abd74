// KeyDumps: "lru_crawler metadump", "lru_crawler mgdump" and "stats cachedump". The client gets the
// items of all backends as one list.
//
//   A: key=a …  key=b …  END     >   key=a …  key=b …  key=c …  END
//   B: key=c …  END
//
// The backends are asked one after the other, each on a pinned link that is read only as fast as
// the client reads. So a long list is not buffered and delays no other client. The session's next
// commands wait until the list has ended.
//
// A backend's refusal (BUSY, BADCLASS, ERROR …) before the first item becomes the client's reply. A
// later refusal, or a lost backend, ends the list with a SERVER_ERROR. There is no timeout, because
// the server is silent while it skips expired items or sleeps.
//
// Each connection serves only one list, for two reasons. First, a reused link gets a sync marker,
// and memcached refuses metadump and mgdump if they arrive together with an earlier command.
// Second, cachedump and mgdump print raw keys, so a line that looks like the end may be part of a
// key.
#pragma once

#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_text.h"
#include "proxy/memcached/text_replies.h"

namespace quorate::memcached {

class KeyDumps final : public relay::Receiver {
 public:
  KeyDumps(relay::Core& relay, TextReplies& replies)
      : relay::Receiver(relay.receivers), relay_(relay), replies_(replies) {}

  DispatchResult begin(Session& session, const wire::TextRequest& request);
  /// Requests the next backend's part of session.dump.
  void next_step(Session& session);

  void on_reply(link::Link& link, link::Pending& pending, const link::ReplyPiece& piece) override;
  void on_no_reply(link::Backend& backend, const link::Pending& pending,
                   relay::RequestEnd end) override;

 private:
  /// The output for one piece of a backend's reply.
  struct DumpPart {
    std::string_view shown;  ///< the bytes of the piece that the client gets
    std::string_view error;  ///< a last line behind `shown`, or empty
    bool ends = false;       ///< the list ends here
  };

  DumpPart read_piece(Session& session, const link::ReplyPiece& piece);
  /// Sends whole lines of the list to the client, without the keys of a drill.
  void show(link::Link& link, Session& session, uint32_t slot, std::string_view lines, bool ends);
  void fail(Session& session, std::string_view error);

  relay::Core& relay_;
  TextReplies& replies_;
  std::string text_;
};

}  // namespace quorate::memcached
