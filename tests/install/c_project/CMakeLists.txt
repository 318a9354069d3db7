# A C program that uses the installed libpipit-c, without a C++ compiler.
cmake_minimum_required(VERSION 4.4)
project(jobs C)
find_package(pipit REQUIRED)
add_executable(jobs jobs.c)
target_link_libraries(jobs PRIVATE pipit::c)
