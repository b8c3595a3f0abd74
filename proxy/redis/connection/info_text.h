// InfoText: the text of INFO, as sections of "name:value" lines. A merge of several servers' texts
// adds up the data counters, and keeps the first server's other fields.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate::redis {

class InfoText {
 public:
  /// Skips malformed lines.
  static InfoText parse(std::string_view text);

  /// Adds the counters in the INFO texts of other servers. Takes n log n steps for n lines.
  void merge(std::span<const std::string_view> others);
  /// Replaces the value of a line in any section. Does nothing if the line is missing.
  void set(std::string_view name, std::string_view value);
  /// Replaces the value of a line, or adds the line to `section` if that section exists.
  void put(std::string_view section, std::string_view name, std::string_view value);
  void remove(std::string_view name);
  /// Returns the value of a line, or nullptr if the line is missing.
  std::string* find(std::string_view name);
  /// Removes the lines "name0", "name1" and so on.
  void remove_numbered(std::string_view name);
  std::string render() const;

 private:
  struct Section {
    std::string name;
    std::vector<std::pair<std::string, std::string>> lines;
  };

  std::vector<Section> sections_;
};

}  // namespace quorate::redis
