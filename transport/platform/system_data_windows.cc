// The paths of POSIX systems are not tried: on Windows any user may make a folder \etc.
#include <winsock2.h>
// After the types of Windows.
#include <wincrypt.h>

#include <cstdlib>
#include <span>

#include "transport/platform/process.h"
#include "transport/platform/system_data.h"

namespace pipit::net {
namespace {

// Returns null if `der` is not a certificate. The caller frees the result.
const CERT_CONTEXT* add_certificate(HCERTSTORE store, std::string_view der) {
  const CERT_CONTEXT* added = nullptr;
  CertAddEncodedCertificateToStore(store, X509_ASN_ENCODING,
                                   reinterpret_cast<const BYTE*>(der.data()),
                                   static_cast<DWORD>(der.size()), CERT_STORE_ADD_ALWAYS, &added);
  return added;
}

// `others`: certificates that may lead from `own` to an authority.
bool has_trusted_chain(const CERT_CONTEXT* own, HCERTSTORE others) {
  char server_use[] = szOID_PKIX_KP_SERVER_AUTH;
  char* uses[] = {server_use};
  CERT_CHAIN_PARA wanted{};
  wanted.cbSize = sizeof wanted;
  wanted.RequestedUsage = {USAGE_MATCH_TYPE_AND, {1, uses}};
  const CERT_CHAIN_CONTEXT* chain = nullptr;
  if (!CertGetCertificateChain(nullptr, own, nullptr, others, &wanted, 0, nullptr, &chain))
    return false;
  CERT_CHAIN_POLICY_PARA policy{};
  policy.cbSize = sizeof policy;
  CERT_CHAIN_POLICY_STATUS verdict{};
  verdict.cbSize = sizeof verdict;
  const bool is_trusted =
      chain->TrustStatus.dwErrorStatus == CERT_TRUST_NO_ERROR &&
      CertVerifyCertificateChainPolicy(CERT_CHAIN_POLICY_SSL, chain, &policy, &verdict) &&
      verdict.dwError == 0;
  CertFreeCertificateChain(chain);
  return is_trusted;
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
std::vector<std::string> files_in_authority_folders() { return {}; }

bool system_checks_chains() { return true; }

bool system_trusts_server(std::span<const std::string_view> chain) {
  if (chain.empty()) return false;
  HCERTSTORE shown = CertOpenStore(CERT_STORE_PROV_MEMORY, 0, 0, 0, nullptr);
  if (shown == nullptr) return false;
  const CERT_CONTEXT* const own = add_certificate(shown, chain.front());
  for (const std::string_view der : chain.subspan(1))
    CertFreeCertificateContext(add_certificate(shown, der));
  const bool is_trusted = own != nullptr && has_trusted_chain(own, shown);
  CertFreeCertificateContext(own);
  CertCloseStore(shown, 0);
  return is_trusted;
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
