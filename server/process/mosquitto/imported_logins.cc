#include "server/process/mosquitto/imported_logins.h"

#include <algorithm>
#include <cstddef>
#include <map>
#include <set>
#include <string_view>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "server/accounts/password_hash.h"
#include "server/accounts/way_in.h"
#include "server/process/mosquitto/acl_file.h"

namespace pipit::mosquitto {
namespace {

// Returns why Pipit cannot protect the listener as Mosquitto does, or an empty string.
std::string obstacle_of(const Listener& listener) {
  if (!listener.obstacle.empty())
    return "without " + listener.obstacle + " it would grant more access";
  if (listener.cert_file.empty() != listener.key_file.empty())
    return "it needs both certfile and keyfile";
  if (listener.require_certificate && (listener.cert_file.empty() || listener.ca_file.empty()))
    return "require_certificate needs certfile and cafile";
  if (listener.maps_certificates() && !listener.require_certificate)
    return "names from certificates need require_certificate";
  return {};
}

bool has_passwords(const Listener& listener) {
  return !listener.security.is_unknown && !listener.maps_certificates() &&
         !listener.security.password_file.empty();
}

MqttLogin::Name name_source_of(const Listener& listener) {
  using enum MqttLogin::Name;
  if (listener.security.is_unknown) return off;
  if (listener.maps_certificates()) return listener.identity_as_username ? common_name : subject;
  if (listener.security.allow_anonymous != true) return off;
  return has_passwords(listener) ? password : unchecked;
}

// True if this listener's user names are independent of the user list.
bool has_own_names(const ImportedListener& each) { return has_own_users(each.login.name); }

// True if every user of `model` has at least the same permissions on `other`.
bool admits_users_of(const Listener& other, const Listener& model) {
  const Security &theirs = other.security, &wanted = model.security;
  return has_passwords(other) && theirs.password_file == wanted.password_file &&
         (theirs.acl_file.empty() || theirs.acl_file == wanted.acl_file);
}

class LoginImport {
 public:
  LoginImport(const MosquittoConfig& config, SourceFiles& files) : config_(config), files_(files) {}

  ImportedLogins run() {
    for (const Listener& listener : config_.listeners) {
      if (const std::string why = obstacle_of(listener); why.empty())
        out_.listeners.push_back({listener, {}, {name_source_of(listener)}});
      else
        files_.warn(listener.place, "this listener is left out: " + why);
    }
    add_named_users();
    for (ImportedListener& each : out_.listeners) add_own_names(each);
    for (ImportedListener& each : out_.listeners) add_anonymous_user(each);
    for (const auto& [path, acl] : acls_)
      for (const auto& [name, section] : acl.sections()) warn_if_unused(name, section);
    return std::move(out_);
  }

 private:
  // Returns null if the listener has no ACL file, which allows everything.
  const AclFile* acl_of(const Listener& listener) {
    const std::string& path = listener.security.acl_file;
    if (path.empty()) return nullptr;
    return &acls_
                .try_emplace(path, path, config_.username_as_client_id, config_.has_acl_plugin,
                             files_)
                .first->second;
  }

  // `theirs` is the user's name in Mosquitto.
  void add_user(const Listener& listener, const std::string& name, const std::string& theirs,
                std::string password) {
    User& user = out_.users.emplace_back();
    user.name = name;
    user.password = std::move(password);
    names_.insert(name);
    const AclFile* const acl = acl_of(listener);
    if (acl == nullptr) return;
    user.permissions = acl->permissions_of(theirs);
    if (const auto found = acl->sections().find(theirs); found != acl->sections().end())
      used_.insert(&found->second);
  }

