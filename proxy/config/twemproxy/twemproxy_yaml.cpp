#include "proxy/config/twemproxy/twemproxy_yaml.h"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/yaml.h>

#include <algorithm>
#include <cstddef>
#include <optional>
#include <sstream>

#include "proxy/config/parser/excerpt.h"
#include "proxy/config/utf8.h"

namespace quorate::config {
namespace {

constexpr size_t kLargestFile = size_t{1} << 20;

bool is_continuation(char c) { return (static_cast<unsigned char>(c) & 0xc0) == 0x80; }

/// Converts the parser's byte columns to the character columns of messages.
class Lines {
 public:
  explicit Lines(std::string_view text) {
    while (true) {
      const size_t end = text.find('\n');
      lines_.push_back(text.substr(0, end));
      if (end == std::string_view::npos) return;
      text.remove_prefix(end + 1);
    }
  }

  YamlText location(int line, int column) const {
    const auto number = static_cast<size_t>(std::max(line, 0));
    const std::string_view content = number < lines_.size() ? lines_[number] : std::string_view();
    const std::string_view before = content.substr(0, static_cast<size_t>(std::max(column, 0)));
    const auto continued = std::ranges::count_if(before, is_continuation);
    return {.text = "",
            .line = static_cast<uint32_t>(number + 1),
            .column = static_cast<uint32_t>(before.size() - static_cast<size_t>(continued) + 1)};
  }

  std::optional<ImportError> not_utf8() const {
    for (size_t line = 0; line < lines_.size(); ++line) {
      std::string_view rest = lines_[line];
      while (!rest.empty()) {
        const size_t length = code_point_length(rest);
        const auto column = static_cast<int>(lines_[line].size() - rest.size());
        if (length == 0) return location(static_cast<int>(line), column).error("this is not UTF-8");
        rest.remove_prefix(length);
      }
    }
    return std::nullopt;
  }

 private:
  std::vector<std::string_view> lines_;
};

class YamlReader {
 public:
  explicit YamlReader(const Lines& lines) : lines_(lines) {}

  YamlPools take() { return std::move(read_); }

  void read_root(const YAML::Node& root) {
    if (!is_block(root, "the file")) return;
    if (!root.IsMap()) {
      fail(root, "the file is not a list of pools, each a name with its settings below");
      return;
    }
    for (const auto& pair : root) {
      const auto name = read_text(pair.first, "the name of a pool");
      if (name) read_pool({.name = *name, .entries = {}}, pair.second);
    }
  }

 private:
  void read_pool(YamlPool pool, const YAML::Node& settings) {
    const std::string owner = "pool " + in_quotes(pool.name.text);
    if (settings.IsNull() || !settings.IsMap()) {
      read_.errors.push_back(pool.name.error(owner + " has no settings"));
      return;
    }
    if (!is_block(settings, owner)) return;
    const size_t errors_before = read_.errors.size();
    for (const auto& pair : settings) {
      const auto key = read_text(pair.first, "a key");
      if (!key) continue;
      auto entry = read_entry(*key, pair.second);
      if (entry) pool.entries.push_back(std::move(*entry));
    }
    pool.complete = read_.errors.size() == errors_before;
    read_.pools.push_back(std::move(pool));
  }

  std::optional<YamlEntry> read_entry(const YamlText& key, const YAML::Node& value) {
    const std::string what = in_quotes(key.text);
    YamlEntry entry{.key = key, .is_list = value.IsSequence(), .values = {}};
    if (value.IsNull()) {
      read_.errors.push_back(key.error(what + " has no value"));
      return std::nullopt;
    }
    if (!entry.is_list) {
      const auto text = read_text(value, "the value of " + what);
      if (!text) return std::nullopt;
      entry.values.push_back(*text);
      return entry;
    }
    if (!is_block(value, what)) return std::nullopt;
    for (const auto& each : value) {
      const auto text = read_text(each, "an entry of " + what);
      if (text) entry.values.push_back(*text);
    }
    return entry;
  }

  std::optional<YamlText> read_text(const YAML::Node& node, const std::string& what) {
    if (!node.IsScalar()) {
      fail(node, what + (node.IsNull() ? " is missing" : " is not plain text"));
      return std::nullopt;
    }
    // The parser gives untagged text the tag "?", or "!" if the text is quoted.
    if (node.Tag() != "?" && node.Tag() != "!") {
      fail(node, "twemproxy takes no tags");
      return std::nullopt;
    }
    YamlText text = location_of(node);
    text.text = node.Scalar();
    return text;
  }

  bool is_block(const YAML::Node& node, const std::string& what) {
    if (node.Style() != YAML::EmitterStyle::Flow) return true;
    fail(node, what + ": twemproxy takes no {…} and no […]; write one setting on each line");
    return false;
  }

