// Ends a bench with the cause of a failure. Its figures would mean nothing after that.
#pragma once
#include <cstdio>
#include <cstdlib>
#include <utility>

#include "pipit/result.h"

namespace bench {

inline void require(bool holds, const char* what) {
  if (holds) return;
  (void)std::fprintf(stderr, "The bench has failed: %s\n", what);
  std::_Exit(1);
}

inline void must(const pipit::Result<void>& result) {
  if (!result.ok()) require(false, result.error().text.c_str());
}

template <class T>
T must(pipit::Result<T> result) {
  if (!result.ok()) require(false, result.error().text.c_str());
  return std::move(result).value();
}

}  // namespace bench
