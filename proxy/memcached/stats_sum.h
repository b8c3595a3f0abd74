// StatsSum: merges the statistics of several memcached servers. Counters are added up; settings and
// similar values come from the first server. Names keep the order of their first appearance.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::memcached {

class StatsSum {
 public:
  struct Line {
    std::string name;
    std::string value;
  };

  /// `topic` is the argument of stats ("", "settings", "items", …). Settings are not added up.
  explicit StatsSum(std::string_view topic) : adds_up_(topic != "settings") {}

  void add(std::string_view name, std::string_view value);
  const std::vector<Line>& lines() const { return lines_; }

 private:
  const bool adds_up_;
  std::vector<Line> lines_;
  std::map<std::string, size_t> places_;
};

/// Merges the lines of "stats detail dump", such as "PREFIX foo get 2 hit 1 set 1 del 0".
class PrefixSum {
 public:
  /// Returns false if `line`, given without its line end, is not a PREFIX line.
  bool add(std::string_view line);
  /// Appends a line with its line end for each prefix.
  void append(std::string& out) const;

 private:
  static constexpr std::array<std::string_view, 4> kCounts = {" get ", " hit ", " set ", " del "};
  struct Prefix {
    std::string name;
    std::array<uint64_t, kCounts.size()> counts{};
  };

  std::vector<Prefix> prefixes_;
  // A tree, because clients can choose names that all have the same std::hash.
  std::map<std::string, size_t> places_;
};

/// Appends the merge of the servers' whole replies to a binary STAT.
void append_binary_stats(std::string_view topic, uint32_t opaque,
                         const std::vector<std::string_view>& replies, std::string& out);

}  // namespace quorate::memcached
