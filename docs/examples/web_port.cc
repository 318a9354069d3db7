// One port for everything: a web server of the program's own serves a page, and gives every request
// for a WebSocket to the broker in the same process. So the page's script talks NATS to this
// program over the port that it came from.
//
//     web_port PORT PAGE        0: any free port; try docs/examples/hello.html
//
// It serves the scripts beside the page, too, answers what the page publishes on "hello.>", and ends with
// its standard input.
#include <arpa/inet.h>
#include <netinet/in.h>
#include <pipit/client.h>
#include <pipit/server.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <fstream>
#include <iterator>
#include <string>
#include <utility>
#include <vector>

namespace {

// Just enough of a web server: one small request a connection, one page and its scripts.
class WebServer {
 public:
  explicit WebServer(std::string page) : page_(std::move(page)) {}

  int listen_on(uint16_t port) {
    listener_ = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    sockaddr_in address{};
    address.sin_family = AF_INET;
    address.sin_port = htons(port);
    address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    socklen_t size = sizeof address;
    if (::bind(listener_, reinterpret_cast<sockaddr*>(&address), size) != 0 ||
        ::listen(listener_, 64) != 0)
      return -1;
    ::getsockname(listener_, reinterpret_cast<sockaddr*>(&address), &size);
    return ntohs(address.sin_port);
  }

  // Until standard input ends.
  void run(pipit::Server& broker) const {
    // Browsers connect before they have a request, so a connection waits here until it is readable.
    constexpr size_t kFirstClient = 2, kMostWaiting = 64;
    std::vector<pollfd> watched = {{listener_, POLLIN, 0}, {STDIN_FILENO, POLLIN, 0}};
    while (::poll(watched.data(), watched.size(), -1) >= 0) {
      char ignored[256];
      if (watched[1].revents != 0 && ::read(STDIN_FILENO, ignored, sizeof ignored) <= 0) break;
      for (size_t i = kFirstClient; i < watched.size(); ++i)
        if (watched[i].revents != 0) serve(std::exchange(watched[i].fd, -1), broker);
      if (watched[0].revents != 0)
        watched.push_back({::accept(listener_, nullptr, nullptr), POLLIN, 0});
      if (watched.size() > kFirstClient + kMostWaiting)
        ::close(std::exchange(watched[kFirstClient].fd, -1));
      std::erase_if(watched, [](const pollfd& each) { return each.fd < 0; });
    }
    ::close(listener_);
  }

 private:
  void serve(int connection, pipit::Server& broker) const {
    // A real web server reads many requests at a time; this one waits two seconds for the rest of one.
    const timeval patience{2, 0};
    ::setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof patience);
    std::string request;
    char bytes[4096];
    for (ssize_t n; request.find("\r\n\r\n") == std::string::npos && request.size() < 8192;) {
      if ((n = ::recv(connection, bytes, sizeof bytes, 0)) <= 0) break;
      request.append(bytes, static_cast<size_t>(n));
    }
    // The broker takes the socket with all that was read from it, checks the request and answers.
    if (asks_for_websocket(request) &&
        broker.adopt(connection, std::as_bytes(std::span(request)), pipit::Handover::websocket))
      return;
    const std::string path = path_of(request);
    std::ifstream file(path);
    const std::string body =
        file ? std::string(std::istreambuf_iterator<char>(file), {}) : "not here\n";
    std::string answer = file ? "HTTP/1.1 200 OK\r\n" : "HTTP/1.1 404 Not Found\r\n";
    answer += path.ends_with(".js") ? "Content-Type: text/javascript" : "Content-Type: text/html";
    answer +=
        "; charset=utf-8\r\nConnection: close\r\nContent-Length: " + std::to_string(body.size()) +
        "\r\n\r\n" + body;
    ::send(connection, answer.data(), answer.size(), MSG_NOSIGNAL);
    ::close(connection);
  }

  // Returns the path of the requested file: the page, or a script in its folder.
  std::string path_of(const std::string& request) const {
    if (!request.starts_with("GET /")) return {};
    const std::string name = request.substr(5, request.find_first_of(" ?", 5) - 5);
    if (name.empty()) return page_;
    if (!name.ends_with(".js") || name.find('/') != std::string::npos) return {};
    return page_.substr(0, page_.rfind('/') + 1) + name;
  }

  // Field names have no case, and what is asked for beside it is the broker's business.
  static bool asks_for_websocket(std::string_view request) {
    constexpr std::string_view kField = "\nupgrade:";
    for (size_t at = 0; at + kField.size() < request.size(); ++at)
      if (::strncasecmp(request.data() + at, kField.data(), kField.size()) == 0) return true;
    return false;
  }

  std::string page_;  // its path
  int listener_ = -1;
};

}  // namespace

int main(int argc, char** argv) {
  if (argc != 3 || !std::ifstream(argv[2])) {
    std::fprintf(stderr, "usage: web_port PORT PAGE\n");
    return 1;
  }
  WebServer web(argv[2]);

  pipit::Options options;
  options.dont_listen = true;  // no port of its own: clients come by adopt()
  options.websocket.same_origin = true;
  auto broker = pipit::Server::create(options);
  if (!broker || !broker->start()) return 1;
  const auto print = [](const pipit::Error& error) {
    (void)std::fprintf(stderr, "%s\n", error.text.c_str());
  };
  auto client = broker->connect({.on_error = print});
  if (!client) return 1;
  auto greetings = client->subscribe("hello.>", "", [&](const pipit::MessageView& message) {
    if (message.subject == "hello.program") return;
    const std::string text = "the program heard " + std::string(message.payload);
    (void)client->publish("hello.program", text).ok();
  });

  const int port = web.listen_on(static_cast<uint16_t>(std::atoi(argv[1])));
  if (!greetings || port < 0) return 1;
  std::printf("http://127.0.0.1:%d/\n", port);
  std::fflush(stdout);
  web.run(**broker);
}
