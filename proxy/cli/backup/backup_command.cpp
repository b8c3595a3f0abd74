#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "backends/codec/value_codec.h"
#include "backends/memcached/own_requests.h"
#include "consensus/base/format.h"
#include "proxy/cli/backup/archive.h"
#include "proxy/cli/backup/command_run.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_list.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/pool_guard.h"
#include "proxy/cli/backup/standard_streams.h"
#include "proxy/cli/output_form.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

class Backup {
 public:
  explicit Backup(CommandRun& command)
      : options_(command.options),
        progress_(command.progress),
        retry_policy_(command.retry_policy),
        pool_(open_pool(options_, retry_policy_)) {
    if (!is_streamed()) require_replaceable(options_.file, pool_);
    // Without QUORATE RAW, the read of a key that has just gone would take a lease. And the pool
    // would have to decode a hash of any size.
    pool_.endpoint.is_raw = saves_stored_values() || !pool_.policies.lease_prefixes.empty() ||
                            (!pool_.policies.compress.empty() && !pool_.endpoint.is_memcached);
    if (const auto warning = hide_own_events(pool_, retry_policy_)) progress_.note(*warning);
    begin_archive();
  }

  /// Returns the report.
  std::string run(const PathForKeys& path_for) {
    pool_.endpoint.is_memcached ? save_items() : save_records();
    const int64_t ended_ms = unix_ms();
    require_same_backends(pool_, options_, retry_policy_);
    const PoolAccess after = find_pool(options_);
    require_same_ring(pool_, after);
    require_same_policies(pool_, after);
    if (!is_streamed()) require_replaceable(options_.file, after);
    // A mistyped pattern must not replace a good backup with an empty one.
    if (saved_ == 0 && options_.pattern.glob)
      throw Error("pool " + pool_.name + " has no keys" + options_.pattern.suffix());
    // Only now a stream gets its checksum, so a restore refuses the stream of a failed backup.
    const std::string unpublished = archive_->finish();
    const uint64_t count = is_streamed() ? saved_ : read_back(unpublished);
    const std::string path = is_streamed() ? "standard output" : path_for(count);
    if (!is_streamed()) archive_->publish(path);
    std::string report = fmt::format(
        "saved {} of pool {} in {} ({:.1f} MiB)\neach key is as it was at a moment between {} and "
        "{}\n",
        keys_text(count) + options_.pattern.suffix(), pool_.name, path,
        static_cast<double>(archive_->size()) / (1 << 20), base::format_date_ms(began_ms_),
        base::format_date_ms(ended_ms + 999));
    for (const auto& [why, left_out] : left_out_) {
      report += fmt::format("left out: {} {}\n", keys_text(left_out), why);
    }
    if (after.unacknowledged_loss != 0) {
      report += "the pool has an unacknowledged loss, so keep the older backups\n";
    }
    if (plaintext_ != 0) {
      report += fmt::format("the file has the plaintext of {} under encrypt_prefixes\n",
                            keys_text(plaintext_));
    }
    return report + (is_streamed()
                         ? "the output is not verified, and a key may count twice; quorate restore "
                           "--dry-run checks both\n"
                         : "verified the file: it has these keys, and its checksum is right\n");
  }

 private:
  bool saves_stored_values() const { return !pool_.policies.encrypt.empty(); }

  bool is_streamed() const { return options_.file == cli::kStandardStream; }
  std::string listing_path() const { return is_streamed() ? scratch_path() : options_.file; }

  /// Discards all that was saved. A stream keeps it, and a restore takes the later value of a key.
  void begin_archive() {
    saved_ = plaintext_ = 0;
    left_out_.clear();
    if (archive_ && is_streamed()) return;
    Label label{pool_.protocol, pool_.name, began_ms_};
    if (saves_stored_values()) label.policies = pool_.policies;
    archive_.emplace(options_.file, label, retry_policy_);
    if (saves_stored_values()) archive_->append(keys::raw_command(pool_.endpoint));
  }

