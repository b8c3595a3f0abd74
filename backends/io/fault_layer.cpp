#include "backends/io/fault_layer.h"

#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <cstring>
#include <memory>
#include <utility>

namespace quorate::io {

namespace {

// The bounds on held bytes. They act as the buffers of a socket: the sender has to wait.
constexpr size_t kHeldByConnection = limits::kMiB;  // in each direction
constexpr size_t kHeldByThread = 16 * limits::kMiB;
/// A connection may hold this much even if its thread is at the bound, so that probes go on.
constexpr size_t kAlwaysHeld = 4 * limits::kKiB;

thread_local size_t held_by_thread = 0;

base::Instant injection_now() {
  return base::Instant(base::Duration(static_cast<int64_t>(uv_hrtime())));
}

}  // namespace

struct FaultLayer::Flush {
  uv_write_t request;
  Stream* stream;
  std::string bytes;
};

FaultLayer::FaultLayer(Stream& stream)
    : stream_(&stream), random_(uv_hrtime() ^ reinterpret_cast<uintptr_t>(this)) {
  uv_timer_init(stream.handle()->loop, &timer_);
  timer_.data = this;
  uv_read_stop(stream.handle());
}

void FaultLayer::set_fault(const link::InjectedFault& fault) {
  if (fault == fault_) return;
  fault_ = fault;
  is_reset_ = is_reset_ || fault.resets();
  for (Arrival& arrival : arrivals_) arrival.due = {};  // the former fault's delay is over
  adjust();
}

void FaultLayer::leave() {
  Stream& stream = *std::exchange(stream_, nullptr);
  stream.fault_layer_ = nullptr;
  uv_read_stop(stream.handle());
  if (!postponed_.empty()) delete std::exchange(stream.write_, nullptr);
  if (is_reset_) stream.reset_at_close();
  held_by_thread -= arrived_bytes_ + unsent_.size();
  uv_close(reinterpret_cast<uv_handle_t*>(&timer_),
           [](uv_handle_t* timer) { delete static_cast<FaultLayer*>(timer->data); });
}

size_t FaultLayer::room_beside(size_t held) {
  const size_t max = held_by_thread < kHeldByThread ? kHeldByConnection : kAlwaysHeld;
  return max - std::min(max, held);
}

// --- writing ---

ssize_t FaultLayer::try_write(const uv_buf_t* buffers, unsigned count) {
  if (!is_reset_ && fault_.fails(random_.next())) {
    is_reset_ = true;
    adjust();
  }
  if (!holds_writes()) return Stream::send(stream_->descriptor(), buffers, count);
  const size_t before = unsent_.size();
  for (unsigned i = 0; i < count; ++i) {
    const size_t size = std::min(buffers[i].len, room_beside(unsent_.size()));
    unsent_.append(buffers[i].base, size);
    held_by_thread += size;
    if (size < buffers[i].len) break;
  }
  return static_cast<ssize_t>(unsent_.size() - before);
}

bool FaultLayer::postpones_write(const uv_buf_t* buffers, unsigned count) {
  if (holds_writes()) postponed_.assign(buffers, buffers + count);
  return holds_writes();
}

void FaultLayer::release_writes() {
  if (is_flushing_) return;
  if (unsent_.empty()) {
    if (postponed_.empty()) return;
    const auto buffers = std::exchange(postponed_, {});
    const int status = stream_->submit_write(buffers.data(), static_cast<unsigned>(buffers.size()));
    if (status != 0) end(status);
    return;
  }
  auto* flush = new Flush{.request = {}, .stream = stream_, .bytes = std::exchange(unsent_, {})};
  flush->request.data = flush;
  const auto on_flushed = [](uv_write_t* request, int status) {
    const std::unique_ptr<Flush> done(static_cast<Flush*>(request->data));
    held_by_thread -= done->bytes.size();
    FaultLayer* self = done->stream->fault_layer_;
    if (self == nullptr) return;
    self->is_flushing_ = false;
    status != 0 ? self->end(status) : self->adjust();
  };
  is_flushing_ = true;
  const auto buffer = uv_buf_init(flush->bytes.data(), static_cast<unsigned>(flush->bytes.size()));
  const int status = uv_write(&flush->request, stream_->handle(), &buffer, 1, on_flushed);
  if (status != 0) on_flushed(&flush->request, status);
}

// --- reading ---

void FaultLayer::on_socket_read(ssize_t count, const char* bytes) {
  if (count == 0) return;
  Arrival& arrival = arrivals_.emplace_back();
  if (fault_.kind == link::InjectedFault::Kind::kSlow) {
    arrival.due = injection_now() + fault_.delay_for(random_.next());
  }
  if (count > 0) {
    arrival.bytes.assign(bytes, static_cast<size_t>(count));
  } else {
    arrival.end = static_cast<int>(count);
    has_read_end_ = true;
  }
  arrived_bytes_ += sizeof(Arrival) + arrival.bytes.size();
  held_by_thread += sizeof(Arrival) + arrival.bytes.size();
  adjust();
}

void FaultLayer::deliver_first() {
  const Arrival arrival = std::move(arrivals_.front());
  arrivals_.pop_front();
  arrived_bytes_ -= sizeof(Arrival) + arrival.bytes.size();
  held_by_thread -= sizeof(Arrival) + arrival.bytes.size();
  Stream& stream = *stream_;
  if (arrival.end != 0) {
    // The other end may only have ended its input, so the stream's writes go on.
    stream.want_reading(false);
    return stream.listener_->on_end(stream, arrival.end);
  }
  std::memcpy(stream.buffer_->read_begin(), arrival.bytes.data(), arrival.bytes.size());
  stream.listener_->on_read(stream, stream.buffer_->read_begin(), arrival.bytes.size());
}

// --- time ---

void FaultLayer::end(int status) {
  is_reset_ = true;
  if (std::exchange(has_ended_, true)) return;
  adjust();
  stream_->listener_->on_end(*stream_, status);
}

base::Instant FaultLayer::next_work() const {
  constexpr base::Instant kAtOnce{};
  if (is_reset_) return has_ended_ ? base::kNever : kAtOnce;
  if (is_frozen()) return base::kNever;
  const bool has_writes = !unsent_.empty() || !postponed_.empty();
  if (!is_flushing_ && (has_writes || (!fault_ && arrivals_.empty()))) return kAtOnce;
  return stream_->reading_ && !arrivals_.empty() ? arrivals_.front().due : base::kNever;
}

void FaultLayer::adjust() {
  const bool reads = stream_->reading_ && !is_frozen() && !is_reset_ && !has_read_end_ &&
                     room_beside(arrived_bytes_) > 0 && (fault_ || arrivals_.empty());
  if (!reads) {
    uv_read_stop(stream_->handle());
  } else if (!reads_socket_) {
    uv_read_start(
        stream_->handle(),
        [](uv_handle_t* handle, size_t, uv_buf_t* buffer) {
          const Stream& stream = Stream::of(handle);
          buffer->base = stream.buffer_->read_begin();
          buffer->len = std::clamp(room_beside(stream.fault_layer_->arrived_bytes_), kAlwaysHeld,
                                   limits::kReadBytes);
        },
        [](uv_stream_t* handle, ssize_t count, const uv_buf_t* buffer) {
          const Stream& stream = Stream::of(reinterpret_cast<uv_handle_t*>(handle));
          stream.fault_layer_->on_socket_read(count, buffer->base);
        });
  }
  reads_socket_ = reads;

  const base::Instant due = next_work();
  uv_timer_stop(&timer_);
  if (due == base::kNever) return;
  const auto wait = std::chrono::ceil<std::chrono::milliseconds>(due - injection_now());
  uv_update_time(timer_.loop);
  uv_timer_start(
      &timer_, [](uv_timer_t* timer) { static_cast<FaultLayer*>(timer->data)->advance(); },
      static_cast<uint64_t>(std::max<int64_t>(wait.count(), 0)), 0);
}

void FaultLayer::advance() {
  if (is_reset_) return end(UV_ECONNRESET);
  release_writes();
  // Each call of the user may close the stream, or stop its reading.
  const auto is_due = [this, now = injection_now()] {
    return stream_ != nullptr && stream_->reading_ && !is_reset_ && !arrivals_.empty() &&
           arrivals_.front().due <= now;
  };
  while (is_due()) deliver_first();
  if (stream_ == nullptr) return;
  if (fault_ || holds_writes() || !postponed_.empty() || !arrivals_.empty()) return adjust();
  Stream& stream = *stream_;
  leave();
  stream.want_reading(std::exchange(stream.reading_, false));
}

}  // namespace quorate::io
