# README.md in this folder describes the kinds of tests.

# Builds a program from the given sources. HEADERS names the precompiled headers (proxy/units.cmake).
function(quorate_test_program name)
  cmake_parse_arguments(PARSE_ARGV 1 program "" HEADERS "")
  add_executable(${name} ${program_UNPARSED_ARGUMENTS})
  quorate_units(${name} ${program_HEADERS})
endfunction()

add_subdirectory(simulation)
add_subdirectory(conversation)
add_subdirectory(unit)
add_subdirectory(integration)
add_subdirectory(mutations EXCLUDE_FROM_ALL)
# The preset "fuzz" runs the fuzz targets under sanitizers.
if(NOT QUORATE_SANITIZE AND NOT QUORATE_FUZZ)
  add_subdirectory(fuzz)
endif()
# The mutations take too long in a debug build or under a sanitizer.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  add_subdirectory(mutations/memcached EXCLUDE_FROM_ALL)
  add_subdirectory(mutations/quorum EXCLUDE_FROM_ALL)
  add_subdirectory(mutations/shards EXCLUDE_FROM_ALL)
else()
  add_subdirectory(mutations/memcached)
  add_test(NAME mutations/memcached COMMAND memcached_mutations)
  add_subdirectory(mutations/quorum)
  add_test(NAME mutations/quorum COMMAND quorum_mutations --quick)
  add_subdirectory(mutations/shards)
  add_test(NAME mutations/shards COMMAND shards_mutations --quick)
endif()
