// StateFile: a file in the data directory with something that this proxy must know after a restart,
// and that the saved map does not keep. It is written when a plan has changed it. A component of
// Process.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "proxy/control/io/component.h"

namespace quorate::control {

class StateFile final : public Component {
 public:
  /// `encode` returns the present content. In an upgrade, only one process `owns_data_dir`.
  StateFile(uv_loop_t* loop, std::function<std::string()> encode,
            std::function<bool()> owns_data_dir)
      : loop_(loop), encode_(std::move(encode)), owns_data_dir_(std::move(owns_data_dir)) {}

  /// Returns an error text, or nullopt. Does nothing without a `data_dir`.
  std::optional<std::string> read(const std::string& data_dir, const std::string& name);
  const std::string& path() const { return path_; }
  /// Returns the content of the file, or "" if there is none.
  const std::string& saved() const { return saved_; }
  /// Makes the next tick write the file, if its content has changed.
  void note_change() { may_differ_ = !path_.empty(); }
  void on_plan() override { note_change(); }
  void on_tick(const Tick& tick) override;
  void close() override;

 private:
  void save();

  uv_loop_t* loop_;
  const std::function<std::string()> encode_;
  const std::function<bool()> owns_data_dir_;
  std::string path_;
  std::string saved_;
  std::string logged_problem_;
  bool has_started_ = false;
  bool may_differ_ = false;
  bool is_writing_ = false;
  bool was_owner_at_close_ = false;  ///< the last change may wait behind a running write
};

}  // namespace quorate::control
