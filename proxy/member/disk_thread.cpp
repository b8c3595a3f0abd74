#include "proxy/member/disk_thread.h"

#include <utility>

#include "proxy/member/data_dir.h"

namespace quorate::member {

DiskThread::DiskThread(std::unique_ptr<storage::Directory> directory,
                       std::unique_ptr<storage::Storage> storage, common::Mailbox& mailbox,
                       Upcalls upcalls)
    : directory_(std::move(directory)),
      storage_(std::move(storage)),
      mailbox_(mailbox),
      upcalls_(std::make_shared<Upcalls>(std::move(upcalls))),
      thread_([this] { run(); }) {}

DiskThread::~DiskThread() {
  stop();
  thread_.join();
}

void DiskThread::write(raft::Persist order) {
  {
    const std::lock_guard lock(mutex_);
    orders_.push_back(std::move(order));
  }
  wake_.notify_one();
}

void DiskThread::write_stored_indexes(std::string bytes) {
  {
    const std::lock_guard lock(mutex_);
    stored_indexes_ = std::move(bytes);
  }
  wake_.notify_one();
}

void DiskThread::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  *upcalls_ = {};
}

void DiskThread::run() {
  bool works = true;
  while (true) {
    std::vector<raft::Persist> orders;
    std::optional<std::string> stored_indexes;
    {
      std::unique_lock lock(mutex_);
      wake_.wait(lock, [this] { return stopping_ || !orders_.empty() || stored_indexes_; });
      if (orders_.empty() && !stored_indexes_) break;
      orders.swap(orders_);
      stored_indexes.swap(stored_indexes_);
    }
    if (works && !orders.empty()) works = write_all(orders);
    if (works && stored_indexes)
      static_cast<void>(save_stored_indexes(*directory_, *stored_indexes));
  }
  storage_.reset();
  has_ended_ = true;
  directory_.reset();
}

bool DiskThread::write_all(const std::vector<raft::Persist>& orders) {
  storage::Status done = storage::Done{};
  for (const raft::Persist& order : orders) {
    if (done) done = storage_->append(order);
  }
  if (done) done = storage_->sync();
  if (!done) {
    mailbox_.post([upcalls = upcalls_, why = disk_failure(done.error())] {
      if (upcalls->on_failed) upcalls->on_failed(why);
    });
    return false;
  }
  mailbox_.post([upcalls = upcalls_, sequence = orders.back().sequence] {
    if (upcalls->on_persisted) upcalls->on_persisted(sequence);
  });
  return true;
}

}  // namespace quorate::member
