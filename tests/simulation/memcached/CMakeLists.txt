# The simulation runs the production copies and failover of a memcached shard. Debug and sanitizer
# builds are many times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 100 --allow-zero)
  set(again 10)
else()
  set(seeds 10000)
  set(again 100)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(memcached_simulation ${sources} HEADERS relay)
target_link_libraries(memcached_simulation PRIVATE quorate_control)
add_test(NAME simulation/memcached COMMAND memcached_simulation --seeds ${seeds})
# A proxy got the new map while it still waited for the view mark, and then reported nothing.
add_test(NAME simulation/memcached/late_map COMMAND memcached_simulation --seed 143087)
# A new primary forgot a key late, and had given the old value to the other replica by then.
add_test(NAME simulation/memcached/late_delete COMMAND memcached_simulation --seed 1243243)
add_test(NAME simulation/memcached/twice
         COMMAND memcached_simulation --seeds ${again} --from 50000 --twice --allow-zero)
