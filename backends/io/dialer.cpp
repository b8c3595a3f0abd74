#include "backends/io/dialer.h"

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "backends/io/fault_injector.h"
#include "backends/io/handshaker.h"
#include "backends/io/resolved_addresses.h"

namespace quorate::io {

namespace {

/// The last good addresses of each name and port. All threads share them, so a worker that has
/// never dialed a replica knows the addresses that the health checks have found.
class KnownAddresses {
 public:
  static KnownAddresses& instance() {
    static KnownAddresses known;
    return known;
  }

  struct Entry {
    std::vector<std::string> addresses;
    std::string connected;    ///< see last_good_address()
    bool is_failing = false;  ///< a lookup has been overdue, and none has answered since
    uint32_t lookups = 0;     ///< under way
    uint64_t last_use = 0;
  };

  /// Returns use(entry), which runs under the lock.
  auto with(const Endpoint& endpoint, auto use) {
    const std::lock_guard lock(mutex_);
    if (entries_.size() > kMaxNames) {
      entries_.erase(std::ranges::min_element(entries_, {},
                                              [](const auto& one) { return one.second.last_use; }));
    }
    Entry& entry = entries_[{endpoint.host, endpoint.port}];
    entry.last_use = ++uses_;
    return use(entry);
  }

 private:
  static constexpr size_t kMaxNames = 8192;

  std::mutex mutex_;
  std::map<std::pair<std::string, uint16_t>, Entry> entries_;
  uint64_t uses_ = 0;
};

/// A lookup gets half of the timeout before the last good addresses are used. While the lookups of
/// the name fail, it gets at most this long.
constexpr uint64_t kWaitForFailingDnsMs = 50;

/// Returns false if `ip` is not an IP address.
bool parse_ip(const std::string& ip, uint16_t port, sockaddr_storage& address) {
  return uv_ip4_addr(ip.c_str(), port, reinterpret_cast<sockaddr_in*>(&address)) == 0 ||
         uv_ip6_addr(ip.c_str(), port, reinterpret_cast<sockaddr_in6*>(&address)) == 0;
}

uint64_t milliseconds_of(base::Duration timeout) {
  const auto ms = std::chrono::ceil<std::chrono::milliseconds>(timeout).count();
  return static_cast<uint64_t>(std::max<int64_t>(ms, 1));
}

}  // namespace

std::string last_good_address(const Endpoint& endpoint) {
  return KnownAddresses::instance().with(endpoint, [](const auto& name) { return name.connected; });
}

// An attempt frees itself once neither its timer nor its DNS request can call back.
class Dialer::Attempt final : public Stream::Listener {
 public:
  Attempt(Dialer& dialer, Endpoint endpoint, tls::Party party, DoneWithPeer done)
      : dialer_(dialer),
        endpoint_(std::move(endpoint)),
        party_(party),
        injector_(party == tls::Party::kBackend ? FaultInjector::of(dialer.loop_) : nullptr),
        done_(std::move(done)) {}

  void start(base::Duration timeout, TimeLeft for_handshake) {
    timeout_ = timeout;
    for_handshake_ = std::move(for_handshake);
    uv_timer_init(dialer_.loop_, &timer_);
    timer_.data = request_.data = this;
    uv_update_time(dialer_.loop_);
    time_out_in(milliseconds_of(timeout));
    if (const int refusal = injected_refusal(); refusal != 0) {
      cannot_connect(refusal);
      return finish_soon();
    }
    if (!endpoint_.path.empty()) {
      stream_ = Stream::pipe(dialer_.loop_, *this, dialer_.buffer_);
      stream_->connect_pipe(endpoint_.path);
      return;
    }
    if (sockaddr_storage address{}; parse_ip(endpoint_.host, endpoint_.port, address)) {
      untried_ = {endpoint_.host};
      return try_next();
    }
    resolved_address().needs_lookup() ? resolve() : try_known_addresses();
  }

  /// Ends the attempt without calling `done`. Safe at any time.
  void abandon() {
    done_ = nullptr;
    finish(nullptr);
  }

  void on_connected(Stream& stream, int status) override {
    if (status == 0 && has_addresses_ && party_ == tls::Party::kBackend &&
        !ResolvedAddresses::of_process().on_connected(endpoint_.host, endpoint_.port, tried_)) {
      std::exchange(stream_, nullptr)->close();
      return try_known_addresses();
    }
    if (status == 0) {
      stream_ = nullptr;
      if (has_addresses_) with_name([&](Name& name) { name.connected = stream.peer_ip(); });
      stream.set_listener(dialer_.listener_);
      if (injector_ != nullptr) injector_->add(stream, fault_address());
      if (!endpoint_.tls) return finish(&stream);
      shaker_ = std::make_unique<Handshaker>(
          stream, [this] { shake_hands(*shaker_); }, endpoint_.tls, party_, endpoint_.host);
      return shake_hands(*shaker_);
    }
    stream.close();
    stream_ = nullptr;
    cannot_connect(status);
    try_next();
  }
  void on_read(Stream&, const char*, size_t) override {}
  void on_end(Stream&, int) override {}
  void on_written(Stream&, size_t) override {}

