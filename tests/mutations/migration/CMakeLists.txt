# A second build of the map, the runner and their simulation, with planted faults that can be
# switched on.
set(root ${PROJECT_SOURCE_DIR})
file(GLOB_RECURSE sources CONFIGURE_DEPENDS ${root}/consensus/cluster/*.cpp
     ${root}/tests/simulation/migration/*.cpp)
foreach(part attempt cache_attempt copier_task migration_attempt migration_routes migration_runner)
  list(APPEND sources ${root}/proxy/control/migration/${part}.cpp)
endforeach()
quorate_test_program(migration_simulation_mutant ${sources} ${root}/consensus/raft/configuration.cpp
  ${root}/backends/redis/connection_names.cpp ${root}/backends/redis/handshake.cpp
  ${root}/backends/redis/info.cpp ${root}/backends/redis/persistence/save_barrier.cpp)
target_compile_definitions(migration_simulation_mutant PRIVATE QUORATE_MUTATIONS)
# The linker drops the rest of the handshake, which would need more of backends/.
target_compile_options(migration_simulation_mutant PRIVATE ${COMPILE_QUICKLY} -ffunction-sections)
target_link_options(migration_simulation_mutant PRIVATE LINKER:--gc-sections)
target_link_libraries(migration_simulation_mutant PRIVATE quorate_base fmt::fmt)

quorate_test_program(migration_mutations main.cpp)
add_dependencies(migration_mutations migration_simulation_mutant)
