# Drives a relay without I/O. The programs that link this library show that the data path needs
# neither libuv nor a client library.
add_library(relay_loop STATIC relay_loop.cpp plans.cpp)
quorate_units(relay_loop relay)
target_compile_options(relay_loop PRIVATE ${COMPILE_QUICKLY})
set_target_properties(relay_loop PROPERTIES EXCLUDE_FROM_ALL ON)
target_link_libraries(relay_loop PUBLIC quorate_redis quorate_memcached)
