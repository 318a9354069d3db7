/* service_control NAME CODE: sends a control code to a service of Windows, and prints its state and exit status. The code 0
 * only prints. The sc.exe of wine can do neither. */
#include <stdio.h>
#include <stdlib.h>
#include <windows.h>

int main(int argc, char** argv) {
  if (argc != 3) return 2;
  SC_HANDLE service =
      OpenServiceA(OpenSCManagerA(NULL, NULL, SC_MANAGER_CONNECT), argv[1], SERVICE_ALL_ACCESS);
  const DWORD code = (DWORD)atoi(argv[2]);
  SERVICE_STATUS status;
  if (!(code == 0 ? QueryServiceStatus(service, &status)
                  : ControlService(service, code, &status))) {
    printf("error %lu\n", GetLastError());
    return 1;
  }
  printf("%lu %lu\n", status.dwCurrentState, status.dwServiceSpecificExitCode);
  return 0;
}
