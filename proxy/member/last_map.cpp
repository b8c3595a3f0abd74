#include "proxy/member/last_map.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <chrono>
#include <fstream>
#include <iterator>
#include <tuple>
#include <utility>

#include "consensus/cluster/cluster_codec.h"
#include "consensus/raft/crc32c.h"
#include "proxy/common/atomic_file.h"
#include "proxy/common/background.h"
#include "proxy/common/log.h"

namespace quorate::member {

namespace {

constexpr std::chrono::seconds kWritePause{1};

std::string head_of(std::string_view bytes) {
  return fmt::format("quorate last map 1 {:08x}\n", raft::crc32c(bytes));
}

cluster::ClusterMap servable(cluster::ClusterMap map) {
  std::erase_if(map.backends, [&](const auto& entry) {
    return map.pools.at(entry.second.pool).spec.is_quorum();
  });
  std::erase_if(map.pools, [](const auto& entry) { return entry.second.spec.is_quorum(); });
  return map;
}

bool serve_the_same(const cluster::ClusterMap& one, const cluster::ClusterMap& other) {
  return one.cluster == other.cluster && one.generation == other.generation &&
         one.pools == other.pools && one.backends == other.backends;
}

}  // namespace

std::string last_map_file(const cluster::ClusterMap& map) {
  const std::string bytes = cluster::encode(map);
  return head_of(bytes) + bytes;
}

base::Result<cluster::ClusterMap, std::string> parse_last_map(std::string_view file) {
  const size_t end = file.find('\n');
  if (end == std::string_view::npos) return base::Failure{std::string("the file is truncated")};
  const std::string_view bytes = file.substr(end + 1);
  if (file.substr(0, end + 1) != head_of(bytes)) {
    return base::Failure{std::string("the file is damaged, or from another version")};
  }
  auto map = cluster::decode_map(bytes);
  if (!map) return base::Failure{std::string(to_string(map.error()))};
  return std::move(map).value();
}

LastMap::LastMap(uv_loop_t* loop, const std::string& folder)
    : loop_(loop), file_(folder + "/" + std::string(kLastMapFile)), timer_(loop) {
  ::mkdir(folder.c_str(), 0700);  // for an observer; the first write reports a failure
}

LastMap::~LastMap() { ASSERT(timer_.is_closed() && !writing_); }

std::shared_ptr<const cluster::ClusterMap> LastMap::read() {
  std::ifstream file(file_, std::ios::binary);
  if (!file) return nullptr;
  const std::string text{std::istreambuf_iterator<char>(file), {}};
  auto parsed = parse_last_map(text);
  if (!parsed.ok()) {
    common::log_warn("cannot read the saved cluster map",
                     {{"file", file_}, {"why", parsed.error()}});
    return nullptr;
  }
  kept_ = std::make_shared<const cluster::ClusterMap>(std::move(parsed).value());
  read_ = std::make_shared<const cluster::ClusterMap>(servable(*kept_));
  return read_;
}

bool LastMap::is_news(const cluster::ClusterMap& map) const {
  if (read_ == nullptr) return true;
  if (map.cluster != read_->cluster) return static_cast<bool>(map.cluster);
  return std::tie(map.generation, map.index) >= std::tie(read_->generation, read_->index);
}

void LastMap::keep(std::shared_ptr<const cluster::ClusterMap> map) {
  if (!map->cluster || timer_.is_closed()) return;
  if (kept_ != nullptr && serve_the_same(*kept_, *map)) {
    pending_ = nullptr;
    return;
  }
  pending_ = std::move(map);
  if (!writing_ && !timer_.is_active()) timer_.start(kWritePause, [this] { begin_write(); });
}

void LastMap::begin_write() {
  if (pending_ == nullptr) return;
  kept_ = std::exchange(pending_, nullptr);
  writing_ = true;
  common::run_in_background<std::optional<std::string>>(
      loop_,
      [path = file_, bytes = last_map_file(*kept_)] {
        return common::write_atomically(path, bytes, 0600, common::Durability::kContent);
      },
      [this](const std::optional<std::string>& problem) { end_write(problem); });
}

void LastMap::end_write(const std::optional<std::string>& problem) {
  writing_ = false;
  if (problem) kept_ = nullptr;
  if (std::exchange(logged_problem_, problem) != problem && problem) {
    common::log_warn("cannot save the cluster map", {{"file", file_}, {"why", *problem}});
  }
  if (pending_ == nullptr) return;
  if (timer_.is_closed()) return begin_write();
  keep(std::exchange(pending_, nullptr));
}

void LastMap::close() {
  if (timer_.is_closed()) return;
  timer_.close();
  if (!writing_) begin_write();
}

}  // namespace quorate::member
