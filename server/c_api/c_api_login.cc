// The C wrappers for pipit/login.h.
#include <string>
#include <utility>
#include <vector>

#include "pipit/login.h"
#include "server/c_api/c_api.h"

struct pipit_answer {
  pipit::LoginAnswer answer;
};

namespace pipit::c {
namespace {

// Returns false if a string has a length but null data.
bool copy(const pipit_subjects& given, std::vector<std::string>& out) {
  if (given.patterns == nullptr) return given.count == 0;
  for (size_t i = 0; i < given.count; ++i) {
    if (broken(given.patterns[i])) return false;
    out.emplace_back(view(given.patterns[i]));
  }
  return true;
}

const LoginAttempt* attempt_of(const pipit_login* login) {
  return login == nullptr ? nullptr : static_cast<const LoginAttempt*>(login->own);
}

}  // namespace

const char* connect_login(const pipit_login_hook& hook, const Context& context, Options& options) {
  if (hook.on_login == nullptr) return kNullCallback;
  if (!copy({hook.headers, hook.header_count}, options.login_headers)) return kBroken;
  options.on_login = [call = hook.on_login, context](const LoginAttempt& who,
                                                     const LoginAnswer& answer) {
    const pipit_login login{
        who.cid,       str(who.transport), str(who.host),  who.port,     str(who.name),
        str(who.user), str(who.password),  str(who.token), str(who.jwt), str(who.certificate),
        &who};
    call(context.get(), &login, new pipit_answer{answer});
  };
  return nullptr;
}

}  // namespace pipit::c

using namespace pipit;
using namespace pipit::c;

pipit_str pipit_login_header(const pipit_login* login, pipit_str name) {
  const LoginAttempt* const attempt = attempt_of(login);
  return attempt == nullptr || broken(name) ? pipit_str{nullptr, 0}
                                            : str(attempt->header(view(name)));
}

pipit_str pipit_login_cookie(const pipit_login* login, pipit_str name) {
  const LoginAttempt* const attempt = attempt_of(login);
  return attempt == nullptr || broken(name) ? pipit_str{nullptr, 0}
                                            : str(attempt->cookie(view(name)));
}

int pipit_login_accept(const pipit_answer* answer, const pipit_user* user, pipit_error* err) {
  if (answer == nullptr) return invalid(err, __func__, kNullHandle);
  User in;
  if (user != nullptr) {
    Permissions& may = in.permissions;
    if (broken(user->name) || broken(user->account) ||
        !copy(user->publish_allow, may.publish.allow) ||
        !copy(user->publish_deny, may.publish.deny) ||
        !copy(user->subscribe_allow, may.subscribe.allow) ||
        !copy(user->subscribe_deny, may.subscribe.deny))
      return invalid(err, __func__, kBroken);
    in.name = view(user->name);
    in.account = view(user->account);
    may.max_responses = user->max_responses;
  }
  return c::answer(err, __func__,
                   answer->answer.accept(in, user == nullptr ? 0 : user->expires_ns));
}

int pipit_login_refuse(const pipit_answer* answer, pipit_str reason, pipit_error* err) {
  if (answer == nullptr) return invalid(err, __func__, kNullHandle);
  if (broken(reason)) return invalid(err, __func__, kBroken);
  answer->answer.refuse(view(reason));
  return 0;
}

int pipit_login_over(const pipit_answer* answer) {
  return answer == nullptr || answer->answer.over() ? 1 : 0;
}

void pipit_answer_free(pipit_answer* answer) { delete answer; }
