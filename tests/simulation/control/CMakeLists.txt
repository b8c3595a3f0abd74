# The simulation runs the production decisions to empty or to fence a server. Debug and sanitizer
# builds are many times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 100)
else()
  set(seeds 3000)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(control_simulation ${sources} HEADERS cluster)
target_compile_options(control_simulation PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(control_simulation PRIVATE quorate_control)
add_test(NAME simulation/control COMMAND control_simulation --seeds ${seeds})
add_test(NAME simulation/control/twice
         COMMAND control_simulation --seeds 6 --from 50000 --twice --allow-zero)
# A restarted server had no mark, and was emptied for a lower backend whose address led to it. The
# count shows that the seed still reaches this case.
add_test(NAME simulation/control/unmarked_duplicate COMMAND control_simulation --seed 993)
set_tests_properties(simulation/control/unmarked_duplicate PROPERTIES
  PASS_REGULAR_EXPRESSION "unmarked_duplicates=[1-9]" FAIL_REGULAR_EXPRESSION "repeat it")
