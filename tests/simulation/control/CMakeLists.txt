# The simulation runs the production decisions to empty or to fence a server.
quorate_seeds(seeds 100 100 3000)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(control_simulation ${sources} HEADERS cluster)
target_compile_options(control_simulation PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(control_simulation PRIVATE quorate_control)
add_test(NAME simulation/control COMMAND control_simulation --seeds ${seeds})
add_test(NAME simulation/control/twice
         COMMAND control_simulation --seeds 6 --from 50000 --twice --allow-zero)
# A restarted server had no mark, and was emptied for a lower backend whose address led to it.
quorate_seed_test(control unmarked_duplicate 271)
