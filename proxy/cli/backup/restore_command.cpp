#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <type_traits>
#include <utility>
#include <vector>

#include "backends/codec/value_codec.h"
#include "consensus/base/error.h"
#include "consensus/base/format.h"
#include "proxy/cli/backup/archive.h"
#include "proxy/cli/backup/await_saves.h"
#include "proxy/cli/backup/command_run.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/pool_guard.h"
#include "proxy/cli/backup/record_parser.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

constexpr size_t kKeysPerWrite = 500;
constexpr uint64_t kBytesPerWrite = uint64_t{1} << 20;

/// Returns the latest expiry that may have passed at a server. memcached counts whole seconds.
int64_t latest_passed_expiry_ms() { return unix_ms() + 2000; }

/// Reads the keys of a restore back, as a client sees them, and compares them with the file. It
/// runs after the last write, because each write may evict an earlier key.
class RestoreComparison {
 public:
  struct Expected {
    Record record;
    bool is_kept = false;  ///< the pool had the key before, so it may have any value
  };
  struct Counts {
    uint64_t written = 0;
    uint64_t kept = 0;
    uint64_t expired = 0;
  };

  /// `saved` are the policies under which the file has stored values. If the pool reads from
  /// replicas, they get `retry_for` to catch up. REQUIRES: the references outlive this object.
  RestoreComparison(const PoolAccess& pool, const cluster::KeyPolicies& saved,
                    base::Duration retry_for, RetryPolicy& retry_policy)
      : pool_(pool),
        saved_(saved),
        wait_left_(pool.reads_replicas ? retry_for : base::Duration()),
        reader_(pool.endpoint, retry_policy),
        store_(pool.endpoint, retry_policy) {}

  /// Returns the form in which compare() takes a key. An item's flags are its second command.
  static Record record_of(Record record) { return record; }
  static Record record_of(Item item) {
    return {item.key,
            {{"SET", item.key, std::move(item.value)}, {std::to_string(item.flags)}},
            item.expires_s == 0 ? -1 : item.expires_s * 1000};
  }

