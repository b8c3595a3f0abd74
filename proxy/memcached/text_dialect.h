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

#include "proxy/memcached/codec/codec_filter.h"
#include "proxy/memcached/common_dialect.h"
#include "proxy/memcached/deletes/delete_filter.h"
#include "proxy/memcached/key_dumps.h"
#include "proxy/memcached/meta_commands.h"
#include "proxy/memcached/multi_gets.h"
#include "proxy/memcached/request_facts.h"
#include "proxy/memcached/shards/cache_replicas.h"
#include "proxy/memcached/text_broadcasts.h"
#include "proxy/memcached/text_replies.h"

namespace quorate::memcached {

class TextDialect final : public CommonDialect {
 public:
  TextDialect(relay::Core& relay, CacheReplicas& replicas, DeleteFilter& deletes)
      : CommonDialect(relay), relay_(relay), replicas_(replicas), deletes_(deletes) {}

  relay::Consumed step(Session& session, const char* begin, const char* end) override;
  relay::CommandFacts describe(const Session&, uint64_t choice) const override {
    return facts_of_request(request_, choice);
  }
  relay::CommandText text_of(std::string_view start) const override { return text_of_line(start); }
  LargePart feed_large(Session& session, const char* begin, const char* end) override;
  DispatchResult step_held(Session& session) override;
  void on_gathered(link::Link& link, std::string_view request) override;
  void refuse_held(Session& session, link::ClientLimit limit) override;
  std::string_view closing_error(link::ClientLimit limit) const override;
  void next_step(Session& session) override { dumps_.next_step(session); }
  bool shape(const link::Pending& pending, char* bytes, size_t size) override;
  void append_end(std::string& out, const link::Backend& backend, const link::Pending& pending,
                  relay::RequestEnd end) override;
  void render_join(const Session& session, const relay::Join& join, base::ByteChain& out) override;

 private:
  /// Returns the number of bytes consumed. Replaces step() until the client has logged in.
  relay::Consumed log_in(Session& session, const char* begin, const char* end);
  /// Returns the number of bytes consumed. Replies to a request that the framer has rejected.
  size_t reject(Session& session, const char* frame);
  DispatchResult begin_large(Session& session, const char* frame);
  /// Begins to stream a large value to its server.
  DispatchResult begin_upload(Session& session);
  /// Collects the large value of a listed key, or refuses it.
  DispatchResult begin_listed(Session& session, const char* frame);
  /// Frames a request that was accepted before, up to its value.
  void frame_again(std::string_view request);
  /// Dispatches through the codec. `exceeded` is the limit that the value was dropped for.
  DispatchResult filter(Session& session, const char* frame,
                        std::optional<link::ClientLimit> exceeded = {});
  /// Calls `send` through the DeleteFilter.
  template <class Send>
  DispatchResult check_deletes(Session& session, Send send);
  /// Returns true if the codec or the DeleteFilter must see the session's requests.
  [[gnu::always_inline]] bool needs_filters(const Session& session) const {
    return (session.routes_keys || session.has_policies) &&
           (deletes_.is_used() || codec_.is_needed(session));
  }
  DispatchResult dispatch_slow_path(Session& session, const char* frame);
  DispatchResult dispatch(Session& session, const char* frame);
  DispatchResult to_owner(Session& session, const char* frame);
  DispatchResult to_any(Session& session, const char* frame);
  DispatchResult to_all(Session& session, const char* frame);
  DispatchResult flush_all(Session& session, const char* frame);
  DispatchResult to_one(Session& session, link::Backend& backend, const char* frame);
  bool may_operate(const Session& session);

  relay::Core& relay_;
  CacheReplicas& replicas_;
  DeleteFilter& deletes_;
  wire::TextRequest request_;  // the command being dispatched
  std::string text_;
  std::vector<std::string_view> keys_;  // the keys of a large retrieval
  TextReplies replies_{relay_};
  MultiGets multi_gets_{relay_, replies_, replicas_};
  MetaCommands meta_{relay_, replies_, replicas_};
  TextBroadcasts broadcasts_{relay_, replies_, replicas_};
  KeyDumps dumps_{relay_, replies_};
  CodecFilter codec_{relay_};
};

}  // namespace quorate::memcached
