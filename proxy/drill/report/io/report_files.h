// ReportFiles: the kept reports on the disk, as data_dir/drills/NUMBER.json.
//
// The writes run in the thread pool, one batch at a time, so the control loop never waits for the
// disk. A file gets its name only when it is complete. A failure is logged; the report stays in
// memory.
#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <map>
#include <string>

namespace quorate::drill {

class ReportFiles {
 public:
  /// This object must live until the loop has ended.
  ReportFiles(uv_loop_t* loop, const std::string& data_dir)
      : loop_(loop), folder_(data_dir + "/drills") {}
  ReportFiles(const ReportFiles&) = delete;
  ReportFiles& operator=(const ReportFiles&) = delete;

  /// Calls `take` with each file, which returns false if it is no report of this number.
  /// Waits for the disk.
  void read(const std::function<bool(uint64_t number, std::string report)>& take) const;
  /// An empty report deletes the file.
  void write(uint64_t number, std::string report);

 private:
  void begin_batch();

  uv_loop_t* loop_;
  const std::string folder_;
  std::map<uint64_t, std::string> waiting_;
  uv_work_t work_{};  ///< its `data` is set while the thread pool owns the two fields below
  std::map<uint64_t, std::string> batch_;
  std::string problem_;
};

}  // namespace quorate::drill
