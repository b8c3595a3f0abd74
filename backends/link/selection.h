// Selection: the settings of a Redis connection that change what its commands do: the database, and
// the modes of CLIENT NO-TOUCH and CLIENT IMPORT-SOURCE.
//
// Sessions share connections. A session and a connection each have a Selection, and the relay
// adjusts the connection before a request if the two differ (Requests::select_database()). The
// settings fill one integer, so that the data path needs one comparison.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>

namespace quorate::link {

/// The number of a database, plus the bits of the modes that are on.
using Selection = uint32_t;

inline constexpr Selection kNoTouch = 1U << 16;
inline constexpr Selection kImportSource = 1U << 17;

struct ConnectionMode {
  Selection bit;
  std::string_view word;  ///< the subcommand of CLIENT, which takes ON or OFF
};
inline constexpr std::array<ConnectionMode, 2> kConnectionModes{
    {{kNoTouch, "NO-TOUCH"}, {kImportSource, "IMPORT-SOURCE"}}};

constexpr uint16_t database_of(Selection selection) { return static_cast<uint16_t>(selection); }
/// Returns `selection` with another database and the same modes.
constexpr Selection with_database(Selection selection, uint16_t database) {
  return selection - database_of(selection) + database;
}

}  // namespace quorate::link
