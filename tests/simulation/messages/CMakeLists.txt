# The simulation runs a production relay with subscribers.
quorate_seeds(seeds 10 10 300)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(messages_simulation ${sources} HEADERS relay)
target_compile_options(messages_simulation PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(messages_simulation PRIVATE relay_loop)
add_test(NAME simulation/messages COMMAND messages_simulation --seeds ${seeds})