  // The users come from one listener, if possible one with an ACL file.
  void add_named_users() {
    const Listener* found = nullptr;
    for (const ImportedListener& each : out_.listeners)
      if (has_passwords(each.listener) &&
          (found == nullptr ||
           (found->security.acl_file.empty() && !each.listener.security.acl_file.empty())))
        found = &each.listener;
    if (found == nullptr) return;
    const Listener model = *found;
    std::erase_if(out_.listeners, [&](const ImportedListener& each) {
      const Listener& other = each.listener;
      if (has_own_names(each)) return false;
      if (!admits_users_of(other, model)) {
        files_.warn(other.place,
                    "this listener is left out: Pipit would let in the users of " + model.place);
        return true;
      }
      if (other.security.acl_file != model.security.acl_file)
        files_.warn(other.place, "users have the same permissions here as on " + model.place);
      return false;
    });
    if (const AclFile* const acl = acl_of(model))
      out_.default_permissions = acl->default_permissions();
    add_password_users(model);
  }

  void add_password_users(const Listener& listener) {
    std::map<std::string, SourceLine> hashes;
    for (const SourceLine& line : files_.read(listener.security.password_file)) {
      const size_t colon = std::min(line.text.find(':'), line.text.size() - 1);
      const std::string name(proto::trimmed(std::string_view(line.text).substr(0, colon)));
      const std::string hash(proto::trimmed(std::string_view(line.text).substr(colon + 1)));
      const PasswordForm form = password_form(hash);
      std::string fault = mosquitto_hash_error(hash);
      if (name.empty() ||
          (form != PasswordForm::mosquitto_sha512 && form != PasswordForm::mosquitto_pbkdf2))
        fault = "expected a name, a colon and a hash that begins with $6$ or $7$";
      if (!fault.empty()) {
        files_.warn(line.place, "this user is left out: " + fault);
        continue;
      }
      if (hashes.contains(name))
        files_.warn(hashes[name].place, "left out: a later line has the same user");
      hashes[name] = {line.place, hash};
    }
    for (const auto& [name, hash] : hashes) add_user(listener, name, name, hash.text);
  }

  void add_own_names(ImportedListener& to) {
    const AclFile* const acl = has_own_names(to) ? acl_of(to.listener) : nullptr;
    if (acl == nullptr) return;
    to.login.default_permissions = acl->default_permissions();
    for (const auto& [name, section] : acl->sections()) {
      if (name.empty()) continue;
      to.login.users[name] = acl->permissions_of(name);
      used_.insert(&section);
    }
  }

  // Listeners with the same ACL file share one anonymous user.
  void add_anonymous_user(ImportedListener& to) {
    const Listener& listener = to.listener;
    const Security& security = listener.security;
    if (security.is_unknown || listener.maps_certificates()) return;
    if (security.allow_anonymous != true) {
      if (security.password_file.empty())
        files_.warn(
            listener.place,
            "nobody can log in here: there is no password_file, and no `allow_anonymous true`");
      return;
    }
    if (listener.username_as_client_id) return;
    std::string& name = anonymous_[security.acl_file];
    if (name.empty()) {
      name = "(anonymous)";
      for (int number = 2; names_.contains(name); ++number)
        name = "(anonymous " + std::to_string(number) + ")";
      add_user(listener, name, {}, {});
    }
    to.no_auth_user = name;
  }

  void warn_if_unused(const std::string& name, const AclFile::Section& section) {
    if (used_.contains(&section)) return;
    if (!name.empty())
      files_.warn(section.place,
                  "the user " + proto::quoted(name) + " is left out: it has no password");
    for (const AclFile::Rule& rule : section.rules)
      files_.warn(rule.place, name.empty()
                                  ? "left out: it is for anonymous clients, who cannot log in"
                                  : "left out with its user");
  }

  const MosquittoConfig& config_;
  SourceFiles& files_;
  ImportedLogins out_;
  std::set<std::string> names_;          // of out_.users
  std::map<std::string, AclFile> acls_;  // by path
  std::map<std::string, std::string>
      anonymous_;  // the names of these users, by the path of their ACL file
  std::set<const AclFile::Section*> used_;
};

}  // namespace

ImportedLogins import_logins(const MosquittoConfig& config, SourceFiles& files) {
  return LoginImport(config, files).run();
}

}  // namespace pipit::mosquitto
