# placement_test.py asks this program which servers Placement names.
quorate_test_program(twemproxy_owners twemproxy_owners.cpp HEADERS cluster)
target_link_libraries(twemproxy_owners PRIVATE quorate_config)
add_dependencies(integration_modules twemproxy_owners)
