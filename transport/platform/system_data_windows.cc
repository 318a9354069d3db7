// The paths of POSIX systems are not tried: on Windows any user may make a folder \etc.
#include <winsock2.h>
// After the types of Windows.
#include <wincrypt.h>

#include <algorithm>
#include <cstdlib>
#include <span>

#include "transport/platform/process.h"
#include "transport/platform/system_data.h"

namespace pipit::net {
namespace {

// By the certificate itself, and by the limits that Windows or an administrator has put on it.
bool may_sign_for_servers(const CERT_CONTEXT* certificate) {
  DWORD size = 0;
  if (!CertGetEnhancedKeyUsage(certificate, 0, nullptr, &size)) return false;
  std::vector<CERT_ENHKEY_USAGE> room(size / sizeof(CERT_ENHKEY_USAGE) + 1);
  SetLastError(0);
  if (!CertGetEnhancedKeyUsage(certificate, 0, room.data(), &size)) return false;
  const std::span uses(room[0].rgpszUsageIdentifier, room[0].cUsageIdentifier);
  if (uses.empty())
    return GetLastError() == static_cast<DWORD>(CRYPT_E_NOT_FOUND);  // all uses, or none
  return std::ranges::find(uses, std::string_view(szOID_PKIX_KP_SERVER_AUTH)) != uses.end();
}

// Of the user's store, which includes the machine's.
std::vector<std::string> certificates_in(const wchar_t* name,
                                         bool (*is_wanted)(const CERT_CONTEXT*)) {
  std::vector<std::string> found;
  HCERTSTORE store = CertOpenStore(CERT_STORE_PROV_SYSTEM_W, 0, 0,
                                   CERT_SYSTEM_STORE_CURRENT_USER | CERT_STORE_READONLY_FLAG, name);
  if (store == nullptr) return found;
  for (const CERT_CONTEXT* each = nullptr;
       (each = CertEnumCertificatesInStore(store, each)) != nullptr;)
    if (is_wanted(each))
      found.emplace_back(reinterpret_cast<const char*>(each->pbCertEncoded), each->cbCertEncoded);
  CertCloseStore(store, 0);
  return found;
}

// Minutes west of Greenwich, as TZ has them.
std::string offset_text(LONG minutes) {
  const LONG rest = std::abs(minutes) % 60;
  return (minutes < 0 ? "-" : "") + std::to_string(std::abs(minutes) / 60) +
         (rest < 10 ? ":0" : ":") + std::to_string(rest);
}

// Windows and TZ both name a change by its month, week (5 is the last) and day of the week.
std::string change_text(const SYSTEMTIME& when) {
  return ",M" + std::to_string(when.wMonth) + "." + std::to_string(when.wDay) + "." +
         std::to_string(when.wDayOfWeek) + "/" +
         offset_text(when.wHour * 60 + when.wMinute + (when.wSecond >= 30 ? 1 : 0));
}

}  // namespace

std::string authorities_file() { return {}; }

std::vector<std::string> stored_authorities() {
  std::vector<std::string> trusted = certificates_in(L"ROOT", &may_sign_for_servers);
  for (const std::string& refused :
       certificates_in(L"Disallowed", [](const CERT_CONTEXT*) { return true; }))
    std::erase(trusted, refused);
  return trusted;
}

std::string time_zone_folder() { return environment_variable("ZONEINFO").value_or(""); }

std::optional<std::string> local_time_zone_setting() {
  if (auto said = environment_variable("TZ")) return said;
  TIME_ZONE_INFORMATION zone{};
  if (GetTimeZoneInformation(&zone) == TIME_ZONE_ID_INVALID) return "";
  if (zone.StandardDate.wMonth == 0 || zone.StandardDate.wYear != 0)
    return "STD" + offset_text(zone.Bias);
  return "STD" + offset_text(zone.Bias + zone.StandardBias) + "DST" +
         offset_text(zone.Bias + zone.DaylightBias) + change_text(zone.DaylightDate) +
         change_text(zone.StandardDate);
}

}  // namespace pipit::net
