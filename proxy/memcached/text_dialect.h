// TextDialect: frames and dispatches memcached's text and meta commands. The dialect
// forwards a classic command with one key itself; every other command family has its own class.
//
// Each request is sent in a form that gets exactly one reply. So `noreply` and `q` are removed from
// the request, and the proxy hides the reply instead.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proxy/memcached/common_dialect.h"
#include "proxy/memcached/key_dumps.h"
#include "proxy/memcached/meta_commands.h"
#include "proxy/memcached/multi_gets.h"
#include "proxy/memcached/request_facts.h"
#include "proxy/memcached/text_broadcasts.h"
#include "proxy/memcached/text_replies.h"

namespace quorate::memcached {

class TextDialect final : public CommonDialect<TextDialect, wire::TextRequest> {
 public:
  using CommonDialect::CommonDialect;

  relay::Consumed step(Session& session, const char* begin, const char* end) override;
  relay::CommandFacts describe(const Session&, uint64_t choice) const override {
    relay::CommandFacts facts = facts_of_request(request_, choice);
    facts.needs_nothing = needs_nothing();
    return facts;
  }
  relay::CommandText text_of(std::string_view start) const override { return text_of_line(start); }
  LargePart feed_large(Session& session, const char* begin, const char* end) override;
  DispatchResult step_held(Session& session) override;
  void refuse_held(Session& session, link::ClientLimit limit) override;
  std::string_view closing_error(link::ClientLimit limit) const override;
  void next_step(Session& session) override { dumps_.next_step(session); }
  bool shape(const link::Pending& pending, char* bytes, size_t size) override;
  void append_end(std::string& out, const link::Backend& backend, const link::Pending& pending,
                  relay::RequestEnd end) override;
  void render_join(const Session& session, const relay::Join& join, base::ByteChain& out) override;

 private:
  friend CommonDialect;

  /// Returns the number of bytes consumed. Replaces step() until the client has logged in.
  relay::Consumed log_in(Session& session, const char* begin, const char* end);
  /// Returns false unless `line`, with its line end, is "quorate drill SECRET". That makes the
  /// connection the drill's own, and a wrong secret closes it. The connection then needs no
  /// password, and may use only keys that begin with "~q:d:". While a drill runs, no other
  /// connection may name such a key (relay::Backends::for_client_key).
  bool log_in_to_drill(Session& session, std::string_view line);
  /// Returns the number of bytes consumed. Replies to a request that the framer has rejected.
  size_t reject(Session& session, const char* frame);
  DispatchResult begin_large(Session& session, const char* frame);
  /// Begins to stream a large value to its server.
  DispatchResult begin_upload(Session& session);
  /// Frames a request that was accepted before, up to its value.
  void frame_again(std::string_view request);
  /// Dispatches through the codec. `exceeded` is the limit that the value was dropped for.
  DispatchResult filter(Session& session, const char* frame,
                        std::optional<link::ClientLimit> exceeded = {});
  std::span<const std::string_view> keys() const { return request_.keys; }
  DispatchResult refuse_admin_command(Session& session, const char* frame);
  DispatchResult refuse(Session& session, const link::Backend& backend) {
    return replies_.refuse(session, backend, request_.noreply);
  }
  DispatchResult dispatch(Session& session, const char* frame);
  DispatchResult to_owner(Session& session, const char* frame);
  DispatchResult to_any(Session& session, const char* frame);
  DispatchResult to_all(Session& session, const char* frame);
  DispatchResult flush_all(Session& session, const char* frame);
  DispatchResult to_one(Session& session, link::Backend& backend, const char* frame);
  bool may_operate(const Session& session);

  std::vector<std::string_view> keys_;  // the keys of a large retrieval
  TextReplies replies_{relay_};
  MultiGets multi_gets_{relay_, replies_, replicas_};
  MetaCommands meta_{relay_, replies_, replicas_};
  TextBroadcasts broadcasts_{relay_, replies_, replicas_};
  KeyDumps dumps_{relay_, replies_};
};

}  // namespace quorate::memcached
