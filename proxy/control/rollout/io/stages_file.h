// StagesFile: keeps the MinimumStages in the data directory, so that a restart lowers none of them.
// The saved map cannot do that, because it follows each change. A component of Process.
#pragma once

#include <uv.h>

#include <functional>
#include <optional>
#include <string>
#include <utility>

#include "proxy/control/io/component.h"
#include "proxy/control/plan/minimum_stages.h"

namespace quorate::control {

class StagesFile final : public Component {
 public:
  /// The references must outlive this object. In an upgrade, only one process `owns_data_dir`.
  StagesFile(uv_loop_t* loop, MinimumStages& stages, std::function<bool()> owns_data_dir)
      : loop_(loop), stages_(stages), owns_data_dir_(std::move(owns_data_dir)) {}

  /// Returns an error text, or nullopt. Does nothing without a `data_dir`.
  std::optional<std::string> read(const std::string& data_dir);
  void on_plan() override { may_differ_ = !path_.empty(); }
  void on_tick(const Tick& tick) override;
  void close() override;

 private:
  void save();

  uv_loop_t* loop_;
  MinimumStages& stages_;
  const std::function<bool()> owns_data_dir_;
  std::string path_;
  std::string saved_;
  std::string logged_problem_;
  bool has_started_ = false;
  bool may_differ_ = false;
  bool is_writing_ = false;
};

}  // namespace quorate::control
