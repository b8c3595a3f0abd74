# A seed names one scenario (scenario.h), and any 2437 seeds in a row name all of them. Debug and
# sanitizer builds are many times slower, so they run a part.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 30 --allow-zero)
else()
  set(seeds 2437)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(partitions_simulation ${sources} ../shards/server.cpp HEADERS relay)
target_link_libraries(partitions_simulation PRIVATE quorate_control quorate_config)
add_test(NAME simulation/partitions COMMAND partitions_simulation --seeds ${seeds})
