# Simulates the layer above Raft: the cluster map, observers, failure detection.
# A world takes up to 20 s without optimization, so `make test` takes two short ones.
quorate_seeds(seeds 1 2 200)
quorate_seeds(first 5 1 1)
quorate_seeds(first_again 7 50000 50000)
quorate_seeds(again 1 1 10)
quorate_seeds(crowd 100 100 1000)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(group_simulation ${sources} ../raft/network.cpp HEADERS cluster)
quorate_optimize_under_asan(group_simulation)
target_link_libraries(group_simulation PRIVATE quorate_consensus)
add_test(NAME simulation/group
         COMMAND group_simulation --seeds ${seeds} --from ${first} ${FEW_SEEDS})
set_tests_properties(simulation/group PROPERTIES COST 100)
add_test(NAME simulation/group/twice
         COMMAND group_simulation --seeds ${again} --from ${first_again} --twice --allow-zero)
add_test(NAME simulation/group/crowd COMMAND group_simulation --seed 1 --crowd ${crowd})
