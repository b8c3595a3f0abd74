# A disk with realistic failures, for the simulation and for the unit tests of the log.
add_library(simulated_disk STATIC simulated_disk.cpp)
quorate_optimize_under_asan(simulated_disk)
target_link_libraries(simulated_disk PUBLIC quorate_storage)

quorate_seeds(seeds 4 15 500)
quorate_test_program(raft_simulation main.cpp clients.cpp cluster.cpp machine.cpp nemesis.cpp
  network.cpp oracle.cpp profile.cpp ${PROJECT_SOURCE_DIR}/tests/conversation/raft/words.cpp)
quorate_optimize_under_asan(raft_simulation)
target_link_libraries(raft_simulation PRIVATE simulated_disk)
add_test(NAME simulation/raft COMMAND raft_simulation --seeds ${seeds} --twice ${FEW_SEEDS})
