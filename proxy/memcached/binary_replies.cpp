#include "proxy/memcached/binary_replies.h"

namespace quorate::memcached {

using wire::BinaryOpcode;
using wire::BinaryStatusCode;

void BinaryReplies::send(Session& session, const wire::BinaryRequest& request,
                         BinaryStatusCode status, std::string_view text) {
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

void BinaryReplies::append_end(std::string& out, const link::Backend& backend,
                               const link::Pending& pending, relay::RequestEnd end) {
  const auto opcode = static_cast<BinaryOpcode>(pending.opcode);
  if (end == relay::RequestEnd::kUnknown) {
    wire::append_binary_indeterminate(opcode, pending.detail, backend.label(), out);
  } else {
    wire::append_binary_unavailable(opcode, pending.detail, backend.label(), out);
  }
}

}  // namespace quorate::memcached
