#include "proxy/memcached/text_replies.h"

#include "backends/wire/memcached/memcached_reply.h"

namespace quorate::memcached {

void TextReplies::send(Session& session, std::string_view line) {
  text_.assign(line).append("\r\n");
  relay_.output.reply(session, text_);
}

DispatchResult TextReplies::refuse(Session& session, const link::Backend& backend, bool silently) {
  if (silently) {
    relay_.meter.on_refused_silently(session);
    return kDone;
  }
  text_.clear();
  wire::append_text_unavailable(backend.label(), text_);
  relay_.output.reply_own_error(session, text_);
  return kDone;
}

}  // namespace quorate::memcached
