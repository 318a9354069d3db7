# A program that uses the installed Pipit.
cmake_minimum_required(VERSION 4.4)
project(consumer CXX)
# Programs that ask for an earlier version find this one.
find_package(pipit 0.1 REQUIRED)
find_package(pipit 0.2 REQUIRED)
find_package(pipit 0.3 REQUIRED)
find_package(pipit 0.4 REQUIRED)
add_executable(consumer program.cc)
target_link_libraries(consumer PRIVATE pipit::pipit)
