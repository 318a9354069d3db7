// Proves that DiskVfs keeps the promises of Vfs where Windows differs from POSIX.
#include <windows.h>

#include <cerrno>
#include <filesystem>
#include <string>
#include <thread>
#include <vector>

#include <doctest/doctest.h>

#include "jetstream/store/disk/disk_vfs.h"
#include "tests/windows/held_file.h"

namespace pipit::js::store::windows_vfs_test {
namespace {

namespace fs = std::filesystem;
using Names = std::vector<std::string>;

struct Folder {
  Folder() : vfs(DiskVfs::open_directory(path.string()).value()) {}
  ~Folder() {
    vfs.reset();
    std::error_code ignored;
    fs::remove_all(path, ignored);
  }

  std::shared_ptr<File> put(std::string_view name, std::string_view text) const {
    auto file = vfs->open(name, Vfs::Mode::create).value();
    REQUIRE(write_all(*file, std::as_bytes(std::span(text)), 0).ok());
    return file;
  }
  static std::string text_of(File& file) {
    std::string text(100, '\0');
    text.resize(read_all(file, std::as_writable_bytes(std::span(text)), 0).value());
    return text;
  }
  std::string text_of(std::string_view name) const {
    return text_of(*vfs->open(name, Vfs::Mode::existing).value());
  }
  HANDLE hold(const char* name) const { return test::hold_file(path / name); }
  std::jthread hold_briefly(const char* name) const { return test::hold_file_briefly(path / name); }

  const fs::path path =
      fs::temp_directory_path() / (L"pipit ä 鳥 " + std::to_wstring(system_random()));
  std::unique_ptr<DiskVfs> vfs;
};

TEST_CASE_FIXTURE(Folder, "files are written, read and resized, also beyond 4 GiB") {
  CHECK(vfs->open("one", Vfs::Mode::existing).error().sys_errno == ENOENT);
  CHECK(vfs->remove("one").error().sys_errno == ENOENT);
  CHECK(vfs->rename("one", "two").error().sys_errno == ENOENT);
  const auto file = put("one", "a\nb\r\n\x1a");
  CHECK(fs::exists(path / "one"));
  CHECK(text_of("one") == "a\nb\r\n\x1a");
  constexpr uint64_t kFar = uint64_t{1} << 32;
  std::byte pair[2] = {std::byte{7}};
  REQUIRE(write_all(*file, std::span(pair).first(1), kFar).ok());
  CHECK(read_all(*file, pair, kFar - 1).value() == 2);
  CHECK(pair[1] == std::byte{7});
  CHECK(file->read(pair, kFar + 10).value() == 0);
  REQUIRE(file->allocate(10).ok());
  CHECK(file->size().value() == kFar + 1);
  REQUIRE(file->truncate(1).ok());
  REQUIRE(file->allocate(3).ok());
  CHECK(text_of(*file) == std::string("a\0\0", 3));
  CHECK(file->sync().ok());
  CHECK(vfs->sync_names().ok());
  CHECK(vfs->free_bytes().value() > 0);
}

TEST_CASE_FIXTURE(Folder, "open files are replaced and removed, and stay readable") {
  auto old = put("one", "old"), fresh = put("two", "fresh");
  REQUIRE(vfs->rename("two", "one").ok());
  CHECK(text_of("one") == "fresh");
  REQUIRE(vfs->remove("one").ok());
  CHECK(vfs->open("one", Vfs::Mode::existing).error().sys_errno == ENOENT);
  put("one", "3");
  CHECK(text_of("one") == "3");
  CHECK(text_of(*old) == "old");
  CHECK(text_of(*fresh) == "fresh");
  old.reset();
  fresh.reset();
  CHECK(vfs->list().value() == Names{"one"});
}

TEST_CASE_FIXTURE(Folder, "calls wait for a program that holds a file for a moment") {
  put("one", "old");
  put("two", "fresh");
  for (const char* held : {"one", "two"}) {
    const std::jthread scanner = hold_briefly(held);
    REQUIRE(vfs->rename("two", "one").ok());
    CHECK(text_of("one") == "fresh");
    put("two", "fresh");
  }
  {
    const std::jthread scanner = hold_briefly("one");
    CHECK(vfs->open("one", Vfs::Mode::existing).ok());
  }
  const std::jthread scanner = hold_briefly("one");
  CHECK(vfs->remove("one").ok());
  CHECK(vfs->list().value() == Names{"two"});
}

TEST_CASE_FIXTURE(Folder, "a file that stays held gives an error, and nothing changes") {
  put("one", "old");
  put("two", "fresh");
  const HANDLE held = hold("one");
  CHECK(vfs->rename("two", "one").error().text ==
        "rename two: another program, such as a virus scanner, holds the file");
  CloseHandle(held);
  CHECK(text_of("one") == "old");
  CHECK(text_of("two") == "fresh");
}

TEST_CASE_FIXTURE(Folder, "a folder has one user, however its path is spelled") {
  std::string other = path.generic_string() + "/sub/../";
  other.replace(other.rfind("pipit "), 5, "PIPIT");
  const auto second = DiskVfs::open_directory(other);
  REQUIRE_FALSE(second.ok());
  CHECK(second.error().sys_errno == EWOULDBLOCK);
  CHECK(DiskVfs::open_unlocked(other).ok());
  vfs.reset();
  CHECK(DiskVfs::open_directory(other).ok());
}

TEST_CASE_FIXTURE(Folder, "a path may have more than 260 characters") {
  const std::string part(150, 'x');
  auto deep = DiskVfs::open_directory(path.string() + '/' + part + '\\' + part);
  REQUIRE(deep.ok());
  vfs = std::move(deep).value();
  put("one", "deep");
  REQUIRE(vfs->rename("one", "two").ok());
  CHECK(text_of("two") == "deep");
  CHECK(vfs->check_place(Names{"two"}).ok());
  CHECK(vfs->remove("two").ok());
  CHECK(vfs->check_place(Names{"two"}).error().text ==
        "two was removed from the folder of the store");
}

TEST_CASE_FIXTURE(Folder, "a folder that cannot be made is refused with the cause") {
  for (const char* name : {"/a?b", "/a\tb", "/\xff"})
    CHECK(
        make_directories(path.string() + name).error().text.ends_with("does not allow this name"));
  put("file", "");
  CHECK(make_directories(path.string() + "/file").error().sys_errno == ENOTDIR);
  CHECK(make_directories(path.root_path().string()).ok());
}

}  // namespace
}  // namespace pipit::js::store::windows_vfs_test
