#include "proxy/member/data_dir.h"

#include <algorithm>
#include <utility>

#include "consensus/group/group.h"
#include "proxy/io/log.h"

namespace quorate::member {

namespace {

bool is_blank(const raft::Durable& durable) {
  return durable.snapshot == nullptr && durable.entries.empty() && durable.hard_state.term == 0;
}

/// Returns the first configuration. Every founder numbers the members in the order of their names.
raft::Configuration founders_of(const config::ClusterSettings& settings) {
  raft::Configuration configuration;
  uint64_t number = 0;
  for (const config::Founder& founder : founders_by_name(settings)) {
    const raft::MemberId id{++number};
    configuration.voters.push_back(id);
    configuration.addresses[id] = founder.address.text();
  }
  return configuration;
}

raft::MemberId founder_id(const config::ClusterSettings& settings) {
  const auto founders = founders_by_name(settings);
  const auto own = std::ranges::find(founders, settings.member, &config::Founder::name);
  return raft::MemberId{static_cast<uint64_t>(own - founders.begin()) + 1};
}

/// Returns an error message, or nullopt on success. Checks that identity and log belong together,
/// and writes both for a new founder.
std::optional<std::string> bootstrap(const config::ClusterSettings& settings, DataDir& found) {
  const bool founder = !settings.bootstrap.empty();
  const bool blank = is_blank(found.durable);
  if (found.identity && blank && founder) {
    return settings.data_dir +
           ": the identity file exists, but the log is gone. Remove the member "
           "from the cluster, empty the folder and join again";
  }
  if (found.identity) return std::nullopt;
  if (!founder) {
    if (blank) return std::nullopt;  // join() will request a member number
    return settings.data_dir + ": a log exists, but the identity file \"member\" is missing";
  }
  if (blank) {
    const raft::Persist order = raft::founding(founders_of(settings));
    storage::Status done = found.storage->append(order);
    if (done) done = found.storage->sync();
    if (!done) return storage::to_string(done.error());
    found.durable.hard_state = *order.hard_state;
    found.durable.entries = order.entries;
  }
  found.identity = Identity{founder_id(settings), {}, settings.member};
  const storage::Status done = write_identity(*found.directory, *found.identity);
  if (!done) return storage::to_string(done.error());
  return std::nullopt;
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
    io::log_warn(
        "the end of the log was cut: a write was interrupted; no acknowledged entry is lost",
        {{"file", torn.file}, {"offset", torn.offset}, {"bytes", torn.bytes}});
  }
  found.storage = std::move(opened.value().storage);
  found.durable = std::move(opened.value().durable);
  if (auto why = group::Group::problem_with(found.durable)) return base::Failure{*why};
  if (auto why = bootstrap(settings, found)) return base::Failure{*why};
  return found;
}

std::vector<config::Founder> founders_by_name(const config::ClusterSettings& settings) {
  std::vector<config::Founder> founders = settings.bootstrap;
  std::ranges::sort(founders, {}, &config::Founder::name);
  return founders;
}

}  // namespace quorate::member
