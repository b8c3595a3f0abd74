#include <fmt/format.h>

#include <csignal>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <new>
#include <ostream>
#include <string>
#include <utility>
#include <vector>

#include "backends/memcached/own_requests.h"
#include "backends/wire/resp_write.h"
#include "consensus/base/format.h"
#include "proxy/cli/backup/archive.h"
#include "proxy/cli/backup/commands.h"
#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_access.h"
#include "proxy/cli/backup/pool_guard.h"
#include "proxy/cli/backup/stop_signals.h"
#include "proxy/cli/backup/value_limit.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

/// The names of keys, in a scratch file.
class KeyList {
 public:
  explicit KeyList(const std::string& path) : file_(path, File::Mode::kScratch) {}

  uint64_t size() const { return size_; }

  void add(const std::string& key) {
    wire::append_bulk(unwritten_, key);
    ++size_;
    if (unwritten_.size() >= kPieceBytes) flush();
  }

  void clear() {
    file_.truncate();
    unwritten_.clear();
    size_ = 0;
  }

  /// Passes the keys to `visit`, at most `page_size` at a time.
  void visit_pages(size_t page_size, const std::function<void(Words&)>& visit) {
    flush();
    uint64_t offset = 0;
    const auto read = [&](std::string& bytes) {
      const std::string piece = file_.read(offset, kPieceBytes);
      offset += piece.size();
      bytes += piece;
      return !piece.empty();
    };
    for (Input input(read, max_value_bytes()); !input.at_end();) {
      Words page;
      while (page.size() < page_size && !input.at_end()) page.push_back(input.reply().text);
      visit(page);
    }
  }

 private:
  static constexpr size_t kPieceBytes = size_t{64} << 10;

  void flush() { file_.append(std::exchange(unwritten_, {})); }

  File file_;
  std::string unwritten_;
  uint64_t size_ = 0;
};

class Backup {
 public:
  Backup(const Options& options, Progress& progress, RetryPolicy& retry_policy)
      : options_(options),
        progress_(progress),
        retry_policy_(retry_policy),
        pool_(open_pool(options, retry_policy)),
        archive_(options.file, {pool_.protocol, pool_.name, began_ms_}) {}

  /// Returns the report.
  std::string run() {
    pool_.endpoint.is_memcached ? save_items() : save_records();
    const int64_t ended_ms = unix_ms();
    require_same_backends(pool_, options_, retry_policy_);
    const uint64_t bytes = archive_.finish();
    std::string report = fmt::format(
        "saved {} of pool {} in {} ({:.1f} MiB)\neach key is as it was at a moment between {} and "
        "{}\n",
        keys_text(saved_), pool_.name, options_.file, static_cast<double>(bytes) / (1 << 20),
        base::format_date_ms(began_ms_), base::format_date_ms(ended_ms + 999));
    for (const auto& [why, count] : left_out_) {
      report += fmt::format("left out: {} {}\n", keys_text(count), why);
    }
    return report;
  }

 private:
  bool leaves_out(const std::string& key) {
    if (is_reserved(key)) return true;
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
    KeyReader reader(pool_.endpoint, retry_policy_);
    uint64_t expected = 0;
    for (const auto& size : keyspace.sizes()) expected += size.second;
    progress_.begin("saving", expected);
    const uint32_t databases = keyspace.count_databases();
    for (uint32_t database = 0; database < databases; ++database) {
      const auto save_keys = [&](const Words& keys, const Words& types) {
        const auto sink = [&](const std::vector<Record>& records) {
          for (const Record& record : records) save(database, record);
          progress_.advance(records.size());
        };
        reader.read(database, keys, sink, types);
      };
      if (pool_.endpoint.is_quorum) {
        list_then_visit(keyspace, database, save_keys);
        continue;
      }
      keyspace.scan(database, [&](Words& keys) {
        std::erase_if(keys, [this](const std::string& key) { return leaves_out(key); });
        save_keys(keys, {});
        return true;
      });
    }
  }

  /// Lists all keys first, so that a scan that begins again saves and counts no key twice.
  void list_then_visit(Keyspace& keyspace, uint32_t database,
                       const std::function<void(const Words& keys, const Words& types)>& visit) {
    constexpr size_t kKeysAtOnce = 500;
    KeyList listing(options_.file);  // each key is followed by its type
    const auto add = [&](const Words& keys, const Words& types) {
      for (size_t i = 0; i < keys.size(); ++i) {
        listing.add(keys[i]);
        listing.add(types[i]);
      }
    };
    keyspace.scan_with_types(database, add, [&] { listing.clear(); });
    listing.visit_pages(2 * kKeysAtOnce, [&](Words& page) {
      Words keys;
      Words types;
      for (size_t i = 0; i + 1 < page.size(); i += 2) {
        if (leaves_out(page[i])) continue;
        keys.push_back(std::move(page[i]));
        types.push_back(std::move(page[i + 1]));
      }
      visit(keys, types);
    });
  }

  void save(uint32_t database, const Record& record) {
    if (!record.exists()) return;  // it has gone meanwhile, or is an orphaned key
    if (std::exchange(database_, database) != database) save({"SELECT", std::to_string(database)});
    for (const Words& words : record.commands) save(words);
    ++saved_;
  }

  void save(const Words& words) {
    std::string bytes;
    append_words(bytes, words);
    archive_.append(bytes);
  }

  void save_items() {
    constexpr size_t kKeysAtOnce = 32;   // their values fit into a pool's max_client_output
    if (pool_.entrance != pool_.name) {  // a dump lists only the client's own pool
      throw Error("pool " + pool_.name + " needs a `listen` address to list its keys");
    }
    ItemStore store(pool_.endpoint, retry_policy_);
    KeyList listing(options_.file);
    store.list([&](const std::string& key) { listing.add(key); }, [&] { listing.clear(); });
    progress_.begin("saving", listing.size());
    listing.visit_pages(kKeysAtOnce, [&](Words& keys) {
      std::erase_if(keys, [this](const std::string& key) { return leaves_out(key); });
      store.read(keys, [this](const Item& item) {
        std::string bytes;
        append_item(bytes, item, false);
        archive_.append(bytes);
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
  ArchiveWriter archive_;
  uint32_t database_ = 0;  // of the last record in the file
  uint64_t saved_ = 0;
  std::map<std::string, uint64_t> left_out_;  // by reason
};

}  // namespace

int run_backup(const Options& options, std::ostream& out, std::ostream& err) {
  Progress progress(err, options.is_terminal);
  const StopSignals signals;
  RetryPolicy retry_policy(options.retry_for, retry_callbacks(progress, signals));
  std::signal(SIGXFSZ, SIG_IGN);  // so that a write fails, and the partial file is removed
  try {
    const std::string report = Backup(options, progress, retry_policy).run();
    progress.clear();
    out << report;
    return kExitOk;
  } catch (const Error& error) {
    progress.note(fmt::format("quorate: {}\nno backup was written", error.what()));
    return error.exit_code();
  } catch (const std::bad_alloc&) {
    progress.note(fmt::format("quorate: {}\n{}", kOutOfMemory, "no backup was written"));
    return kExitFailed;
  }
}

}  // namespace quorate::backup
