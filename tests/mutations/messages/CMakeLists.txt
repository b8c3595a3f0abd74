# A second build of the feed merger and its simulation, with planted faults that can be switched on.
# The linker prefers these objects to those of the library quorate_messages.
file(GLOB sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proxy/redis/messages/*.cpp
     ${PROJECT_SOURCE_DIR}/tests/simulation/messages/*.cpp)
add_executable(messages_simulation_mutant ${sources})
set_target_properties(messages_simulation_mutant PROPERTIES UNITY_BUILD ON UNITY_BUILD_BATCH_SIZE 0)
target_compile_definitions(messages_simulation_mutant PRIVATE QUORATE_MUTATIONS)
target_compile_options(messages_simulation_mutant PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(messages_simulation_mutant PRIVATE relay_loop)

quorate_test_program(messages_mutations main.cpp)
add_dependencies(messages_mutations messages_simulation_mutant)
