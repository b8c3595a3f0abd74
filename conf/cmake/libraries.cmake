# Finds the libraries. If some are missing, one message lists them all, with their Debian packages.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)

set(missing "")
# `found` names the variable that a search has set.
macro(quorate_need found name package)
  if(NOT ${found})
    string(APPEND missing "\n  ${name} (Debian: ${package})")
  endif()
endmacro()

macro(quorate_need_package name package)
  find_package(${name} QUIET)
  quorate_need(${name}_FOUND ${name} ${package})
endmacro()

# Makes the target PkgConfig::PREFIX. ARGN has the module's names on different systems.
macro(quorate_need_module prefix package)
  pkg_search_module(${prefix} QUIET IMPORTED_TARGET ${ARGN})
  quorate_need(${prefix}_FOUND ${ARGV2} ${package})
endmacro()

macro(quorate_need_header header name package)
  find_path(${name}_HEADERS ${header})
  quorate_need(${name}_HEADERS ${name} ${package})
  if(${name}_HEADERS)
    include_directories(SYSTEM ${${name}_HEADERS})
  endif()
endmacro()

# Sets `variable` to the library's path. The header must be there too.
macro(quorate_need_library variable header name package)
  find_library(${variable} ${name})
  if(${variable})
    quorate_need_header(${header} ${name} ${package})
  else()
    quorate_need(${variable} ${name} ${package})
  endif()
endmacro()

quorate_need_package(OpenSSL libssl-dev)
quorate_need_package(fmt libfmt-dev)
if(fmt_FOUND)  # without it, spdlog's own search for fmt would stop CMake
  find_package(spdlog QUIET)
else()
  find_path(spdlog_FOUND spdlog/spdlog.h NO_CACHE)
endif()
quorate_need(spdlog_FOUND spdlog libspdlog-dev)
quorate_need_module(LIBUV libuv1-dev libuv)
quorate_need_module(HIREDIS libhiredis-dev hiredis)
quorate_need_library(YAML_CPP yaml-cpp/yaml.h yaml-cpp libyaml-cpp-dev)
quorate_need_library(HASHKIT libhashkit-1.0/hashkit.h hashkit libhashkit-dev)  # a part of libmemcached
quorate_need_library(MINIZIP minizip/zip.h minizip libminizip-dev)
quorate_need_library(ZSTD zstd.h zstd libzstd-dev)
quorate_need_header(CLI/CLI.hpp CLI11 libcli11-dev)
quorate_need_header(nlohmann/json.hpp nlohmann_json nlohmann-json3-dev)
quorate_need_header(toml++/toml.h tomlplusplus libtomlplusplus-dev)
quorate_need_header(xxhash.h xxHash libxxhash-dev)
pkg_check_modules(LLHTTP QUIET IMPORTED_TARGET libllhttp)
if(NOT LLHTTP_FOUND)
  find_library(HTTP_PARSER http_parser)
  quorate_need(HTTP_PARSER "llhttp or http_parser" "libllhttp-dev or libhttp-parser-dev")
endif()
if(QUORATE_TESTS)
  quorate_need_module(LIBMEMCACHED libmemcached-dev libmemcached)
  quorate_need_module(LUA51 liblua5.1-0-dev lua5.1 lua-5.1 lua51)
endif()

if(missing)
  message(FATAL_ERROR "These libraries, or their headers, are missing:${missing}\n"
    "On Debian 12 and 13, `make deps` installs them. CMAKE_PREFIX_PATH names other folders to search.")
endif()
