// Parses the structure of twemproxy's configuration: pools, keys, and a value or list for each key.
// Values stay text and keep their locations; twemproxy_pool.h interprets them.
//
// Like twemproxy, the parser accepts a subset of YAML: block style, no tags, one document. Unlike
// twemproxy, it accepts "---" and aliases, which are harmless.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace quorate::config {

/// An error in an imported file. Lines and columns count from 1, columns in code points.
struct ImportError {
  uint32_t line = 0;
  uint32_t column = 0;
  std::string message;  ///< never shows a password

  bool operator==(const ImportError&) const = default;
};

struct YamlText {
  std::string text;
  uint32_t line = 0;
  uint32_t column = 0;

  ImportError error(std::string message) const { return {line, column, std::move(message)}; }
};

struct YamlEntry {
  YamlText key;
  bool is_list = false;
  std::vector<YamlText> values;  ///< exactly one value, unless is_list
};

struct YamlPool {
  YamlText name;
  std::vector<YamlEntry> entries;  ///< in file order, duplicates included
  bool complete = true;            ///< false if an error dropped an entry or part of an entry
};

struct YamlPools {
  std::vector<YamlPool> pools;
  std::vector<ImportError> errors;  ///< with errors, `pools` holds only the readable parts
};

/// Returns `text` quoted for a message: one line of valid UTF-8, cut after about 100 bytes.
std::string in_quotes(std::string_view text);

/// Returns the text with password values masked, for display under a message. The line numbers do
/// not change. This also works for values of several lines, and for text that is not valid YAML.
std::string without_passwords(std::string_view yaml);

YamlPools read_yaml_pools(std::string_view text);

}  // namespace quorate::config
