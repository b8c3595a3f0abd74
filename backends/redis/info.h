// Info: the fields of a server's replies to INFO. It holds views, so the replies must outlive it.
// Any text is accepted: a field that is missing reads as empty, or as 0.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string_view>
#include <vector>

namespace quorate::redis {

/// No number of an Info is larger, so a sum of a few cannot overflow.
inline constexpr uint64_t kMaxInfoNumber = uint64_t{1} << 56;

class Info {
 public:
  using Fields = std::map<std::string_view, std::string_view>;

  Info() = default;
  explicit Info(std::string_view text) { add(text); }

  /// `text` may have the framing of RESP2 or RESP3. The first field of a name counts.
  void add(std::string_view text);

  std::string_view operator[](std::string_view name) const;
  uint64_t number(std::string_view name) const;
  /// A heading, such as "# Keyspace", is a field without a value.
  const Fields& fields() const { return fields_; }
  /// Returns the values of all fields with the name "module".
  const std::vector<std::string_view>& modules() const { return modules_; }
  /// Returns the databases that have keys, each with their number.
  std::map<uint32_t, uint64_t> databases() const;
  /// Returns the number of keys in all databases.
  uint64_t keys() const;
  /// Returns the bytes that the server can take within its maxmemory, or nullopt if it has none.
  std::optional<uint64_t> room() const;

 private:
  Fields fields_;
  std::vector<std::string_view> modules_;
};

/// Returns "5" for the name "ver" in the value "name=a,ver=5,api=1".
std::string_view info_attribute(std::string_view value, std::string_view name);
/// Returns 0 if `text` is not a number.
uint64_t info_number(std::string_view text);

}  // namespace quorate::redis
