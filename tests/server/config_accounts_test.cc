// Accounts of a configuration: what they may do and share, and where errors are.
#include <doctest/doctest.h>

#include <string>

#include "pipit/options.h"
#include "server/config/config.h"
#include "server/parts/built_parts.h"

namespace config_accounts_test {

using namespace pipit;

namespace {

std::string fault_of(const std::string& text) {
  const Result<Options> options = parse_options(text);
  if (!options.ok()) return options.error().text;
  ConfigFaults faults;
  validate(options.value(), faults);
  return faults.errors.empty() ? "" : faults.errors[0];
}

}  // namespace

TEST_CASE("accounts may not store more together than the server has") {
  const std::string accounts =
      "accounts { A { jetstream { max_file: 600, max_mem: 60 } }\n"
      "B { jetstream { max_file: 400, max_mem: 40 } }, C { jetstream: on } }\n";
  CHECK(fault_of(accounts + "jetstream { max_file: 1000, max_mem: 100 }").empty());
  CHECK(fault_of(accounts + "jetstream { }").empty());
  CHECK(fault_of(accounts + "jetstream { max_file: 999 }") ==
        "config:2:17: the sum of the accounts' storage limits exceeds max_file_store (999 bytes); "
        "see config:3:13");
  CHECK(fault_of(accounts + "jetstream { max_mem: 99 }")
            .ends_with("the sum of the accounts' storage limits exceeds max_memory_store (99 "
                       "bytes); see config:3:13"));
}

TEST_CASE("a configuration says what accounts may do and share") {
  const Result<Options> read = parse_options(R"(
    mappings { top: { dest: "new.top", weight: 30% } }
    accounts {
      PLAIN { users [ { user: a, password: b } ] }
      A {
        limits { max_conn: 5, max_subscriptions: 6, max_pay: 7, max_leafs: 8 }
        jetstream { max_mem: 1k, max_file: 2k, max_streams: 3, max_consumers: 4, max_bytes_required: true
                    max_ack_pending: 5, mem_max_stream_bytes: 6, disk_max_stream_bytes: 7 }
        maps { "a.*": "b.$1" }
        exports [
          { stream: "s.*", accounts: [ PLAIN ], account_token_position: 2 }
          { service: t, response: stream, response_threshold: "3s", allow_trace: true }
          { service: u, latency: { subject: took, sampling: headers } }
        ]
      }
      B {
        imports [
          { stream: { account: A, subject: "s.B" }, prefix: p, allow_trace: true }
          { service: { account: A, subject: t }, to: local, share: true }
        ]
        msg_trace: { dest: "traces.B", sampling: "30%" }
      }
      C { trace_dest: traces }
    })");
  REQUIRE(read.ok());
  const Options& options = read.value();
  REQUIRE(options.account_options.size() == 4);
  const AccountOptions &global = options.account_options[0], &a = options.account_options[1],
                       &b = options.account_options[2];
  CHECK(global == AccountOptions{.name = "$G", .mappings = {{"top", {{"new.top", 30, {}}}}}});
  CHECK(a.limits == AccountLimits{5, 6, 7, 8});
  CHECK(a.jetstream == AccountJetStream{true, 1000, 2000, 3, 4, 5, 6, 7, true});
  CHECK(a.mappings == std::vector<SubjectMapping>{{"a.*", {{"b.$1", 100, {}}}}});
  CHECK(a.stream_exports == std::vector<StreamExport>{{"s.*", {"PLAIN"}, 2, false}});
  CHECK(a.service_exports == std::vector<ServiceExport>{{.subject = "t",
                                                         .response = ServiceResponse::many,
                                                         .response_threshold_ns = 3 * kNsPerSecond,
                                                         .allow_trace = true},
                                                        {.subject = "u", .latency = {"took", 0}}});
  CHECK(b.stream_imports == std::vector<StreamImport>{{"A", "s.B", "", "p", "", true}});
  CHECK(b.service_imports == std::vector<ServiceImport>{{"A", "t", "local", true, ""}});
  CHECK(b.trace == TraceOptions{"traces.B", 30});
  CHECK(options.account_options[3] == AccountOptions{.name = "C", .trace = {"traces", 100}});
}

TEST_CASE("what is wrong with an account is said with its place") {
  CHECK(fault_of("accounts { A { exports [ { service: s } ] }\n B { exports [ { service: s } ]\n"
                 "imports [ { service { account: A, subject: s } } ] }\n"
                 "C { imports [ { service { account: A, subject: t } } ] } }") ==
        "config:4:17: service import \"t\": service import not authorized");
  CHECK(fault_of("accounts { A { exports [ { service: s } ]\n"
                 "imports [ { service { account: B, subject: s } } ] }\n"
                 "B { exports [ { service: s } ]\n"
                 "imports [ { service { account: A, subject: s } } ] } }") ==
        "config:4:13: service import \"s\": import forms a cycle");
  CHECK(fault_of("mappings {\n \"a.*\": \"b.$2\" }") ==
        "config:2:2: mapping of \"a.*\": invalid mapping destination: wildcard index out of range "
        "in $2: [2]");
  CHECK(fault_of("accounts { A { exports [\n { stream: s, response: stream } ] } }") ==
        "config:2:15: only services have responses and latency");
  CHECK(fault_of("accounts { A { limits { max_cons: 1 } } }")
            .starts_with("config:1:25: unknown field \"max_cons\""));
  CHECK(fault_of("accounts { A { nkey: AB } }") ==
        "config:1:16: \"AB\" is not a public account key");
  CHECK(fault_of(
            "accounts { A { nkey: ADWUSKGGFDI4FRXK5EBTRECZSVQSSWJHHJOGH6JWG3AUMFFMQ435D6HD } }") ==
        "");
  CHECK(fault_of("accounts { A { trace_dest: \"a.*\" } }") ==
        "config:1:16: trace destination \"a.*\" is not valid");
  CHECK(fault_of("accounts { A { msg_trace: { dest: a, sampling: 0 } } }") ==
        "config:1:38: bad sampling percentage, should be 1-100");
  CHECK(fault_of("accounts { A { exports [ { stream: s, allow_trace: true } ] } }") ==
        "config:1:39: allow_trace belongs to the export of a service, or the import of a stream");
}

}  // namespace config_accounts_test
