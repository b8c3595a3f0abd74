#include "proxy/relay/workload/workload.h"

#include <algorithm>
#include <utility>

#include "consensus/base/text.h"

namespace quorate::relay {

namespace {

constexpr size_t kMaxRowsOfKind = 128;
constexpr size_t kMaxRowsOfAllPools = 8 * Workload::kMaxRows;
/// The counts of another proxy may be hostile.
constexpr uint64_t kMaxCommandCount = uint64_t{1} << 52;

/// Returns the first row that is not before `keys`.
Workload::Rows::iterator place_of_row(Workload::Rows& rows, KeyPatternView keys) {
  return std::ranges::partition_point(rows, [keys](const Workload::Row& row) {
    if (keys.suffix == Suffix::kNoKey) return false;
    if (row.keys.suffix == Suffix::kNoKey) return true;
    const int order = std::string_view(row.keys.prefix).compare(keys.prefix);
    return order != 0 ? order < 0 : row.keys.suffix < keys.suffix;
  });
}

Workload::Row* find_row(Workload::Rows& rows, KeyPatternView keys) {
  auto row = place_of_row(rows, keys);
  if (row != rows.end() && row->keys.view() == keys) return &*row;
  if (row == rows.begin()) return nullptr;
  --row;
  const bool covers = row->keys.suffix == Suffix::kAny && keys.prefix.starts_with(row->keys.prefix);
  return covers ? &*row : nullptr;
}

uint64_t merged_count(uint64_t one, uint64_t other, Workload::Merge how) {
  return std::min(how == Workload::Merge::kAdd ? one + other : std::max(one, other),
                  kMaxCommandCount);
}

void merge_row(Workload::Row& row, const Workload::Row& more, Workload::Merge how) {
  row.first_ms = row.count == 0 ? more.first_ms : std::min(row.first_ms, more.first_ms);
  row.last_ms = std::max(row.last_ms, more.last_ms);
  row.last_call = std::max(row.last_call, more.last_call);
  row.count = merged_count(row.count, more.count, how);
  row.others.widen(more.others.view());
}

/// Returns the longest prefix that `count` rows share. With `ends_word`, it ends in a separator.
std::string_view longest_shared_prefix(const Workload::Rows& rows, size_t count, bool ends_word) {
  std::string_view longest;
  for (size_t i = 0; i + count <= rows.size(); ++i) {
    std::string_view shared = common_prefix(rows[i].keys.prefix, rows[i + count - 1].keys.prefix);
    while (ends_word && !shared.empty() && !is_key_separator(shared.back()))
      shared.remove_suffix(1);
    if (shared.size() > longest.size()) longest = shared;
  }
  return longest;
}

}  // namespace

Workload::Rows& Workload::rows_of(const CommandKindView& kind) {
  if (const auto known = kinds_.find(kind); known != kinds_.end()) [[likely]]
    return known->second;
  CommandKind added{base::lower(kind.command.substr(0, kMaxCommandBytes)), kind.needs,
                    kind.refusal};
  const auto is_visible = [](char byte) { return byte > ' ' && byte <= '~'; };
  if (!std::ranges::all_of(added.command, is_visible) ||
      (kinds_.size() >= kMaxKinds / 2 && !kinds_.contains(added))) {
    added.command = "other";
  }
  // Real commands do not have so many different needs.
  if (kinds_.size() + 1 >= kMaxKinds && !kinds_.contains(added))
    added = {"other", need::kNoPolicy | need::kNoQuorum | need::kOneShard};
  return kinds_[std::move(added)];
}

Workload::Row& Workload::row_of(Rows& rows, KeyPatternView keys) {
  if (Row* known = find_row(rows, keys)) [[likely]]
    return *known;
  if (rows.size() >= kMaxRowsOfKind) {
    generalize(rows);
  } else if (row_count_ >= max_rows_) {
    // Only a hostile sender has so many kinds. It must not get a long search for each row.
    constexpr size_t kMaxSearchedKinds = 256;
    const auto size_of = [](const auto& kind) { return kind.second.size(); };
    Rows& largest = kinds_.size() > kMaxSearchedKinds
                        ? rows
                        : std::ranges::max_element(kinds_, {}, size_of)->second;
    if (largest.size() > 2) generalize(largest);
  }
  Row* wider = find_row(rows, keys);
  return wider != nullptr ? *wider : insert(rows, keys);
}

Workload::Row& Workload::insert(Rows& rows, KeyPatternView keys) {
  Row row{{std::string(keys.prefix), keys.suffix}};
  const auto first = place_of_row(rows, keys);
  auto end = first;
  while (keys.suffix == Suffix::kAny && end != rows.end() &&
         end->keys.prefix.starts_with(keys.prefix)) {
    merge_row(row, *end++, Merge::kAdd);
    --row_count_;
  }
  ++row_count_;
  return *rows.insert(rows.erase(first, end), std::move(row));
}

void Workload::generalize(Rows& rows) {
  std::string_view prefix;
  for (const size_t count : {size_t{16}, size_t{2}}) {
    if (prefix.empty()) prefix = longest_shared_prefix(rows, count, true);
    if (prefix.empty()) prefix = longest_shared_prefix(rows, count, false);
  }
  insert(rows, {prefix, Suffix::kAny});
}

void Workload::add(uint64_t call, Rows& rows, KeyPatternView keys, KeyPatternView others) {
  Row& row = row_of(rows, keys);
  if (std::exchange(row.last_call, call) != call || row.count == 0) ++row.count;
  row.others.widen(others);
}

Workload Workload::take_counts() {
  Workload taken;
  if (std::exchange(taken_calls_, calls_) == calls_) return taken;
  taken.commands = std::exchange(commands, 0);
  for (auto& [kind, rows] : kinds_) {
    for (Row& row : rows) {
      if (row.count == 0) continue;
      taken.kinds_[kind].push_back(row);
      ++taken.row_count_;
      row.count = 0;
    }
  }
  return taken;
}

bool Workload::merge(const Workload& other, Merge how, uint64_t now_ms) {
  commands = merged_count(commands, other.commands, how);
  watched_ms = std::max(watched_ms, other.watched_ms);
  bool has_new_row = false;
  for (const auto& [kind, more] : other.kinds_) has_new_row |= merge(kind, more, how, now_ms);
  return has_new_row;
}

bool Workload::merge(const CommandKind& kind, const Rows& more, Merge how, uint64_t now_ms) {
  bool has_new_row = false;
  Rows& rows = rows_of({kind.command, kind.needs, kind.refusal});
  for (Row one : more) {
    for (uint64_t* time : {&one.first_ms, &one.last_ms}) {
      if (*time == 0 || *time > now_ms) *time = now_ms;
    }
    has_new_row = has_new_row || find_row(rows, one.keys.view()) == nullptr;
    merge_row(row_of(rows, one.keys.view()), one, how);
  }
  return has_new_row;
}

void Workload::clear_rows() {
  for (auto& [kind, rows] : kinds_) rows = Rows();
  commands = row_count_ = 0;
}

void Workload::expire(uint64_t before_ms) {
  for (auto& [kind, rows] : kinds_)
    row_count_ -= std::erase_if(rows, [=](const Row& row) { return row.last_ms < before_ms; });
  std::erase_if(kinds_, [](const auto& kind) { return kind.second.empty(); });
}

void Workload::share_memory(size_t pools) {
  max_rows_ = std::min(kMaxRows, kMaxRowsOfAllPools / std::max<size_t>(pools, 1));
}

}  // namespace quorate::relay
