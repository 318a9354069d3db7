# A program that takes only Pipit's core from a git repository.
cmake_minimum_required(VERSION 4.4)
project(pages CXX)
include(FetchContent)
set(PIPIT_PARTS "")
FetchContent_Declare(pipit GIT_REPOSITORY "${PIPIT_REPOSITORY}" GIT_TAG main)
FetchContent_MakeAvailable(pipit)
add_executable(pages pages.cc)
target_link_libraries(pages PRIVATE pipit::pipit)
