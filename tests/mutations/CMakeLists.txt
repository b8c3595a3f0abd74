# Builds consensus/ and its tests again, with planted faults that can be switched on. Only
# `make mutations` builds these targets.
set(tests ${PROJECT_SOURCE_DIR}/tests)
file(GLOB raft_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/consensus/raft/*.cpp
     ${PROJECT_SOURCE_DIR}/consensus/storage/*.cpp)
file(GLOB simulation_sources CONFIGURE_DEPENDS ${tests}/simulation/raft/*.cpp)
file(GLOB conversation_sources CONFIGURE_DEPENDS ${tests}/conversation/raft/*.cpp)
file(GLOB unit_sources CONFIGURE_DEPENDS ${tests}/unit/consensus/raft/*.cpp
     ${tests}/unit/consensus/storage/*.cpp)
list(REMOVE_ITEM simulation_sources ${tests}/simulation/raft/simulated_disk.cpp)

add_library(raft_mutant STATIC ${raft_sources} ${tests}/simulation/raft/simulated_disk.cpp)
quorate_units(raft_mutant)
target_compile_definitions(raft_mutant PUBLIC QUORATE_MUTATIONS)
target_link_libraries(raft_mutant PUBLIC quorate_base)
quorate_test_program(simulation_mutant ${simulation_sources} ${tests}/conversation/raft/words.cpp)
quorate_test_program(raft_conversations_mutant ${conversation_sources})
quorate_test_program(raft_unit_tests_mutant ${tests}/unit/main.cpp ${unit_sources})
foreach(program simulation_mutant raft_conversations_mutant raft_unit_tests_mutant)
  target_link_libraries(${program} PRIVATE raft_mutant)
endforeach()

file(GLOB_RECURSE group_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/consensus/cluster/*.cpp
     ${PROJECT_SOURCE_DIR}/consensus/group/*.cpp)
file(GLOB group_simulation_sources CONFIGURE_DEPENDS ${tests}/simulation/group/*.cpp)
file(GLOB group_unit_sources CONFIGURE_DEPENDS ${tests}/unit/consensus/cluster/cluster_*.cpp
     ${tests}/unit/consensus/group/*.cpp)
add_library(group_mutant STATIC ${group_sources})
quorate_units(group_mutant)
target_link_libraries(group_mutant PUBLIC raft_mutant)
quorate_test_program(group_simulation_mutant ${group_simulation_sources}
  ${tests}/simulation/raft/network.cpp)
quorate_test_program(group_unit_tests_mutant ${tests}/unit/main.cpp ${group_unit_sources})
foreach(program group_simulation_mutant group_unit_tests_mutant)
  target_link_libraries(${program} PRIVATE group_mutant)
endforeach()

quorate_test_program(mutations main.cpp)
target_compile_definitions(mutations PRIVATE QUORATE_CONVERSATIONS="${tests}/conversation/raft")
add_dependencies(mutations simulation_mutant raft_conversations_mutant raft_unit_tests_mutant
  group_simulation_mutant group_unit_tests_mutant)