 private:
  using Name = KnownAddresses::Entry;

  void with_name(auto use) const { KnownAddresses::instance().with(endpoint_, use); }
  ResolvedAddress resolved_address() const {
    if (party_ != tls::Party::kBackend) return {.is_of_backend = false};
    return ResolvedAddresses::of_process().find(endpoint_.host, endpoint_.port);
  }
  void note_overdue_lookup() const {
    with_name([](Name& name) { name.is_failing = true; });
  }
  static Attempt& of(uv_timer_t* timer) { return *static_cast<Attempt*>(timer->data); }

  std::string fault_address() const {
    return link::fault_address(endpoint_.host, endpoint_.port, endpoint_.path);
  }
  /// Returns the error with which a drill makes this attempt fail, or 0.
  int injected_refusal() const {
    if (injector_ == nullptr) return 0;
    const link::InjectedFault fault = injector_->fault_at(fault_address());
    if (!fault.resets()) return 0;
    return fault.kind == link::InjectedFault::Kind::kDead ? UV_ECONNREFUSED : UV_ENETUNREACH;
  }

  void time_out_in(uint64_t ms) {
    deadline_ms_ = uv_now(dialer_.loop_) + ms;
    uv_timer_start(&timer_, [](uv_timer_t* timer) { of(timer).time_out(); }, ms, 0);
  }

  void time_out() {
    const base::Duration left = shaker_ && for_handshake_ ? for_handshake_() : base::Duration{};
    if (left > base::Duration::zero())
      return time_out_in(milliseconds_of(std::min(left, timeout_)));
    const bool lacks_answer = resolving_ && !has_addresses_;
    why_ = lacks_answer ? base::error_of(base::ErrorKind::kDnsTimedOut)
                        : base::error_of(base::ErrorKind::kCannotConnect, {"no answer in time"});
    if (lacks_answer) note_overdue_lookup();
    if (shaker_) {
      shaker_->give_up({tls::Reason::kTimeout,
                        shaker_->has_heard()
                            ? "the handshake did not end in time"
                            : "no answer to the handshake in time: the other end is frozen, or "
                              "does not speak TLS"});
      why_ = base::error_of(base::ErrorKind::kTls, {shaker_->failure().why});
    }
    finish(nullptr);
  }

  void shake_hands(Handshaker& shaker) {
    while (shaker.can_step()) {
      const Handshaker::Outcome outcome = shaker.step();
      if (outcome == Handshaker::Outcome::kFailed) {
        why_ = base::error_of(base::ErrorKind::kTls, {shaker.failure().why});
        return finish(nullptr);
      }
      if (outcome == Handshaker::Outcome::kDone) {
        const Handshaker::Secured secured = shaker.finish();
        finish(&secured.stream, secured.peer);
        return secured.stream.deliver(secured.early);
      }
    }
  }

  void resolve() {
    const Name known = KnownAddresses::instance().with(endpoint_, std::identity());
    // Each lookup that hangs takes a thread, so a failing name gets only one at a time.
    if (known.is_failing && known.lookups > 0) {
      why_ = base::error_of(base::ErrorKind::kDnsTimedOut);
      return try_known_addresses();
    }
    addrinfo hints{};
    hints.ai_socktype = SOCK_STREAM;
    resolving_ = true;
    const int status = uv_getaddrinfo(
        dialer_.loop_, &request_,
        [](uv_getaddrinfo_t* request, int result, addrinfo* found) {
          static_cast<Attempt*>(request->data)->on_resolved(result, found);
        },
        endpoint_.host.c_str(), std::to_string(endpoint_.port).c_str(), &hints);
    if (status != 0) {
      resolving_ = false;
      does_not_resolve(status);
      return finish_soon();
    }
    with_name([](Name& name) { ++name.lookups; });
    if (known.addresses.empty()) return;
    uv_timer_start(
        &timer_,
        [](uv_timer_t* timer) {
          of(timer).note_overdue_lookup();
          of(timer).try_known_addresses();
        },
        std::min(known.is_failing ? kWaitForFailingDnsMs : UINT64_MAX, time_left_ms() / 2), 0);
  }

  /// An answer that comes too late for this attempt serves the next one.
  void on_resolved(int status, addrinfo* found) {
    resolving_ = false;
    std::vector<std::string> addresses = ips_of(found);
    uv_freeaddrinfo(found);
    with_name([&](Name& name) {
      name.lookups -= std::min(name.lookups, 1U);
      if (status != 0 && status != UV_EAI_NONAME && status != UV_EAI_NODATA) return;
      name.is_failing = false;
      name.addresses = std::move(addresses);
    });
    if (finished_) return free_if_done();
    if (has_addresses_) return;
    if (status != 0) does_not_resolve(status);
    try_known_addresses();
  }

