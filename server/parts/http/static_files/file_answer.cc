#include "server/parts/http/static_files/file_answer.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

#include "protocol/ascii.h"
#include "server/parts/http/http_text.h"
#include "transport/http/head.h"
#include "transport/http/response_writer.h"
#include "transport/platform/file.h"

namespace pipit::static_files {
namespace {

constexpr std::string_view kUnknownMediaType = "application/octet-stream";

std::string_view media_type_of(std::string_view name) {
  // Each line has a type, and after a '|' its extensions.
  static constexpr auto kTypes = std::to_array<std::string_view>({
      "text/html; charset=utf-8|.html.htm.",
      "text/javascript; charset=utf-8|.js.mjs.",
      "text/css; charset=utf-8|.css.",
      "text/plain; charset=utf-8|.txt.md.",
      "text/csv; charset=utf-8|.csv.",
      "text/vtt; charset=utf-8|.vtt.",
      "application/json|.json.map.",
      "application/manifest+json|.webmanifest.",
      "application/xml|.xml.",
      "application/xhtml+xml|.xhtml.",
      "application/rss+xml|.rss.",
      "application/atom+xml|.atom.",
      "application/wasm|.wasm.",
      "application/pdf|.pdf.",
      "application/zip|.zip.",
      "application/gzip|.gz.",
      "image/svg+xml|.svg.",
      "image/png|.png.",
      "image/jpeg|.jpg.jpeg.",
      "image/gif|.gif.",
      "image/webp|.webp.",
      "image/avif|.avif.",
      "image/x-icon|.ico.",
      "font/woff2|.woff2.",
      "font/woff|.woff.",
      "font/ttf|.ttf.",
      "font/otf|.otf.",
      "audio/mpeg|.mp3.",
      "audio/ogg|.ogg.opus.",
      "audio/wav|.wav.",
      "audio/mp4|.m4a.",
      "video/mp4|.mp4.",
      "video/webm|.webm.",
  });
  if (const size_t dot = name.rfind('.'); dot != std::string_view::npos) {
    const std::string extension = net::lowered(name.substr(dot)) + '.';
    for (const std::string_view line : kTypes)
      if (const size_t bar = line.find('|'); line.find(extension, bar) != std::string_view::npos)
        return line.substr(0, bar);
  }
  return kUnknownMediaType;
}

// Browsers send Sec-Fetch-Mode only to https:// and localhost, and a service worker that forwards a navigation changes it.
bool is_navigation(const net::HttpHead& head) {
  return net::lowered(head.field("Accept").value_or("")).find("text/html") != std::string::npos;
}

bool accepts_gzip(const net::HttpHead& head) {
  const std::string list = net::lowered(head.field("Accept-Encoding").value_or(""));
  const size_t found = list.find("gzip");
  if (found == std::string::npos) return false;
  const std::string_view item = std::string_view(list).substr(found, list.find(',', found) - found);
  const size_t weight = item.find("q=");
  return weight == std::string_view::npos ||
         item.find_first_of("123456789", weight) != std::string_view::npos;
}

std::optional<uint64_t> whole_number(std::string_view text) {
  uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
  return number;
}

struct ByteRange {
  uint64_t begin, end;  // it is empty if the file has none of these bytes
};

// Returns nullopt if `header` is malformed or has several ranges, so the whole file is sent (RFC 9110, 14.2).
std::optional<ByteRange> range_in(std::string_view header, uint64_t size) {
  constexpr std::string_view kUnit = "bytes=";
  const size_t dash = header.find('-');
  if (!header.starts_with(kUnit) || dash == std::string_view::npos) return std::nullopt;
  const std::string_view from = header.substr(kUnit.size(), dash - kUnit.size());
  const std::string_view to = header.substr(dash + 1);
  const std::optional<uint64_t> first = whole_number(from), last = whole_number(to);
  if (from.empty() && last) return ByteRange{size - std::min(size, *last), size};
  if (!first || (!to.empty() && (!last || *last < *first))) return std::nullopt;
  return ByteRange{std::min(*first, size), last && *last < size ? *last + 1 : size};
}

std::string with_single_slashes(std::string_view path) {
  std::string single;
  for (const char c : path)
    if (c != '/' || !single.ends_with('/')) single += c;
  return single;
}

// Whether the value of If-Match allows a file with this ETag. A weak tag matches none (RFC 9110, 13.1.1).
bool is_matched(std::string_view list, std::string_view tag) {
  if (list.empty() || list == "*") return true;
  for (size_t at = list.find(tag); at != std::string_view::npos; at = list.find(tag, at + 1))
    if (!list.substr(0, at).ends_with("W/")) return true;
  return false;
}

bool is_older(const net::FileStatus& a, const net::FileStatus& b) {
  return a.modified_s < b.modified_s;
}

}  // namespace

FileAnswer::FileAnswer(std::string folder, std::vector<std::string> hidden, bool has_router,
                       const net::HttpHead& head, std::string extra, bool close)
    : folder_(std::move(folder)),
      path_(with_single_slashes(head.path())),
      query_(head.query()),
      range_(head.field("Range").value_or("")),
      if_range_(head.field("If-Range").value_or("")),
      if_match_(head.field("If-Match").value_or("")),
      if_none_match_(head.field("If-None-Match").value_or("")),
      extra_(std::move(extra)),
      hidden_(std::move(hidden)),
      has_router_(has_router),
      is_navigation_(is_navigation(head)),
      head_only_(head.method == "HEAD"),
      accepts_gzip_(accepts_gzip(head)),
      close_(close) {}

std::optional<std::string> FileAnswer::next(ContentHashes& hashes) {
  std::string bytes = std::exchange(begun_, true) ? std::string() : begin();
  if (complete()) return bytes;
  const net::PublicFile file(folder_, name_);
  if (file.status() != status_) return std::nullopt;
  if (hashing_) {
    if (!hashes.advance(file, *hashing_)) return std::nullopt;
    if (hashing_->bytes < status_.size) return bytes;
    bytes = head_for(hashing_->hash);
    hashing_.reset();
  }
  const auto size = static_cast<size_t>(std::min<uint64_t>(left_, kPieceBytes));
  if (!file.read(offset_, size, bytes)) return std::nullopt;
  offset_ += size;
  left_ -= size;
  return bytes;
}

std::string FileAnswer::begin() {
  using Found = net::PublicFile::Kind;
  const std::optional<std::string> name = proto::url_decoded(path_);
  if (!name) return refusal(400, "the path has a '%' without two hexadecimal digits");
  const std::vector<std::string> hidden = std::move(hidden_);
  // Browsers and Windows read a backslash as a slash.
  if (!name->starts_with('/') ||
      name->find_first_of(std::string_view("\0\\", 2)) != std::string::npos ||
      name->find("/.", (*name + '/').starts_with("/.well-known/") ? 1 : 0) != std::string::npos ||
      name->find("//") != std::string::npos)
    return refusal(404, "there is no such file");
  name_ = name->ends_with('/') ? *name + "index.html" : *name;
  const net::PublicFile file(folder_, name_, hidden);
  // The Location is relative, so it keeps a path prefix that a proxy has removed.
  if (file.kind() == Found::folder && name_ == *name)
    return refusal(301, "the URL of a folder must end with '/'",
                   "Location: ./" + path_.substr(path_.rfind('/') + 1) +
                       (query_.empty() ? "/" : "/?") + query_ + "\r\n");
  if (file.kind() == Found::missing && has_router_ && is_route(hidden)) {
    extra_ += "Vary: Accept\r\n";
    if (is_navigation_) {
      name_ = "/index.html";
      return select(net::PublicFile(folder_, name_, hidden), hidden);
    }
  }
  return select(file, hidden);
}

// A route may contain dots, as in /users/ann@example.org, so only a known file type marks an asset.
bool FileAnswer::is_route(const std::vector<std::string>& hidden) const {
  const std::string_view type = media_type_of(name_);
  if (name_.starts_with("/.") || (type != kUnknownMediaType && !type.starts_with("text/html")))
    return false;
  // The first part that is no public folder decides, so the status reveals nothing about the contents of a hidden folder.
  size_t end = name_.find('/', 1);
  while (end != std::string::npos &&
         net::PublicFile(folder_, name_.substr(0, end), hidden).kind() ==
             net::PublicFile::Kind::folder)
    end = name_.find('/', end + 1);
  return !net::file_status(folder_ + name_.substr(0, end));
}

std::string FileAnswer::select(const net::PublicFile& file,
                               const std::vector<std::string>& hidden) {
  using Found = net::PublicFile::Kind;
  if (file.kind() == Found::unreadable) return refusal(500, "the server cannot read this file");
  if (file.kind() != Found::file) return refusal(404, "there is no such file");
  type_ = media_type_of(name_);
  status_ = file.status();
  if (accepts_gzip_) {
    // A .gz file that is older than the original is stale.
    const net::PublicFile packed(folder_, name_ + ".gz", hidden);
    is_gzip_ = packed.kind() == Found::file && !is_older(packed.status(), status_);
    if (is_gzip_) {
      name_ += ".gz";
      status_ = packed.status();
    }
  }
  hashing_ = ContentHashes::begin(status_, net::file_change_time_ns(folder_ + name_));
  return {};
}

std::string FileAnswer::head_for(uint64_t hash) {
  const std::string size = std::to_string(status_.size);
  const std::string tag = '"' + size + '-' + std::to_string(hash) + (is_gzip_ ? "-gzip\"" : "\"");
  std::string headers =
      extra_ + "ETag: " + tag + "\r\nCache-Control: no-cache\r\nVary: Accept-Encoding\r\n";
  if (!is_matched(if_match_, tag)) return refusal(412, "the file's ETag does not match If-Match");
  if (if_none_match_ == "*" || if_none_match_.find(tag) != std::string::npos)
    return web::text_answer(304, "", headers, close_);
  std::optional<ByteRange> range;
  if (if_range_.empty() || if_range_ == tag) range = range_in(range_, status_.size);
  if (range && range->begin == range->end)
    return refusal(416, "the requested range is outside the file",
                   "Content-Range: bytes */" + size + "\r\n");
  if (range)
    headers += "Content-Range: bytes " + std::to_string(range->begin) + '-' +
               std::to_string(range->end - 1) + '/' + size + "\r\n";
  if (is_gzip_) headers += "Content-Encoding: gzip\r\n";
  const ByteRange sent = range.value_or(ByteRange{0, status_.size});
  offset_ = sent.begin;
  left_ = head_only_ ? 0 : sent.end - sent.begin;
  return web::answer_head(range ? 206 : 200, headers + "Accept-Ranges: bytes\r\n", close_, type_,
                          sent.end - sent.begin);
}

std::string FileAnswer::refusal(int status, const char* text, const std::string& headers) const {
  const std::string answer = web::text_answer(status, text, extra_ + headers, close_);
  return head_only_ ? std::string(web::without_body(answer)) : answer;
}

}  // namespace pipit::static_files
