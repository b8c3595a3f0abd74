# A second build of the relay and the settlement simulation, with planted faults that can be
# switched on. The linker prefers these objects to those of the library quorate_relay.
file(GLOB_RECURSE relay CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proxy/session/*.cpp
     ${PROJECT_SOURCE_DIR}/proxy/relay/*.cpp)
file(GLOB world CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/tests/simulation/settlement/*.cpp)
add_executable(settlement_simulation_mutant ${relay} ${world})
set_target_properties(settlement_simulation_mutant PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_compile_definitions(settlement_simulation_mutant PRIVATE QUORATE_MUTATIONS)
target_compile_options(settlement_simulation_mutant PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(settlement_simulation_mutant PRIVATE relay_loop)

quorate_test_program(settlement_mutations main.cpp)
add_dependencies(settlement_mutations settlement_simulation_mutant)
