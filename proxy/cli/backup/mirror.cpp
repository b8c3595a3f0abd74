#include "proxy/cli/backup/mirror.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <iterator>
#include <map>
#include <string_view>
#include <vector>

#include "proxy/cli/backup/key_types.h"
#include "proxy/cli/backup/pool_guard.h"
#include "proxy/common/clock.h"
#include "proxy/exit_code.h"

namespace quorate::backup {

namespace {

/// Tracking does not report SWAPDB. Returns true if the statistics of that command have changed.
bool has_swapped(Keyspace& keyspace, std::string& statistics) {
  const std::string now = info_field(keyspace.info("commandstats"), "cmdstat_swapdb");
  return std::exchange(statistics, now) != now;
}

}  // namespace

Mirror::Mirror(const Endpoint& source, const PoolAccess& pool, const Options& options,
               Progress& progress, RetryPolicy& retry_policy)
    : access_(pool),
      pattern_(options.pattern),
      progress_(progress),
      retry_policy_(retry_policy),
      once_(std::nullopt, {.interruption = [] { return std::nullopt; }}),
      source_(source, retry_policy),
      pool_(pool.endpoint, retry_policy),
      pool_for_parts_(pool.endpoint, once_),
      source_reader_(source, retry_policy),
      pool_reader_(pool.endpoint, retry_policy),
      feed_(source, keys::ChangeFeed::Side::kSource, options.backlog_bytes, "--backlog",
            retry_policy),
      pool_feed_(pool.endpoint, keys::ChangeFeed::Side::kPool, options.backlog_bytes, "--backlog",
                 retry_policy),
      streams_(options.backlog_bytes),
      only_database_(options.database),
      pool_can_swap_(!pool.endpoint.is_quorum) {
  for (keys::ChangeFeed* feed : {&feed_, &pool_feed_}) {
    feed->keep_only([this](const std::string& key) { return pattern_.matches(key); });
  }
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
  is_source_a_pool_ = !info_field(source_.info("server"), "quorate_version").empty();
  survey();
  try {
    feed_.catch_up();
  } catch (const Error& error) {
    retry_policy.check();
    if (!options.is_once) {
      throw Error(
          std::string(error.what()) + "; with --once, the server need not report its changes",
          error.exit_code());
    }
    has_feed_ = false;
    feed_.disconnect();
    feed_.take_gap();
    progress_.note(source.name +
                   " does not report its changes, so no client may write to it during the import");
  }
}

void Mirror::catch_up_with_source() {
  if (has_feed_) feed_.catch_up();
}

bool Mirror::pool_has_keys() {
  bool found = false;
  for (const uint32_t database : databases_) {
    scan(pool_, target_of(database), [&](const Words& keys) {
      found = found || !std::ranges::all_of(keys, is_reserved);
      return !found;
    });
  }
  return found;
}

uint64_t Mirror::copy(bool may_have_other_keys) {
  const int64_t began_ms = unix_ms();
  catch_up_with_source();
  take_gap();
  const uint64_t count = copy_all(may_have_other_keys);
  current_as_of_ms_ = began_ms;
  return count;
}

void Mirror::compare_in_advance() {
  compares_in_advance_ = true;
  catch_up_with_pool();
  if (compares_in_advance_) compare_all();
}

void Mirror::follow(const std::function<void()>& tick) {
  const int64_t began_ms = unix_ms();
  copy_round(tick);
  catch_up_with_pool();
  if (is_compared_) {
    compare_changes(tick);
  } else if (compares_in_advance_ && common::monotonic_now() >= compares_all_at_) {
    compare_all();
  } else {
    pool_feed_.take_keys();
  }
  current_as_of_ms_ = began_ms;
}

void Mirror::finish() {
  if (has_feed_) current_as_of_ms_ = unix_ms();
  copy_round([] {});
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
  catch_up_with_pool();
  pool_feed_.disconnect();
  if (is_compared()) {
    visit_pool_changes(check);
    visit_streams(check);
    if (const uint64_t count = survey(); !pattern_.glob) result.compared = count;
  } else if (all) {
    uint64_t count = 0;
    begin_progress("comparing");
    visit_source([&](uint32_t database, const Words& keys) {
      check(database, keys);
      count += keys.size();
      progress_.advance(keys.size());
      if (feed_.is_half_full()) visit_changes(check);
    });
    visit_surplus(check);
    result.compared = count;
  } else {
    visit_streams(check);
  }
  catch_up_with_source();
  result.gap = take_gap().value_or("");
  visit_changes(check);
  return result;
}

uint64_t Mirror::survey() {
  uint64_t sum = 0;
  for (const auto& [database, keys] : source_.sizes()) {
    if (databases_.contains(database)) {
      used_.insert(database);
      sum += keys;
    } else if (!only_database_ && unmatched_.insert(database).second) {
      scan(source_, database, [this, lacking = database](const Words& listed) {
        require_absent(lacking, listed);
        return true;
      });
    }
  }
  return sum;
}

void Mirror::require_absent(uint32_t database, const Words& keys) {
  const std::vector<bool> exists = source_.exist(database, keys);
  if (std::find(exists.begin(), exists.end(), true) == exists.end()) return;
  throw Error(
      fmt::format("{} has keys in database {}, but {} has fewer databases; --database N copies "
                  "one database into the first one",
                  source_.name(), database, pool_.name()));
}

void Mirror::scan(Keyspace& keyspace, uint32_t database,
                  const std::function<bool(Words&)>& visit) const {
  keyspace.scan(database, [&](Words& keys) {
    std::erase_if(keys, [this](const std::string& key) { return !pattern_.matches(key); });
    return visit(keys);
  });
}

void Mirror::begin_progress(const std::string& verb) {
  const uint64_t count = survey();
  progress_.begin(verb, pattern_.glob ? 0 : count);
}

std::optional<std::string> Mirror::take_gap() {
  const bool is_swapped = has_swapped(source_, swaps_);
  auto gap = feed_.take_gap();
  if (!gap && is_swapped) return "the source has swapped databases";
  return gap;
}

void Mirror::copy_round(const std::function<void()>& tick) {
  catch_up_with_source();
  const auto gap = take_gap();
  if (!gap) return copy_changes(tick);
  is_compared_ = false;
  progress_.note(*gap + "; copying every key again");
  progress_.note("copied " + keys_text(copy_all(true)) + " again");
}

uint64_t Mirror::copy_all(bool may_have_other_keys) {
  uint64_t count = 0;
  leased_ = 0;
  unmatched_.clear();
  begin_progress("copying");
  visit_source([&](uint32_t database, const Words& keys) {
    for (const std::string& key : keys) leased_ += access_.has_lease(key) ? 1 : 0;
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

uint64_t Mirror::copy_keys(uint32_t database, Words keys) {
  uint64_t count = 0;
  if (!keys.empty()) used_.insert(database);
  std::vector<Record> deletes;
  for (const std::string& key : keys) {
    if (access_.has_lease(key)) deletes.push_back({key});
  }
  if (!deletes.empty()) pool_.write(target_of(database), deletes);
  std::erase_if(keys, [this](const std::string& key) { return access_.has_lease(key); });
  const auto write = [&](const std::vector<Record>& records) {
    for (const Record& record : records) require_storable(access_, record);
    pool_.write(target_of(database), records);
    count += static_cast<uint64_t>(std::ranges::count_if(records, &Record::exists));
    for (const Record& record : records) {
      if (record.is_stream()) streams_.add(database, record.key);
      if (is_compared_) pool_feed_.add(record.key);  // a write that is lost has no report
    }
    listen();
  };
  std::vector<keys::LargeKey> large;
  source_reader_.read(database, keys, write, take_large_into(large));
  for (const keys::LargeKey& one : large) count += copy_in_parts(database, one) ? 1 : 0;
  return count;
}

KeyReader::TakesLarge Mirror::take_large_into(std::vector<keys::LargeKey>& taken) const {
  return [this, &taken](const keys::LargeKey& large) {
    // A pool refuses GETRANGE for a compressed or encrypted string.
    if (!takes_parts(access_, large) || (is_source_a_pool_ && large.type == "string")) return false;
    taken.push_back(large);
    return true;
  };
}

bool Mirror::copy_in_parts(uint32_t database, const keys::LargeKey& large) {
  using enum KeyReader::Reading;
  KeyReader::Reading reading = kChanged;
  retry_policy_.run([&] {
    reading = source_reader_.read_in_parts(database, large, [&](const Record& part) {
      pool_for_parts_.write(target_of(database), {&part, 1});
      listen();
    });
  });
  if (large.type == "stream") streams_.add(database, large.key);
  if (is_compared_) pool_feed_.add(large.key);
  if (reading == kChanged && !has_feed_)
    throw Error(named_key(large.key) + " has changed during its copy; stop the writers");
  if (reading == kChanged) feed_.add(large.key);
  return reading == kComplete;
}

void Mirror::copy_changes(const std::function<void()>& tick) {
  changes_ += visit_changes([&](uint32_t database, const Words& keys) {
    copy_keys(database, keys);
    tick();
  });
}

void Mirror::visit_source(const Visit& visit) {
  for (const uint32_t database : databases_) {
    scan(source_, database, [&](Words& keys) {
      if (std::erase_if(keys, is_reserved) != 0 && !std::exchange(has_told_of_reserved_, true)) {
        progress_.note("keys that begin with \"~q:\" are left out: quorate reserves that prefix");
      }
      listen();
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
    scan(pool_, target_of(database), [&](Words& keys) {
      std::erase_if(keys, is_reserved);
      const std::vector<bool> exists = source_.exist(database, keys);
      Words surplus;
      for (size_t i = 0; i < keys.size(); ++i) {
        if (!exists[i]) surplus.push_back(std::move(keys[i]));
      }
      listen();
      visit(database, surplus);
      return true;
    });
  }
}

uint64_t Mirror::visit_changes(const Visit& visit) {
  Words keys = feed_.take_keys();
  std::erase_if(keys, is_reserved);
  if (!keys.empty()) survey();  // a key may be the first of its database
  visit_in_each_database(keys, visit);
  return keys.size();
}

void Mirror::visit_pool_changes(const Visit& visit) {
  Words keys = pool_feed_.take_keys();
  std::erase_if(keys, is_reserved);
  if (!keys.empty() && databases_.size() > 1) {
    for (const auto& size : pool_.sizes()) {
      if (databases_.contains(size.first)) used_.insert(size.first);
    }
  }
  visit_in_each_database(keys, visit);
}

void Mirror::visit_in_each_database(const Words& keys, const Visit& visit) {
  constexpr size_t kKeysAtOnce = 500;
  for (size_t begin = 0; begin < keys.size(); begin += kKeysAtOnce) {
    const Words some(keys.data() + begin, keys.data() + std::min(keys.size(), begin + kKeysAtOnce));
    for (const uint32_t database : unmatched_) require_absent(database, some);
    for (const uint32_t database : used_) visit(database, some);
  }
}

void Mirror::listen() {
  feed_.listen();
  pool_feed_.listen();
}

Words Mirror::differences(uint32_t database, Words keys) {
  std::erase_if(keys, [this](const std::string& key) { return access_.has_lease(key); });
  Words different;
  const auto slack_ms = [this] { return source_reader_.slack_ms() + pool_reader_.slack_ms(); };
  const auto compare_records = [&](const std::vector<Record>& originals) {
    Words names;
    std::map<std::string_view, const Record*> by_key;
    for (const Record& original : originals) {
      names.push_back(original.key);
      by_key[original.key] = &original;
    }
    pool_reader_.read(target_of(database), names, [&](const std::vector<Record>& copies) {
      for (const Record& one : copies) {
        if (!are_alike(*by_key.at(one.key), one, slack_ms())) different.push_back(one.key);
      }
    });
    listen();
  };
  std::vector<keys::LargeKey> large;
  source_reader_.read(database, keys, compare_records, take_large_into(large));
  for (const keys::LargeKey& one : large) {
    // Fields that expire soon could be gone between the two readings.
    constexpr int64_t kSoonMs = 600'000;
    const int64_t horizon_ms = unix_ms() + kSoonMs;
    const auto tick = [this] { listen(); };
    const auto original = source_reader_.digest_of(database, one, tick, horizon_ms);
    const auto copy = pool_reader_.digest_of(target_of(database), one, tick, horizon_ms);
    if (!original || !copy || !are_alike(*original, *copy, slack_ms()))
      different.push_back(one.key);
  }
  return different;
}

void Mirror::catch_up_with_pool() {
  // Servers that fail or are refilled cause many gaps, and the rounds must go on meanwhile.
  constexpr std::chrono::seconds kPause{2};
  if (!compares_in_advance_) return;
  bool is_swapped = false;
  try {
    pool_feed_.catch_up();
    is_swapped = pool_can_swap_ && has_swapped(pool_, pool_swaps_);
  } catch (const Error& error) {
    return stop_comparing_in_advance(error.what());
  }
  auto gap = pool_feed_.take_gap();
  if (!gap && is_swapped) gap = "the pool has swapped databases";
  if (!gap) return;
  compares_all_at_ = common::monotonic_now() + kPause;
  if (std::exchange(is_compared_, false))
    progress_.note(*gap + "; every key will be compared again");
}

void Mirror::compare_all() {
  const Visit check = [this](uint32_t database, const Words& keys) {
    keep_differences(database, keys);
    if (feed_.is_half_full()) copy_changes([] {});
    if (pool_feed_.is_half_full()) compare_changes([] {});
  };
  pool_feed_.take_keys();
  differing_ = 0;
  is_compared_ = true;  // from now on, each copied key is compared again
  begin_progress("comparing");
  visit_source([&](uint32_t database, const Words& keys) {
    check(database, keys);
    progress_.advance(keys.size());
  });
  visit_surplus(check);
}

void Mirror::compare_changes(const std::function<void()>& tick) {
  differing_ = 0;
  visit_pool_changes([&](uint32_t database, const Words& keys) {
    keep_differences(database, keys);
    tick();
  });
}

void Mirror::keep_differences(uint32_t database, const Words& keys) {
  constexpr size_t kMaxDiffering = 1000;  // each round reads them
  if (!is_compared_) return;
  // A key that has changed at the source is copied again, and compared then.
  const auto comes_later = [&](const std::string& key) {
    return feed_.covers(key) || streams_.contains(database, key);
  };
  Words different = keys;
  std::erase_if(different, comes_later);
  different = differences(database, different);
  if (different.empty()) return;
  catch_up_with_source();
  std::erase_if(different, comes_later);
  differing_ += different.size();
  for (std::string& key : different) pool_feed_.add(std::move(key));
  if (differing_ > kMaxDiffering) stop_comparing_in_advance("the pool differs in many keys");
}

void Mirror::stop_comparing_in_advance(const std::string& why) {
  compares_in_advance_ = is_compared_ = false;
  pool_feed_.disconnect();
  progress_.note(why + "; every key will be compared after the writers have stopped");
}

}  // namespace quorate::backup
