# The simulation runs two production relays through failovers.
quorate_seeds(seeds 12 40 1000)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(settlement_simulation ${sources} HEADERS relay)
target_compile_options(settlement_simulation PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(settlement_simulation PRIVATE relay_loop)
add_test(NAME simulation/settlement COMMAND settlement_simulation --seeds ${seeds})
# The link of an ack round broke, and a read was sent again after its client's next read had run.
quorate_seed_test(settlement overtaken_read 5018400)
# A read was sent again, and its client's next read on another link kept its older reply.
add_test(NAME simulation/settlement/stale_read COMMAND settlement_simulation --seed 1799477240531932)
# A read was sent again, and saw its client's next write, whose `async` reply had not waited.
add_test(NAME simulation/settlement/async_write COMMAND settlement_simulation --seed 49)
