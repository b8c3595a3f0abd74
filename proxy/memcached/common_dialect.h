// CommonDialect: what the text and binary dialects share: the login, the backend handshake, and the
// way of a request through the filters. `Derived` frames, dispatches and refuses a `Request`.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "backends/memcached/handshake.h"
#include "consensus/base/release.h"
#include "proxy/memcached/codec/codec_filter.h"
#include "proxy/memcached/deletes/delete_filter.h"
#include "proxy/memcached/request_facts.h"
#include "proxy/memcached/shards/cache_replicas.h"
#include "proxy/relay/core.h"

namespace quorate::memcached {

template <class Derived, class Request>
class CommonDialect : public relay::Dialect {
 public:
  CommonDialect(relay::Core& relay, CacheReplicas& replicas, DeleteFilter& deletes)
      : relay_(relay), replicas_(replicas), deletes_(deletes) {}

  void begin(Session& session) final { session.authenticated = admits_anonymous(session); }
  bool renew_user(Session& session) final {
    if (session.is_canary) return true;
    const auto& users = relay_.pools[session.pool].plan->users;
    // Without users, a client that has not logged in yet could never do so.
    if (users == nullptr) return session.authenticated;
    if (!session.authenticated) return true;
    if (session.details == nullptr) return admits_anonymous(session);  // it has named no user
    const wire::AclUser* user = users->find(session.details->user);
    return user != nullptr && user->enabled;
  }
  link::Greeting greeting(const link::Link& link, const link::Credentials& credentials) final {
    return memcached::greeting(link.flavor(), credentials);
  }
  link::GreetingVerdict judge_greeting(const link::Link& link, std::string_view reply) final {
    return memcached::judge_greeting_reply(link.flavor(), reply);
  }
  void on_gathered(link::Link& link, std::string_view request) final {
    if (!replicas_.wants(false)) return;
    derived().frame_again(request);
    replicas_.on_request(link, request_);
  }

 protected:
  using LargeInput = session::LargeInput;
  enum class Login : uint8_t { kAccepted, kWait, kTooManyFailures, kWrong };

  /// Checks the password of `user`, which is nullptr if no user can log in as `name`.
  relay::OrWait<Login> authenticate(Session& session, const wire::AclUser* user,
                                    std::string_view name, std::string_view password) {
    if (session.has_commands_of_other_user(name)) return session::Wait::kAnswered;
    const relay::Logins::Verdict verdict = relay_.logins.admit(session, name, password);
    if (verdict == relay::Logins::Verdict::kWait) return session::Wait::kLogin;
    if (verdict == relay::Logins::Verdict::kRefuse) return Login::kTooManyFailures;
    session.authenticated = user != nullptr && user->accepts(password);
    if (!session.authenticated) {
      relay_.logins.on_failure(session, name, password);
      return Login::kWrong;
    }
    session.own_details().user = name;
    return Login::kAccepted;
  }

  /// Returns true if the codec or the DeleteFilter must see the session's requests.
  [[gnu::always_inline]] bool needs_filters(const Session& session) const {
    return (session.routes_keys || session.has_policies) &&
           (deletes_.is_used() || codec_.is_needed(session));
  }
  [[gnu::noinline]] relay::DispatchResult dispatch_slow_path(Session& session, const char* frame) {
    if (codec_.is_needed(session)) return derived().filter(session, frame);
    return check_deletes(session, [&] { return derived().dispatch(session, frame); });
  }
  /// Adds the request to the Workload, unless it works on every key.
  [[gnu::noinline]] void record_needs(const Session& session) {
    if (needs_nothing() || !session.is_application()) return;
    const bool needs_plain = !refused_by_codec(request_, cluster::Feature::kCompress).empty();
    const relay::Needs needs =
        relay::need::kNoEncryption | (needs_plain ? relay::need::kNoCompression : 0);
    const relay::CommandFacts facts = describe(session, 0);
    relay::Workload& workload = relay_.pools.of_key(session, facts.key).workload;
    workload.add_call(workload.rows_of({facts.name, needs}), facts.key);
  }
  bool needs_nothing() const {
    return refused_by_codec(request_, cluster::Feature::kEncrypt).empty();
  }
  /// Calls `send` through the DeleteFilter.
  template <class Send>
  relay::DispatchResult check_deletes(Session& session, Send send) {
    return deletes_.run(
        session, derived().keys(), access_of(request_), send,
        [&](const link::Backend& backend) { return derived().refuse(session, backend); });
  }

  /// Begins a request with a large value, which `value` reads. The value of a listed key is
  /// collected, and any other value streams to its server.
  relay::DispatchResult begin_value(Session& session, const char* frame,
                                    const LargeInput::Scanner& value, bool is_listed) {
    record_needs(session);
    relay::DispatchResult progress = session::Wait::kAnswered;
    if (is_listed) {
      const auto exceeded = relay_.values.limit_for(
          session, request_.size + static_cast<size_t>(request_.value_size));
      if (!exceeded) {
        CodecFilter::collect(session, value, {frame, request_.size});
        return relay::kDone;
      }
      progress = derived().filter(session, frame, exceeded);
    } else if (!codec_.delays_upload(session)) {
      progress = check_deletes(session, [&] { return derived().begin_upload(session); });
    }
    if (progress.is_done() && session.large == nullptr)  // the request was refused
      session.large = std::make_unique<LargeInput>(value, LargeInput::Sink::kNowhere);
    return progress;
  }
  /// Dispatches the request whose value was collected. `end` follows the value in the protocol.
  relay::DispatchResult dispatch_value(Session& session, std::string_view end) {
    auto large = std::move(session.large);
    derived().frame_again(large->held.append(end));
    request_.size = large->held.size();
    const relay::DispatchResult progress = derived().filter(session, large->held.data());
    if (text_.capacity() > limits::kMiB) base::release(text_);
    large->held.resize(large->held.size() - end.size());
    if (!progress.is_done()) session.large = std::move(large);
    return progress;
  }
  /// Refuses the request whose value was being collected.
  void refuse_value(Session& session, link::ClientLimit limit) {
    derived().frame_again(session.large->held);
    if (!derived().filter(session, session.large->held.data(), limit).is_done())
      codec_.answer_refusal();
  }

  relay::Core& relay_;
  CacheReplicas& replicas_;
  DeleteFilter& deletes_;
  Request request_;  // the request being dispatched
  std::string text_;
  CodecFilter codec_{relay_};

 private:
  bool admits_anonymous(const Session& session) const {
    const auto& users = relay_.pools[session.pool].plan->users;
    if (users == nullptr) return true;
    const wire::AclUser* anonymous = users->find("default");
    return anonymous != nullptr && anonymous->enabled && anonymous->needs_no_password;
  }

  Derived& derived() { return static_cast<Derived&>(*this); }
};

}  // namespace quorate::memcached
