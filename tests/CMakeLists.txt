# docs/internals/testing.md describes the kinds of tests.

# Under clang, Debian's doctest warns of <ciso646> and of __COUNTER__.
add_compile_options("$<$<CXX_COMPILER_ID:Clang>:-Wno-cpp;-Wno-c2y-extensions>")

# Builds a program from the given sources. HEADERS names the precompiled headers (conf/cmake).
function(quorate_test_program name)
  cmake_parse_arguments(PARSE_ARGV 1 program "" HEADERS "")
  add_executable(${name} ${program_UNPARSED_ARGUMENTS})
  quorate_units(${name} ${program_HEADERS})
endfunction()

add_subdirectory(simulation)
add_subdirectory(conversation)
add_subdirectory(unit)
add_subdirectory(integration)
# The preset "fuzz" runs the fuzz targets under sanitizers.
if(NOT QUORATE_SANITIZE AND NOT QUORATE_FUZZ)
  add_subdirectory(fuzz)
endif()

# Each folder of mutations/ has a program FOLDER_mutations. The planted faults need many seeds, so a
# debug build tries only two of them, in the smallest simulation.
add_subdirectory(mutations EXCLUDE_FROM_ALL)
add_custom_target(planted_faults ALL)
file(GLOB subjects CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR}/mutations mutations/*/main.cpp)
list(TRANSFORM subjects REPLACE /main.cpp "")
foreach(subject ${subjects})
  add_subdirectory(mutations/${subject} EXCLUDE_FROM_ALL)
  if(NOT QUORATE_SANITIZE AND NOT CMAKE_BUILD_TYPE STREQUAL "Debug")
    add_dependencies(planted_faults ${subject}_mutations)
    add_test(NAME mutations/${subject} COMMAND ${subject}_mutations --quick)
  endif()
endforeach()
if(TEST mutations/shards)
  add_test(NAME mutations/shards/search COMMAND shards_mutations --search)
endif()
if(NOT QUORATE_SANITIZE AND CMAKE_BUILD_TYPE STREQUAL "Debug")
  add_dependencies(planted_faults memcached_mutations)
  add_test(NAME mutations/memcached COMMAND memcached_mutations --seeds 40 deletes-not-sent skip-check)
endif()

# These tests read the sources and the documents.
if(NOT QUORATE_SANITIZE)
  file(GLOB programs CONFIGURE_DEPENDS docs/*_test.py)
  foreach(program ${programs})
    string(REGEX REPLACE ".*/(.*)_test.py" "\\1" name ${program})
    add_test(NAME docs/${name} COMMAND /usr/bin/python3 -B ${program})
  endforeach()
endif()
