// A broker that counts what its store reads for clients. It keeps the counts in the file `reads` of its working directory, as two
// 64-bit numbers in native byte order: index items, and records. They continue over restarts.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cstdint>
#include <cstdio>

#include "jetstream/store/read_meter.h"
#include "server/process/run.h"

int main(int argc, char** argv) {
  using pipit::js::store::ReadMeter;
  constexpr size_t kBytes = 2 * sizeof(uint64_t);
  const int file = open("reads", O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  static void* const counts = mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (counts == MAP_FAILED || ftruncate(file, kBytes) != 0) {
    std::perror("reads");
    return 1;
  }
  close(file);
  ReadMeter::observer = [](ReadMeter::Kind kind, size_t count) {
    if (!ReadMeter::is_background)
      static_cast<std::atomic<uint64_t>*>(counts)[static_cast<size_t>(kind)] += count;
  };
  return pipit::run_program(argc, argv);
}
