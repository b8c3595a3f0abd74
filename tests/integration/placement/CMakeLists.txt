# Writes keys through a real nutcracker, and checks that Placement names the servers that got them.
quorate_test_program(twemproxy_owners twemproxy_owners.cpp HEADERS cluster)
target_link_libraries(twemproxy_owners PRIVATE quorate_config)

add_test(NAME integration/placement
  COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/nutcracker_test.py $<TARGET_FILE:twemproxy_owners>)
set_tests_properties(integration/placement PROPERTIES TIMEOUT 300)
