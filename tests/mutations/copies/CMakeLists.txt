# A second build of memcached's copies and their simulation, with planted faults that can be switched
# on.
file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proxy/memcached/shards/*.cpp
     ${PROJECT_SOURCE_DIR}/proxy/control/shards/cache_*.cpp
     ${PROJECT_SOURCE_DIR}/tests/simulation/copies/*.cpp)
list(FILTER sources EXCLUDE REGEX followers.cpp)
quorate_test_program(copies_simulation_mutant ${sources})
target_compile_definitions(copies_simulation_mutant PRIVATE QUORATE_MUTATIONS)
target_link_libraries(copies_simulation_mutant PRIVATE quorate_backends)

quorate_test_program(copies_mutations main.cpp)
add_dependencies(copies_mutations copies_simulation_mutant)