  YamlText location_of(const YAML::Node& node) const {
    return lines_.location(node.Mark().line, node.Mark().column);
  }

  void fail(const YAML::Node& node, std::string message) {
    read_.errors.push_back(location_of(node).error(std::move(message)));
  }

  const Lines& lines_;
  YamlPools read_;
};

/// Finds the start of a second document. YAML::Load ignores everything after the first document,
/// and YAML::LoadAll never returns from text that begins with "," or "]".
class DocumentStarts : public YAML::EventHandler {
 public:
  std::optional<YAML::Mark> second(std::istream& text) {
    YAML::Parser parser(text);
    while (marks_.size() < 2 && parser.HandleNextDocument(*this)) continue;
    return marks_.size() < 2 ? std::nullopt : std::optional(marks_[1]);
  }

  void OnDocumentStart(const YAML::Mark& mark) override { marks_.push_back(mark); }
  void OnDocumentEnd() override {}
  void OnNull(const YAML::Mark&, YAML::anchor_t) override {}
  void OnAlias(const YAML::Mark&, YAML::anchor_t) override {}
  void OnScalar(const YAML::Mark&, const std::string&, YAML::anchor_t,
                const std::string&) override {}
  void OnSequenceStart(const YAML::Mark&, const std::string&, YAML::anchor_t,
                       YAML::EmitterStyle::value) override {}
  void OnSequenceEnd() override {}
  void OnMapStart(const YAML::Mark&, const std::string&, YAML::anchor_t,
                  YAML::EmitterStyle::value) override {}
  void OnMapEnd() override {}

 private:
  std::vector<YAML::Mark> marks_;
};

YamlPools only_error(ImportError error) { return {.pools = {}, .errors = {std::move(error)}}; }

// Returns the offset after the ':' of a password key, or npos. The ':' of an address does not
// count, because a digit follows it.
size_t password_on(std::string_view line) {
  for (size_t colon = line.find(':'); colon != std::string_view::npos;
       colon = line.find(':', colon + 1)) {
    const char next = colon + 1 < line.size() ? line[colon + 1] : ' ';
    if (next != ' ' && next != '\t' && next != '\r' && next != '"' && next != '\'') continue;
    const size_t key = line.find_last_of(" \t{,", colon == 0 ? 0 : colon - 1);
    const size_t begin = key == std::string_view::npos ? 0 : key + 1;
    if (begin < colon && looks_like_password(line.substr(begin, colon - begin))) return colon + 1;
  }
  return std::string_view::npos;
}

}  // namespace

std::string without_passwords(std::string_view yaml) {
  std::string shown;
  // The indentation of a password key whose value may continue.
  size_t inside = std::string_view::npos;
  while (true) {
    const size_t end = yaml.find('\n');
    const std::string_view line = yaml.substr(0, end);
    const size_t indentation = std::min(line.find_first_not_of(" \t\r"), line.size());
    const bool blank = indentation == line.size();
    if (!blank && inside != std::string_view::npos && indentation <= inside)
      inside = std::string_view::npos;
    if (inside != std::string_view::npos && !blank) {
      shown.append(line.substr(0, indentation)).append(kMask);
    } else if (const size_t value = password_on(line); value != std::string_view::npos) {
      inside = indentation;
      shown.append(line.substr(0, value)).append(1, ' ').append(kMask);
    } else {
      shown.append(line);
    }
    if (end == std::string_view::npos) return shown;
    shown += '\n';
    yaml.remove_prefix(end + 1);
  }
}

std::string in_quotes(std::string_view text) {
  constexpr size_t kLongest = 100;
  std::string quoted = "\"";
  while (!text.empty() && quoted.size() < kLongest) {
    const size_t length = is_control_character(text.front()) ? 0 : code_point_length(text);
    quoted += length == 0 ? "?" : text.substr(0, length);
    text.remove_prefix(std::max<size_t>(length, 1));
  }
  return quoted + (text.empty() ? "\"" : "…\"");
}

YamlPools read_yaml_pools(std::string_view text) {
  if (text.size() > kLargestFile) return only_error({1, 1, "the file is larger than 1 MiB"});
  const Lines lines(text);
  if (auto error = lines.not_utf8()) return only_error(std::move(*error));
  try {
    const std::string copy(text);
    std::istringstream stream(copy);
    if (const auto second = DocumentStarts().second(stream)) {
      return only_error(
          lines.location(second->line, second->column).error("unexpected text after the pools"));
    }
    const YAML::Node root = YAML::Load(copy);
    if (root.IsNull()) return only_error({1, 1, "there are no pools"});
    YamlReader reader(lines);
    reader.read_root(root);
    return reader.take();
  } catch (const YAML::Exception& exception) {
    const YamlText at = lines.location(exception.mark.line, exception.mark.column);
    return only_error(at.error("syntax: " + exception.msg));
  }
}

}  // namespace quorate::config
