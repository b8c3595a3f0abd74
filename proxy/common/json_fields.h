// Turns a struct into JSON and back. The writer and the readers of a message share its struct,
// which lists its fields in the order of the output:
//
//   struct Server {
//     std::string name{};
//     uint64_t weight = 0;
//     std::string zone{};
//
//     JSON_FIELDS(name, defaulted(weight), omit_empty(at_most_bytes(64, zone)))
//   };
//
//   const std::string text = common::write_json(server);
//   const base::Result<Server, std::string> read = common::read_json<Server>(text);
//
// A plain field is always written, and the reader requires it; see `json_rules` for the others. The
// reader ignores unknown fields, so a release may add some. No function throws.
//
//   bool, number, string      the same in JSON; a number must fit its type
//   enum with JSON_NAMES      its name; another name is an error. See also OpenEnum
//   other enum, such as an id its number
//   Duration                  whole milliseconds, from 0 on
//   optional                  null, or the value
//   vector, set               a list
//   map, JsonObject           an object; the keys are strings
//   RawJson                   any value
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "consensus/base/result.h"
#include "consensus/base/time.h"
#include "proxy/common/json/values.h"

/// Lists the fields, inside their struct. A field has the name of its member.
#define JSON_FIELDS(...)                           \
  void json_fields(auto& json_io) {                \
    using namespace ::quorate::common::json_rules; \
    json_io(#__VA_ARGS__, __VA_ARGS__);            \
  }

/// Lists the fields of a struct that cannot include this file, as `self.name`. It stands in the
/// namespace of the struct.
#define JSON_FIELDS_OF(Type, ...)                                     \
  void json_fields_of(auto& json_io, std::same_as<Type> auto& self) { \
    using namespace ::quorate::common::json_rules;                    \
    json_io(#__VA_ARGS__, __VA_ARGS__);                               \
  }

/// Names the values of an enum, from 0 on. It stands in the namespace of the enum.
#define JSON_NAMES(Enum, ...)                              \
  [[maybe_unused]] constexpr auto json_names(Enum) {       \
    return std::to_array<std::string_view>({__VA_ARGS__}); \
  }

namespace quorate::common {

/// An object whose keys are data, and keep their order.
template <class Value>
using JsonObject = std::vector<std::pair<std::string, Value>>;

template <class Enum>
concept HasJsonNames = requires(Enum value) { json_names(value); };

template <HasJsonNames Enum>
constexpr std::string_view json_name(Enum value) {
  return json_names(value).at(static_cast<size_t>(value));
}

template <HasJsonNames Enum>
constexpr std::optional<Enum> from_json_name(std::string_view name) {
  const auto names = json_names(Enum{});
  const auto found = std::ranges::find(names, name);
  if (found == names.end()) return std::nullopt;
  return static_cast<Enum>(found - names.begin());
}

/// An enum to which a newer release may add values. Such a value equals no enumerator, and keeps
/// its name, so that it can be shown. The enum has JSON_NAMES or a to_string(). The default has no
/// name.
template <class Enum>
struct OpenEnum {
  using Known = Enum;

  std::string name{};

  OpenEnum() = default;
  OpenEnum(Enum value) {  // NOLINT
    if constexpr (HasJsonNames<Enum>) {
      name = json_name(value);
    } else {
      name = to_string(value);
    }
  }
  explicit OpenEnum(std::string_view any_name) : name(any_name) {}
  bool operator==(const OpenEnum&) const = default;
};

/// How a field is written and read.
struct JsonRules {
  std::string_view name{};
  bool is_required = true;
  bool is_written = true;
  bool omits_empty = false;
  JsonBounds bounds{};
};

template <class Value>
struct JsonField {
  Value& value;
  JsonRules rules{};
};

template <class Value>
struct FlatJsonField {
  Value& value;
};

template <class Value>
JsonField<Value> json_field(Value& value) {
  return {value};
}

template <class Value>
JsonField<Value> json_field(JsonField<Value> field) {
  return field;
}

/// What may stand around a member in JSON_FIELDS. The rules nest, except for flatten().
namespace json_rules {

/// The field is always written, but the reader accepts its absence: an older release lacks it.
auto defaulted(auto&& member) {
  auto field = json_field(member);
  field.rules.is_required = false;
  return field;
}

/// The field is left out while it is empty, zero, false or nullopt.
auto omit_empty(auto&& member) {
  auto field = defaulted(member);
  field.rules.omits_empty = true;
  return field;
}

/// The field is left out unless `condition` holds.
auto only_if(const auto& condition, auto&& member) {
  auto field = defaulted(member);
  field.rules.is_written = static_cast<bool>(condition);
  return field;
}

/// The field has another name than its member.
auto named(std::string_view name, auto&& member) {
  auto field = json_field(member);
  field.rules.name = name;
  return field;
}

/// The reader bounds a whole number, or each number of a list or a map.
auto at_most(uint64_t number, auto&& member) {
  auto field = json_field(member);
  field.rules.bounds.number = number;
  return field;
}

/// The reader bounds a text, or each text and key of a list or a map.
auto at_most_bytes(size_t bytes, auto&& member) {
  auto field = json_field(member);
  field.rules.bounds.bytes = bytes;
  return field;
}

/// The reader bounds the length of a list or a map.
auto at_most_items(size_t items, auto&& member) {
  auto field = json_field(member);
  field.rules.bounds.items = items;
  return field;
}

/// The fields of a member, or of a base as in `flatten<Base>(*this)`, stand among those of this
/// struct. An optional member is read if one of its fields is there.
template <class Value>
FlatJsonField<Value> flatten(Value& member) {
  return {member};
}

}  // namespace json_rules

namespace json_detail {

template <class T>
concept Optional = std::same_as<T, std::optional<typename T::value_type>>;
template <class T>
concept Text = std::convertible_to<T, std::string_view>;
template <class T>
concept Container = !Text<T> && requires(T all) { all.begin(); };
template <class T>
concept Map = Container<T> && requires(T all) { all.begin()->second; };
template <class T>
concept Open = std::same_as<T, OpenEnum<typename T::Known>>;

void visit_fields(auto& io, auto& value) {
  if constexpr (requires { value.json_fields(io); }) {
    value.json_fields(io);
  } else {
    json_fields_of(io, value);
  }
}

template <class T>
void write(JsonWriter out, const T& value);
template <class T>
bool read(const JsonReader& in, T& value, const JsonBounds& bounds);

/// Gives each argument of JSON_FIELDS to `Io::field()`, or to `Io::flat()`.
template <class Io>
struct FieldVisitor {
  void operator()(std::string_view arguments, auto&&... members) {
    const std::vector<std::string_view> names = names_in_arguments(arguments);
    size_t next = 0;
    (visit(names[next++], members), ...);
  }

  void visit(std::string_view name, auto& member) {
    auto field = json_field(member);
    if (field.rules.name.empty()) field.rules.name = name;
    static_cast<Io*>(this)->field(field.value, field.rules);
  }

  template <class T>
  void visit(std::string_view /*name*/, FlatJsonField<T>& member) {
    static_cast<Io*>(this)->flat(member.value);
  }
};

struct FieldWriter : FieldVisitor<FieldWriter> {
  JsonWriter out;

  template <class T>
  void field(const T& value, const JsonRules& rules) {
    if (!rules.is_written || (rules.omits_empty && is_empty(value))) return;
    write(out.add_field(rules.name), value);
  }

  void flat(const auto& value) { write(out, value); }

  template <class T>
  static bool is_empty(const T& value) {
    if constexpr (Optional<T>) {
      return !value.has_value();
    } else if constexpr (requires { value.empty(); }) {
      return value.empty();
    } else if constexpr (std::is_scalar_v<T> || Open<T> || std::same_as<T, RawJson>) {
      return value == T{};
    } else {
      return false;  // a struct that may be absent is an optional
    }
  }
};

/// Finds out whether an object has any field of a struct.
struct FieldFinder : FieldVisitor<FieldFinder> {
  const JsonReader& in;
  bool has_found = false;

  void field(const auto& /*value*/, const JsonRules& rules) {
    if (in.field(rules.name, false)) has_found = true;
  }

  template <class T>
  void flat(T& value) {
    if constexpr (Optional<T>) {
      visit_fields(*this, value.emplace(typename T::value_type{}));
    } else {
      visit_fields(*this, value);
    }
  }
};

struct FieldReader : FieldVisitor<FieldReader> {
  const JsonReader& in;

  void field(auto& value, const JsonRules& rules) {
    if (const auto found = in.field(rules.name, rules.is_required))
      read(*found, value, rules.bounds);
  }

  template <class T>
  void flat(T& value) {
    if constexpr (Optional<T>) {
      T scratch;
      FieldFinder finder{{}, in};
      finder.flat(scratch);
      if (!finder.has_found) return;
    }
    read(in, value, {});
  }
};

template <class T>
void write(JsonWriter out, const T& value) {
  if constexpr (Optional<T>) {
    if (value) write(out, *value);
  } else if constexpr (std::same_as<T, bool> || std::same_as<T, RawJson>) {
    out.set(value);
  } else if constexpr (Text<T>) {
    out.set(std::string_view(value));
  } else if constexpr (Open<T>) {
    write(out, value.name);
  } else if constexpr (HasJsonNames<T>) {
    out.set(json_name(value));
  } else if constexpr (std::is_enum_v<T>) {
    write(out, std::to_underlying(value));
  } else if constexpr (std::same_as<T, base::Duration>) {
    write(out, value / std::chrono::milliseconds(1));
  } else if constexpr (std::floating_point<T>) {
    out.set(double{value});
  } else if constexpr (std::integral<T>) {
    out.set(std::conditional_t<std::is_signed_v<T>, int64_t, uint64_t>{value});
  } else if constexpr (Map<T>) {
    out.make_object();
    for (const auto& [key, item] : value) write(out.add_field(key), item);
  } else if constexpr (Container<T>) {
    out.make_list();
    for (const auto& item : value) write(out.add_item(), item);
  } else {
    out.make_object();
    FieldWriter writer{{}, out};
    visit_fields(writer, const_cast<T&>(value));  // one list serves the reader and the writer
  }
}

template <std::integral T>
bool read_whole_number(const JsonReader& in, T& value, uint64_t bound) {
  const uint64_t max = std::min<uint64_t>(bound, std::numeric_limits<T>::max());
  std::conditional_t<std::is_signed_v<T>, int64_t, uint64_t> number = 0;
  if constexpr (std::is_signed_v<T>) {
    if (!in.get(number, std::numeric_limits<T>::min(), static_cast<int64_t>(max))) return false;
  } else {
    if (!in.get(number, max)) return false;
  }
  value = static_cast<T>(number);
  return true;
}

template <class Enum>
bool read_name(const JsonReader& in, Enum& value) {
  std::string name;
  if (!in.get(name, SIZE_MAX)) return false;
  if (const auto known = from_json_name<Enum>(name)) {
    value = *known;
    return true;
  }
  std::string names;
  for (const std::string_view one : json_names(value))
    names.append(names.empty() ? "one of " : ", ").append(one);
  return in.refuse(names);
}

template <class T>
bool read_items(const JsonReader& in, T& all, const JsonBounds& bounds) {
  all.clear();
  return in.each_item(Map<T>, bounds, [&]([[maybe_unused]] std::string key, const JsonReader& one) {
    if constexpr (Map<T>) {
      typename T::value_type::second_type item{};
      if (!read(one, item, bounds)) return false;
      all.insert(all.end(), {std::move(key), std::move(item)});
    } else {
      typename T::value_type item{};
      if (!read(one, item, bounds)) return false;
      all.insert(all.end(), std::move(item));
    }
    return true;
  });
}

/// Returns false if the value itself has the wrong type, whatever its fields have.
template <class T>
bool read(const JsonReader& in, T& value, const JsonBounds& bounds) {
  if constexpr (Optional<T>) {
    value.reset();
    // Of two optionals, the outer one means absent, and the inner one null.
    if (in.is_null() && !Optional<typename T::value_type>) return true;
    if (!read(in, value.emplace(typename T::value_type{}), bounds)) value.reset();
    return value.has_value();
  } else if constexpr (std::same_as<T, bool> || std::same_as<T, double> ||
                       std::same_as<T, RawJson>) {
    return in.get(value);
  } else if constexpr (std::same_as<T, std::string>) {
    return in.get(value, bounds.bytes);
  } else if constexpr (Open<T>) {
    return in.get(value.name, bounds.bytes);
  } else if constexpr (HasJsonNames<T>) {
    return read_name(in, value);
  } else if constexpr (std::is_enum_v<T>) {
    std::underlying_type_t<T> number{};
    if (!read(in, number, bounds)) return false;
    value = static_cast<T>(number);
    return true;
  } else if constexpr (std::integral<T>) {
    return read_whole_number(in, value, bounds.number);
  } else if constexpr (std::same_as<T, base::Duration>) {
    constexpr uint64_t kMaxMs = base::Duration::max() / std::chrono::milliseconds(1);
    uint64_t ms = 0;
    if (!in.get(ms, std::min(bounds.number, kMaxMs))) return false;
    value = std::chrono::milliseconds(ms);
    return true;
  } else if constexpr (Container<T>) {
    return read_items(in, value, bounds);
  } else {
    if (!in.expect_object()) return false;
    FieldReader reader{{}, in};
    visit_fields(reader, value);
    return true;
  }
}

}  // namespace json_detail

/// The most fields of one object that a reader accepts. The largest has a field for each pool.
inline constexpr size_t kMaxJsonFields = 300;

/// Returns the JSON without a final newline; in one line, unless `indent` is given.
template <class Message>
std::string write_json(const Message& message, int indent = -1) {
  return JsonWriter::print(indent, [&](JsonWriter out) { json_detail::write(out, message); });
}

/// Returns the message, or the first field that is missing, has another type or exceeds its bound:
/// ".pools[].name is not a string".
template <class Message>
base::Result<Message, std::string> read_json(std::string_view text,
                                             size_t max_fields = kMaxJsonFields) {
  Message message{};
  JsonReader::Document document;
  JsonReader::parse(text, max_fields, document,
                    [&](const JsonReader& in) { json_detail::read(in, message, {}); });
  if (!document.problem.empty()) return base::Failure{std::move(document.problem)};
  return message;
}

/// Returns what can be read of a damaged message. A field that is missing or has another type keeps
/// its default, and such an item of a list is left out. A value is cut to its bound. Whole numbers
/// are from 0 to 2^53, so that their sums cannot overflow.
template <class Message>
Message read_json_loosely(std::string_view text, size_t max_fields = kMaxJsonFields) {
  Message message{};
  JsonReader::Document document{.is_loose = true};
  JsonReader::parse(text, max_fields, document,
                    [&](const JsonReader& in) { json_detail::read(in, message, {}); });
  return message;
}

/// Returns true if `text` is a JSON object, within the bounds of the readers.
inline bool is_json_object(std::string_view text, size_t max_fields = kMaxJsonFields) {
  bool is_object = false;
  JsonReader::Document document;
  JsonReader::parse(text, max_fields, document,
                    [&](const JsonReader& in) { is_object = in.expect_object(); });
  return is_object;
}

}  // namespace quorate::common
