#include "server/client/object_store/content.h"

#include <span>
#include <utility>

#include "server/client/object_store/store_format.h"
#include "transport/platform/chunked_file.h"

namespace pipit {
namespace {

Error content_released() { return {Errc::timeout, 0, "", "the call has stopped waiting"}; }

std::shared_ptr<Content> file_content(std::string_view path) {
  auto content = std::make_shared<Content>();
  content->is_file = true;
  if (path.empty() || path.find('\0') != std::string_view::npos)
    content->fault = "a path cannot be empty or contain a zero byte";
  return content;
}

}  // namespace

Error damaged_object(std::string_view why) {
  return {Errc::io, 0, "", std::string("the object is damaged: ").append(why)};
}

std::shared_ptr<Content> Content::from_source(ObjectStore::Source source) {
  auto content = std::make_shared<Content>();
  if (!source) content->fault = "the source is null";
  content->source = std::move(source);
  return content;
}

std::shared_ptr<Content> Content::from_text(std::string_view text,
                                            std::shared_ptr<const std::string> owner) {
  auto content = from_source([text, owner = std::move(owner)](std::span<char> room) mutable {
    const size_t count = text.copy(room.data(), room.size());
    text.remove_prefix(count);
    return Result<size_t>(count);
  });
  content->size = text.size();
  return content;
}

std::shared_ptr<Content> Content::from_file(std::string_view path) {
  auto content = file_content(path);
  content->source = [file = std::make_shared<net::FileReader>(std::string(path)),
                     self = content.get()](std::span<char> room) {
    auto count = file->read(room);
    self->size = file->size();
    return count;
  };
  return content;
}

std::shared_ptr<Content> Content::to_sink(ObjectStore::Sink sink) {
  auto content = std::make_shared<Content>();
  if (!sink) content->fault = "the sink is null";
  content->sink = std::move(sink);
  return content;
}

std::shared_ptr<Content> Content::to_text(std::shared_ptr<std::string> text) {
  auto content = to_sink([text = std::move(text)](std::string_view piece) {
    text->append(piece);
    return Result<void>();
  });
  content->max_size = ObjectStore::kMaxStringSize;
  return content;
}

std::shared_ptr<Content> Content::to_file(std::string_view path) {
  auto content = file_content(path);
  const auto file = std::make_shared<net::FileReplacer>(std::string(path));
  content->sink = [file](std::string_view piece) { return file->write(piece); };
  content->on_complete = [file] { return file->commit(); };
  return content;
}

Result<void> Content::read_chunk() {
  if (!source) return content_released();
  chunk.resize(chunk_size);
  size_t filled = 0;
  while (filled < chunk.size() && !at_end) {
    const std::span<char> room = std::span(chunk).subspan(filled);
    auto count = source(room);
    if (!count.ok()) return count.take_error();
    if (count.value() > room.size())
      return Error{Errc::invalid_argument, 0, "", "the source returned more bytes than fit"};
    filled += count.value();
    at_end = count.value() == 0;
  }
  chunk.resize(filled);
  bytes += filled;
  hash.add(chunk);
  if (at_end) digest = finish_digest();
  return report(on_progress);
}

Result<void> Content::write_chunk() {
  if (!sink) return content_released();
  bytes += chunk.size();
  hash.add(chunk);
  if (bytes > size || (at_end && bytes != size))
    return damaged_object("the size of its chunks does not match its metadata");
  // Some clients give an empty object no digest.
  if (at_end && (size > 0 || !digest.empty()) && !is_same_digest(digest, finish_digest()))
    return damaged_object("its SHA-256 digest does not match its metadata");
  if (!chunk.empty()) PIPIT_TRY(sink(chunk));
  return report(on_progress);
}

Result<void> Content::complete() {
  Result<void> result = on_complete ? on_complete() : Result<void>();
  (void)release();
  return result;
}

Result<void> Content::release() {
  source = nullptr;
  sink = nullptr;
  on_complete = nullptr;
  on_progress = nullptr;
  return {};
}

Result<void> Content::report(const OnProgress& callback) const {
  if (!callback || chunk.empty() || callback(bytes, size)) return {};
  return Error{
      .code = Errc::closed, .text = "the program has cancelled the transfer", .cancelled = true};
}

std::string Content::finish_digest() {
  const auto sum = hash.finish();
  return write_digest(std::string(sum.begin(), sum.end()));
}

}  // namespace pipit
