#include "proxy/cli/backup/mirror.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstddef>
#include <iterator>
#include <map>
#include <string_view>
#include <vector>

#include "proxy/cli/backup/key_types.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

Mirror::Mirror(const Endpoint& source, const Endpoint& pool, const Options& options,
               Progress& progress, RetryPolicy& retry_policy)
    : progress_(progress),
      source_(source, retry_policy),
      pool_(pool, retry_policy),
      source_reader_(source, retry_policy),
      pool_reader_(pool, retry_policy),
      feed_(source, options.backlog_bytes, retry_policy),
      streams_(options.backlog_bytes),
      only_database_(options.database) {
  const uint32_t at_source = source_.count_databases();
  if (only_database_) {
    if (*only_database_ >= at_source) {
      throw Error(fmt::format("{} has no database {}", source.name, *only_database_), kExitUsage);
    }
    databases_.insert(*only_database_);
  } else {
    const uint32_t shared = std::min(at_source, pool_.count_databases());
    for (uint32_t database = 0; database < shared; ++database) databases_.insert(database);
  }
  used_.insert(*databases_.begin());
  survey();
  feed_.catch_up();
}

bool Mirror::pool_has_keys() {
  bool found = false;
  for (const uint32_t database : databases_) {
    pool_.scan(target_of(database), [&](const Words& keys) {
      found = found || !std::ranges::all_of(keys, is_reserved);
      return !found;
    });
  }
  return found;
}

uint64_t Mirror::copy(bool may_have_other_keys) {
  const int64_t began_ms = unix_ms();
  feed_.catch_up();
  take_gap();
  const uint64_t count = copy_all(may_have_other_keys);
  current_as_of_ms_ = began_ms;
  return count;
}

void Mirror::follow(const std::function<void()>& tick) {
  const int64_t began_ms = unix_ms();
  feed_.catch_up();
  if (const std::string gap = take_gap(); gap.empty()) {
    copy_changes(tick);
  } else {
    progress_.note(gap + "; copying every key again");
    progress_.note("copied " + keys_text(copy_all(true)) + " again");
  }
  current_as_of_ms_ = began_ms;
}

void Mirror::finish() {
  follow([] {});
  visit_streams([this](uint32_t database, const Words& keys) {
    copy_keys(database, differences(database, keys));
  });
}

Comparison Mirror::compare(bool all) {
  constexpr size_t kMaxNamed = 5;
  Comparison result;
  const Visit check = [&](uint32_t database, const Words& keys) {
    // A key may expire between the two readings, so a difference counts only if it stays.
    for (std::string& key : differences(database, differences(database, keys))) {
      result.different.emplace(database, std::move(key));
      if (result.different.size() <= kMaxNamed) continue;
      result.different.erase(std::prev(result.different.end()));
      result.has_more = true;
    }
  };
  if (all) {
    progress_.begin("comparing", survey());
    visit_source([&](uint32_t database, const Words& keys) {
      check(database, keys);
      result.compared += keys.size();
      progress_.advance(keys.size());
      if (feed_.is_half_full()) visit_changes(check);
    });
    visit_surplus(check);
  } else {
    visit_streams(check);
  }
  feed_.catch_up();
  result.gap = take_gap();
  visit_changes(check);
  return result;
}

uint64_t Mirror::survey() {
  uint64_t sum = 0;
  for (const auto& [database, keys] : source_.sizes()) {
    if (databases_.contains(database)) {
      used_.insert(database);
      sum += keys;
    } else if (!only_database_) {
      throw Error(fmt::format(
          "{} has keys in database {}, which {} lacks; --database N copies one database into "
          "database 0",
          source_.name(), database, pool_.name()));
    }
  }
  return sum;
}

std::string Mirror::take_gap() {
  // Tracking does not report SWAPDB.
  std::string swaps = info_field(source_.info("commandstats"), "cmdstat_swapdb");
  std::swap(swaps, swaps_);
  const std::string gap = feed_.take_gap();
  return gap.empty() && swaps != swaps_ ? "the source has swapped databases" : gap;
}

