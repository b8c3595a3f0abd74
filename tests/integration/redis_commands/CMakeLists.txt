# Compares the command table with a real redis-server. Each test starts its own server.
add_test(NAME integration/redis_commands_table
  COMMAND ${CMAKE_SOURCE_DIR}/backends/wire/generate_command_table.py
          --check ${CMAKE_SOURCE_DIR}/backends/wire/redis_command_table.inc)

file(GLOB sources CONFIGURE_DEPENDS *.cpp)
quorate_test_program(redis_commands_against_server ${sources})
target_link_libraries(redis_commands_against_server PRIVATE quorate_backends PkgConfig::HIREDIS)
add_test(NAME integration/redis_commands_against_server COMMAND redis_commands_against_server)
