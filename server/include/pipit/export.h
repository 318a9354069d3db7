/* pipit/export.h -- marks the functions and classes that the shared library exports. Also for C. */
#pragma once

/* Internal: not for programs.
 * Only functions are exported, so a program needs no dllimport, and the same headers fit the static library. */
#if defined(_WIN32) && defined(PIPIT_BUILDING_DLL)
#define PIPIT_API __declspec(dllexport)
#elif !defined(_WIN32) && defined(__GNUC__)
#define PIPIT_API __attribute__((visibility("default")))
#else
#define PIPIT_API
#endif

/* Internal: not for programs.
 * Marks what is defined in a header, and has to be the same object in all shared libraries of a program. */
#if defined(_WIN32)
#define PIPIT_ONE_COPY
#else
#define PIPIT_ONE_COPY PIPIT_API
#endif

/* A socket of the operating system: a SOCKET on Windows, a file descriptor elsewhere. */
#if defined(_WIN32)
#include <stdint.h>
typedef uintptr_t pipit_socket;
#else
typedef int pipit_socket;
#endif
