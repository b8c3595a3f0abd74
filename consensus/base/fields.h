// Binary codecs that name each field once. A format is a struct with one fields() function for each
// type; FieldWriter and FieldReader both run that function:
//
//   struct Format {
//     static void fields(auto& io, Is<Piece> auto& m) {
//       io(m.offset, m.size, m.data);
//       io.require(m.offset <= m.size);
//     }
//   };
//
// Types without a fields() function have these encodings:
//
//   bool             one byte, 0 or 1
//   unsigned, id     little-endian; at most kMaxFieldNumber
//   string, vector   the size (u32), then the elements
//   optional         a bool, then the value if there is one
//   variant          the position of the alternative (u8, from 1), then its fields. The order of
//                    the alternatives is part of the format: add new alternatives at the end.
//
// A format with versions passes the version to the reader and the writer. A newer field then stands
// behind `if (io.version() >= 2)`.
#pragma once

#include <optional>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "consensus/base/bytes.h"
#include "consensus/base/decode_error.h"
#include "consensus/base/result.h"

namespace quorate::base {

/// The largest number that a reader accepts, so that sums of decoded numbers cannot overflow.
inline constexpr uint64_t kMaxFieldNumber = uint64_t{1} << 62;

/// Matches `Type` (for reading) and `const Type` (for writing).
template <class Value, class Type>
concept Is = std::is_same_v<std::remove_const_t<Value>, Type>;

template <class Format, class Io, class Value>
concept Describes = requires(Io& io, Value& value) { Format::fields(io, value); };

/// Reads and validates fields. Errors are recorded, so the caller checks only once, at the end.
template <class Format>
class FieldReader {
 public:
  explicit FieldReader(std::string_view bytes, uint16_t version = 0)
      : in_(bytes), version_(version) {}

  uint16_t version() const { return version_; }

  void operator()(auto&... values) { (field(values), ...); }

  /// Reads numbers that may have any value, such as nonces.
  template <class... Numbers>
  void unbounded(Numbers&... values) {
    ((values = in_.get<Numbers>()), ...);
  }

  /// Reads an enum whose values run from 0 to `last`.
  template <class Enum>
  void choice(Enum& value, Enum last) {
    unbounded(value);
    require(value <= last);
  }

  /// Reads a vector whose elements take at least `min_bytes` each.
  void list(auto& values, size_t min_bytes) {
    for (uint32_t left = count(min_bytes); left > 0 && !bad(); --left) field(values.emplace_back());
  }

  /// Reads a map whose key is a field of its values. The keys must ascend.
  template <class Key, class Value>
  void table(auto& values, Key Value::* key) {
    for (uint32_t left = count(1); left > 0 && !bad(); --left) {
      Value value;
      field(value);
      const Key id = value.*key;
      require(values.empty() || values.rbegin()->first < id);
      values.emplace_hint(values.end(), id, std::move(value));
    }
  }

  /// Sets a field that is encoded in another form than the struct holds.
  void assign(auto& target, const auto& value) { target = value; }

  /// Marks the input as malformed unless `condition` holds.
  void require(bool condition) {
    if (!condition && !error_) error_ = DecodeError::kMalformed;
  }

  // ---- Only a reader has the following methods.

  /// Stores the result of another decoder in `target`, or records its error.
  template <class Value>
  void accept(Value& target, Result<Value, DecodeError> decoded) {
    if (decoded) {
      target = std::move(decoded).value();
    } else {
      error_ = decoded.error();
    }
  }

  /// Returns the size of a list, or 0 if the remaining input is too short for such a list.
  uint32_t count(size_t min_bytes) {
    const auto size = in_.get<uint32_t>();
    const bool fits = size <= in_.left() / min_bytes;
    require(fits);
    return fits ? size : 0;
  }

  /// Reads a string without copying it.
  std::string_view bytes() { return in_.get_bytes(); }
  std::string_view rest() { return in_.take(in_.left()); }

  bool bad() const { return error_ || in_.failed(); }

  /// Returns nullopt if the input was valid and has been read to its end.
  std::optional<DecodeError> error() const {
    if (error_ || in_.finished()) return error_;
    return DecodeError::kTruncated;
  }

