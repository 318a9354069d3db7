/* Recorded by c_abi_test.py. Do not edit. */
/* clang-format off */
#pragma once
#if defined(_WIN32) && defined(PIPIT_BUILDING_DLL)
#define PIPIT_API __declspec(dllexport)
#elif !defined(_WIN32) && defined(__GNUC__)
#define PIPIT_API __attribute__((visibility("default")))
#else
#define PIPIT_API
#endif
#if defined(_WIN32)
#define PIPIT_ONE_COPY
#else
#define PIPIT_ONE_COPY PIPIT_API
#endif
#if defined(_WIN32)
#include <stdint.h>
typedef uintptr_t pipit_socket;
#else
typedef int pipit_socket;
#endif
