#include "proxy/memcached/binary_replies.h"

namespace quorate::memcached {

void BinaryReplies::send(Session& session, const wire::BinaryRequest& request,
                         wire::BinaryStatusCode status, std::string_view text) {
  text_.clear();
  wire::append_binary_reply(request.opcode, request.opaque, status, text, text_);
  relay_.output.reply(session, text_);
}

DispatchResult BinaryReplies::refuse(Session& session, const wire::BinaryRequest& request,
                                     const link::Backend& backend) {
  text_.clear();
  wire::append_binary_unavailable(request.opcode, request.opaque, backend.label(), text_);
  relay_.output.reply_own_error(session, text_);
  return kDone;
}

}  // namespace quorate::memcached
