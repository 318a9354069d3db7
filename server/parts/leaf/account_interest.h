// The subjects that an account needs from other servers even if no client has subscribed to them, and the subject that
// detects loops of leaf nodes.
#pragma once
#include <functional>
#include <set>
#include <string>
#include <string_view>

namespace pipit {

struct Account;
struct Broker;
struct Options;

// "$LDS." and 22 characters, which are unique for this server and account and never change. If a leaf node announces this
// subject to the server, the server is part of a loop.
std::string loop_subject(const Broker& broker, const Account& account);
inline bool is_loop_subject(std::string_view subject) { return subject.starts_with("$LDS."); }

// loop_subject(), the server's own services, imported services, mapped subjects, JetStream's API by its domain.
// [reader of the epoch]
std::set<std::string, std::less<>> fixed_interest(const Account& account, const Broker& broker,
                                                  const Options& options);

}  // namespace pipit
