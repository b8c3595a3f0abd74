# These tests run quorate between real clients and real servers. Each *_test.py is one ctest entry with
# the label "integration". Under sanitizers the tests wait longer and repeat less (see harness/).
set(environment "QUORATE=$<TARGET_FILE:quorate>" "PYTHONDONTWRITEBYTECODE=1")
set(time_limit 900)
if(QUORATE_SANITIZE)
  list(APPEND environment "QUORATE_TIME_FACTOR=6" "QUORATE_EFFORT=0.2")
  list(APPEND environment "TSAN_OPTIONS=suppressions=${CMAKE_CURRENT_SOURCE_DIR}/harness/tsan.supp")
  set(time_limit 1200)
elseif(CMAKE_BUILD_TYPE STREQUAL "Debug")
  list(APPEND environment QUORATE_CASES=quick)  # the slow cases need the optimized program
endif()
list(APPEND environment "QUORATE_TIME_LIMIT=${time_limit}")

file(GLOB programs CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*/*_test.py)
foreach(program ${programs})
  cmake_path(GET program STEM name)
  string(REGEX REPLACE "_test$" "" name ${name})
  add_test(NAME integration/${name} COMMAND ${CMAKE_SOURCE_DIR}/tests/run_integration ${name})
  set_tests_properties(integration/${name} PROPERTIES
    ENVIRONMENT "${environment}" LABELS integration TIMEOUT ${time_limit})
endforeach()

# ctest starts the longest tests first, so that no long test runs alone at the end.
set_tests_properties(integration/quorum_moves integration/quorum integration/hostile
  PROPERTIES COST 100)

# Tests find these libraries beside quorate, and load them into proxies or servers.
add_custom_target(integration_modules)
foreach(library wrong_clock fake_dns silent_openssl stalled_disk probe_module search_module)
  add_library(${library} MODULE harness/modules/${library}.cpp)
  set_target_properties(${library} PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}
    COMPILE_OPTIONS "" LINK_OPTIONS "")
  add_dependencies(integration_modules ${library})
endforeach()

# These tests check single parts of the program. Each test starts its own real servers.
add_compile_options(${COMPILE_QUICKLY})
add_subdirectory(redis_commands)
add_subdirectory(placement)
quorate_test_program(memcached_differential_test memcached/memcached_differential_test.cpp
  memcached/memcached_server.cpp HEADERS cluster)
target_link_libraries(memcached_differential_test PRIVATE quorate_backends)
add_test(NAME integration/memcached_differential COMMAND memcached_differential_test)
set_tests_properties(integration/memcached_differential PROPERTIES TIMEOUT ${time_limit})

# Compares the simulator's model of a backend with a real Redis.
quorate_test_program(acceptor_differential_test quorum/acceptor_differential_test.cpp
  redis_commands/own_server.cpp HEADERS cluster)
target_link_libraries(acceptor_differential_test PRIVATE quorate_backends acceptor_model
  PkgConfig::HIREDIS)
add_test(NAME integration/acceptor_differential COMMAND acceptor_differential_test)
set_tests_properties(integration/acceptor_differential PROPERTIES TIMEOUT ${time_limit})
