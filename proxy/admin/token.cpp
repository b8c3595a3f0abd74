#include "proxy/admin/token.h"

#include <fcntl.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <tuple>

#include "consensus/base/assert.h"
#include "consensus/base/hex.h"
#include "proxy/common/atomic_file.h"

namespace quorate::admin {

namespace {

using base::Failure;

/// Returns the runtime directory of a systemd service or of a login session, or "".
std::string from_environment() {
  if (const char* of_service = std::getenv("RUNTIME_DIRECTORY"); of_service != nullptr) {
    const std::string_view all = of_service;
    if (!all.empty()) return std::string(all.substr(0, all.find(':')));
  }
  const char* of_login = std::getenv("XDG_RUNTIME_DIR");
  return of_login != nullptr && *of_login != 0 ? std::string(of_login) + "/quorate" : "";
}

std::string in_tmp() { return "/tmp/quorate-" + std::to_string(::geteuid()); }

std::string directory() {
  if (std::string named = from_environment(); !named.empty()) return named;
  return ::geteuid() == 0 ? "/run/quorate" : in_tmp();
}

std::string why(const std::string& path) { return path + ": " + std::strerror(errno); }

/// Returns true if no other user can write to the directory: an attacker may have created it in
/// /tmp first. Outside /tmp, root may use another user's directory.
bool is_private(const std::string& path) {
  struct stat status{};
  const bool may_be_anybodys = ::geteuid() == 0 && !path.starts_with("/tmp/");
  return ::lstat(path.c_str(), &status) == 0 && S_ISDIR(status.st_mode) &&
         (status.st_uid == ::geteuid() || may_be_anybodys) && (status.st_mode & 022) == 0;
}

std::string name_of(uint16_t port) { return "/admin-" + std::to_string(port) + ".token"; }
std::string note_name_of(uint16_t port) { return "/admin-" + std::to_string(port) + ".tls"; }

/// Returns an error message, or nullopt.
std::optional<std::string> write_private_file(const std::string& path, std::string_view text) {
  const auto problem = common::write_atomically(path, text, 0600, common::Durability::kNone);
  if (!problem) return std::nullopt;
  return path + ": " + *problem;
}

/// Returns the folder of the newest token. A service and a login session use different directories.
std::string folder_of_token(uint16_t port) {
  const std::string user = std::to_string(::geteuid());
  std::string newest = directory();
  timespec since{};
  for (const std::string& folder :
       {directory(), std::string("/run/quorate"), "/run/user/" + user + "/quorate", in_tmp()}) {
    struct stat status{};
    const std::string path = folder + name_of(port);
    if (!is_private(folder) || ::lstat(path.c_str(), &status) != 0) continue;
    const timespec& at = status.st_mtim;
    if (std::tie(at.tv_sec, at.tv_nsec) <= std::tie(since.tv_sec, since.tv_nsec)) continue;
    since = at;
    newest = folder;
  }
  return newest;
}

common::Descriptor open_token(const std::string& path) {
  return common::Descriptor(::open(path.c_str(), O_RDONLY | O_CLOEXEC | O_NOFOLLOW));
}

/// Returns true if the open file belongs to this user, and nobody has deleted it.
bool is_own_file(const common::Descriptor& file) {
  struct stat status{};
  return ::fstat(file.number(), &status) == 0 && status.st_uid == ::geteuid() &&
         status.st_nlink != 0;
}

common::Descriptor lock_file(const std::string& path) {
  common::Descriptor file = open_token(path);
  if (::flock(file.number(), LOCK_SH) != 0 || !is_own_file(file)) return {};
  return file;
}

std::string text_in(const common::Descriptor& file) {
  std::array<char, 128> bytes{};
  const ssize_t size = ::read(file.number(), bytes.data(), bytes.size());
  return {bytes.data(), size > 0 ? static_cast<size_t>(size) : 0};
}

std::string hmac_of(std::string_view token, const std::string& text) {
  std::array<unsigned char, 32> digest{};
  ASSERT(HMAC(EVP_sha256(), token.data(), static_cast<int>(token.size()),
              reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data(),
              nullptr) != nullptr);
  return base::hex_of(digest);
}

}  // namespace

base::Result<Token, std::string> acquire_token(uint16_t port) {
  const std::string folder = directory();
  if (::mkdir(folder.c_str(), 0700) != 0 && errno != EEXIST) return Failure{why(folder)};
  if (!is_private(folder)) return Failure{folder + ": not a private directory of this user"};
  std::array<unsigned char, 32> random{};
  if (RAND_bytes(random.data(), static_cast<int>(random.size())) != 1) {
    return Failure{std::string("cannot get random bytes")};
  }
  const std::string text = base::hex_of(random);
  const std::string path = folder + name_of(port);
  // The file is whole and locked before it has its name, because another proxy may start now.
  const std::string draft = path + '.' + std::to_string(::getpid());
  if (const auto problem = write_private_file(draft, text)) return Failure{*problem};
  const common::Descriptor own = lock_file(draft);
  Token token;
  // The other proxy may also delete the file between the link and the lock.
  for (int attempt = 0; attempt < 3 && token.text.empty(); ++attempt) {
    remove_token(port);
    std::ignore = ::link(draft.c_str(), path.c_str());
    token.lock = lock_file(path);
    token.text = text_in(token.lock);
  }
  ::unlink(draft.c_str());
  if (token.text.empty()) return Failure{path + ": cannot replace this file"};
  return token;
}

common::Descriptor lock_token(uint16_t port) { return lock_file(directory() + name_of(port)); }

base::Result<std::string, std::string> read_token(uint16_t port) {
  const std::string path = folder_of_token(port) + name_of(port);
  const common::Descriptor file = open_token(path);
  if (!file.is_open()) return Failure{why(path)};
  std::string token = text_in(file);
  if (token.empty()) return Failure{path + ": the file has no token"};
  return token;
}

bool remove_token(uint16_t port) {
  const std::string path = directory() + name_of(port);
  const common::Descriptor file = open_token(path);
  // A link, or the file of another user, is nobody's token.
  if (!file.is_open() && errno != ELOOP && errno != EACCES) return errno == ENOENT;
  if (is_own_file(file) && (::flock(file.number(), LOCK_EX | LOCK_NB) != 0 || !is_own_file(file)))
    return false;
  ::unlink((directory() + note_name_of(port)).c_str());
  ::unlink(path.c_str());
  return true;
}

std::optional<std::string> write_note(uint16_t port, std::string_view text) {
  const std::string path = directory() + note_name_of(port);
  if (text.empty()) {
    ::unlink(path.c_str());
    return std::nullopt;
  }
  if (!is_private(directory())) return directory() + ": not a private directory of this user";
  return write_private_file(path, text);
}

std::string read_note(uint16_t port) {
  const std::string folder = folder_of_token(port);
  if (!is_private(folder)) return {};
  std::ifstream file(folder + note_name_of(port));
  return {std::istreambuf_iterator<char>(file), {}};
}

std::string authorization_for(std::string_view token, std::string_view ip, uint16_t port) {
  constexpr size_t kSizeBefore030 = 48;  // a proxy of those releases takes only the token itself
  if (token.size() == kSizeBefore030) return "Bearer " + std::string(token);
  // A socket that listens on [::] names its IPv4 addresses in this form.
  constexpr std::string_view kMapped = "::ffff:";
  if (ip.starts_with(kMapped)) ip.remove_prefix(kMapped.size());
  const std::string address = std::string(ip.substr(0, ip.find('%'))) + ' ' + std::to_string(port);
  return "Quorate-HMAC " + hmac_of(token, address);
}

std::string signed_authorization(std::string_view token, uint64_t unix_seconds,
                                 std::string_view head, std::string_view body) {
  const std::string time = std::to_string(unix_seconds) + ' ';
  return std::string(kSigned) + time +
         hmac_of(token, (time + std::string(head) + '\n').append(body));
}

bool same_token(std::string_view given, std::string_view token) {
  return given.size() == token.size() &&
         CRYPTO_memcmp(given.data(), token.data(), token.size()) == 0;
}

}  // namespace quorate::admin
