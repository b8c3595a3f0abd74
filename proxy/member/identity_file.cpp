#include "proxy/member/identity_file.h"

#include <fmt/format.h>

#include <algorithm>

#include "consensus/storage/replace_file.h"
#include "proxy/common/json_fields.h"

namespace quorate::member {

namespace {

constexpr int kFormatVersion = 1;

struct IdentityFile {
  int version = kFormatVersion;
  Identity identity{};
  std::string cluster{};  ///< for human readers only

  JSON_FIELDS(version, identity.id, identity.name, defaulted(cluster),
              named("cluster_high", identity.cluster.high),
              named("cluster_low", identity.cluster.low))
};

base::Failure<storage::Error> malformed() {
  return storage::corrupt(std::string(kIdentityFile), 0, "is not a valid identity file");
}

}  // namespace

std::string hex(const cluster::Nonce& nonce) {
  return fmt::format("{:016x}{:016x}", nonce.high, nonce.low);
}

storage::Result<std::optional<Identity>> read_identity(storage::Directory& directory) {
  auto names = directory.list();
  if (!names) return base::Failure{names.error()};
  if (std::ranges::find(names.value(), kIdentityFile) == names.value().end()) {
    return std::optional<Identity>();
  }
  auto bytes = directory.read(std::string(kIdentityFile));
  if (!bytes) return base::Failure{bytes.error()};
  const auto file = common::read_json<IdentityFile>(bytes.value());
  if (!file || file.value().version != kFormatVersion) return malformed();
  if (raft::number(file.value().identity.id) == 0) return malformed();
  return std::optional(file.value().identity);
}

storage::Status write_identity(storage::Directory& directory, const Identity& identity) {
  const IdentityFile file{.identity = identity, .cluster = hex(identity.cluster)};
  return storage::replace_file(directory, std::string(kIdentityFile),
                               common::write_json(file, 2) + "\n");
}

}  // namespace quorate::member
