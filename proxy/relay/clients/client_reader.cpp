#include "proxy/relay/clients/client_reader.h"

#include <algorithm>
#include <memory>
#include <string>
#include <string_view>

namespace quorate::relay {

void ClientReader::read(Session& session, const char* begin, const char* end) {
  session.last_input = turn_.now();
  const size_t fresh = static_cast<size_t>(end - begin) - session.carry.size();
  session.byte_counts.on_received(fresh);
  turn_.allow_borrowing(true);
  if (session.wait != Wait::kNone || session.backlog != nullptr ||
      session.output.size() > limits::kOutputHighWater / 2) [[unlikely]] {
    consume_slow_path(session, begin, end, fresh);
  } else {
    tracer_.on_arrival(session);
    meter_.on_arrival(session);
    consume(session, begin, end);
  }
  turn_.allow_borrowing(false);
}

[[gnu::always_inline]] inline void ClientReader::consume(Session& session, const char* begin,
                                                         const char* end) {
  const char* rest = dispatch_all(session, begin, end);
  const size_t left = static_cast<size_t>(end - rest);
  if (session.wait == Wait::kNone && !session.closing) [[likely]] {
    if (left != 0 || session.large != nullptr) unfinished_.watch(session);
    return session.carry.keep(rest, left);
  }
  if (session.closing) turn_.attend(session);
  // A waiting client may still be read, and the carry must fit in front of the next read.
  if (left > limits::kReadBytes) {
    keep_in_backlog(session, rest, end);
  } else {
    session.carry.keep(rest, left);
  }
  clients_.decide_on_reading(session);
}

void ClientReader::consume_slow_path(Session& session, const char* begin, const char* end,
                                     size_t fresh) {
  if (session.closing) {
    session.carry.release();
    return clients_.decide_on_reading(session);
  }
  if (session.output.size() > limits::kOutputHighWater / 2) {
    // A client without a login may not make the proxy hold memory.
    if (!session.authenticated) return clients_.cut_off(session);
    session.pacing.limit_credit(session.held_bytes());
    session.pacing.on_sent_without_reading(fresh);
    if (session.hooks != nullptr) output_.run_due_hooks(session);
    if (session.dead) return;
  }
  if (!session.authenticated && session.wait == Wait::kAnswered &&
      session.backlog_bytes() > limits::kOutputHighWater / 2) {
    return clients_.cut_off(session);  // the same holds behind the command SENTINEL
  }
  if (session.wait == Wait::kNone && session.backlog == nullptr) {
    meter_.on_arrival(session);
    consume(session, begin, end);
  } else {
    keep_in_backlog(session, begin, end);
  }
  output_.pace(session);
}

[[gnu::always_inline]] inline Wait ClientReader::backpressure(Session& session) {
  if (session.slots.in_flight() >= session.pacing.window() && session.large == nullptr &&
      !opens_first_window(session)) {
    return Wait::kPipeline;
  }
  if (session.output.size() > limits::kOutputHighWater && session.large == nullptr) [[unlikely]] {
    session.pacing.limit_credit(session.held_bytes());
    if (session.output.size() > session.pacing.high_water()) return Wait::kOutput;
  }
  if (pauses_.any()) [[unlikely]] {
    if (const Wait wait = pauses_.wait_of(session); wait != Wait::kNone) return wait;
  }
  if (memory_.must_measure()) [[unlikely]]
    return Wait::kMemory;
  return Wait::kNone;
}

[[gnu::noinline]] bool ClientReader::opens_first_window(Session& session) {
  constexpr uint32_t kWindowsAtOnce = 2;
  constexpr base::Duration kPeriod = std::chrono::milliseconds(100);
  if (!session.pacing.lacks_first_window()) return false;
  if (turn_.now() >= first_windows_until_) {
    first_windows_until_ = turn_.now() + kPeriod;
    first_windows_ = 0;
  }
  if (first_windows_ == kWindowsAtOnce) return false;
  ++first_windows_;
  session.pacing.open_first_window();
  return true;
}

void ClientReader::begin_wait(Session& session, Wait wait) {
  Meter::on_wait(session, wait);
  if (wait == Wait::kPaused) return pauses_.hold(session);
  if (wait == Wait::kMemory) return memory_.hold(session);
  if (wait != Wait::kNone) session.wait = wait;
}

Consumed ClientReader::continue_upload(Session& session, const char* begin, const char* end) {
  tracer_.on_upload(session);
  const Consumed used = uploads_.consume(session, begin, end);
  meter_.on_upload(session, used.bytes);
  return used;
}

[[gnu::always_inline]] inline const char* ClientReader::dispatch_all(Session& session,
                                                                     const char* begin,
                                                                     const char* end) {
  if (!session.flavor_known && begin != end) [[unlikely]] {
    session.flavor_known = true;
    if (session.flavor == link::Flavor::kMemcachedText &&
        static_cast<unsigned char>(*begin) == wire::kBinaryRequestMagic) {
      session.flavor = link::Flavor::kMemcachedBinary;
    }
  }
  Dialect& dialect = dialects_.of(session);
  Sampler& sampler = pools_[session.listener_pool].sampler;
  const char* p = begin;
  const auto has_more = [&] {
    return p != end || (session.large != nullptr && session.large->complete);
  };
  while (has_more() && session.wait == Wait::kNone && !session.closing) {
    Wait wait = backpressure(session);
    if (wait == Wait::kNone) [[likely]] {
      if (session.large != nullptr && session.large->complete) [[unlikely]] {
        const bool is_gathered = session.large->sink == session::LargeInput::Sink::kGather;
        wait = is_gathered ? uploads_.send_gathered(session) : dialect.step_held(session).wait();
        if (wait == Wait::kNone) continue;
      } else {
        const Consumed used = session.large != nullptr ? continue_upload(session, p, end)
                              : sampler.count_down()   ? meter_.step(session, p, end)
                                                       : dialect.step(session, p, end);
        p += used.bytes;
        if (used.bytes != 0) [[likely]]
          continue;
        wait = used.wait;
      }
    }
    begin_wait(session, wait);
    if (session.timing.is_held && session.large == nullptr) tracer_.on_command(session, {p, end});
    break;
  }
  return session.closing ? end : p;
}

void ClientReader::keep_in_backlog(Session& session, const char* begin, const char* end) {
  if (begin != end) {
    if (session.backlog == nullptr) session.backlog = std::make_unique<base::ByteChain>();
    session.backlog->append(chunks_, begin, static_cast<size_t>(end - begin));
  }
  session.carry.release();
}

void ClientReader::dispatch_backlog(Session& session) {
  base::ByteChain& backlog = *session.backlog;
  std::string joined;
  bool spans_chunks = false;  // the next command does not end in the first chunk
  while (!backlog.empty() && session.wait == Wait::kNone && !session.closing && !session.runnable) {
    std::string_view piece = backlog.first_piece();
    if (spans_chunks) {
      joined.resize(std::min(backlog.size(), 2 * limits::kReadBytes));
      backlog.copy_out(0, joined.size(), joined.data());
      piece = joined;
    }
    const char* rest = dispatch_all(session, piece.data(), piece.data() + piece.size());
    const size_t used = static_cast<size_t>(rest - piece.data());
    backlog.consume(chunks_, used);
    if (used == 0 && spans_chunks && session.wait == Wait::kNone && !session.runnable) {
      // The backlog holds only the beginning of one command.
      session.carry.keep(piece.data(), piece.size());
      backlog.clear(chunks_);
    }
    spans_chunks = used == 0;
  }
  if (backlog.empty() || session.closing) clients_.drop_backlog(session);
}

void ClientReader::resume(Session& session) {
  if (session.has_steps() && !session.dead) {
    // One reply can resume a thousand sessions, and each step may allocate a megabyte.
    if (memory_.must_measure()) return memory_.hold(session);
    dialects_.of(session).next_step(session);
  }
  if (session.postponed != nullptr && !session.dead) delivery_.retry_postponed(session);
  if (session.wait != Wait::kNone) return;
  meter_.on_resumed(session);
  tracer_.before_resuming(session);
  const uint32_t first = session.slots.next();
  if (session.backlog != nullptr) [[unlikely]] {
    dispatch_backlog(session);
    unfinished_.watch(session);
  } else {
    consume(session, session.carry.data(), session.carry.data() + session.carry.size());
  }
  tracer_.after_resuming(session, first);
  clients_.decide_on_reading(session);
  if (session.input_ended && session.wait == Wait::kNone) disconnects_.end_input(session);
  turn_.attend(session);
}

}  // namespace quorate::relay
