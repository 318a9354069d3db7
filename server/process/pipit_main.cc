#include "server/process/run.h"

int main(int argc, char** argv) { return pipit::run_program(argc, argv); }
