#include "server/parts/monitor/live_page.h"

#include "server/parts/monitor/live_page_data.h"

namespace pipit {

std::string_view live_page() {
  return {reinterpret_cast<const char*>(kLivePage), sizeof kLivePage};
}

// The Content Security Policy blocks scripts in user-chosen names, and framing by other sites.
std::string_view live_page_headers() {
  return "Content-Encoding: gzip\r\nVary: Accept-Encoding\r\nCache-Control: no-cache\r\n"
         "Content-Security-Policy: default-src 'none'; script-src '" PIPIT_PAGE_SCRIPT
         "'; style-src 'unsafe-inline'; "
         "img-src data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors "
         "'none'\r\n"
         "X-Content-Type-Options: nosniff\r\nReferrer-Policy: no-referrer\r\n";
}

}  // namespace pipit
