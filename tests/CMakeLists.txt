# docs/internals/testing.md describes the kinds of tests.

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
# The planted faults need many seeds. So a debug build tries only two, in the smallest simulation.
add_subdirectory(mutations/migration EXCLUDE_FROM_ALL)
add_subdirectory(mutations/quorum EXCLUDE_FROM_ALL)
add_subdirectory(mutations/shards EXCLUDE_FROM_ALL)
if(QUORATE_SANITIZE)
  add_subdirectory(mutations/memcached EXCLUDE_FROM_ALL)
elseif(CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_subdirectory(mutations/memcached)
  add_test(NAME mutations/memcached COMMAND memcached_mutations deletes-not-sent skip-check)
else()
  add_subdirectory(mutations/memcached EXCLUDE_FROM_ALL)
  add_test(NAME mutations/memcached COMMAND memcached_mutations)
  add_test(NAME mutations/migration COMMAND migration_mutations --quick)
  add_test(NAME mutations/quorum COMMAND quorum_mutations --quick)
  add_test(NAME mutations/shards COMMAND shards_mutations --quick)
endif()

# These tests read the sources and the documents.
if(NOT QUORATE_SANITIZE)
  file(GLOB programs CONFIGURE_DEPENDS docs/*_test.py)
  foreach(program ${programs})
    string(REGEX REPLACE ".*/(.*)_test.py" "\\1" name ${program})
    add_test(NAME docs/${name} COMMAND /usr/bin/python3 -B ${program})
  endforeach()
endif()
