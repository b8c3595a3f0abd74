// BinaryDialect: frames and dispatches memcached's binary requests.
//
// A quiet request is sent in its loud form; the reply gets the client's opcode back, or is hidden.
// A request with a key is sent with a new opaque, because clients often use one opaque for all
// requests; the reply gets the client's opaque back.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "backends/wire/memcached/memcached_binary.h"
#include "proxy/memcached/common_dialect.h"
#include "proxy/memcached/request_facts.h"

namespace quorate::memcached {

using relay::DispatchResult;
using relay::kDone;

class BinaryDialect final : public CommonDialect<BinaryDialect, wire::BinaryRequest> {
 public:
  using CommonDialect::CommonDialect;

  relay::Consumed step(Session& session, const char* begin, const char* end) override;
  relay::CommandFacts describe(const Session&, uint64_t) const override {
    relay::CommandFacts facts = facts_of_request(request_);
    facts.needs_nothing = needs_nothing();
    return facts;
  }
  relay::CommandText text_of(std::string_view start) const override {
    return text_of_packet(start);
  }
  LargePart feed_large(Session& session, const char* begin, const char* end) override;
  DispatchResult step_held(Session& session) override { return dispatch_value(session, {}); }
  void refuse_held(Session& session, link::ClientLimit limit) override {
    refuse_value(session, limit);
  }
  bool shape(const link::Pending& pending, char* bytes, size_t size) override;
  void append_end(std::string& out, const link::Backend& backend, const link::Pending& pending,
                  relay::RequestEnd end) override;
  void render_join(const Session& session, const relay::Join& join, base::ByteChain& out) override;

 private:
  friend CommonDialect;

  /// The shape of every request: Pending::opcode and detail hold the client's opcode and opaque.
  static constexpr uint8_t kReopcode = relay::kOwnShapes;

  /// Returns the number of bytes consumed. Replies to a request that the framer has rejected.
  size_t reject(Session& session);
  DispatchResult begin_large(Session& session, const char* frame);
  /// Begins to stream a large value to its server.
  DispatchResult begin_upload(Session& session);
  /// Frames a request that was accepted before, up to its value.
  void frame_again(std::string_view request);
  /// Dispatches through the codec. `exceeded` is the limit that the value was dropped for.
  DispatchResult filter(Session& session, const char* frame,
                        std::optional<link::ClientLimit> exceeded = {});
  std::span<const std::string_view> keys() const { return {&request_.key, 1}; }
  DispatchResult dispatch(Session& session, const char* frame);
  DispatchResult to_one(Session& session, link::Backend& backend, const char* frame);
  /// Sends STAT, whose numbers are added up, or FLUSH.
  DispatchResult to_all(Session& session, const char* frame);
  DispatchResult to_several(Session& session, const char* frame);
  /// Returns the bytes for the backend: the client's `frame`, or a rewritten request.
  std::string_view forwarded_form(const char* frame);
  relay::RequestTraits traits() const;

  /// Returns true if the request needs a login; the client then gets an error and is closed.
  /// REQUIRES: the session is not authenticated.
  bool refuse_anonymous(Session& session);
  /// Answers a SASL request. The only mechanism is PLAIN.
  DispatchResult log_in(Session& session, const char* frame);

  // The proxy's own replies have the opcode and the opaque of the request.
  void reply(Session& session, wire::BinaryStatusCode status, std::string_view value = {});
  /// Replies with `status` and memcached's text for that status.
  void reply_error(Session& session, wire::BinaryStatusCode status) {
    reply(session, status, wire::binary_status_text(status));
  }
  /// Replies that the backend is unavailable. Returns kDone.
  DispatchResult refuse(Session& session, const link::Backend& backend);

  uint32_t last_opaque_ = 0;
};

}  // namespace quorate::memcached
