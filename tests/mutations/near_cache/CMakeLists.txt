# A second build of the near cache and its simulation, with planted faults that can be switched on.
# The linker prefers these objects to those of the library quorate_near_cache.
file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proxy/redis/near_cache/*.cpp
     ${PROJECT_SOURCE_DIR}/tests/simulation/near_cache/*.cpp)
add_executable(near_cache_simulation_mutant ${sources})
set_target_properties(near_cache_simulation_mutant PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_compile_definitions(near_cache_simulation_mutant PRIVATE QUORATE_MUTATIONS)
target_compile_options(near_cache_simulation_mutant PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(near_cache_simulation_mutant PRIVATE relay_loop)

quorate_test_program(near_cache_mutations main.cpp)
add_dependencies(near_cache_mutations near_cache_simulation_mutant)
