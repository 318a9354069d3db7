// The monitoring page at /. It is one gzip-compressed file, and contacts only its own server.
#pragma once
#include <string_view>

namespace pipit {

std::string_view live_page();
// The HTTP response headers for the page.
std::string_view live_page_headers();

}  // namespace pipit
