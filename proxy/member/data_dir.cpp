#include "proxy/member/data_dir.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "consensus/base/text.h"
#include "consensus/cluster/cluster_codec.h"
#include "consensus/group/group.h"
#include "consensus/storage/replace_file.h"
#include "proxy/common/log.h"
#include "proxy/member/peers/member_names.h"
#include "proxy/member/random.h"

namespace quorate::member {

namespace {

bool is_blank(const raft::Durable& durable) {
  return durable.snapshot == nullptr && durable.entries.empty() && durable.hard_state.term == 0;
}

/// Returns the first configuration. Every founder numbers the members in the order of their names.
raft::Configuration founders_of(const config::ClusterSettings& settings) {
  raft::Configuration configuration;
  uint64_t number = 0;
  for (const config::BootstrapMember& founder : founders_by_name(settings)) {
    const raft::MemberId id{++number};
    configuration.voters.push_back(id);
    configuration.addresses[id] = founder.address.text();
  }
  return configuration;
}

raft::MemberId founder_id(const config::ClusterSettings& settings) {
  const auto founders = founders_by_name(settings);
  const auto own = std::ranges::find(founders, settings.member, &config::BootstrapMember::name);
  return raft::MemberId{static_cast<uint64_t>(own - founders.begin()) + 1};
}

constexpr const char* kDiskIdFile = "disk-id";
constexpr const char* kSetBackFile = "set-back";
constexpr const char* kLeftOutFile = "left-out";
constexpr const char* kFoundersFile = "founders";  ///< a line "NAME DISK-ID" for each founder

storage::Status remove_if_present(storage::Directory& directory, const std::string& name) {
  const auto names = directory.list();
  if (!names) return base::Failure{names.error()};
  if (!std::ranges::contains(names.value(), name)) return storage::Done{};
  const storage::Status done = directory.remove(name);
  return done ? directory.sync() : done;
}

FounderDisks read_founders(storage::Directory& directory) {
  FounderDisks disks;
  const auto text = directory.read(kFoundersFile);
  for (std::string_view lines = text ? text.value() : std::string_view(); !lines.empty();) {
    std::string_view line = base::cut_at(lines, '\n');
    const std::string name(base::cut_at(line, ' '));
    disks[name] = base::parse_integer<uint64_t>(line).value_or(0);
  }
  return disks;
}

/// Keeps the disk id of an earlier start: the other founders may have founded with it.
storage::Status begin_founding(DataDir& found) {
  storage::Directory& directory = *found.directory;
  if (const auto text = directory.read(kDiskIdFile))
    found.disk = base::parse_integer<uint64_t>(text.value()).value_or(0);
  if (found.disk != 0) return storage::Done{};
  found.disk = random_number() | 1;
  return storage::replace_file(directory, kDiskIdFile, std::to_string(found.disk));
}

/// Returns an error message, or nullopt on success. Checks that identity and log belong together.
std::optional<std::string> check_identity(const config::ClusterSettings& settings, DataDir& found) {
  const bool founder = !settings.bootstrap.empty();
  const bool blank = is_blank(found.durable);
  if (found.identity && blank && settings.bootstrap.size() == 1) {
    return settings.data_dir +
           ": the identity file exists, but the log is gone. Restore the log; if it is lost, empty "
           "the folder";
  }
  if (found.identity && found.identity->name != settings.member) {
    // A member may get a new name, but not the name of a newer or older member of its log.
    for (const auto& [id, name] : named_in(found.durable)) {
      if (name != settings.member || id == found.identity->id) continue;
      return settings.data_dir + " is the data_dir of member " + found.identity->name +
             ", or a copy of it. Use the data_dir of " + name + "; if it is lost, empty the folder";
    }
  }
  // An interrupted write_founder() leaves a log with which the member has never run.
  const raft::Durable& log = found.durable;
  const bool is_unused = founder && log.snapshot == nullptr && log.entries.size() == 1 &&
                         log.hard_state.term == 1 && found.directory->read(kDiskIdFile).ok();
  if (!found.identity && !blank && !is_unused) {
    return settings.data_dir + ": a log exists, but the identity file \"member\" is missing";
  }
  storage::Directory& directory = *found.directory;
  storage::Status done = storage::Done{};
  if (found.identity) done = remove_if_present(directory, kDiskIdFile);
  if (done && founder && blank) {
    // Without its log, the member must not use its id again.
    found.identity.reset();
    done = remove_if_present(directory, std::string(kIdentityFile));
    if (done) done = remove_if_present(directory, kFoundersFile);
    if (done) done = begin_founding(found);
  }
  found.founded_with = read_founders(directory);
  if (done && !found.identity && is_unused) {
    done = write_founder(found, settings, FounderDisks(found.founded_with));
  }
  return done ? std::nullopt : std::optional(storage::to_string(done.error()));
}

constexpr const char* kStoredIndexesFile = "stored-indexes";
constexpr const char* kStartsFile = "starts";

bool has_supported_version(const raft::Durable& durable) {
  if (durable.snapshot != nullptr) {
    // Group::problem_with() has accepted the snapshot, so an unreadable one is of a newer version.
    const auto map = cluster::decode_map(durable.snapshot->state);
    if (!map || map.value().cluster_version >= cluster::kOldestSupportedVersion) return true;
  }
  return std::ranges::any_of(durable.entries, [](const raft::EntryRef& entry) {
    const auto* command = std::get_if<raft::Command>(&entry->data);
    if (command == nullptr) return false;
    const auto change = cluster::decode_change(command->bytes);
    const auto* raise = change ? std::get_if<cluster::RaiseVersion>(&change.value()) : nullptr;
    return raise != nullptr && raise->cluster_version >= cluster::kOldestSupportedVersion;
  });
}

/// Returns true if no supported release has opened the log. The cluster version alone does not show
/// this, because a new cluster has version 1. But the older releases did not count their starts.
bool is_of_unsupported_release(const DataDir& found) {
  return !is_blank(found.durable) && !found.directory->read(kStartsFile) &&
         !has_supported_version(found.durable);
}

/// Returns the new count, once it is on the disk.
storage::Result<uint64_t> count_start(storage::Directory& directory) {
  const std::string name = kStartsFile;
  const auto names = directory.list();
  if (!names) return base::Failure{names.error()};
  uint64_t starts = 1;
  if (std::ranges::find(names.value(), name) != names.value().end()) {
    const auto text = directory.read(name);
    if (!text) return base::Failure{text.error()};
    starts += std::strtoull(text.value().c_str(), nullptr, 10);
  }
  const storage::Status done =
      storage::replace_file(directory, name, std::to_string(starts) + "\n");
  if (!done) return base::Failure{done.error()};
  return starts;
}

}  // namespace

base::Result<DataDir, std::string> read_data_dir(std::unique_ptr<storage::Directory> directory,
                                                 const config::ClusterSettings& settings) {
  DataDir found;
  found.directory = std::move(directory);
  auto identity = read_identity(*found.directory);
  if (!identity) return base::Failure{storage::to_string(identity.error())};
  found.identity = identity.value();
  auto opened = storage::Storage::open(*found.directory);
  if (!opened) return base::Failure{storage::to_string(opened.error())};
  for (const storage::TornTail& torn : opened.value().torn_tails) {
    common::log_warn(
        "the end of the log was cut: a write was interrupted; no acknowledged entry is lost",
        {{"file", torn.file}, {"offset", torn.offset}, {"bytes", torn.bytes}});
  }
  found.storage = std::move(opened.value().storage);
  found.durable = std::move(opened.value().durable);
  if (auto why = group::Group::problem_with(found.durable)) return base::Failure{*why};
  if (is_of_unsupported_release(found)) {
    return base::Failure{
        settings.data_dir +
        " is of a release that is too old: the cluster must pass through release " +
        std::string(cluster::kOldestSupportedRelease)};
  }
  if (auto why = check_identity(settings, found)) return base::Failure{*why};
  const auto starts = count_start(*found.directory);
  if (!starts) return base::Failure{storage::to_string(starts.error())};
  found.starts = starts.value();
  if (const auto bytes = found.directory->read(kStoredIndexesFile))
    found.stored_indexes = bytes.value();
  return found;
}

storage::Status write_founder(DataDir& found, const config::ClusterSettings& settings,
                              const FounderDisks& disks) {
  std::string lines;
  for (const auto& [name, disk] : disks) lines += name + " " + std::to_string(disk) + "\n";
  storage::Status done = storage::replace_file(*found.directory, kFoundersFile, lines);
  if (done && is_blank(found.durable)) {
    const raft::Persist order = raft::founding(founders_of(settings));
    done = found.storage->append(order);
    if (done) done = found.storage->sync();
    found.durable.hard_state = *order.hard_state;
    found.durable.entries = order.entries;
  }
  if (!done) return done;
  found.founded_with = disks;
  found.identity = Identity{founder_id(settings), {}, settings.member};
  return take_identity(*found.directory, *found.identity);
}

storage::Status take_identity(storage::Directory& directory, const Identity& identity) {
  const storage::Status done = write_identity(directory, identity);
  return done ? remove_if_present(directory, kDiskIdFile) : done;
}

storage::Status save_stored_indexes(storage::Directory& directory, const std::string& bytes) {
  return storage::replace_file(directory, kStoredIndexesFile, bytes);
}

bool is_final_stop(base::ErrorKind kind) {
  return kind == base::ErrorKind::kSetBack || kind == base::ErrorKind::kLeftOut;
}

storage::Status record_final_stop(storage::Directory& directory, base::ErrorKind kind) {
  const auto file =
      directory.create(kind == base::ErrorKind::kSetBack ? kSetBackFile : kLeftOutFile);
  if (!file) return base::Failure{file.error()};
  return directory.sync();
}

std::optional<base::Error> final_stop_in(storage::Directory& directory) {
  const auto names = directory.list();
  const auto has = [&](std::string_view name) {
    return names && std::ranges::find(names.value(), name) != names.value().end();
  };
  if (has(kLeftOutFile)) return base::error_of(base::ErrorKind::kLeftOut);
  if (has(kSetBackFile)) return base::error_of(base::ErrorKind::kSetBack);
  return std::nullopt;
}

storage::Status forget_final_stops(storage::Directory& directory) {
  const storage::Status done = remove_if_present(directory, kSetBackFile);
  return done ? remove_if_present(directory, kLeftOutFile) : done;
}

std::optional<storage::Error> try_disk(storage::Directory& directory) {
  // Room for many entries, so that the member does not stop again at once.
  constexpr size_t kRoomBytes = 256 << 10;
  const std::string name = "write-test";
  auto file = directory.create(name);
  if (!file) return file.error();
  storage::Status done = file.value()->append(std::string(kRoomBytes, 'x'));
  if (done) done = file.value()->sync();
  const storage::Status removed = directory.remove(name);
  if (done) done = removed;
  return done ? std::nullopt : std::optional(done.error());
}

base::Error disk_failure(const storage::Error& error) {
  const bool is_full = error.kind == storage::ErrorKind::kFull;
  return base::error_of(is_full ? base::ErrorKind::kDiskIsFull : base::ErrorKind::kDiskFailed,
                        {": " + storage::to_string(error)});
}

std::vector<config::BootstrapMember> founders_by_name(const config::ClusterSettings& settings) {
  std::vector<config::BootstrapMember> founders = settings.bootstrap;
  std::ranges::sort(founders, {}, &config::BootstrapMember::name);
  return founders;
}

}  // namespace quorate::member
