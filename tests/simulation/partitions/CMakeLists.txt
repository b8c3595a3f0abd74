# A seed names one scenario (scenario.h), and any 2437 seeds in a row name all of them.
quorate_seeds(seeds 6 30 2437)
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(partitions_simulation ${sources} ../shards/server.cpp HEADERS relay)
target_link_libraries(partitions_simulation PRIVATE quorate_control quorate_config)
add_test(NAME simulation/partitions COMMAND partitions_simulation --seeds ${seeds} ${FEW_SEEDS})
