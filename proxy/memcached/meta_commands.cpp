#include "proxy/memcached/meta_commands.h"

#include <algorithm>
#include <string_view>

#include "consensus/base/text.h"
#include "proxy/memcached/text_request.h"

namespace quorate::memcached {

using wire::TextVerb;

namespace {

/// Returns the letter of a flag that identifies the reply, or 0 if no flag is needed or possible.
char flag_to_add(const wire::TextRequest& request) {
  if (request.verb != TextVerb::kMetaGet && request.verb != TextVerb::kMetaArithmetic) return 0;
  const auto has = [&request](char letter) {
    return std::any_of(request.words.begin() + 1, request.words.end(),
                       [letter](std::string_view word) { return word.starts_with(letter); });
  };
  const bool has_room =
      request.words.size() + 2 < limits::kMemcachedMetaFlags &&
      request.line_size + limits::kMemcachedOpaqueBytes < limits::kMemcachedLineBytes;
  if (!has_room || has('k')) return 0;
  if (!request.key_is_base64) return 'k';
  return has('O') ? '\0' : 'O';  // a base64 key may come back with line ends
}

}  // namespace

DispatchResult MetaCommands::send(Session& session, const wire::TextRequest& request,
                                  const char* frame) {
  link::Backend& backend = relay_.backends.for_client_key(session, request.key());
  if (runs_value_as_commands(session, request, backend)) return replies_.finish(session, "ERROR");
  link::Link* link = nullptr;
  const auto pick = request.has_foreign_flag
                        ? relay_.links.pick(session, backend, relay::Use::kLarge, link)
                        : relay_.links.pick_for(session, backend, {frame, request.line_size}, link);
  if (pick.result == relay::Pick::kWait) return pick.wait;
  if (pick.result == relay::Pick::kUnavailable) return replies_.refuse(session, backend, false);
  if (request.has_foreign_flag) link->sync.ran_unknown = true;
  relay::RequestTraits checked = traits_of(request);
  const char flag = flag_to_add(request);
  std::string_view bytes;
  if (flag == 0) {
    bytes = forwarded_form(request, frame, text_);
  } else {
    text_.clear();
    wire::append_canonical(request, text_);
    text_.replace(text_.size() - 2, 2, {' ', flag});
    if (flag == 'O') base::append_number(text_, ++last_opaque_);
    bytes = text_.append("\r\n");
    checked.detail = static_cast<unsigned char>(flag);
  }
  relay_.requests.forward(session, *link, bytes.data(), bytes.size(), checked);
  if (replicas_.wants(false)) [[unlikely]]
    replicas_.on_request(*link, request);
  return kDone;
}

}  // namespace quorate::memcached
