// DiskThread: writes the member's log, so that the control loop does not wait for it.
//
//   control loop ── order ──►  queue ──► append … append, one fsync for the whole batch
//        ▲                                      │
//        └──────── on_persisted(sequence) ──────┘   through the control loop's mailbox
//
// After an error, the thread writes and confirms nothing more.
#pragma once

#include <atomic>
#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "consensus/base/error.h"
#include "consensus/raft/entry.h"
#include "consensus/storage/storage.h"
#include "proxy/common/mailbox.h"

namespace quorate::member {

class DiskThread {
 public:
  struct Upcalls {
    std::function<void(uint64_t sequence)> on_persisted;
    std::function<void(const base::Error& why)> on_failed;  ///< called at most once
  };

  /// Upcalls come through `mailbox`, on its loop, until stop().
  DiskThread(std::unique_ptr<storage::Directory> directory,
             std::unique_ptr<storage::Storage> storage, common::Mailbox& mailbox, Upcalls upcalls);
  /// Waits for the thread.
  ~DiskThread();

  void write(raft::Persist order);
  /// Saves the newest bytes after the queued orders. After a failure, the old file stays: it is
  /// true, but proves less.
  void write_stored_indexes(std::string bytes);
  /// Returns at once, and no upcall comes afterwards. The thread writes the queued orders, unlocks
  /// the directory, and ends.
  void stop();
  bool has_ended() const { return has_ended_; }

 private:
  void run();
  bool write_all(const std::vector<raft::Persist>& orders);

  std::unique_ptr<storage::Directory> directory_;
  std::unique_ptr<storage::Storage> storage_;
  common::Mailbox& mailbox_;
  const std::shared_ptr<Upcalls> upcalls_;  // emptied when stopped
  std::mutex mutex_;
  std::condition_variable wake_;
  std::vector<raft::Persist> orders_;
  std::optional<std::string> stored_indexes_;
  bool stopping_ = false;
  std::atomic<bool> has_ended_ = false;
  std::thread thread_;
};

}  // namespace quorate::member
