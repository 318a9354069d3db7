/* The journal of what a server has done to the folder of its store. disk_journal.c writes it, and power_cut.cc plays it to
   the simulated disk. It is a file of records in the machine's byte order. C and C++. */
#pragma once
#include <stdint.h>

enum DiskCall {
  kDiskOpen, /* `file` is the one with the name in the bytes from now on; it is created if `number` is 1 */
  kDiskWrite,    /* the bytes, at the offset `number` */
  kDiskAllocate, /* up to the size `number` */
  kDiskTruncate, /* to the size `number` */
  kDiskSync,
  kDiskRename, /* the bytes are both names; the old one has `number` bytes */
  kDiskRemove, /* the bytes are the name */
  kDiskSyncNames
};

struct DiskRecord {
  int32_t call;
  int32_t file; /* its descriptor */
  uint64_t number;
  uint64_t size; /* of the bytes that follow */
};
