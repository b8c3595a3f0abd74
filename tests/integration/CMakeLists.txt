# The program itself between real clients and real servers: each *_test.py is one ctest entry.
#   ctest -L integration        these
# Under sanitizers they wait longer and do less of the same (see harness.py).
set(environment "QUORATE=$<TARGET_FILE:quorate>" "PYTHONDONTWRITEBYTECODE=1")
set(time_limit 900)
if(QUORATE_SANITIZE)
  list(APPEND environment "QUORATE_PATIENCE=6" "QUORATE_EFFORT=0.2")
  list(APPEND environment "TSAN_OPTIONS=suppressions=${CMAKE_CURRENT_SOURCE_DIR}/tsan.supp")
  set(time_limit 1200)
endif()

file(GLOB programs CONFIGURE_DEPENDS ${CMAKE_CURRENT_SOURCE_DIR}/*_test.py)
foreach(program ${programs})
  cmake_path(GET program STEM name)
  string(REGEX REPLACE "_test$" "" name ${name})
  add_test(NAME integration/${name} COMMAND /usr/bin/python3 ${program})
  set_tests_properties(integration/${name} PROPERTIES SKIP_RETURN_CODE 77
    ENVIRONMENT "${environment}" LABELS integration TIMEOUT ${time_limit})
endforeach()

# Preloaded into proxies and servers by quorum_locks_test.py, which finds it beside the program.
add_library(wrong_clock MODULE wrong_clock.cpp)
set_target_properties(wrong_clock PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR}
  COMPILE_OPTIONS "" LINK_OPTIONS "")
add_dependencies(quorate wrong_clock)

# Parts of the program alone, against real servers that each of these starts for itself.
add_subdirectory(redis_commands)
add_subdirectory(placement)
quorate_test_program(memcached_differential_test memcached_differential_test.cpp memcached_server.cpp)
target_link_libraries(memcached_differential_test PRIVATE quorate_backends)
add_test(NAME integration/memcached_differential COMMAND memcached_differential_test)
set_tests_properties(integration/memcached_differential PROPERTIES TIMEOUT ${time_limit})

# What the simulator believes of backends, against a real one.
quorate_test_program(acceptor_differential_test acceptor_differential_test.cpp
  redis_commands/own_server.cpp)
target_link_libraries(acceptor_differential_test PRIVATE quorate_backends acceptor_model
  PkgConfig::HIREDIS)
add_test(NAME integration/acceptor_differential COMMAND acceptor_differential_test)
set_tests_properties(integration/acceptor_differential PROPERTIES TIMEOUT ${time_limit})
