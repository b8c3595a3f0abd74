#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <new>
#include <ostream>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "backends/codec/value_codec.h"
#include "consensus/base/format.h"
#include "proxy/cli/backup/archive.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/pool_guard.h"
#include "proxy/cli/backup/record_parser.h"
#include "proxy/cli/backup/stop_signals.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

constexpr size_t kKeysPerWrite = 500;
constexpr uint64_t kBytesPerWrite = uint64_t{1} << 20;

class Restore {
 public:
  Restore(const Options& options, Progress& progress, RetryPolicy& retry_policy)
      : options_(options),
        progress_(progress),
        retry_policy_(retry_policy),
        archive_(options.file, retry_policy),
        pool_(open_pool(options, retry_policy)),
        saved_(policies_in(archive_.label().policies.value_or(admin::PoliciesReply()))),
        keyspace_(endpoint(), retry_policy) {}

  /// Returns a line about the file. Throws if the pool cannot take the file. Writes nothing.
  std::string examine() {
    const Label& label = archive_.label();
    if (label.protocol != pool_.protocol) {
      throw Error(fmt::format("{} has keys of {}, but pool {} speaks {}", options_.file,
                              label.protocol, pool_.name, pool_.protocol));
    }
    Input input = commands();
    if (pool_.endpoint.is_memcached) {
      if (options_.database) throw Error("memcached has no databases", kExitUsage);
      while (!input.at_end()) {
        const Item item = parse_item(input);
        count(item.key);
        require_decodable(item.key, item.value);
      }
    } else {
      examine_records(input);
    }
    return fmt::format("{} is intact: {} of pool {}, saved {}\n{}", options_.file,
                       keys_text(total_), printable(label.pool),
                       base::format_date_ms(label.began_ms),
                       options_.is_dry_run ? leased_report() : "");
  }

  /// Returns the report.
  std::string run() {
    progress_.begin("restoring", total_);
    Input input = commands();
    pool_.endpoint.is_memcached ? restore_items(input) : restore_records(input);
    require_same_backends(pool_, options_, retry_policy_);
    if (archive_.label().policies) require_same_policies(pool_, find_pool(options_));
    std::string report = fmt::format("restored {} into pool {}\n", keys_text(written_), pool_.name);
    if (kept_ != 0) {
      report += fmt::format("kept {} that the pool already had; --replace overwrites such keys\n",
                            keys_text(kept_));
    }
    if (expired_ != 0) report += fmt::format("left out {} that had expired\n", keys_text(expired_));
    if (damaged_ != 0)
      report += fmt::format("left out {} whose value is damaged\n", keys_text(damaged_));
    return report + leased_report();
  }

  bool has_damaged_values() const { return damaged_ != 0; }

 private:
  std::string leased_report() const { return leased_ == 0 ? "" : leased_keys_line(leased_) + "\n"; }

  Endpoint endpoint() const {
    Endpoint endpoint = pool_.endpoint;
    endpoint.is_raw = archive_.label().policies.has_value();
    return endpoint;
  }

  /// Returns the commands behind QUORATE RAW, which each connection sends by itself.
  Input commands() {
    Input input = archive_.commands();
    if (!archive_.label().policies) return input;
    if (pool_.endpoint.is_memcached ? input.line() != "QUORATE RAW"
                                    : input.command(2) != Words{"QUORATE", "RAW"}) {
      throw Error(options_.file + " does not begin with QUORATE RAW");
    }
    return input;
  }

  /// Throws unless the pool decodes a value that the file has in its stored form.
  void require_decodable(const std::string& key, std::string_view value) const {
    if (!saved_.of(key) || !codec::format_of(value)) return;
    const cluster::KeyPolicies& policies = pool_.policies_for(key);
    const auto id = codec::key_id_of(value);
    if (id ? !policies.of(key).encrypt : !policies.of(key)) {
      throw Error(fmt::format("{} has {} in its stored form, but the {} of pool {} do not cover it",
                              options_.file, named_key(key), saved_.of(key).setting(),
                              pool_.holder_of(key)));
    }
    // With an id that its own pool lacked, the value is damaged.
    if (!id || std::ranges::count(saved_.key_ids, *id) == 0) return;
    if (std::ranges::count(policies.key_ids, *id) != 0) return;
    throw Error(
        fmt::format("{} needs the encryption key {}, which the encrypt_keys of pool {} lacks",
                    options_.file, to_string(*id), pool_.holder_of(key)));
  }

  /// Keeps the pool from decoding a value that only looks like a stored one.
  void escape(const std::string& key, std::string& value) const {
    if (!archive_.label().policies || saved_.of(key) || !pool_.policies_for(key).of(key)) return;
    if (value.starts_with(codec::kMagic)) value = codec::ValueCodec().encode({}, {}, key, value);
  }

  bool is_wanted(uint32_t database) const {
    return options_.database.value_or(database) == database;
  }

  void count(const std::string& key) {
    retry_policy_.check();
    ++total_;
    if (pool_.entrance == pool_.name || pool_.holder_of(key) == pool_.name) return;
    throw Error(
        fmt::format("no prefix rule of pool {} routes {} to pool {}, which has no `listen` address",
                    pool_.entrance, named_key(key), pool_.name));
  }

  void examine_records(Input& input) {
    RecordParser parser(input);
    uint32_t highest = 0;
    while (const auto record = parser.next()) {
      if (!is_wanted(parser.database())) continue;
      count(record->key);
      if (pool_.has_lease(record->key)) {
        ++leased_;
        continue;
      }
      require_storable(pool_, *record);
      if (record->is_string()) require_decodable(record->key, record->commands[0][2]);
      highest = std::max(highest, parser.database());
    }
    if (options_.database && total_ == 0) {
      throw Error(fmt::format("{} has no keys in database {}", options_.file, *options_.database));
    }
    if (highest < keyspace_.count_databases() || options_.database) return;
    throw Error(
        fmt::format("{} has keys in database {}, but pool {} has fewer databases; --database N "
                    "restores one database into the first one",
                    options_.file, highest, pool_.name));
  }