  void try_known_addresses() {
    has_addresses_ = true;
    time_out_in(time_left_ms());
    with_name([this](const Name& name) { untried_ = name.addresses; });
    if (untried_.empty() && why_.text.empty()) does_not_resolve(UV_EAI_NONAME);
    const bool has_answer = !untried_.empty();
    const ResolvedAddress resolved = resolved_address();
    untried_ = resolved.usable_of(std::move(untried_));
    if (untried_.empty() && has_answer) why_ = resolved.why_unusable(endpoint_.host);
    std::ranges::reverse(untried_);
    try_next();
  }

  uint64_t time_left_ms() const {
    return deadline_ms_ - std::min(deadline_ms_, uv_now(dialer_.loop_));
  }

  void does_not_resolve(int status) {
    why_ = base::error_of(base::ErrorKind::kDoesNotResolve, {endpoint_.host, uv_strerror(status)});
  }
  void cannot_connect(int status) {
    why_ = base::error_of(base::ErrorKind::kCannotConnect, {uv_strerror(status)});
    if (status == UV_ECONNREFUSED || status == UV_ENOENT)
      why_.kind = base::ErrorKind::kNothingListens;
    if (status == UV_EMFILE) why_.kind = base::ErrorKind::kOutOfDescriptors;
  }

  void try_next() {
    while (!untried_.empty()) {
      tried_ = std::move(untried_.back());
      untried_.pop_back();
      sockaddr_storage address{};
      if (!parse_ip(tried_, endpoint_.port, address)) {
        cannot_connect(UV_EINVAL);
        continue;
      }
      stream_ = Stream::tcp(dialer_.loop_, *this, dialer_.buffer_);
      const int status = stream_->connect_tcp(reinterpret_cast<const sockaddr*>(&address));
      if (status == 0) return;
      stream_->close();
      stream_ = nullptr;
      cannot_connect(status);
    }
    finish_soon();
  }

  // Uses the timer, because `done` must not be called from within dial().
  void finish_soon() {
    uv_timer_start(&timer_, [](uv_timer_t* timer) { of(timer).finish(nullptr); }, 0, 0);
  }

  void finish(Stream* stream, const tls::Peer& peer = {}) {
    if (std::exchange(finished_, true)) return;
    dialer_.attempts_.erase(this);
    if (stream_ != nullptr) stream_->close();
    stream_ = nullptr;
    shaker_.reset();
    if (resolving_) uv_cancel(reinterpret_cast<uv_req_t*>(&request_));
    const DoneWithPeer done = std::move(done_);
    const base::Error why = stream == nullptr ? std::move(why_) : base::Error();
    uv_close(reinterpret_cast<uv_handle_t*>(&timer_), [](uv_handle_t* handle) {
      auto& attempt = *static_cast<Attempt*>(handle->data);
      attempt.timer_closed_ = true;
      attempt.free_if_done();
    });
    if (done) done(stream, why, peer);
  }

  void free_if_done() {
    if (timer_closed_ && !resolving_) delete this;
  }

  Dialer& dialer_;
  const Endpoint endpoint_;
  const tls::Party party_;
  FaultInjector* const injector_;  // nullptr if no fault applies
  DoneWithPeer done_;
  base::Error why_;  // the error for the last address tried
  uv_timer_t timer_{};
  uv_getaddrinfo_t request_{};
  std::string tried_;                   // the address of `stream_`
  std::vector<std::string> untried_;    // the next address is at the back
  Stream* stream_ = nullptr;            // while it connects
  std::unique_ptr<Handshaker> shaker_;  // has the stream after that
  base::Duration timeout_{};
  TimeLeft for_handshake_;
  uint64_t deadline_ms_ = 0;  // on the clock of the loop
  bool resolving_ = false;
  bool has_addresses_ = false;  // the attempt no longer waits for the lookup
  bool finished_ = false;
  bool timer_closed_ = false;
};

void Dialer::dial_backend(const Endpoint& endpoint, base::Duration timeout, Done done,
                          TimeLeft for_handshake) {
  auto* attempt = new Attempt(*this, endpoint, tls::Party::kBackend,
                              [done = std::move(done)](Stream* stream, const base::Error& why,
                                                       const tls::Peer&) { done(stream, why); });
  attempts_.insert(attempt);
  attempt->start(timeout, std::move(for_handshake));
}

void Dialer::dial(const Endpoint& endpoint, base::Duration timeout, tls::Party party,
                  DoneWithPeer done) {
  auto* attempt = new Attempt(*this, endpoint, party, std::move(done));
  attempts_.insert(attempt);
  attempt->start(timeout, {});
}

void Dialer::close() {
  while (!attempts_.empty()) (*attempts_.begin())->abandon();
}

}  // namespace quorate::io
