# A disk with realistic failures, for the simulation and for the unit tests of the log.
add_library(simulated_disk STATIC simulated_disk.cpp)
quorate_optimize_under_asan(simulated_disk)
target_link_libraries(simulated_disk PUBLIC quorate_storage)

# Debug and sanitizer builds are slow and run few seeds, so some kinds of event may not occur.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 15 --allow-zero)
else()
  set(seeds 500)
endif()
quorate_test_program(raft_simulation main.cpp clients.cpp cluster.cpp machine.cpp nemesis.cpp
  network.cpp oracle.cpp profile.cpp ${PROJECT_SOURCE_DIR}/tests/conversation/raft/words.cpp)
quorate_optimize_under_asan(raft_simulation)
target_link_libraries(raft_simulation PRIVATE simulated_disk)
add_test(NAME simulation/raft COMMAND raft_simulation --seeds ${seeds} --twice)
