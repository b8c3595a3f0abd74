# A second build of the decisions to empty, overwrite or fence a server, with planted faults that can
# be switched on. The linker drops the other functions of these files, which would need all of control/.
set(root ${PROJECT_SOURCE_DIR})
set(sources apply/reload_lines changes/operator_plan inspection/hidden_keys inspection/server_facts
    migration/copier_task migration/migration_runner orphans/orphans quorum/replica_admission
    release/release_plan rollout/rollout_runner shards/cache_command shards/forgery shards/progress_table)
list(TRANSFORM sources REPLACE ".+" "${root}/proxy/control/\\0.cpp")
add_library(control_mutant STATIC ${sources})
set_target_properties(control_mutant PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_compile_definitions(control_mutant PRIVATE QUORATE_MUTATIONS)
target_compile_options(control_mutant PRIVATE ${COMPILE_QUICKLY} -ffunction-sections)
target_link_options(control_mutant INTERFACE LINKER:--gc-sections)
target_link_libraries(control_mutant PUBLIC quorate_config)

file(GLOB worlds CONFIGURE_DEPENDS ${root}/tests/simulation/control/*.cpp)
quorate_test_program(control_simulation_mutant ${worlds} HEADERS cluster)
quorate_test_program(control_unit_tests_mutant ${root}/tests/unit/proxy/control/server_safety_test.cpp
  HEADERS relay)
target_link_libraries(control_unit_tests_mutant PRIVATE unit_main)
foreach(program control_simulation_mutant control_unit_tests_mutant)
  target_compile_options(${program} PRIVATE ${COMPILE_QUICKLY})
  target_link_libraries(${program} PRIVATE control_mutant)
endforeach()

quorate_test_program(control_mutations main.cpp)
add_dependencies(control_mutations control_simulation_mutant control_unit_tests_mutant)
