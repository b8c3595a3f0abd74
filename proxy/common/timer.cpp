#include "proxy/common/timer.h"

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>

#include "proxy/common/clock.h"

namespace quorate::common {

namespace {

uint64_t timer_ms(base::Duration wait) {
  const auto whole = std::chrono::ceil<std::chrono::milliseconds>(wait);
  return static_cast<uint64_t>(std::max<int64_t>(whole.count(), 0));
}

}  // namespace

struct Timer::Handle {
  uv_timer_t timer{};
  Callback callback;

  uv_handle_t* as_handle() { return reinterpret_cast<uv_handle_t*>(&timer); }
};

void Timer::start_at(base::Instant deadline, Callback callback) {
  if (deadline == base::kNever) return stop();
  start(deadline - monotonic_now(), std::move(callback));
}

void Timer::repeat(base::Duration wait, base::Duration interval, Callback callback) {
  if (is_closed()) return;
  if (handle_ == nullptr) {
    handle_ = new Handle;
    uv_timer_init(loop_, &handle_->timer);
    handle_->timer.data = handle_;
  }
  handle_->callback = std::move(callback);
  const auto fire = [](uv_timer_t* timer) {
    // The copy stays valid if the callback starts the timer again.
    const Callback due = static_cast<Handle*>(timer->data)->callback;
    due();
  };
  uv_update_time(loop_);
  uv_timer_start(&handle_->timer, fire, timer_ms(wait), timer_ms(interval));
}

void Timer::stop() {
  if (handle_ != nullptr) uv_timer_stop(&handle_->timer);
}

void Timer::close() {
  loop_ = nullptr;
  if (handle_ == nullptr) return;
  uv_close(std::exchange(handle_, nullptr)->as_handle(),
           [](uv_handle_t* closed) { delete static_cast<Handle*>(closed->data); });
}

bool Timer::is_active() const {
  return handle_ != nullptr && uv_is_active(handle_->as_handle()) != 0;
}

base::Duration Timer::due_in() const {
  return std::chrono::milliseconds(uv_timer_get_due_in(&handle_->timer));
}

void call_later(uv_loop_t* loop, base::Duration wait, Timer::Callback callback) {
  // The callback owns the timer, and the timer's handle owns the callback until it is closed.
  const auto timer = std::make_shared<Timer>(loop);
  timer->start(wait, [timer, then = std::move(callback)] {
    timer->close();
    then();
  });
}

}  // namespace quorate::common
