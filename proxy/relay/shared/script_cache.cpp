#include "proxy/relay/shared/script_cache.h"

#include <openssl/evp.h>

#include <algorithm>
#include <array>

#include "consensus/base/assert.h"
#include "consensus/base/hex.h"

namespace quorate::relay {

/// The approximate memory that a script needs besides its body.
constexpr size_t kBytesBesides = 256;
/// A pool's scripts take at most this size, and at most max_memory / kScriptCacheDivisor.
constexpr size_t kMaxScriptCacheBytes = 16 * limits::kMiB;
constexpr size_t kScriptCacheDivisor = 32;

std::string script_name(std::string_view body) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
  unsigned size = 0;
  const int done = EVP_Digest(body.data(), body.size(), digest.data(), &size, EVP_sha1(), nullptr);
  ASSERT(done == 1);
  return base::hex_of({digest.data(), size});
}

void ScriptCache::put(uint32_t pool, std::string_view body) {
  const size_t max = std::min(kMaxScriptCacheBytes, budget_.limit / kScriptCacheDivisor);
  if (body.size() > max) return;
  std::string name = script_name(body);
  const std::lock_guard lock(mutex_);
  PoolScripts& scripts = pools_[pool];
  const auto [place, is_new] = scripts.bodies.try_emplace(name);
  if (!is_new) return;
  place->second = std::make_shared<const std::string>(body);
  scripts.by_age.push_back(std::move(name));
  scripts.bytes += body.size() + kBytesBesides;
  puts_.fetch_add(1, std::memory_order_release);
  while (scripts.bytes > max) {
    const auto oldest = scripts.bodies.find(scripts.by_age.front());
    scripts.bytes -= oldest->second->size() + kBytesBesides;
    scripts.bodies.erase(oldest);
    scripts.by_age.pop_front();
  }
}

std::shared_ptr<const std::string> ScriptCache::find(uint32_t pool, const std::string& name) const {
  const std::lock_guard lock(mutex_);
  const auto scripts = pools_.find(pool);
  if (scripts == pools_.end()) return nullptr;
  const auto body = scripts->second.bodies.find(name);
  return body == scripts->second.bodies.end() ? nullptr : body->second;
}

std::vector<std::string> ScriptCache::names(uint32_t pool) const {
  const std::lock_guard lock(mutex_);
  const auto scripts = pools_.find(pool);
  if (scripts == pools_.end()) return {};
  return {scripts->second.by_age.begin(), scripts->second.by_age.end()};
}

void ScriptCache::flush(uint32_t pool) {
  const std::lock_guard lock(mutex_);
  pools_.erase(pool);
  flushes_.fetch_add(1, std::memory_order_release);
}

}  // namespace quorate::relay