  /// Reads the file as a restore does. Returns the number of its different keys.
  uint64_t read_back(const std::string& path) const {
    ArchiveReader reader(path, retry_policy_);
    const std::vector<bool> repeated = find_repeated_keys(reader, retry_policy_);
    if (repeated.size() != saved_) {
      throw Error(fmt::format("{} has {} instead of {}", path, keys_text(repeated.size()), saved_));
    }
    return static_cast<uint64_t>(std::count(repeated.begin(), repeated.end(), false));
  }

  /// Returns false for a value that is left out. Throws for plaintext that nobody expects.
  bool may_save(const std::string& key, bool is_encrypted) {
    const cluster::KeyPolicy policy = pool_.policies_for(key).of(key);
    if (!policy.encrypt || is_encrypted) return true;
    if (policy.is_strict()) {  // a restore would encrypt the value, and so make it valid
      ++left_out_["whose value is not encrypted, although encrypt is \"strict\""];
      return false;
    }
    if (policy.encrypts() && !options_.allows_plaintext) {
      throw Error(
          fmt::format("{} is not encrypted yet: run quorate pool reencrypt -p {} first; "
                      "--allow-plaintext saves it as it is",
                      named_key(key), pool_.name));
    }
    ++plaintext_;
    return true;
  }

  bool leaves_out(const std::string& key) {
    if (is_reserved(key) || !options_.pattern.matches(key)) return true;
    if (const std::string& holder = pool_.holder_of(key); holder != pool_.name) {
      if (pool_.entrance == pool_.name) {
        ++left_out_["of pool " + holder + ", which needs a backup of its own"];
      }
      return true;
    }
    if (!pool_.endpoint.is_memcached || memcached::has_meta_form(key)) return false;
    ++left_out_["that only the binary protocol can name"];
    return true;
  }

  void save_records() {
    Keyspace keyspace(pool_.endpoint, retry_policy_);
    const uint64_t size = keyspace.size();
    const uint64_t expected = options_.pattern.glob ? 0 : size;  // 0 is unknown
    progress_.begin("saving", expected);
    if (pool_.endpoint.is_quorum) return save_quorum_pool(keyspace, expected);
    KeyReader reader(pool_.endpoint, retry_policy_);
    const uint32_t databases = keyspace.count_databases();
    for (uint32_t database = 0; database < databases; ++database) {
      keyspace.scan(database, [&](Words& keys) {
        std::erase_if(keys, [this](const std::string& key) { return leaves_out(key); });
        reader.read(database, keys, sink_for(database));
        return true;
      });
    }
  }

  /// Saves each page as it is listed. If the scan begins again, so does the file. All keys are then
  /// listed first, so that a further restart repeats only the listing.
  void save_quorum_pool(Keyspace& keyspace, uint64_t expected) {
    // The readers take turns, so that the pool reads one page while the other page is saved.
    KeyReader first(pool_.endpoint, retry_policy_);
    KeyReader second(pool_.endpoint, retry_policy_);
    KeyReader* busy = &first;
    KeyReader* idle = &second;
    const auto save_page = [&](const Words& listed, const Words& listed_types) {
      Words keys;
      Words types;
      for (size_t i = 0; i < listed.size(); ++i) {
        if (leaves_out(listed[i])) continue;
        keys.push_back(listed[i]);
        types.push_back(listed_types[i]);
      }
      idle->begin(0, keys, types);
      busy->finish(sink_for(0));
      std::swap(busy, idle);
    };
    std::optional<KeyList> listing;  // each key is followed by its type
    const auto on_page = [&](const Words& keys, const Words& types) {
      if (!listing) return save_page(keys, types);
      for (size_t i = 0; i < keys.size(); ++i) {
        listing->add(keys[i]);
        listing->add(types[i]);
      }
    };
    keyspace.scan_with_types(0, on_page, [&] { listing.emplace(listing_path()); });
    if (!listing) return busy->finish(sink_for(0));
    std::swap(busy, idle);  // the next begin() discards the unfinished page
    begin_archive();
    progress_.begin("saving", expected);
    constexpr size_t kKeysAtOnce = 500;
    listing->visit_pages(2 * kKeysAtOnce, [&](Words& page) {
      Words keys;
      Words types;
      for (size_t i = 0; i < page.size(); ++i)
        (i % 2 == 0 ? keys : types).push_back(std::move(page[i]));
      save_page(keys, types);
    });
    busy->finish(sink_for(0));
  }

