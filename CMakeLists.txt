# quorate: one program, built from a pure part (links nothing but the standard library) and a thin
# part that touches the world. The split is proved at link time: tests/simulation links no other.
cmake_minimum_required(VERSION 3.25)
project(quorate VERSION 0.1.0 LANGUAGES C CXX)

set(CMAKE_CXX_STANDARD 20)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

option(QUORATE_LTO "link the program with link-time optimization" OFF)
option(QUORATE_TESTS "build the tests" ON)
option(QUORATE_BENCH "build the micro-benchmarks" OFF)
option(QUORATE_FUZZ "build the libFuzzer targets (clang only)" OFF)
option(QUORATE_BY_FOLDER "compile each folder as one: quick from scratch, slow after a change" OFF)
set(QUORATE_SANITIZE "" CACHE STRING "sanitizers, as -fsanitize= takes them")

find_program(CCACHE ccache)
if(CCACHE)
  # Paths count from the checkout, so that clones can share the cache. Builds by folder do not:
  # their generated sources hold absolute paths.
  set(CMAKE_CXX_COMPILER_LAUNCHER ${CMAKE_COMMAND} -E env CCACHE_BASEDIR=${CMAKE_SOURCE_DIR}
      CCACHE_NOHASHDIR=1 ${CCACHE})
endif()

add_compile_options(-Wall -Wextra -Wpedantic -Wshadow -Wnon-virtual-dtor -Woverloaded-virtual
                    -Wimplicit-fallthrough -Wundef -Wno-missing-field-initializers -Werror)
# gcc 12 finds overlaps in "text" + std::to_string(…) that cannot be (its bug 105651).
add_compile_options($<$<CXX_COMPILER_ID:GNU>:-Wno-restrict>)
if(QUORATE_SANITIZE)
  # -O1: what sanitizers add takes the optimizer longer than all the rest.
  add_compile_options(-fsanitize=${QUORATE_SANITIZE} -fno-sanitize-recover=all
                      -fno-omit-frame-pointer -O1 -g1)
  add_link_options(-fsanitize=${QUORATE_SANITIZE})
endif()
if(QUORATE_FUZZ)
  add_compile_options(-fsanitize=fuzzer-no-link)
endif()
if(QUORATE_LTO)
  # Fat objects: the program links with LTO, the tests take the ordinary code of the same objects.
  add_compile_options(-flto=auto -ffat-lto-objects)
endif()

include_directories(${CMAKE_SOURCE_DIR} ${CMAKE_BINARY_DIR})
configure_file(proxy/version.h.in proxy/version.h @ONLY)

find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(fmt REQUIRED)
find_package(spdlog REQUIRED)
find_package(yaml-cpp REQUIRED)
find_library(HTTP_PARSER http_parser REQUIRED)
pkg_check_modules(LIBUV REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(HIREDIS REQUIRED IMPORTED_TARGET hiredis)
pkg_check_modules(LIBMEMCACHED REQUIRED IMPORTED_TARGET libmemcached)

# Most of what a source takes to compile are its headers. So no two sources of a folder may use one
# name for two things, not even in an unnamed namespace.
function(quorate_by_folder target)
  if(NOT QUORATE_BY_FOLDER)
    return()
  endif()
  get_target_property(sources ${target} SOURCES)
  foreach(source ${sources})
    cmake_path(ABSOLUTE_PATH source OUTPUT_VARIABLE folder)
    cmake_path(GET folder PARENT_PATH folder)
    cmake_path(RELATIVE_PATH folder BASE_DIRECTORY ${CMAKE_SOURCE_DIR})
    string(MAKE_C_IDENTIFIER ${folder} group)
    set_source_files_properties(${source} PROPERTIES UNITY_GROUP ${group})
  endforeach()
  set_target_properties(${target} PROPERTIES UNITY_BUILD ON UNITY_BUILD_MODE GROUP
    UNITY_BUILD_CODE_BEFORE_INCLUDE "// NOLINTNEXTLINE(bugprone-suspicious-include)")
endfunction()

# What decides: no socket, no file, no clock, no thread.
function(quorate_library name)
  set(sources)
  foreach(folder ${ARGN})
    file(GLOB found CONFIGURE_DEPENDS ${CMAKE_SOURCE_DIR}/${folder}/*.cpp)
    list(APPEND sources ${found})
  endforeach()
  add_library(${name} STATIC ${sources})
  quorate_by_folder(${name})
endfunction()

include(backends/redis/scripts/embed.cmake)
embed_acceptor_scripts(${CMAKE_BINARY_DIR}/backends/redis/acceptor_scripts.inc)
embed_script_guard(${CMAKE_BINARY_DIR}/backends/redis/script_guard.inc)

quorate_library(quorate_consensus consensus/base consensus/cluster consensus/group consensus/raft)
quorate_library(quorate_backends backends/wire backends/link backends/redis
  backends/memcached)
target_link_libraries(quorate_backends PUBLIC quorate_consensus OpenSSL::Crypto)
quorate_library(quorate_replicate proxy/replicate)
target_link_libraries(quorate_replicate PUBLIC quorate_backends)
quorate_library(quorate_decides proxy/session proxy/relay proxy/redis proxy/memcached proxy/control)
target_link_libraries(quorate_decides PUBLIC quorate_backends quorate_replicate fmt::fmt)

# What members say to each other; pure but for OpenSSL's cryptography.
quorate_library(quorate_peer proxy/peer)
target_link_libraries(quorate_peer PUBLIC quorate_consensus OpenSSL::Crypto)

# The data path: the compiler's default is shy of inlining, and a call is a tenth of a request.
if(NOT QUORATE_SANITIZE)
  foreach(library quorate_consensus quorate_backends quorate_replicate quorate_decides)
    target_compile_options(${library} PRIVATE $<$<CONFIG:RelWithDebInfo>:-O3>)
  endforeach()
endif()

# The log on disk: it acts, but through an interface that the simulated disk has too.
quorate_library(quorate_storage consensus/storage)
target_link_libraries(quorate_storage PUBLIC quorate_consensus)

# What acts.
quorate_library(quorate_acts backends/io proxy/config proxy/admin proxy/cli proxy/io proxy/member
  proxy/process)
target_link_libraries(quorate_acts PUBLIC quorate_decides quorate_peer quorate_storage PkgConfig::LIBUV PkgConfig::HIREDIS
  PkgConfig::LIBMEMCACHED OpenSSL::Crypto fmt::fmt spdlog::spdlog yaml-cpp ${HTTP_PARSER}
  Threads::Threads)

add_executable(quorate proxy/main.cpp)
target_link_libraries(quorate PRIVATE quorate_acts)
if(QUORATE_LTO)
  target_link_options(quorate PRIVATE -flto=auto)
endif()

if(QUORATE_TESTS)
  pkg_check_modules(LUA51 REQUIRED IMPORTED_TARGET lua5.1)
  enable_testing()
  add_subdirectory(tests)
endif()
if(QUORATE_BENCH)
  add_subdirectory(bench)
endif()
if(QUORATE_FUZZ)
  enable_testing()
  add_subdirectory(tests/fuzz)
endif()
