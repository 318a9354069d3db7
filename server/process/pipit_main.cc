#include "server/process/platform/service_notify.h"
#include "server/process/run.h"

int main(int argc, char** argv) {
  return pipit::run_for_service_manager([=] { return pipit::run_program(argc, argv); });
}
