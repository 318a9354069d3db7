// How a SIGHUP tells the server where to answer. linux.cc and portable.cc each define these; only this folder uses them.
#pragma once
#include <signal.h>

#include <string>
#include <vector>

namespace pipit {

// The name of the Unix socket on which a command waits for `server`. `number` is positive, and the command's own.
std::string answer_socket_name(int server, int number);
// Sends SIGHUP for the command with that number. Returns 0, or errno.
int send_reload_signal(int server, int number);
// Waits for one of `signals`, and returns it, or -1. For SIGHUP it adds the sockets on which commands wait to `answer_to`.
int take_signal(const sigset_t& signals, std::vector<std::string>& answer_to);

}  // namespace pipit
