#include "server/parts/tokens/jwt/resolver.h"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <string_view>
#include <system_error>
#include <utility>

#include "protocol/to_size.h"
#include "server/accounts/tokens/jwt.h"
#include "server/crypto/nkey.h"
#include "server/files/file_path.h"
#include "server/files/read_file.h"
#include "server/parts/tokens/jwt/url_resolver.h"
#include "transport/platform/file.h"

namespace pipit::jwt {
namespace {

namespace fs = std::filesystem;

Error no_account() { return {Errc::not_found, 0, "jwt::Resolver", "there is no such account"}; }

class MemoryResolver final : public Resolver {
 public:
  Result<std::string> fetch(const std::string& account) override {
    const auto found = tokens_.find(account);
    if (found == tokens_.end()) return no_account();
    return found->second;
  }
  Result<void> store(const std::string& account, const std::string& token) override {
    tokens_[account] = token;
    return {};
  }
  Result<void> remove(const std::string& account) override {
    tokens_.erase(account);
    return {};
  }
  std::vector<std::string> list() const override {
    std::vector<std::string> names;
    names.reserve(tokens_.size());
    for (const auto& [name, token] : tokens_) names.push_back(name);
    return names;
  }

 private:
  std::map<std::string, std::string> tokens_;
};

// In a `cache` resolver, a file's modification time records its last use.
class DirectoryResolver final : public Resolver {
 public:
  explicit DirectoryResolver(const ResolverOptions& options) : options_(options) {
    if (options_.type != ResolverOptions::Type::cache) return;
    options_.hard_delete = true;
    if (options_.limit == 0) options_.limit = 1000;
    if (options_.ttl_ns == 0) options_.ttl_ns = 3600 * int64_t{1'000'000'000};
  }

  Result<std::string> fetch(const std::string& account) override {
    const fs::path path = path_of(account);
    std::error_code fault;
    if (options_.type == ResolverOptions::Type::cache) {
      const auto used = fs::last_write_time(path, fault);
      const auto now = fs::file_time_type::clock::now();
      if (!fault && now - used > std::chrono::nanoseconds(options_.ttl_ns))
        fs::remove(path, fault);
      else if (!fault)
        fs::last_write_time(path, now, fault);
    }
    Result<std::string> token = read_file(path.string(), kMaxTokenSize);
    if (!token && token.error().sys_errno == ENOENT) return no_account();
    return token;
  }

  // A crash leaves the old file or the new one.
  Result<void> store(const std::string& account, const std::string& token) override {
    PIPIT_TRY(make_room(account));
    const auto written =
        net::replace_file(fs::path(path_of(account)).string(), token, 0600, net::Sync::yes);
    if (written) return {};
    return Error{Errc::io, written.error().sys_errno, written.error().where,
                 "the JWT of an account cannot be written"};
  }

  Result<void> remove(const std::string& account) override {
    const int result = net::remove_file(path_of(account).string());
    if (result == 0 || result == -ENOENT) return {};
    return Error{Errc::io, -result, "remove", "the JWT of an account cannot be deleted"};
  }

  std::vector<std::string> list() const override { return accounts_with(kJwtSuffix); }

  Result<void> store_tombstone(const std::string& account, const std::string& request) override {
    if (options_.hard_delete) return {};
    const auto written = net::replace_file(path_of(account, kTombstoneSuffix).string(), request,
                                           0600, net::Sync::yes);
    if (written) return {};
    return Error{Errc::io, written.error().sys_errno, written.error().where,
                 "the account is deleted, but its tombstone cannot be written; repeat the request"};
  }

  std::string tombstone(const std::string& account) const override {
    return read_file(path_of(account, kTombstoneSuffix).string(), kMaxTokenSize)
        .value_or(std::string());
  }

  std::vector<std::string> list_tombstones() const override {
    return accounts_with(kTombstoneSuffix);
  }

 private:
  static constexpr const char *kJwtSuffix = ".jwt", *kTombstoneSuffix = ".jwt.deleted";

  std::vector<std::string> accounts_with(std::string_view suffix) const {
    std::vector<std::string> names;
    std::error_code fault;
    for (fs::directory_iterator at(system_path(options_.dir), fault), end; !fault && at != end;
         at.increment(fault)) {
      std::string name = at->path().filename().string();
      if (!name.ends_with(suffix)) continue;
      name.resize(name.size() - suffix.size());
      if (nkey::is_public(name, nkey::Kind::account)) names.push_back(std::move(name));
    }
    std::ranges::sort(names);
    return names;
  }

  fs::path path_of(const std::string& account, const char* suffix = kJwtSuffix) const {
    PIPIT_ASSERT(nkey::is_public(account, nkey::Kind::account));
    return system_path(options_.dir) / (account + suffix);
  }

  Result<void> make_room(const std::string& account) {
    std::error_code fault;
    if (options_.limit == 0 || fs::exists(path_of(account), fault)) return {};
    const std::vector<std::string> names = list();
    if (names.size() < to_size(options_.limit)) return {};
    if (options_.type != ResolverOptions::Type::cache)
      return Error{Errc::exhausted, 0, "jwt::Resolver", "jwt store is full"};
    const auto age = [&](const std::string& name) {
      return fs::last_write_time(path_of(name), fault);
    };
    fs::remove(path_of(*std::ranges::min_element(names, {}, age)), fault);
    return {};
  }

  ResolverOptions options_;
};

}  // namespace

Result<std::unique_ptr<Resolver>> make_resolver(const ResolverOptions& options) {
  if (options.type == ResolverOptions::Type::url)
    return std::unique_ptr<Resolver>(std::make_unique<UrlResolver>(options));
  if (!has_directory(options)) return std::unique_ptr<Resolver>(std::make_unique<MemoryResolver>());
  std::error_code fault;
  if (fs::create_directories(system_path(options.dir), fault)) {
    std::error_code ignored;  // some file systems have no permissions
    fs::permissions(system_path(options.dir), fs::perms::owner_all, ignored);
  }
  const auto usable = net::check_folder_access(options.dir);
  if (fault || !usable)
    return Error{Errc::io, fault ? fault.value() : usable.error().sys_errno, "jwt::make_resolver",
                 "the directory of the resolver cannot be used: " + options.dir};
  return std::unique_ptr<Resolver>(std::make_unique<DirectoryResolver>(options));
}

}  // namespace pipit::jwt