  /// REQUIRES: no key comes twice.
  void compare(uint32_t database, const std::vector<Expected>& keys) {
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

  /// Throws an Error that names the first keys, if any is missing or differs.
  Counts require_equal() const {
    if (different_ == 0) return counts_;
    throw Error(
        fmt::format("pool {} differs from the file in {}. Does the pool evict keys, has it failed "
                    "over, or do clients change these keys?{}",
                    pool_.name, keys_text(different_), named_));
  }

  /// Returns true if a value could not be compared byte by byte: it is encrypted, or of a module.
  bool has_opaque_values() const { return has_opaque_values_; }

 private:
  void read(uint32_t database, const Words& keys, const KeyReader::Sink& sink) {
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

  /// Counts the key and returns true, unless it is missing or differs.
  bool accept(const Expected& expected, const Record& found) {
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

  bool has_value(const Record& wanted, const Record& found) {
    const auto is_same = [&](std::string_view stored, std::string_view value) {
      return is_same_value(wanted.key, stored, value);
    };
    if (!wanted.is_string() || !found.is_string()) {
      if (wanted.commands[0][0] == "RESTORE") has_opaque_values_ = true;
      return are_alike(wanted, found, INT64_MAX) ||
             keys::have_same_lasting_fields(wanted, found, latest_passed_expiry_ms(), is_same);
    }
    if (pool_.endpoint.is_memcached && wanted.commands[1] != found.commands[1]) return false;
    return is_same(wanted.commands[0][2], found.commands[0][2]);
  }

  bool is_same_value(const std::string& key, std::string_view stored, std::string_view value) {
    if (!saved_.of(key) || !codec::format_of(stored)) return stored == value;
    if (codec::key_id_of(stored)) {  // only the proxies have the key
      has_opaque_values_ = true;
      return stored.size() == value.size() + codec::kMaxOverhead;
    }
    const auto decoded = codec_.decode(false, {}, key, stored);
    return decoded.ok() && decoded.value() == value;
  }

  const PoolAccess& pool_;
  const cluster::KeyPolicies& saved_;
  base::Duration wait_left_;
  KeyReader reader_;
  ItemStore store_;
  codec::ValueCodec codec_;
  Counts counts_;
  uint64_t different_ = 0;
  std::string named_;  // a line for each of the first keys that differ
  bool has_opaque_values_ = false;
};

class Restore {
 public:
  explicit Restore(CommandRun& run)
      : options_(run.options),
        progress_(run.progress),
        retry_policy_(run.retry_policy),
        archive_(options_.file, retry_policy_),
        pool_(open_pool(options_, retry_policy_)),
        saved_(policies_in(archive_.label().policies.value_or(admin::PoliciesReply()))),
        keyspace_(endpoint(), retry_policy_) {}

  /// Returns a line about the file. Throws if the pool cannot take the file. Writes nothing.
  std::string examine() {
    const Label& label = archive_.label();
    if (label.protocol != pool_.protocol) {
      throw Error(fmt::format("{} has keys of {}, but pool {} speaks {}", archive_.name(),
                              label.protocol, pool_.name, pool_.protocol));
    }
    if (pool_.endpoint.is_memcached && options_.database) {
      throw Error("memcached has no databases", kExitUsage);
    }
    repeated_ = find_repeated_keys(archive_, retry_policy_);
    pool_.endpoint.is_memcached ? examine_items() : examine_records();
    const std::string matching = options_.pattern.suffix();
    if (outcomes_.empty() && (options_.database || options_.pattern.glob)) {
      throw Error(
          fmt::format("{} has no keys{}{}", archive_.name(), matching,
                      options_.database ? fmt::format(" in database {}", *options_.database) : ""));
    }
    return fmt::format("{} is intact: {}{} of pool {}, saved {}\n{}", archive_.name(),
                       keys_text(outcomes_.size()), matching, printable(label.pool),
                       base::format_date_ms(label.began_ms),
                       options_.is_dry_run ? leased_report() : "");
  }

  void write() {
    progress_.begin("restoring", outcomes_.size());
    pool_.endpoint.is_memcached ? restore_items() : restore_records();
    require_same_backends(pool_, options_, retry_policy_);
    if (archive_.label().policies) require_same_policies(pool_, find_pool(options_));
  }

  /// Returns the report. Throws unless the pool has the keys.
  std::string confirm() {
    RestoreComparison::Counts counts{count_of(Outcome::kWritten), count_of(Outcome::kKept)};
    if (options_.skips_comparison) {
      require_no_lost_writes(pool_, options_, retry_policy_);
    } else {
      counts = compare();
    }
    const uint64_t expired = counts.expired + count_of(Outcome::kExpired);
    std::string report =
        fmt::format("restored {} into pool {}\n", keys_text(counts.written), pool_.name);
    if (counts.kept != 0) {
      report += fmt::format("kept {} that the pool already had; --replace overwrites such keys\n",
                            keys_text(counts.kept));
    }
    if (expired != 0) report += fmt::format("left out {} that had expired\n", keys_text(expired));
    if (has_damaged_values())
      report += fmt::format("left out {} whose value is damaged\n",
                            keys_text(count_of(Outcome::kDamaged)));
    return report + leased_report() +
           (options_.skips_comparison ? "the keys were not compared\n"
                                      : "verified the pool: it has each restored key\n");
  }

  const PoolAccess& pool() const { return pool_; }
  bool has_damaged_values() const { return count_of(Outcome::kDamaged) != 0; }

 private:
  enum class Outcome : uint8_t { kWritten, kKept, kExpired, kDamaged, kLeased };
  /// Gets some keys of one database of the pool, and the outcome of each.
  template <class Value>
  using Visit = std::function<void(uint32_t database, std::vector<Value>&, std::span<Outcome>)>;

  uint64_t count_of(Outcome outcome) const {
    return static_cast<uint64_t>(std::ranges::count(outcomes_, outcome));
  }

  std::string leased_report() const {
    const uint64_t leased = count_of(Outcome::kLeased);
    return leased == 0 ? "" : leased_keys_line(leased) + "\n";
  }

  Endpoint endpoint() const {
    Endpoint endpoint = pool_.endpoint;
    endpoint.is_raw = archive_.label().policies.has_value();
    return endpoint;
  }

  /// Reads the file, and visits the keys that the options choose. `Value` is Record or Item.
  template <class Value>
  void visit_file(const Visit<Value>& visit) {
    Input input = archive_.commands();
    RecordParser parser(input);
    std::vector<Value> batch;
    uint32_t database = 0;
    uint64_t start = 0;
    size_t done = 0;
    const auto flush = [&] {
      const size_t count = batch.size();
      outcomes_.resize(std::max(outcomes_.size(), done + count));
      if (count != 0) visit(database, batch, std::span(outcomes_).subspan(done, count));
      done += count;
      batch.clear();
      start = input.taken();
    };
    for (const bool is_repeated : repeated_) {
      retry_policy_.check();
      Value value;
      if constexpr (std::is_same_v<Value, Item>) {
        value = parse_item(input);
      } else if (auto record = parser.next()) {
        value = std::move(*record);
      } else {
        throw Error("the file has changed meanwhile");
      }
      if (is_repeated || !is_wanted(parser.database(), value.key)) continue;
      const uint32_t target = options_.database ? 0 : parser.database();
      if (target != database) flush();
      database = target;
      batch.push_back(std::move(value));
      if (batch.size() >= kKeysPerWrite || input.taken() - start >= kBytesPerWrite) flush();
    }
    flush();
  }

  /// Throws unless the pool decodes a value that the file has in its stored form.
  void require_decodable(const std::string& key, std::string_view value) const {
    if (!saved_.of(key) || !codec::format_of(value)) return;
    const cluster::KeyPolicies& policies = pool_.policies_for(key);
    const auto id = codec::key_id_of(value);
    if (id ? !policies.of(key).encrypt : !policies.of(key)) {
      throw Error(fmt::format("{} has {} in its stored form, but the {} of pool {} do not cover it",
                              archive_.name(), named_key(key), saved_.of(key).setting(),
                              pool_.holder_of(key)));
    }
    // With an id that its own pool lacked, the value is damaged.
    if (!id || !std::ranges::contains(saved_.key_ids, *id)) return;
    if (std::ranges::contains(policies.key_ids, *id)) return;
    throw Error(
        fmt::format("{} needs the encryption key {}, which the encrypt_keys of pool {} lacks",
                    archive_.name(), to_string(*id), pool_.holder_of(key)));
  }

  /// Keeps the pool from decoding a value that only looks like a stored one.
  void escape(const std::string& key, std::string& value) const {
    if (!archive_.label().policies || saved_.of(key) || !pool_.policies_for(key).of(key)) return;
    if (value.starts_with(codec::kMagic)) value = codec::ValueCodec().encode({}, {}, key, value);
  }

  bool is_wanted(uint32_t database, const std::string& key) const {
    return options_.database.value_or(database) == database && options_.pattern.matches(key);
  }

  void require_routed(const std::string& key) const {
    if (pool_.entrance == pool_.name || pool_.holder_of(key) == pool_.name) return;
    throw Error(
        fmt::format("no prefix rule of pool {} routes {} to pool {}, which has no `listen` address",
                    pool_.entrance, named_key(key), pool_.name));
  }

  void examine_items() {
    visit_file<Item>([this](uint32_t, const std::vector<Item>& items, std::span<Outcome>) {
      for (const Item& item : items) {
        require_routed(item.key);
        require_decodable(item.key, item.value);
      }
    });
  }

  void examine_records() {
    uint32_t highest = 0;
    visit_file<Record>([&](uint32_t database, const auto& records, std::span<Outcome> outcomes) {
      for (size_t i = 0; i < records.size(); ++i) {
        const Record& record = records[i];
        require_routed(record.key);
        if (pool_.has_lease(record.key)) {
          outcomes[i] = Outcome::kLeased;
          continue;
        }
        require_storable(pool_, record);
        keys::for_each_value(
            record, [&](const std::string& value) { require_decodable(record.key, value); });
        highest = std::max(highest, database);
      }
    });
    if (highest < keyspace_.count_databases()) return;
    throw Error(
        fmt::format("{} has keys in database {}, but pool {} has fewer databases; --database N "
                    "restores one database into the first one",
                    archive_.name(), highest, pool_.name));
  }

  void restore_records() {
    visit_file<Record>([this](uint32_t database, auto& records, std::span<Outcome> outcomes) {
      for (size_t i = 0; i < records.size(); ++i) {
        if (outcomes[i] == Outcome::kWritten && keys::has_expired(records[i], unix_ms())) {
          outcomes[i] = Outcome::kExpired;
        }
      }
      std::vector<Outcome*> open = keep_unwritten(records, outcomes);
      if (!options_.replaces) keep_existing(database, records, open);
      for (Record& record : records) {
        keys::for_each_value(record, [&](std::string& value) { escape(record.key, value); });
      }
      write_intact(database, records, open);
      progress_.advance(outcomes.size());
    });
  }

  /// Keeps only the values that are to be written. Returns their outcomes.
  template <class Value>
  static std::vector<Outcome*> keep_unwritten(std::vector<Value>& values,
                                              std::span<Outcome> outcomes) {
    std::vector<Value> all = std::exchange(values, {});
    std::vector<Outcome*> open;
    for (size_t i = 0; i < all.size(); ++i) {
      if (outcomes[i] != Outcome::kWritten) continue;
      values.push_back(std::move(all[i]));
      open.push_back(&outcomes[i]);
    }
    return open;
  }

  static bool tells_of_damage(std::string_view error) {
    return base::tells_of(error, base::ErrorKind::kCannotDecrypt) ||
           base::tells_of(error, base::ErrorKind::kCannotDecode);
  }

  /// A value that was damaged on its server must not keep the others from being restored.
  void write_intact(uint32_t database, std::span<const Record> records,
                    std::span<Outcome*> outcomes) {
    try {
      keyspace_.write(database, records);
    } catch (const Error& error) {
      if (!tells_of_damage(error.what())) throw;
      if (records.size() == 1) {
        // The other commands of a hash have written a part of it.
        if (records[0].is_hash()) keyspace_.write(database, std::vector<Record>{{records[0].key}});
        *outcomes[0] = Outcome::kDamaged;
        return progress_.note(error.what());
      }
      for (size_t i = 0; i < records.size(); ++i) {
        write_intact(database, records.subspan(i, 1), outcomes.subspan(i, 1));
      }
    }
  }

  void keep_existing(uint32_t database, std::vector<Record>& records,
                     std::vector<Outcome*>& outcomes) {
    Words keys;
    keys.reserve(records.size());
    for (const Record& record : records) keys.push_back(record.key);
    const std::vector<bool> exists = keyspace_.exist(database, keys);
    for (size_t i = 0; i < records.size(); ++i) {
      Words& first = records[i].commands.front();
      if (first.front() == "SET") first.emplace_back("NX");  // a client may be faster
      if (!exists[i]) continue;
      records[i].commands.clear();
      *std::exchange(outcomes[i], nullptr) = Outcome::kKept;
    }
    std::erase_if(records, [](const Record& record) { return !record.exists(); });
    std::erase(outcomes, nullptr);
  }

  void restore_items() {
    ItemStore store(endpoint(), retry_policy_);
    visit_file<Item>([&](uint32_t, std::vector<Item>& items, std::span<Outcome> outcomes) {
      for (size_t i = 0; i < items.size(); ++i) {
        Item& item = items[i];
        if (item.expires_s != 0 && item.expires_s <= unix_ms() / 1000)
          outcomes[i] = Outcome::kExpired;
        escape(item.key, item.value);
      }
      const std::vector<Outcome*> open = keep_unwritten(items, outcomes);
      const std::vector<bool> stored =
          store.write(items, !options_.replaces, [&](const Item& item, std::string_view error) {
            if (!tells_of_damage(error)) return false;
            *open[static_cast<size_t>(&item - items.data())] = Outcome::kDamaged;
            progress_.note(fmt::format("{}: {}", named_key(item.key), printable(error)));
            return true;
          });
      for (size_t i = 0; i < items.size(); ++i) {
        if (!stored[i] && *open[i] == Outcome::kWritten) *open[i] = Outcome::kKept;
      }
      progress_.advance(outcomes.size());
    });
  }

  RestoreComparison::Counts compare() {
    const PoolAccess before = find_pool(options_);
    RestoreComparison comparison(pool_, saved_, options_.retry_for, retry_policy_);
    const auto visit = [&](uint32_t database, auto& values, std::span<Outcome> outcomes) {
      std::vector<RestoreComparison::Expected> expected;
      for (size_t i = 0; i < values.size(); ++i) {
        if (outcomes[i] != Outcome::kWritten && outcomes[i] != Outcome::kKept) continue;
        expected.push_back(
            {RestoreComparison::record_of(std::move(values[i])), outcomes[i] == Outcome::kKept});
      }
      comparison.compare(database, expected);
      progress_.advance(values.size());
    };
    progress_.begin("comparing", outcomes_.size());
    pool_.endpoint.is_memcached ? visit_file<Item>(visit) : visit_file<Record>(visit);
    const RestoreComparison::Counts counts = comparison.require_equal();
    // If the write of an opaque value is lost, the older value may look the same.
    const bool may_be_older = options_.replaces && comparison.has_opaque_values();
    require_no_lost_writes(may_be_older ? pool_ : before, options_, retry_policy_);
    return counts;
  }

  const Options& options_;
  Progress& progress_;
  RetryPolicy& retry_policy_;
  ArchiveReader archive_;
  PoolAccess pool_;
  cluster::KeyPolicies saved_;  // of the file's pool, if the file has stored values
  Keyspace keyspace_;
  std::vector<bool> repeated_;     // for each record or item of the file
  std::vector<Outcome> outcomes_;  // for each key that visit_file() visits
};

}  // namespace

int restore_pool(CommandRun& run, std::ostream& out) {
  Restore restore(run);
  out << restore.examine() << std::flush;
  if (run.options.is_dry_run) return kExitOk;
  run.aftermath =
      "the pool has only a part of the backup, and the last keys may be incomplete; restore "
      "again with --replace";
  restore.write();
  run.aftermath =
      "the restore is not confirmed; --replace writes every key again, also over the changes of "
      "clients";
  const std::string report = restore.confirm();
  try_to_save(run, restore.pool());
  run.progress.clear();
  out << report;
  return restore.has_damaged_values() ? kExitFailed : kExitOk;
}

int run_restore(const Options& options, std::ostream& out, std::ostream& err) {
  CommandRun run(options, err);
  run.aftermath = "nothing was written";
  return run.attempt([&] { return restore_pool(run, out); });
}

}  // namespace quorate::backup
