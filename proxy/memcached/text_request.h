// The properties of a framed text request that several command families need. The functions are
// inline, because every get and set calls them.
#pragma once

#include <algorithm>
#include <string>
#include <string_view>

#include "backends/memcached/own_requests.h"
#include "backends/wire/memcached/memcached_text.h"
#include "proxy/relay/backends/requests.h"

namespace quorate::memcached {

/// The Pending::shape of a meta command with the flag `q`. Pending::opcode then holds the verb.
inline constexpr uint8_t kQuietMeta = relay::kOwnShapes;

/// Returns false if the request can safely be sent a second time.
inline bool may_write(const wire::TextRequest& request) {
  switch (request.verb) {
    case wire::TextVerb::kGet:
    case wire::TextVerb::kGets:
    case wire::TextVerb::kGat:  // idempotent
    case wire::TextVerb::kGats:
    case wire::TextVerb::kVersion:
    case wire::TextVerb::kStats:
    case wire::TextVerb::kMetaDebug: return false;
    case wire::TextVerb::kMetaGet:
      // N creates an item and R claims the right to recache it, so a second reply would differ.
      return std::ranges::any_of(request.words, [](std::string_view word) {
        return word.starts_with('N') || word.starts_with('R');
      });
    default: return true;
  }
}

/// Returns true if an old server would not know this "ms", and would execute its value. Those
/// commands would pass the prefix rules, the reserved keys and the codec.
inline bool runs_value_as_commands(const session::Session& session,
                                   const wire::TextRequest& request, const link::Backend& backend) {
  return request.verb == wire::TextVerb::kMetaSet &&
         (session.routes_keys || session.has_policies) && !backend.server_version.empty() &&
         command_set_of(backend.server_version) != CommandSet::kMeta;
}

inline relay::RequestTraits traits_of(const wire::TextRequest& request) {
  return {.is_write = may_write(request),
          .shape = request.noreply ? relay::kSilent : (request.quiet ? kQuietMeta : relay::kAsIs),
          .opcode = static_cast<uint16_t>(request.verb)};
}

/// Returns the bytes for the backend: the client's `frame`, or a rewritten request in `buffer`.
inline std::string_view forwarded_form(const wire::TextRequest& request, const char* frame,
                                       std::string& buffer) {
  if (request.as_is) return {frame, request.size};
  buffer.clear();
  wire::append_canonical(request, buffer);
  buffer.append(frame + request.line_size, request.size - request.line_size);
  return buffer;
}

}  // namespace quorate::memcached