 private:
  template <class Value>
  void field(Value& value) {
    if constexpr (Describes<Format, FieldReader, Value>) {
      Format::fields(*this, value);
    } else {
      read(value);
    }
  }

  template <class Number>
  void read(Number& value) {
    static_assert(std::is_unsigned_v<Number> || (std::is_enum_v<Number> && sizeof(Number) > 1),
                  "this type needs a fields() function, choice() or unbounded()");
    unbounded(value);
    if constexpr (sizeof(Number) == 8) require(static_cast<uint64_t>(value) <= kMaxFieldNumber);
  }
  void read(bool& value) {
    const auto byte = in_.get<uint8_t>();
    require(byte <= 1);
    value = byte == 1;
  }
  void read(std::string& text) { text = bytes(); }
  template <class Value>
  void read(std::vector<Value>& values) {
    values.clear();  // a member's default may have entries
    list(values, 1);
  }
  template <class Value>
  void read(std::optional<Value>& value) {
    bool is_set = false;
    read(is_set);
    if (is_set) field(value.emplace());
  }
  template <class... Alternatives>
  void read(std::variant<Alternatives...>& value) {
    const auto kind = in_.get<uint8_t>();
    if (kind == 0 || kind > sizeof...(Alternatives)) error_ = DecodeError::kUnknownKind;
    uint8_t position = 0;
    ((++position == kind ? field(value.template emplace<Alternatives>()) : void()), ...);
  }

  ByteReader in_;
  uint16_t version_;
  std::optional<DecodeError> error_;
};

/// Appends fields to a string. The methods mirror those of FieldReader, but validate nothing.
template <class Format>
class FieldWriter {
 public:
  explicit FieldWriter(std::string& out, uint16_t version = 0) : out_(out), version_(version) {}

  uint16_t version() const { return version_; }

  void operator()(const auto&... values) { (field(values), ...); }
  void unbounded(auto... values) { (put(out_, values), ...); }
  void choice(auto value, auto /*last*/) { put(out_, value); }
  void list(const auto& values, size_t /*min_bytes*/) { write(values); }
  void table(const auto& values, auto /*key*/) {
    put(out_, static_cast<uint32_t>(values.size()));
    for (const auto& entry : values) field(entry.second);
  }
  void assign(const auto& /*target*/, const auto& /*value*/) {}
  void require(bool /*condition*/) {}

  std::string& out() { return out_; }

 private:
  template <class Value>
  void field(const Value& value) {
    if constexpr (Describes<Format, FieldWriter, const Value>) {
      Format::fields(*this, value);
    } else {
      write(value);
    }
  }

  template <class Number>
  void write(const Number& value) {
    static_assert(std::is_integral_v<Number> || std::is_enum_v<Number>,
                  "this type needs a fields() function");
    put(out_, value);
  }
  void write(const std::string& text) { put_bytes(out_, text); }
  template <class Value>
  void write(const std::vector<Value>& values) {
    put(out_, static_cast<uint32_t>(values.size()));
    for (const Value& value : values) field(value);
  }
  template <class Value>
  void write(const std::optional<Value>& value) {
    write(value.has_value());
    if (value) field(*value);
  }
  template <class... Alternatives>
  void write(const std::variant<Alternatives...>& value) {
    put(out_, static_cast<uint8_t>(value.index() + 1));
    std::visit([this](const auto& alternative) { this->field(alternative); }, value);
  }

  std::string& out_;
  uint16_t version_;
};

/// Returns the encodings of `values`, one after the other.
template <class Format>
std::string encode_fields(const auto&... values) {
  std::string out;
  FieldWriter<Format>{out}(values...);
  return out;
}

/// Returns the value that `bytes` encode. Bytes left over are an error.
template <class Format, class Value>
Result<Value, DecodeError> decode_fields(std::string_view bytes, uint16_t version = 0) {
  FieldReader<Format> reader(bytes, version);
  Value value;
  reader(value);
  if (const auto error = reader.error()) return Failure{*error};
  return value;
}

}  // namespace quorate::base
