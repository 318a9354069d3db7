// Where the system keeps its certificate authorities and time zones. Any thread; the calls may wait for the disk.
#pragma once
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::net {

// The file of the authorities that the system trusts, as Go finds it. Empty: there is none, as on Windows.
std::string authorities_file();
// The paths of all entries in the folders of authorities, as Go finds them: those in SSL_CERT_DIR, or else the system's.
// Windows has none.
std::vector<std::string> files_in_authority_folders();
// Windows checks chains itself, because it downloads most authorities only when it first needs them.
bool system_checks_chains();
// `chain`: the certificates that a server has shown, in DER, its own first. Its name is not checked. The call may wait for the
// network. Always false without system_checks_chains().
bool system_trusts_server(std::span<const std::string_view> chain);

// The folder of the files of time zones. Windows has none, unless the variable ZONEINFO names one; then it is empty.
std::string time_zone_folder();
// The variable TZ. If it is not set, Windows gives the rules of its own zone in that form, and other systems nothing.
std::optional<std::string> local_time_zone_setting();

}  // namespace pipit::net
