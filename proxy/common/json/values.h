// Reads and writes single JSON values, for json_fields.h. Only values.cpp includes the JSON
// library, which is slow to compile. No function throws.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <nlohmann/json_fwd.hpp>

namespace quorate::common {

/// A value of any shape, as its JSON text. An empty text is written as null.
struct RawJson {
  std::string text{};

  bool operator==(const RawJson&) const = default;
};

/// The place of one value in a document that is being written. It starts as null. The writer of a
/// field or an item is valid until the next one is added.
class JsonWriter {
 public:
  explicit JsonWriter(nlohmann::ordered_json& json) : json_(json) {}

  /// Returns the text of what `write` writes. An `indent` of -1 gives one line. Bytes that are not
  /// UTF-8 become U+FFFD.
  static std::string print(int indent, const std::function<void(JsonWriter)>& write);

  void set(bool value);
  void set(uint64_t value);
  void set(int64_t value);
  void set(double value);
  void set(std::string_view value);
  void set(const RawJson& value);
  void make_list();
  void make_object();  ///< keeps the fields that the value has already
  JsonWriter add_item();
  JsonWriter add_field(std::string_view name);

 private:
  nlohmann::ordered_json& json_;
};

struct JsonBounds {
  size_t bytes = SIZE_MAX;  ///< of a text, or of a key of a map
  size_t items = SIZE_MAX;  ///< of a list or a map
  uint64_t number = UINT64_MAX;
};

/// One value of a document that is being read. A function that returns false has noted a problem,
/// and has not changed its argument.
class JsonReader {
 public:
  /// What the readers of one document share.
  struct Document {
    bool is_loose = false;  ///< a value is cut to its bound, instead of being refused
    std::string problem{};  ///< the first one, such as ".pools[].name is missing"
  };

  JsonReader(const nlohmann::ordered_json& json, Document& document)
      : json_(json), document_(document) {}

  /// Calls `read` with the root of `text`. A text that parse_untrusted_json() refuses has a root of
  /// no type.
  static void parse(std::string_view text, size_t max_fields, Document& document,
                    const std::function<void(const JsonReader&)>& read);

  bool is_loose() const { return document_.is_loose; }
  bool is_null() const;
  bool get(bool& value) const;
  bool get(uint64_t& value, uint64_t max) const;
  bool get(int64_t& value, int64_t min, int64_t max) const;
  bool get(double& value) const;
  bool get(std::string& value, size_t max_bytes) const;
  bool get(RawJson& value) const;
  bool expect_object() const;

  /// Returns nothing if the field is missing, which is a problem if it `is_required`. The result
  /// refers to this reader and to `name`.
  std::optional<JsonReader> field(std::string_view name, bool is_required) const;

  /// Calls `read` for each item of a list, or for each field of an object. `read` returns whether
  /// it has kept the value.
  using ReadItem = std::function<bool(std::string key, const JsonReader&)>;
  bool each_item(bool of_object, const JsonBounds& bounds, const ReadItem& read) const;

  /// Returns false, and notes that this value "is not `what`".
  bool refuse(std::string_view what) const;

 private:
  JsonReader child(const nlohmann::ordered_json& json, std::string_view name) const;
  std::string path() const;

  const nlohmann::ordered_json& json_;
  Document& document_;
  const JsonReader* parent_ = nullptr;
  std::string_view name_;  ///< empty for an item
};

/// Returns the last identifier of each argument in the text of a macro's arguments.
std::vector<std::string_view> names_in_arguments(std::string_view arguments);

}  // namespace quorate::common
