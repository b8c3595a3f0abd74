// ValueReader: reads one value of the file into the member that its key fills, and reports a wrong
// type, unit or range. reader.cpp adds the tables.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "proxy/config/choices.h"
#include "proxy/config/parser/document.h"
#include "proxy/config/parser/locations.h"
#include "proxy/config/parser/nearest.h"
#include "proxy/config/schema.h"
#include "proxy/config/substitution.h"
#include "proxy/config/text_of.h"

namespace quorate::config {

/// The key whose value is being read.
struct Field {
  std::string_view key;  // as the file has it, which may be a former name
  const KeyTraits& traits;
  std::string path;            // in Locations
  SecretKeys& secrets;         // of the key's table
  std::string default_text{};  // an example of the right form
};

/// A string of the file with its substitutions made.
struct Text {
  std::string value;
  std::string written;  // the text before substitution; safe to show
  bool secret = false;

  /// Returns `detail`, which may quote the value. For a secret, names only the expected type.
  std::string explain(const std::string& detail, std::string_view wanted) const {
    return secret ? toml_string(written) + " does not contain " + std::string(wanted) : detail;
  }
};

class ValueReader {
 public:
  ValueReader(const Environment& environment, Findings& findings, Locations& locations)
      : environment_(environment), findings_(findings), locations_(locations) {}

 protected:
  void read(const Value& value, const Field& field, bool& target);
  void read(const Value& value, const Field& field, std::optional<bool>& target) {
    read(value, field, target.emplace());
  }
  void read(const Value& value, const Field& field, uint32_t& target);
  void read(const Value& value, const Field& field, std::optional<uint32_t>& target) {
    read(value, field, target.emplace());
  }
  void read(const Value& value, const Field& field, uint64_t& target);
  void read(const Value& value, const Field& field, Duration& target);
  void read(const Value& value, const Field& field, FileMode& target);
  void read(const Value& value, const Field& field, std::string& target);
  void read(const Value& value, const Field& field, std::vector<std::string>& target);
  void read(const Value& value, const Field& field, Address& target);
  void read(const Value& value, const Field& field, std::optional<Address>& target);
  void read(const Value& value, const Field& field, std::vector<BootstrapMember>& target);
  /// Reads only the name.
  void read(const Value& value, const Field& field, tls::Choice& target);
  void read(const Value& value, const Field& field, tls::Verify& target);
  template <class Enumeration>
    requires std::is_enum_v<Enumeration>
  void read(const Value& value, const Field& field, Enumeration& target);

  std::optional<Text> read_text(const Value& value, const Field& field, std::string_view wanted);
  std::optional<Address> read_address(const Value& value, const Field& field);

  void fail(const Value& value, const Field& field, const std::string& message);
  void refuse_type(const Value& value, const Field& field, std::string_view wanted);
  /// Returns false and reports an error if `number` is out of range. `shown` is the number as
  /// written; `text_of_number` formats the bounds.
  bool in_range(const Value& value, const Field& field, uint64_t number, const std::string& shown,
                std::string (*text_of_number)(uint64_t));

  const Environment& environment_;
  Findings& findings_;
  Locations& locations_;
};

template <class Enumeration>
  requires std::is_enum_v<Enumeration>
void ValueReader::read(const Value& value, const Field& field, Enumeration& target) {
  const auto text = read_text(value, field, "a string");
  if (!text) return;
  std::vector<std::string_view> words;
  std::string list;
  for (const auto& choice : choices<Enumeration>()) {
    if (text->value == choice.text) {
      target = choice.value;
      return;
    }
    words.push_back(choice.text);
    list += (list.empty() ? "" : " ") + toml_string(choice.text);
  }
  const std::string_view near = text->secret ? std::string_view() : nearest(text->value, words);
  fail(value, field,
       toml_string(text->written) +
           (near.empty() ? " is not one of " + list
                         : " is not known; did you mean " + toml_string(near) + "?"));
}

}  // namespace quorate::config
