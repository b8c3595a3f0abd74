# tests/unit mirrors the source tree, and each folder is one ctest entry. Each part of the tree has
# its own test program, so that `make test ONLY=part` builds only that part.
add_compile_definitions(DOCTEST_CONFIG_SUPER_FAST_ASSERTS)
add_compile_options(${COMPILE_QUICKLY})
if(QUORATE_SANITIZE MATCHES undefined)
  add_compile_options(-fno-sanitize=undefined)
endif()

add_library(unit_main OBJECT main.cpp)
add_custom_target(unit_tests)
file(GLOB_RECURSE remaining CONFIGURE_DEPENDS RELATIVE ${CMAKE_CURRENT_SOURCE_DIR} *.cpp)
list(REMOVE_ITEM remaining main.cpp)

# Builds PART_unit_tests from the remaining folders that match `pattern`. `headers` names the
# precompiled headers, and ARGN the libraries.
function(quorate_unit_tests part pattern headers)
  set(sources ${remaining})
  list(FILTER sources INCLUDE REGEX "^(${pattern})/")
  list(REMOVE_ITEM remaining ${sources})
  set(remaining ${remaining} PARENT_SCOPE)
  quorate_test_program(${part}_unit_tests ${sources} HEADERS ${headers})
  target_link_libraries(${part}_unit_tests PRIVATE unit_main ${ARGN})
  add_dependencies(unit_tests ${part}_unit_tests)

  list(TRANSFORM sources REPLACE "/[^/]*$" "" OUTPUT_VARIABLE folders)
  list(REMOVE_DUPLICATES folders)
  foreach(folder ${folders})
    add_test(NAME unit/${folder} COMMAND ${part}_unit_tests --source-file=*tests/unit/${folder}/*
      --source-file-exclude=*tests/unit/${folder}/*/*)
    set_tests_properties(unit/${folder} PROPERTIES FAIL_REGULAR_EXPRESSION "test cases: +0 ")
  endforeach()
endfunction()

quorate_unit_tests(consensus consensus cluster simulated_disk PkgConfig::LIBMEMCACHED OpenSSL::Crypto)
quorate_unit_tests(backends backends cluster quorate_backends quorate_hiredis quorate_tls)
quorate_unit_tests(relay "proxy/(relay|session|redis|memcached)" relay relay_loop)
quorate_unit_tests(quorum "proxy/quorum|simulation" cluster quorate_quorum serial_history
  scripted_server)
quorate_unit_tests(canary "proxy/drill/canary" cluster quorate_canary)
quorate_unit_tests(control ".*" control quorate_cli simulated_disk)
# The configuration tests read conf/.
target_compile_definitions(control_unit_tests PRIVATE QUORATE_SOURCE_DIR="${CMAKE_SOURCE_DIR}")
