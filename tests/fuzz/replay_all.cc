// All fuzz targets as one file: their headers take most of the time to compile.
#include "pipit_config.h"
#include "tests/fuzz/replay.h"

#define LLVMFuzzerTestOneInput fuzz_backup
#include "tests/fuzz/fuzz_backup.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_c_config
#include "tests/fuzz/fuzz_c_config.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_checkpoint
#include "tests/fuzz/fuzz_checkpoint.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_client
#include "tests/fuzz/fuzz_client.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_config
#include "tests/fuzz/fuzz_config.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_http
#include "tests/fuzz/fuzz_http.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_http_api
#include "tests/fuzz/fuzz_http_api.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_index
#include "tests/fuzz/fuzz_index.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_js_api
#include "tests/fuzz/fuzz_js_api.cc"
#undef LLVMFuzzerTestOneInput
#if PIPIT_NKEYS
#define LLVMFuzzerTestOneInput fuzz_jwt
#include "tests/fuzz/fuzz_jwt.cc"
#undef LLVMFuzzerTestOneInput
#endif
#define LLVMFuzzerTestOneInput fuzz_mqtt
#include "tests/fuzz/fuzz_mqtt.cc"
#undef LLVMFuzzerTestOneInput
#if PIPIT_NKEYS || PIPIT_TLS
#define LLVMFuzzerTestOneInput fuzz_openid
#include "tests/fuzz/fuzz_openid.cc"
#undef LLVMFuzzerTestOneInput
#endif
#define LLVMFuzzerTestOneInput fuzz_parser
#include "tests/fuzz/fuzz_parser.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_record
#include "tests/fuzz/fuzz_record.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_segment
#include "tests/fuzz/fuzz_segment.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_trie
#include "tests/fuzz/fuzz_trie.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_ws_frames
#include "tests/fuzz/fuzz_ws_frames.cc"
#undef LLVMFuzzerTestOneInput
#define LLVMFuzzerTestOneInput fuzz_ws_handshake
#include "tests/fuzz/fuzz_ws_handshake.cc"
#undef LLVMFuzzerTestOneInput
#if PIPIT_TLS
#define LLVMFuzzerTestOneInput fuzz_tls
#include "tests/fuzz/fuzz_tls.cc"
#undef LLVMFuzzerTestOneInput
#endif

std::span<const FuzzTarget> fuzz_targets() {
  static constexpr FuzzTarget kAll[] = {
      {"backup", fuzz_backup},
      {"c_config", fuzz_c_config},
      {"checkpoint", fuzz_checkpoint},
      {"client", fuzz_client},
      {"config", fuzz_config},
      {"http", fuzz_http},
      {"http_api", fuzz_http_api},
      {"index", fuzz_index},
      {"js_api", fuzz_js_api},
#if PIPIT_NKEYS
      {"jwt", fuzz_jwt},
#endif
      {"mqtt", fuzz_mqtt},
#if PIPIT_NKEYS || PIPIT_TLS
      {"openid", fuzz_openid},
#endif
      {"parser", fuzz_parser},
      {"record", fuzz_record},
      {"segment", fuzz_segment},
      {"trie", fuzz_trie},
      {"ws_frames", fuzz_ws_frames},
      {"ws_handshake", fuzz_ws_handshake},
#if PIPIT_TLS
      {"tls", fuzz_tls},
#endif
  };
  return kAll;
}
