// The one main() of the doctest executables.
#define DOCTEST_CONFIG_IMPLEMENT
#include <doctest/doctest.h>

#include <cstdio>

namespace {

bool selection_is_empty = false;

// doctest reports success if its filters match no test case.
struct SelectionCheck : doctest::IReporter {
  explicit SelectionCheck(const doctest::ContextOptions&) {}
  void test_run_end(const doctest::TestRunStats& stats) override {
    selection_is_empty = stats.numTestCasesPassingFilters == 0;
  }
  void report_query(const doctest::QueryData&) override {}
  void test_run_start() override {}
  void test_case_start(const doctest::TestCaseData&) override {}
  void test_case_reenter(const doctest::TestCaseData&) override {}
  void test_case_end(const doctest::CurrentTestCaseStats&) override {}
  void test_case_exception(const doctest::TestCaseException&) override {}
  void subcase_start(const doctest::SubcaseSignature&) override {}
  void subcase_end() override {}
  void log_assert(const doctest::AssertData&) override {}
  void log_message(const doctest::MessageData&) override {}
  void test_case_skipped(const doctest::TestCaseData&) override {}
};

}  // namespace

int main(int argc, char** argv) {
  doctest::registerReporter<SelectionCheck>("selection", 0, false);
  const int status = doctest::Context(argc, argv).run();
  if (!selection_is_empty) return status;
  std::fputs("The arguments select no test case.\n", stderr);
  return 1;
}