  void restore_records(Input& input) {
    RecordParser parser(input);
    std::vector<Record> batch;
    uint32_t database = 0;
    uint64_t start = 0;
    while (auto record = parser.next()) {
      if (!is_wanted(parser.database())) continue;
      const uint32_t target = options_.database ? 0 : parser.database();
      if (target != database) write(std::exchange(database, target), std::exchange(batch, {}));
      if (record->is_string()) escape(record->key, record->commands[0][2]);
      batch.push_back(std::move(*record));
      if (batch.size() < kKeysPerWrite && input.taken() - start < kBytesPerWrite) continue;
      write(database, std::exchange(batch, {}));
      start = input.taken();
    }
    write(database, std::move(batch));
  }

  void write(uint32_t database, std::vector<Record> records) {
    const size_t all = records.size();
    std::erase_if(records, [this](const Record& record) { return pool_.has_lease(record.key); });
    expired_ += std::erase_if(records, [now_ms = unix_ms()](const Record& record) {
      return record.expires_ms >= 0 && record.expires_ms <= now_ms;
    });
    if (records.empty()) return progress_.advance(all);
    if (!options_.replaces) keep_existing(database, records);
    write_intact(std::span<const Record>(records), [&](std::span<const Record> some) {
      keyspace_.write(database, some);
      written_ += some.size();
    });
    progress_.advance(all);
  }

  static bool tells_of_damage(std::string_view error) {
    return error.find(" cannot decrypt ") != error.npos ||
           error.find(" cannot decode ") != error.npos;
  }

  /// A value that was damaged on its server must not keep the others from being restored.
  template <class Value, class Write>
  void write_intact(std::span<const Value> values, const Write& write_some) {
    try {
      write_some(values);
    } catch (const Error& error) {
      if (!tells_of_damage(error.what())) throw;
      if (values.size() == 1) {
        ++damaged_;
        return progress_.note(error.what());
      }
      for (size_t i = 0; i < values.size(); ++i) write_intact(values.subspan(i, 1), write_some);
    }
  }

  void keep_existing(uint32_t database, std::vector<Record>& records) {
    Words keys;
    keys.reserve(records.size());
    for (const Record& record : records) keys.push_back(record.key);
    const std::vector<bool> exists = keyspace_.exist(database, keys);
    for (size_t i = 0; i < records.size(); ++i) {
      Words& first = records[i].commands.front();
      if (first.front() == "SET") first.emplace_back("NX");  // a client may be faster
      if (exists[i]) records[i].commands.clear();
    }
    kept_ += std::erase_if(records, [](const Record& record) { return !record.exists(); });
  }

  void restore_items(Input& input) {
    ItemStore store(endpoint(), retry_policy_);
    while (!input.at_end()) {
      std::vector<Item> items;
      const uint64_t end = input.taken() + kBytesPerWrite;
      while (items.size() < kKeysPerWrite && input.taken() < end && !input.at_end()) {
        Item& item = items.emplace_back(parse_item(input));
        escape(item.key, item.value);
      }
      const size_t all = items.size();
      expired_ += std::erase_if(items, [now_s = unix_ms() / 1000](const Item& item) {
        return item.expires_s != 0 && item.expires_s <= now_s;
      });
      const uint64_t damaged_before = damaged_;
      const uint64_t stored =
          store.write(items, !options_.replaces, [this](const Item& item, std::string_view error) {
            if (!tells_of_damage(error)) return false;
            ++damaged_;
            progress_.note(fmt::format("{}: {}", named_key(item.key), printable(error)));
            return true;
          });
      written_ += stored;
      kept_ += items.size() - stored - (damaged_ - damaged_before);
      progress_.advance(all);
    }
  }

  const Options& options_;
  Progress& progress_;
  RetryPolicy& retry_policy_;
  ArchiveReader archive_;
  PoolAccess pool_;
  cluster::KeyPolicies saved_;  // of the file's pool, if the file has stored values
  Keyspace keyspace_;
  uint64_t total_ = 0;
  uint64_t written_ = 0;
  uint64_t kept_ = 0;
  uint64_t expired_ = 0;
  uint64_t damaged_ = 0;
  uint64_t leased_ = 0;
};

}  // namespace

int run_restore(const Options& options, std::ostream& out, std::ostream& err) {
  Progress progress(err, options.is_terminal);
  const StopSignals signals;
  RetryPolicy retry_policy(options.retry_for, retry_callbacks(progress, signals));
  const char* aftermath = "nothing was written";
  try {
    Restore restore(options, progress, retry_policy);
    out << restore.examine() << std::flush;
    if (options.is_dry_run) return kExitOk;
    aftermath =
        "the pool has only a part of the backup, and the last keys may be incomplete; restore "
        "again with --replace";
    const std::string report = restore.run();
    progress.clear();
    out << report;
    return restore.has_damaged_values() ? kExitFailed : kExitOk;
  } catch (const Error& error) {
    progress.note(fmt::format("quorate: {}\n{}", error.what(), aftermath));
    return error.exit_code();
  } catch (const std::bad_alloc&) {
    progress.note(fmt::format("quorate: {}\n{}", kOutOfMemory, aftermath));
    return kExitFailed;
  }
}

}  // namespace quorate::backup