  KeyReader::Sink sink_for(uint32_t database) {
    return [this, database](std::vector<Record>& records) {
      for (Record& record : records) {
        if (pool_.endpoint.is_raw && !saves_stored_values()) decompress(record);
        save(database, record);
        record.commands.clear();  // a value that is stored small may be large now
      }
      progress_.advance(records.size());
    };
  }

  void decompress(Record& record) {
    if (!pool_.policies_for(record.key).of(record.key)) return;
    keys::for_each_value(record, [&](std::string& stored) {
      const auto value = codec_.decode(false, {}, record.key, stored);
      if (!value.ok())
        throw Error(named_key(record.key) + ": " + codec::describe(value.error(), stored));
      stored = std::string(value.value());
    });
  }

  void save(uint32_t database, const Record& record) {
    if (!record.exists()) return;  // it has gone meanwhile, or is an orphaned key
    bool is_encrypted = record.is_string() || record.is_hash();
    keys::for_each_value(record, [&](const std::string& stored) {
      is_encrypted &= codec::key_id_of(stored).has_value();
    });
    if (!may_save(record.key, is_encrypted)) return;
    if (std::exchange(database_, database) != database) save({"SELECT", std::to_string(database)});
    for (const Words& words : record.commands) save(words);
    ++saved_;
  }

  void save(const Words& words) {
    std::string bytes;
    append_words(bytes, words);
    archive_->append(bytes);
  }

  void save_items() {
    require_own_listener(pool_);
    ItemStore store(pool_.endpoint, retry_policy_);
    KeyList listing(listing_path());
    store.list(
        [&](const std::string& key) {
          if (options_.pattern.matches(key)) listing.add(key);
        },
        [&] { listing.clear(); });
    progress_.begin("saving", listing.size());
    listing.visit_pages(ItemStore::kKeysAtOnce, [&](Words& keys) {
      std::erase_if(keys, [this](const std::string& key) { return leaves_out(key); });
      store.read(keys, [this](const Item& item) {
        // A restore would make a stale item look fresh.
        if (item.is_stale || !may_save(item.key, codec::key_id_of(item.value).has_value())) return;
        std::string bytes;
        append_item(bytes, item, false);
        archive_->append(bytes);
        ++saved_;
      });
      progress_.advance(keys.size());
    });
  }

  const Options& options_;
  Progress& progress_;
  RetryPolicy& retry_policy_;
  int64_t began_ms_ = unix_ms();
  PoolAccess pool_;
  std::optional<ArchiveWriter> archive_;
  codec::ValueCodec codec_;
  uint32_t database_ = 0;  // of the last record in the file
  uint64_t saved_ = 0;
  uint64_t plaintext_ = 0;                    // of those, under encrypt_prefixes
  std::map<std::string, uint64_t> left_out_;  // by reason
};

}  // namespace

std::string save_pool(CommandRun& run, const PathForKeys& path_for) {
  std::string report = Backup(run).run(path_for);
  run.progress.clear();
  return report;
}

int run_backup(const Options& options, std::ostream& out, std::ostream& err) {
  CommandRun run(options, err);
  run.aftermath = "no backup was written";
  return run.attempt([&] {
    const bool is_streamed = options.file == cli::kStandardStream;
    if (is_streamed && cli::is_terminal(STDOUT_FILENO))
      throw Error(std::string(cli::kNotToTerminal), kExitUsage);
    if (is_streamed) run.aftermath = "the output is not a complete backup; discard it";
    const std::string report = save_pool(run, [&](uint64_t) { return options.file; });
    (is_streamed ? err : out) << report;
    return kExitOk;
  });
}

}  // namespace quorate::backup
