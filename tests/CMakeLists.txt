# What decides, tested alone (unit, conversation, simulation), and the program between real servers and
# real clients (integration). tests/fuzz and the Raft group's mutations are built on request only.

# Line numbers are enough for optimized tests; full debug information takes long to compile.
add_compile_options($<$<CONFIG:RelWithDebInfo>:-g1>)

# Tests are linked without LTO: the sources they test are built once, with both kinds of object.
function(quorate_test_program name)
  add_executable(${name} ${ARGN})
  quorate_by_folder(${name})
  if(QUORATE_LTO)
    target_compile_options(${name} PRIVATE -fno-lto)
    target_link_options(${name} PRIVATE -fno-lto)
  endif()
endfunction()

add_subdirectory(simulation)
add_subdirectory(conversation)
add_subdirectory(unit)
add_subdirectory(integration)
add_subdirectory(mutations EXCLUDE_FROM_ALL)
# In a debug build or under a sanitizer they take too long.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  add_subdirectory(mutations/replicate EXCLUDE_FROM_ALL)
else()
  add_subdirectory(mutations/replicate)
  add_test(NAME mutations/replicate COMMAND replicate_mutations --quick)
endif()
