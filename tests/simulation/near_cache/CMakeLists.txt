# The simulation runs two production relays with near caches.
quorate_seeds(seeds 40 40 1000)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(near_cache_simulation ${sources} HEADERS relay)
target_compile_options(near_cache_simulation PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(near_cache_simulation PRIVATE relay_loop)
add_test(NAME simulation/near_cache COMMAND near_cache_simulation --seeds ${seeds})
