# A second build of the replication code, its simulation and its unit tests, with planted faults
# that can be switched on. `make mutations` tries them thoroughly; ctest runs the quick checks.
set(tests ${PROJECT_SOURCE_DIR}/tests)
file(GLOB_RECURSE quorum_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/proxy/quorum/*.cpp)
file(GLOB simulation_sources CONFIGURE_DEPENDS ${tests}/simulation/quorum/*.cpp)
set(cases ${tests}/unit/proxy/quorum)
list(REMOVE_ITEM simulation_sources ${tests}/simulation/quorum/acceptor_model.cpp
  ${tests}/simulation/quorum/keyspace.cpp)

add_library(quorum_mutant STATIC ${quorum_sources}
  ${tests}/simulation/quorum/acceptor_model.cpp ${tests}/simulation/quorum/keyspace.cpp)
quorate_units(quorum_mutant)
target_compile_definitions(quorum_mutant PUBLIC QUORATE_MUTATIONS)
target_link_libraries(quorum_mutant PUBLIC quorate_canary PkgConfig::LUA51)
quorate_test_program(quorum_simulation_mutant ${simulation_sources})
quorate_test_program(quorum_cases_mutant ${tests}/unit/main.cpp ${cases}/copies_test.cpp
  ${cases}/effects_test.cpp ${cases}/ownership_check_test.cpp ${cases}/reply_validation_test.cpp
  ${cases}/owners_test.cpp ${cases}/reads_test.cpp ${cases}/scene.cpp ${cases}/sweeps_test.cpp
  ${cases}/fence_cache_test.cpp ${cases}/gc_test.cpp ${cases}/byzantine_protocol_test.cpp
  ${cases}/in_doubt_writes_test.cpp ${cases}/group_commit_test.cpp
  ${tests}/simulation/quorum/scripted_server.cpp)
target_compile_definitions(quorum_cases_mutant PRIVATE DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
target_compile_options(quorum_cases_mutant PRIVATE ${COMPILE_QUICKLY})
foreach(program quorum_simulation_mutant quorum_cases_mutant)
  target_link_libraries(${program} PRIVATE quorum_mutant)
endforeach()

quorate_test_program(quorum_mutations main.cpp)
add_dependencies(quorum_mutations quorum_simulation_mutant quorum_cases_mutant)
