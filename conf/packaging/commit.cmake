# Writes the header OUTPUT, which names the commit of the tree SOURCE. Each build runs this script,
# but the header changes only with the commit. A tree without .git has an empty commit.
set(commit "")
if(EXISTS ${SOURCE}/.git)
  set(git git --no-optional-locks -C ${SOURCE})
  execute_process(COMMAND ${git} rev-parse --short=12 HEAD
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
  execute_process(COMMAND ${git} status --porcelain --untracked-files=no
    OUTPUT_VARIABLE changes ERROR_QUIET)
  if(changes)
    string(APPEND commit -dirty)
  endif()
endif()
file(CONFIGURE OUTPUT ${OUTPUT} @ONLY CONTENT [[
// Written by CMake. Only main.cpp includes this file, so a new commit recompiles nothing else.
#pragma once

namespace quorate {

inline constexpr const char* kCommit = "@commit@";

}  // namespace quorate
]])
