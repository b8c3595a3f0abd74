// Runs work that blocks in libuv's thread pool.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <utility>

namespace quorate::common {

/// Calls `work` on another thread, and then `done` with its result on the loop. The loop keeps
/// running until then, so `work` must end soon.
template <class Value>
void run_in_background(uv_loop_t* loop, std::function<Value()> work,
                       std::function<void(Value)> done) {
  struct Task {
    std::function<Value()> work;
    std::function<void(Value)> done;
    Value result{};
    uv_work_t request{};
  };
  auto* task = new Task{std::move(work), std::move(done)};
  task->request.data = task;
  uv_queue_work(
      loop, &task->request,
      [](uv_work_t* request) {
        auto& running = *static_cast<Task*>(request->data);
        running.result = running.work();
      },
      [](uv_work_t* request, int) {
        const std::unique_ptr<Task> ended(static_cast<Task*>(request->data));
        ended->done(std::move(ended->result));
      });
}

}  // namespace quorate::common
