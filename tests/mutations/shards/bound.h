// The planted faults (faults.h) that bounded model checking must find with two faults in a run. The
// kinds (tests/simulation/shards/placement.h) only shorten that search.
#pragma once

#include <array>
#include <string_view>

namespace quorate::mutations {

struct FaultInBound {
  std::string_view name;
  std::string_view kinds;
};

inline constexpr auto kFaultsInBound = std::to_array<FaultInBound>({
    {"M1", "isolate"},
    {"M2", "isolate,crash"},
    {"M3", "restart-old"},
    {"M4", "detach,deafen"},
    {"M6", "isolate,lose-feeds"},
    {"M8", "none,depose"},
    {"M10", "restart-old,power"},
    {"M11", "freeze,cut-leader"},
    {"command_on_new_connection", "none,depose"},
    {"restarted_primary_stays", "restart-empty"},
    {"drop_without_primary", "crash,detach"},
    {"ignore_persistence", "power"},
    {"first_file_wins", "crash,power"},
    {"ignore_sequence", "eject,power"},
    {"ignore_min_copies", "isolate"},
    {"never_reinstate", "isolate,crash"},
    {"harmless_before_fence", "async,freeze"},
    {"rank_by_mark_alone", "eject,power"},
    {"resend_cut_round", "crash"},
    {"resend_after_rollback", "freeze,restart-empty"},
    {"reply_before_number", "crash"},
});

}  // namespace quorate::mutations
