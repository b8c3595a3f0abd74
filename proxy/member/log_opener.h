// LogOpener: opens and reads a member's data directory, and knows why the member cannot use its log
// at present: the disk has failed, or the directory was set back. Called by LocalMember.
#pragma once

#include <future>
#include <optional>
#include <string>

#include "proxy/member/data_dir.h"

namespace quorate::member {

class LogOpener {
 public:
  /// The contents; nullopt if the caller must try again; or an error message for the operator.
  using Opened = base::Result<std::optional<DataDir>, std::string>;

  /// `settings` must outlive this object.
  explicit LogOpener(const config::ClusterSettings& settings) : settings_(settings) {}

  /// Blocks. Returns nullopt if the directory is locked and `may_be_locked`.
  Opened open(bool may_be_locked);
  /// Like open(), but a thread tests the disk and reads the log. Returns nullopt until a later call
  /// finds that done. A failure or a long wait sets stopped(). `is_member` refuses an empty
  /// directory.
  Opened reopen(bool is_member, base::Instant now);
  /// Sets stopped() if the disk takes no writes.
  void test_disk();
  bool is_locked() const;

  /// Returns why the member has given up its vote, or nullopt.
  const std::optional<base::Error>& stopped() const { return stopped_; }
  bool has_stopped_by(base::ErrorKind kind) const { return stopped_ && stopped_->kind == kind; }
  /// Returns stopped() as a peer may learn it before the proof of the secret: it names no file.
  std::string refusal_for_peers() const;
  /// Returns true if the reason lies in the data directory, so that an Observer does not share it.
  bool on_voter_stopped(const base::Error& why);
  /// A new Voter has a session.
  void on_recovered() { stopped_.reset(); }

 private:
  const config::ClusterSettings& settings_;
  std::optional<base::Error> stopped_;
  /// The result is nullopt if the data directory is locked.
  std::future<std::optional<base::Result<DataDir, base::Error>>> reopened_;
  std::optional<base::Instant> reopening_since_;
};

}  // namespace quorate::member
