// InfoText: the text of INFO, as sections of "name:value" lines, and how those of several servers
// become one: what counts data is added up, what describes a server is the first one's.
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace quorate::relay {

class InfoText {
 public:
  /// Lines that are none are left out.
  static InfoText parse(std::string_view text);

  /// Adds the figures in the INFO texts of other servers. Takes n log n steps for n lines.
  void merge(std::span<const std::string_view> others);
  /// Replaces the value of a line, wherever it stands; no line, no change.
  void set(std::string_view name, std::string_view value);
  /// The same; without such a line it is added to the section, if that is there.
  void put(std::string_view section, std::string_view name, std::string_view value);
  void remove(std::string_view name);
  /// The value of a line; nullptr: there is none.
  std::string* find(std::string_view name);
  /// Lines "name0", "name1" …
  void remove_numbered(std::string_view name);
  std::string render() const;

 private:
  struct Section {
    std::string name;
    std::vector<std::pair<std::string, std::string>> lines;
  };
  Section* section(std::string_view name);

  std::vector<Section> sections_;
};

}  // namespace quorate::relay
