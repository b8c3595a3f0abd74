# A second build of the replication code, its simulation and its unit tests, with planted faults
# that can be switched on. `make mutations` tries them thoroughly; ctest runs the quick checks.
set(tests ${PROJECT_SOURCE_DIR}/tests)
file(GLOB_RECURSE replicate_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proxy/quorum/*.cpp)
file(GLOB simulation_sources CONFIGURE_DEPENDS ${tests}/simulation/replicate/*.cpp)
set(cases ${tests}/unit/proxy/quorum)
list(REMOVE_ITEM simulation_sources ${tests}/simulation/replicate/acceptor_model.cpp
  ${tests}/simulation/replicate/keyspace.cpp)

add_library(replicate_mutant STATIC ${replicate_sources}
  ${tests}/simulation/replicate/acceptor_model.cpp ${tests}/simulation/replicate/keyspace.cpp)
quorate_by_folder(replicate_mutant)
target_compile_definitions(replicate_mutant PUBLIC QUORATE_MUTATIONS)
target_link_libraries(replicate_mutant PUBLIC quorate_canary PkgConfig::LUA51)
quorate_test_program(replicate_simulation_mutant ${simulation_sources})
quorate_test_program(replicate_cases_mutant ${tests}/unit/main.cpp ${cases}/copies_test.cpp
  ${cases}/effects_test.cpp ${cases}/patrol_test.cpp ${cases}/screening_test.cpp
  ${cases}/owners_test.cpp ${cases}/reads_test.cpp ${cases}/scene.cpp ${cases}/sweeps_test.cpp)
target_compile_definitions(replicate_cases_mutant PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
target_compile_options(replicate_cases_mutant PRIVATE ${COMPILE_QUICKLY})
foreach(program replicate_simulation_mutant replicate_cases_mutant)
  target_link_libraries(${program} PRIVATE replicate_mutant)
endforeach()

quorate_test_program(replicate_mutations main.cpp)
add_dependencies(replicate_mutations replicate_simulation_mutant replicate_cases_mutant)
