# The simulation runs a production relay with subscribers. Debug and sanitizer builds are many
# times slower, so they run fewer seeds.
if(CMAKE_BUILD_TYPE STREQUAL "Debug" OR QUORATE_SANITIZE)
  set(seeds 10)
else()
  set(seeds 300)
endif()
file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(messages_simulation ${sources} HEADERS relay)
target_compile_options(messages_simulation PRIVATE ${COMPILE_QUICKLY})
target_link_libraries(messages_simulation PRIVATE relay_loop)
add_test(NAME simulation/messages COMMAND messages_simulation --seeds ${seeds})
