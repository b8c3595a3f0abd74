# The simulation runs the production failover and ack tracker. Debug and sanitizer builds are many
# times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 200 --allow-zero)
  set(tampered 50)
  set(again 20)
else()
  set(seeds 10000)
  set(tampered 3000)
  set(again 500)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(shards_simulation ${sources} HEADERS relay)
target_link_libraries(shards_simulation PRIVATE quorate_relay)
add_test(NAME simulation/shards COMMAND shards_simulation --seeds ${seeds})
add_test(NAME simulation/shards/modes
         COMMAND shards_simulation --mix modes --seeds ${seeds} --allow-zero)
add_test(NAME simulation/shards/tampering
         COMMAND shards_simulation --mix tampering --seeds ${tampered} --allow-zero)
# Each of these seeds once showed a defect that is too rare for the runs above. They were found
# under cluster version 3; the further commits of a later version would lead to other worlds.
function(add_shards_seed name seed)
  add_test(NAME simulation/shards/${name} COMMAND shards_simulation --seed ${seed} --version 3)
endfunction()
add_shards_seed(pending_rollback 5096059)
add_shards_seed(write_at_demoted_primary 6500579)
add_shards_seed(late_limits_of_former_leader 5450768)
add_shards_seed(late_limits_after_release 6158334)
add_shards_seed(fence_after_restart_under_none 5295652)
add_shards_seed(detached_before_fence 5607953)
add_shards_seed(named_primary_given_up 6212374)
add_shards_seed(target_detached_in_switchover 6042720)
add_shards_seed(held_writes_after_switchover 6247483)
add_shards_seed(swap_while_opening 6451454)
add_test(NAME simulation/shards/deadly
         COMMAND shards_simulation --mix deadly --seeds ${again} --allow-zero)
add_test(NAME simulation/shards/twice
         COMMAND shards_simulation --seeds ${again} --from 50000 --twice --allow-zero)
