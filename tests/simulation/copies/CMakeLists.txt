# The simulation runs the production copies and succession of a memcached shard. Debug and sanitizer
# builds are many times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 100 --allow-zero)
else()
  set(seeds 10000)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(copies_simulation ${sources})
target_link_libraries(copies_simulation PRIVATE quorate_control)
add_test(NAME simulation/copies COMMAND copies_simulation --seeds ${seeds})
# A proxy got the new map while it still waited for the view mark, and then reported nothing.
add_test(NAME simulation/copies/late_map COMMAND copies_simulation --seed 143087)
# A new primary forgot a key late, and had given the old value to the other follower by then.
add_test(NAME simulation/copies/late_delete COMMAND copies_simulation --seed 1243243)
add_test(NAME simulation/copies/twice
         COMMAND copies_simulation --seeds 100 --from 50000 --twice --allow-zero)
