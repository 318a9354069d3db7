// Where the system keeps its certificate authorities and time zones. Any thread; the calls may wait for the disk.
#pragma once
#include <optional>
#include <string>
#include <vector>

namespace pipit::net {

// The file of the authorities that the system trusts, as Go finds it. Empty: there is none, as on Windows.
std::string authorities_file();
// The authorities that Windows trusts for servers, in DER. Other systems have a file.
std::vector<std::string> stored_authorities();

// The folder of the files of time zones. Windows has none, unless the variable ZONEINFO names one; then it is empty.
std::string time_zone_folder();
// The variable TZ. If it is not set, Windows gives the rules of its own zone in that form, and other systems nothing.
std::optional<std::string> local_time_zone_setting();

}  // namespace pipit::net
