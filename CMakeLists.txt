# Gives a CMake project the targets pipit::pipit and pipit::c from this source, by FetchContent or add_subdirectory():
#
#   include(FetchContent)
#   FetchContent_Declare(pipit GIT_REPOSITORY ... GIT_TAG ...)
#   FetchContent_MakeAvailable(pipit)
#   target_link_libraries(program PRIVATE pipit::pipit)
#
# Meson builds it, with this project's compiler, flags and build type. If PIPIT_PARTS is set, only these parts are
# compiled, for example "jetstream;leaf"; "" is the core alone. PIPIT_OPTIONS is a list of further meson options, for
# example "-Dtls=disabled;-Dbcrypt=disabled". The library is static unless BUILD_SHARED_LIBS is on.
# pipit::c is for C programs: libpipit-c if that is built as a shared library, and otherwise the same library.
# CMAKE_BUILD_PARALLEL_LEVEL limits the compilers; without it, the CPUs and the memory do.
cmake_minimum_required(VERSION 4.4)

# The build runs this file as a script, because only then the level is known.
if(CMAKE_SCRIPT_MODE_FILE)
  set(jobs "$ENV{CMAKE_BUILD_PARALLEL_LEVEL}")
  if(NOT jobs)
    cmake_host_system_information(RESULT jobs QUERY NUMBER_OF_LOGICAL_CORES)
    cmake_host_system_information(RESULT mebibytes QUERY TOTAL_PHYSICAL_MEMORY)
    if(EXISTS /sys/fs/cgroup/memory.max)  # of a container
      file(STRINGS /sys/fs/cgroup/memory.max limit REGEX "^[0-9]+$")
      if(limit)
        math(EXPR mebibytes "${limit} / 1048576")
      endif()
    endif()
    math(EXPR by_memory "${mebibytes} / 1144")  # a compiler takes up to 1.2 GB
    if(by_memory LESS 1)
      set(jobs 1)
    elseif(by_memory LESS jobs)
      set(jobs ${by_memory})
    endif()
  endif()
  execute_process(COMMAND "${ninja}" -C "${folder}" -j ${jobs} libraries RESULT_VARIABLE failed)
  if(failed)
    message(FATAL_ERROR "pipit: the build failed")
  endif()
  return()
endif()

project(pipit LANGUAGES CXX)

find_program(PIPIT_MESON meson)
find_program(PIPIT_NINJA NAMES ninja ninja-build)
if(NOT PIPIT_MESON OR NOT PIPIT_NINJA)
  message(FATAL_ERROR "pipit is built by meson and ninja: install both")
endif()
set(PIPIT_OPTIONS "" CACHE STRING "Further options of the meson build")
set(PIPIT_BUILD_FOLDER "${PROJECT_BINARY_DIR}/meson" CACHE PATH "Where meson builds")

set(build_type release)
if(CMAKE_BUILD_TYPE STREQUAL "Debug")
  set(build_type debug)
elseif(CMAKE_BUILD_TYPE STREQUAL "RelWithDebInfo")
  set(build_type debugoptimized)
elseif(CMAKE_BUILD_TYPE STREQUAL "MinSizeRel")
  set(build_type minsize)
endif()
if(BUILD_SHARED_LIBS)
  set(kind SHARED)
  set(file libpipit${CMAKE_SHARED_LIBRARY_SUFFIX})
else()
  set(kind STATIC)
  set(file libpipit.a)
endif()
string(TOLOWER "${kind}" meson_kind)

set(parts "")
if(DEFINED PIPIT_PARTS)
  string(REPLACE ";" "," parts "-Dparts=${PIPIT_PARTS}")
endif()

set(folder "${PIPIT_BUILD_FOLDER}")
string(REPLACE ";" "," prefixes "${CMAKE_PREFIX_PATH}")
if(prefixes)
  string(REPLACE "," "/lib/pkgconfig," descriptions "${prefixes}")
  set(prefixes "-Dcmake_prefix_path=${prefixes}" "-Dpkg_config_path=${descriptions}/lib/pkgconfig")
  if(DEFINED ENV{PKG_CONFIG_PATH})
    string(REPLACE ":" "," descriptions "$ENV{PKG_CONFIG_PATH}")
    string(APPEND prefixes ",${descriptions}")
  endif()
endif()
set(command
  "${CMAKE_COMMAND}" -E env "CXX=${CMAKE_CXX_COMPILER_LAUNCHER} ${CMAKE_CXX_COMPILER}" "CXXFLAGS=${CMAKE_CXX_FLAGS}"
  "${PIPIT_MESON}" setup "${folder}" "${PROJECT_SOURCE_DIR}" --buildtype=${build_type}
  -Ddefault_library=${meson_kind} -Dtests=false -Dbenchmarks=false -Db_pch=false
  -Dunity=on -Dunity_size=30 ${prefixes} ${parts} ${PIPIT_OPTIONS})
# Meson reads the environment only once, and remembers options that are no longer given. So it begins anew after a change.
if(NOT EXISTS "${folder}/build.ninja" OR NOT "${command}" STREQUAL "${PIPIT_LAST_SETUP}")
  unset(PIPIT_LAST_SETUP CACHE)
  file(REMOVE_RECURSE "${folder}/meson-private")
  execute_process(COMMAND ${command} OUTPUT_VARIABLE said ERROR_VARIABLE said RESULT_VARIABLE failed)
  if(failed)
    message(FATAL_ERROR "pipit: meson setup failed:\n${said}")
  endif()
  set(PIPIT_LAST_SETUP "${command}" CACHE INTERNAL "")
  string(REGEX MATCHALL "[^\n]*(passed over|TLS is left out)[^\n]*" notices "${said}")
  foreach(notice IN LISTS notices)
    message(STATUS "pipit: ${notice}")
  endforeach()
endif()

set(library "${folder}/server/include/${file}")
set(c_library "${library}")
set(products "${library}")
if(BUILD_SHARED_LIBS AND NOT APPLE AND NOT WIN32)
  set(c_library "${folder}/server/include/libpipit-c.so")
  list(APPEND products "${c_library}")
endif()
add_custom_target(pipit_build
  COMMAND "${CMAKE_COMMAND}" "-Dninja=${PIPIT_NINJA}" "-Dfolder=${folder}" -P "${CMAKE_CURRENT_LIST_FILE}"
  BYPRODUCTS ${products} VERBATIM USES_TERMINAL COMMENT "Building libpipit")

# What the static library needs stands in the .pc file that meson has written.
set(needs "")
if(kind STREQUAL "STATIC")
  file(STRINGS "${folder}/meson-private/pipit.pc" needs REGEX "^Libs.private:")
  string(REPLACE "Libs.private:" "" needs "${needs}")
  separate_arguments(needs UNIX_COMMAND "${needs}")
endif()
add_library(pipit::pipit ${kind} IMPORTED GLOBAL)
set_target_properties(pipit::pipit PROPERTIES
  IMPORTED_LOCATION "${library}"
  INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/server/include"
  INTERFACE_COMPILE_FEATURES cxx_std_20
  INTERFACE_LINK_LIBRARIES "${needs}")
add_dependencies(pipit::pipit pipit_build)

add_library(pipit::c ${kind} IMPORTED GLOBAL)
set_target_properties(pipit::c PROPERTIES
  IMPORTED_LOCATION "${c_library}"
  INTERFACE_INCLUDE_DIRECTORIES "${PROJECT_SOURCE_DIR}/server/include"
  INTERFACE_LINK_LIBRARIES "${needs}")
add_dependencies(pipit::c pipit_build)
