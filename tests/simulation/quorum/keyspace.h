// Keyspace: the keys of a simulated Redis server, and the single-key commands on strings, lists,
// hashes and sets that the simulator uses. Keys do not expire.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

namespace quorate::test {

using List = std::deque<std::string>;
using Hash = std::map<std::string, std::string>;
using Set = std::set<std::string>;
using Value = std::variant<std::string, List, Hash, Set>;
using Keyspace = std::map<std::string, Value>;

/// Returns the RESP3 reply. A command that fails changes nothing. REQUIRES: a supported command.
std::string run_command(Keyspace& keys, std::span<const std::string_view> arguments);
/// Works like run_command(), and also knows PEXPIREAT, PEXPIRETIME, and SET with PXAT, NX or XX.
/// `expires_at_ms` is the key's expiry, or 0.
std::string run_with_expiry(Keyspace& keys, std::span<const std::string_view> arguments,
                            int64_t now_ms, int64_t& expires_at_ms);
/// Returns true if a server that is out of memory still runs the command.
bool takes_no_memory(std::string_view command);

/// Returns the type's letter in a meta: 's', 'l', 'h' or 'e'.
char letter_of(const Value& value);
/// Returns a dump in the model's own format: bulk strings, starting with the type's letter.
std::string dump_of(const Value& value);
Value restored(std::string_view dump);

/// The memory usage that simulated servers report for every value, in bytes.
inline constexpr uint64_t kMemoryOfValue = 100;
size_t element_count(const Value& value);
/// Returns `count` elements, starting at `from`. A hash element is a field followed by its value.
/// REQUIRES: the value is not a string.
std::vector<std::string> elements_of(const Value& value, size_t from, size_t count);
/// Adds elements to the value. Creates a missing value with the type of `letter`.
void add_elements(std::optional<Value>& value, char letter,
                  std::span<const std::string_view> elements);

/// Returns the texts of consecutive bulk strings.
std::vector<std::string_view> bulks(std::string_view bytes);

}  // namespace quorate::test
