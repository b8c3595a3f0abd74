# A second build of failover, the ack tracker and their simulation, with planted faults that can be
# switched on.
set(root ${PROJECT_SOURCE_DIR})
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${root}/consensus/raft/*.cpp
     ${root}/consensus/cluster/*.cpp ${root}/consensus/failover/*.cpp
     ${root}/tests/simulation/shards/*.cpp)
quorate_test_program(shards_simulation_mutant ${sources} ${root}/proxy/relay/shards/ack_tracker.cpp
  ${root}/proxy/relay/shards/marker_tracker.cpp ${root}/proxy/relay/shards/sequence_tracker.cpp)
target_compile_definitions(shards_simulation_mutant PRIVATE QUORATE_MUTATIONS)
target_link_libraries(shards_simulation_mutant PRIVATE quorate_base)

quorate_test_program(shards_mutations main.cpp)
add_dependencies(shards_mutations shards_simulation_mutant)
