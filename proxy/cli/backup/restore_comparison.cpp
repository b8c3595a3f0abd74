#include "proxy/cli/backup/restore_comparison.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <map>
#include <string_view>
#include <thread>
#include <utility>

#include "proxy/cli/backup/progress.h"

namespace quorate::backup {

namespace {

/// Returns the latest expiry that may have passed at a server. memcached counts whole seconds.
int64_t latest_passed_expiry_ms() { return unix_ms() + 2000; }

}  // namespace

RestoreComparison::RestoreComparison(const PoolAccess& pool, const cluster::KeyPolicies& saved,
                                     base::Duration retry_for, RetryPolicy& retry_policy)
    : pool_(pool),
      saved_(saved),
      wait_left_(pool.reads_replicas ? retry_for : base::Duration()),
      reader_(pool.endpoint, retry_policy),
      store_(pool.endpoint, retry_policy) {}

Record RestoreComparison::record_of(Item item) {
  return {item.key,
          {{"SET", item.key, std::move(item.value)}, {std::to_string(item.flags)}},
          item.expires_s == 0 ? -1 : item.expires_s * 1000};
}

void RestoreComparison::compare(uint32_t database, const std::vector<Expected>& keys) {
  constexpr std::chrono::milliseconds kPause{100};
  constexpr uint64_t kMaxNamed = 5;
  std::map<std::string_view, const Expected*> left;
  for (const Expected& one : keys) left[one.record.key] = &one;
  while (!left.empty()) {
    const bool is_last = wait_left_ < kPause;
    Words names;
    names.reserve(left.size());
    for (const auto& one : left) names.emplace_back(one.first);
    read(database, names, [&](const std::vector<Record>& records) {
      for (const Record& found : records) {
        if (accept(*left.at(found.key), found)) {
          left.erase(found.key);
        } else if (is_last && ++different_ <= kMaxNamed) {
          named_ += fmt::format("\n  {}{} {}", named_key(found.key),
                                database == 0 ? "" : fmt::format(" in database {}", database),
                                found.exists() ? "differs" : "is missing");
        }
      }
    });
    if (is_last || left.empty()) return;
    std::this_thread::sleep_for(kPause);
    wait_left_ -= kPause;
  }
}

RestoreComparison::Counts RestoreComparison::require_equal() const {
  if (different_ == 0) return counts_;
  throw Error(
      fmt::format("pool {} differs from the file in {}. Does the pool evict keys, has it failed "
                  "over, or do clients change these keys?{}",
                  pool_.name, keys_text(different_), named_));
}

void RestoreComparison::read(uint32_t database, const Words& keys, const KeyReader::Sink& sink) {
  if (!pool_.endpoint.is_memcached) return reader_.read(database, keys, sink);
  for (size_t begin = 0; begin < keys.size(); begin += ItemStore::kKeysAtOnce) {
    const Words some(keys.data() + begin,
                     keys.data() + std::min(keys.size(), begin + ItemStore::kKeysAtOnce));
    std::vector<Record> records;
    records.reserve(some.size());
    for (const std::string& key : some) records.push_back({key});
    store_.read(some, [&](const Item& item) {
      *std::ranges::find(records, item.key, &Record::key) = record_of(item);
    });
    sink(records);
  }
}

bool RestoreComparison::accept(const Expected& expected, const Record& found) {
  const Record& wanted = expected.record;
  if (!found.exists()) {
    if (!keys::has_expired(wanted, latest_passed_expiry_ms())) return false;
    ++counts_.expired;
  } else if (expected.is_kept) {
    ++counts_.kept;
  } else {
    // A memcached tells an expiry by its own clock, which does not follow the machine's.
    const int64_t slack_ms = pool_.endpoint.is_memcached ? INT64_MAX : reader_.slack_ms();
    if (!keys::expire_alike(wanted.expires_ms, found.expires_ms, slack_ms)) return false;
    if (!has_value(wanted, found)) return false;
    ++counts_.written;
  }
  return true;
}

bool RestoreComparison::has_value(const Record& wanted, const Record& found) {
  if (!wanted.is_string() || !found.is_string()) {
    if (wanted.commands[0][0] == "RESTORE") has_opaque_values_ = true;
    return are_alike(wanted, found, INT64_MAX) ||
           keys::have_same_lasting_fields(wanted, found, latest_passed_expiry_ms());
  }
  if (pool_.endpoint.is_memcached && wanted.commands[1] != found.commands[1]) return false;
  const std::string& stored = wanted.commands[0][2];
  const std::string& value = found.commands[0][2];
  if (!saved_.of(wanted.key) || !codec::format_of(stored)) return stored == value;
  if (codec::key_id_of(stored)) {  // only the proxies have the key
    has_opaque_values_ = true;
    return stored.size() == value.size() + codec::kMaxOverhead;
  }
  const auto decoded = codec_.decode(false, {}, wanted.key, stored);
  return decoded.ok() && decoded.value() == value;
}

}  // namespace quorate::backup
