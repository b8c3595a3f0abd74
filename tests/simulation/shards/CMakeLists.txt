# The simulation runs the production failover and ack tracker. Debug and sanitizer builds are many
# times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 200 --allow-zero)
  set(again 20)
else()
  set(seeds 10000)
  set(again 500)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(shards_simulation ${sources} HEADERS relay)
target_link_libraries(shards_simulation PRIVATE quorate_relay)
add_test(NAME simulation/shards COMMAND shards_simulation --seeds ${seeds})
add_test(NAME simulation/shards/modes
         COMMAND shards_simulation --mix modes --seeds ${seeds} --allow-zero)
# The pool changed to "none" between a rollback and the next primary term, which then never began.
add_test(NAME simulation/shards/pending_rollback COMMAND shards_simulation --seed 5096059)
add_test(NAME simulation/shards/twice
         COMMAND shards_simulation --seeds ${again} --from 50000 --twice --allow-zero)
