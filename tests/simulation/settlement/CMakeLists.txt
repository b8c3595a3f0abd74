# The simulation runs two production relays through failovers. Debug and sanitizer builds are many
# times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 40)
else()
  set(seeds 1000)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(settlement_simulation ${sources} HEADERS relay)
target_compile_options(settlement_simulation PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(settlement_simulation PRIVATE relay_loop)
add_test(NAME simulation/settlement COMMAND settlement_simulation --seeds ${seeds})
# The link of an ack round broke, and a read was sent again after its client's next read had run.
add_test(NAME simulation/settlement/overtaken_read COMMAND settlement_simulation --seed 5018400)
