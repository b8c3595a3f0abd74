// Servers: models of Redis with data, files, named connections, CLIENT TRACKING and replication.
//
// A group is two servers that can form a shard. Group g has the servers 2g and 2g + 1; a pool
// without replicas uses only the first.
//
// The fence survives a restart and a flush here. A real server is without it until the leader
// writes it again, which is a documented limit. The files of a replica are up to date when it
// joins, and when it comes in sync: the shard's steps are not the subject here.
#pragma once

#include <array>
#include <bitset>
#include <deque>
#include <span>
#include <string>
#include <vector>

#include "tests/simulation/kit/disk.h"
#include "tests/simulation/migration/scheduler.h"

namespace quorate::migration_simulation {

inline constexpr size_t kKeys = 8;
inline constexpr size_t kFenceKey = kKeys;
inline constexpr size_t kEpochKey = kKeys + 1;  ///< see CopierStep::kWriteEpoch
inline constexpr size_t kGroups = 4;
inline constexpr size_t kServers = 2 * kGroups;

inline constexpr const char* kOutOfMemory = "OOM";

/// Each write of a client has a value of its own. 0 is a missing key.
using Value = uint64_t;
using Data = std::array<Value, kEpochKey + 1>;
using Disk = kit::Disk<Data>;

std::string key_name(size_t key);
/// Returns the address of a server, and the reverse.
std::string address_of(size_t server);
size_t server_at(const std::string& address);

struct Write {
  size_t key = 0;
  Value value = 0;
  bool is_by_client = false;
  Value replaced = 0;
  Instant time{};
};

struct Process;

struct Connection {
  Process& process;
  uint64_t id = 0;
  std::string name{};
  bool is_open = true;
  bool is_tracking = false;
  std::bitset<kKeys> changed{};
  bool has_gap = false;  ///< keys have changed without a word, and the copier can find that out
};

/// One run of a server.
struct Process {
  size_t server = 0;
  std::string run_id{};
  Disk* disk = nullptr;
  Data data{};
  uint64_t lineage = 0;  ///< names the last start at which the data may have lost something
  Instant died = base::kNever;
  Instant frozen_until{};
  Instant full_until{};  ///< it refuses copies
  Instant fails_saves_until{};
  std::vector<Connection*> connections{};  ///< the open ones
  std::vector<Write> stream{};             ///< what it has executed as a primary

  Process* primary = nullptr;  ///< set in a replica, which refuses writes
  size_t offset = 0;           ///< in the stream of `primary`
  Instant lags_until{};

  size_t group() const { return server / 2; }
  bool is_alive() const { return died == base::kNever; }
  /// Returns the text of CLIENT LIST.
  std::string client_list() const;
  /// Returns the number of connections that were still open.
  size_t kill_clients(std::span<const uint64_t> ids);
  /// Returns the writes of its primary that a replica lacks.
  std::span<const Write> missing_writes() const {
    return std::span(primary->stream).subspan(offset);
  }
};

class Servers {
 public:
  explicit Servers(Scheduler& scheduler);

  /// Returns the server's latest process, which may be dead.
  Process& operator[](size_t server) { return *latest_[server]; }
  /// Returns nullptr if the server is down.
  Connection* connect(size_t server);
  void write(Process& process, size_t key, Value value, bool is_by_client = false);
  /// Lets a replica apply what has arrived. Call it before each look at the replica.
  Process& replicate(Process& replica);
  /// Makes `replica` a replica of `primary`, by a full resync.
  static void resync(Process& replica, Process& primary);
  void kill(Process& process);
  /// kWhole is the start after a clean shutdown, and kEmpty the start with a new disk.
  enum class Start : uint8_t { kWhole, kEmpty, kFromFiles };
  Process& restart(size_t server, Start start);
  /// Lets the process begin a save, unless one runs already. Returns false then.
  bool save(Process& process);
  /// Returns true if the servers refuse BGSAVE and BGREWRITEAOF.
  bool forbid_saves() const { return forbid_saves_; }

 private:
  Scheduler& scheduler_;
  const Duration lag_;
  const bool forbid_saves_;
  std::array<Disk, kServers> disks_;
  std::deque<Process> processes_;
  std::deque<Connection> connections_;
  std::array<Process*, kServers> latest_{};
};

}  // namespace quorate::migration_simulation
