# A second build of memcached's copies and their simulation, with planted faults that can be switched
# on.
file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proxy/memcached/shards/*.cpp
     ${PROJECT_SOURCE_DIR}/proxy/control/shards/cache_*.cpp
     ${PROJECT_SOURCE_DIR}/proxy/control/migration/*attempt.cpp
     ${PROJECT_SOURCE_DIR}/proxy/control/migration/migration_routes.cpp
     ${PROJECT_SOURCE_DIR}/proxy/control/migration/migration_runner.cpp
     ${PROJECT_SOURCE_DIR}/proxy/control/plan/item_routes.cpp
     ${PROJECT_SOURCE_DIR}/tests/simulation/memcached/*.cpp)
list(FILTER sources EXCLUDE REGEX cache_replicas.cpp)
quorate_test_program(memcached_simulation_mutant ${sources})
target_compile_definitions(memcached_simulation_mutant PRIVATE QUORATE_MUTATIONS)
target_link_libraries(memcached_simulation_mutant PRIVATE quorate_backends fmt::fmt)

quorate_test_program(memcached_mutations main.cpp)
add_dependencies(memcached_mutations memcached_simulation_mutant)
