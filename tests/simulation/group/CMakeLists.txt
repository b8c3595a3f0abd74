# Simulates the layer above Raft: the cluster map, observers, failure detection. Debug and sanitizer
# builds are slow and run few seeds, so some kinds of event may not occur (--allow-zero).
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(first_seeds 1)
  set(seeds 8 --allow-zero)
  set(again 1)
  set(crowd 100)
else()
  set(first_seeds 1 501)  # two shards, which can run in parallel
  set(seeds 500)
  set(again 50)
  set(crowd 1000)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(group_simulation ${sources} ../raft/network.cpp HEADERS cluster)
quorate_optimize_under_asan(group_simulation)
target_link_libraries(group_simulation PRIVATE quorate_consensus)
foreach(first ${first_seeds})
  add_test(NAME simulation/group/from_${first}
           COMMAND group_simulation --from ${first} --seeds ${seeds})
  set_tests_properties(simulation/group/from_${first} PROPERTIES COST 100)
endforeach()
add_test(NAME simulation/group/twice
         COMMAND group_simulation --seeds ${again} --from 50000 --twice --allow-zero)
add_test(NAME simulation/group/crowd COMMAND group_simulation --seed 1 --crowd ${crowd})
