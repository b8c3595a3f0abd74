#include "proxy/process/file_thread.h"

#include <chrono>
#include <system_error>
#include <utility>

namespace quorate::process {

bool FileThread::run(Work work) {
  std::packaged_task<void()> task([this, shared = shared_, work = std::move(work)] {
    std::function<void()> done = work();
    const std::lock_guard lock(shared->mutex);
    if (shared->mailbox == nullptr) return;
    shared->mailbox->post([this, done = std::move(done)] {
      if (!is_running()) return;
      thread_.join();
      done();
    });
  });
  ended_ = task.get_future();
  try {
    thread_ = std::thread(std::move(task));
  } catch (const std::system_error&) {
    return false;
  }
  return true;
}

void FileThread::close() {
  {
    const std::lock_guard lock(shared_->mutex);
    shared_->mailbox = nullptr;
  }
  if (!is_running()) return;
  // A thread that is not blocked must end before the process frees the state of its libraries.
  const bool has_ended = ended_.wait_for(std::chrono::seconds(3)) == std::future_status::ready;
  has_ended ? thread_.join() : thread_.detach();
}

}  // namespace quorate::process