uint64_t Mirror::copy_all(bool may_have_other_keys) {
  uint64_t count = 0;
  progress_.begin("copying", survey());
  visit_source([&](uint32_t database, const Words& keys) {
    count += copy_keys(database, keys);
    progress_.advance(keys.size());
    if (feed_.is_half_full()) copy_changes([] {});
  });
  if (may_have_other_keys) {
    visit_surplus([this](uint32_t database, const Words& keys) {
      copy_keys(database, keys);
      if (feed_.is_half_full()) copy_changes([] {});
    });
  }
  return count;
}

uint64_t Mirror::copy_keys(uint32_t database, const Words& keys) {
  uint64_t count = 0;
  if (!keys.empty()) used_.insert(database);
  source_reader_.read(database, keys, [&](const std::vector<Record>& records) {
    pool_.write(target_of(database), records);
    count += static_cast<uint64_t>(std::ranges::count_if(records, &Record::exists));
    for (const Record& record : records) {
      if (record.is_stream()) streams_.add(database, record.key);
    }
    feed_.listen();
  });
  return count;
}

void Mirror::copy_changes(const std::function<void()>& tick) {
  changes_ += visit_changes([&](uint32_t database, const Words& keys) {
    copy_keys(database, keys);
    tick();
  });
}

void Mirror::visit_source(const Visit& visit) {
  for (const uint32_t database : databases_) {
    source_.scan(database, [&](Words& keys) {
      if (std::erase_if(keys, is_reserved) != 0 && !std::exchange(has_told_of_reserved_, true)) {
        progress_.note("keys that begin with \"~q:\" are left out: quorate reserves that prefix");
      }
      feed_.listen();
      visit(database, keys);
      return true;
    });
  }
}

void Mirror::visit_streams(const Visit& visit) {
  if (!streams_.is_complete()) return visit_source(visit);
  for (const auto& [database, keys] : streams_.pages()) visit(database, keys);
}

void Mirror::visit_surplus(const Visit& visit) {
  for (const uint32_t database : databases_) {
    pool_.scan(target_of(database), [&](Words& keys) {
      std::erase_if(keys, is_reserved);
      const std::vector<bool> exists = source_.exist(database, keys);
      Words surplus;
      for (size_t i = 0; i < keys.size(); ++i) {
        if (!exists[i]) surplus.push_back(std::move(keys[i]));
      }
      feed_.listen();
      visit(database, surplus);
      return true;
    });
  }
}

uint64_t Mirror::visit_changes(const Visit& visit) {
  constexpr size_t kKeysAtOnce = 500;
  Words keys = feed_.take_keys();
  std::erase_if(keys, is_reserved);
  if (!keys.empty()) survey();  // a key may be the first of its database
  for (size_t begin = 0; begin < keys.size(); begin += kKeysAtOnce) {
    const Words some(keys.data() + begin, keys.data() + std::min(keys.size(), begin + kKeysAtOnce));
    for (const uint32_t database : used_) visit(database, some);
  }
  return keys.size();
}

Words Mirror::differences(uint32_t database, const Words& keys) {
  Words different;
  source_reader_.read(database, keys, [&](const std::vector<Record>& originals) {
    Words names;
    std::map<std::string_view, const Record*> by_key;
    for (const Record& original : originals) {
      names.push_back(original.key);
      by_key[original.key] = &original;
    }
    pool_reader_.read(target_of(database), names, [&](const std::vector<Record>& copies) {
      const int64_t slack_ms = source_reader_.slack_ms() + pool_reader_.slack_ms();
      for (const Record& one : copies) {
        if (!are_alike(*by_key.at(one.key), one, slack_ms)) different.push_back(one.key);
      }
    });
    feed_.listen();
  });
  return different;
}

}  // namespace quorate::backup
