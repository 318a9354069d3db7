#include "bench/load_device.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "bench/load_report.h"

namespace pipit::load {
namespace {

constexpr size_t kDeviceRead = 256 * 1024;
constexpr int kAnswerMs = 30'000;
constexpr uint8_t kConnackType = 2, kPublishType = 3, kPubackType = 4, kSubackType = 9;

char* device_buffer() {
  static std::array<char, kDeviceRead> buffer;
  return buffer.data();
}

void append_text(std::string& out, std::string_view text) {
  out += static_cast<char>(text.size() >> 8);
  out += static_cast<char>(text.size());
  out += text;
}

void append_packet(std::string& out, uint8_t first, size_t size) {
  out += static_cast<char>(first);
  do {
    const auto low = static_cast<uint8_t>(size & 0x7f);
    size >>= 7;
    out += static_cast<char>(low | (size > 0 ? 0x80 : 0));
  } while (size > 0);
}

}  // namespace

Device::Device(uint16_t port, std::string_view client_id, bool clean) {
  fd_ = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd_ < 0) fail(std::string("socket: ") + std::strerror(errno));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(port);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  if (connect(fd_, reinterpret_cast<const sockaddr*>(&address), sizeof address) != 0)
    fail(std::string("connect: ") + std::strerror(errno));
  const int on = 1;
  setsockopt(fd_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  fcntl(fd_, F_SETFL, O_NONBLOCK);
  append_packet(out_, 0x10, 12 + client_id.size());
  append_text(out_, "MQTT");
  out_.append({4, static_cast<char>(clean ? 2 : 0), 0, 0});
  append_text(out_, client_id);
  wait_for(kConnackType);
}

Device::~Device() { close(fd_); }

void Device::subscribe(std::span<const std::string> filters, uint8_t qos) {
  std::string body{0, 1};
  for (const std::string& filter : filters) {
    append_text(body, filter);
    body += static_cast<char>(qos);
  }
  append_packet(out_, 0x82, body.size());
  out_ += body;
  wait_for(kSubackType);
}

void Device::subscribe(std::string_view filter, uint8_t qos) {
  subscribe(std::array{std::string(filter)}, qos);
}

void Device::wait_for(uint8_t type) {
  last_type_ = 0;
  while (last_type_ != type) {
    (void)flush();
    pollfd descriptor{fd_, static_cast<short>(has_output() ? POLLIN | POLLOUT : POLLIN), 0};
    if (poll(&descriptor, 1, kAnswerMs) <= 0) fail("no answer from the server");
    if ((descriptor.revents & ~POLLOUT) != 0) read();
  }
}

void Device::publish(std::string_view topic, size_t payload_bytes, uint8_t qos, uint32_t count,
                     bool retain) {
  uint64_t& number = numbers_.at(static_cast<size_t>(topic.back() - '0'));
  const size_t payload = std::max(payload_bytes, sizeof number);
  for (; count > 0; --count, ++sent_messages_) {
    append_packet(out_, static_cast<uint8_t>(0x30 | qos << 1 | (retain ? 1 : 0)),
                  2 + topic.size() + (qos > 0 ? 2 : 0) + payload);
    append_text(out_, topic);
    if (qos > 0) {
      if (++packet_id_ == 0) ++packet_id_;
      out_ += static_cast<char>(packet_id_ >> 8);
      out_ += static_cast<char>(packet_id_);
    }
    out_.append(reinterpret_cast<const char*>(&number), sizeof number);
    out_.append(payload - sizeof number, 'x');
    ++number;
  }
}

bool Device::flush() {
  while (sent_ < out_.size()) {
    const ssize_t count = send(fd_, out_.data() + sent_, out_.size() - sent_, MSG_NOSIGNAL);
    if (count < 0 && errno == EAGAIN) return false;
    if (count < 0) fail(std::string("send: ") + std::strerror(errno));
    sent_ += static_cast<size_t>(count);
  }
  out_.clear();
  sent_ = 0;
  return true;
}

void Device::read() {
  const ssize_t count = recv(fd_, device_buffer(), kDeviceRead, 0);
  if (count < 0 && errno == EAGAIN) return;
  if (count <= 0) fail("the server closed the connection");
  const std::string_view bytes(device_buffer(), static_cast<size_t>(count));
  if (!rest_.empty()) {
    rest_ += bytes;
    rest_.erase(0, take_packets(rest_));
  } else if (const size_t used = take_packets(bytes); used < bytes.size()) {
    rest_ = bytes.substr(used);
  }
  (void)flush();
}

// Returns the size of the whole packets at the front.
size_t Device::take_packets(std::string_view bytes) {
  size_t used = 0;
  for (;;) {
    size_t size = 0, at = used + 1;
    int shift = 0;
    bool known = false;
    while (at < bytes.size() && !known) {
      const auto byte = static_cast<uint8_t>(bytes[at++]);
      size |= static_cast<size_t>(byte & 0x7f) << shift;
      shift += 7;
      known = byte < 0x80;
    }
    if (!known || bytes.size() - at < size) return used;
    const auto first = static_cast<uint8_t>(bytes[used]);
    if (first >> 4 == kPublishType)
      on_message(first, bytes.substr(at, size));
    else if (first >> 4 == kPubackType)
      ++acknowledged_;
    else
      last_type_ = first >> 4;
    if (first >> 4 == kConnackType && size > 1 && bytes[at + 1] != 0)
      fail("a CONNACK that refuses");
    if (first >> 4 == kSubackType && bytes.substr(at, size).find('\x80', 2) != bytes.npos)
      fail("a SUBACK that refuses");
    used = at + size;
  }
}

void Device::on_message(uint8_t first, std::string_view body) {
  const size_t topic =
      static_cast<size_t>(static_cast<uint8_t>(body[0])) << 8 | static_cast<uint8_t>(body[1]);
  size_t at = 2 + topic;
  if ((first & 6) != 0) {
    out_.append({0x40, 2, body[at], body[at + 1]});
    at += 2;
  }
  uint64_t number = 0;
  std::memcpy(&number, body.data() + at, sizeof number);
  uint64_t& expected = expected_.at(static_cast<size_t>(body[1 + topic] - '0'));
  order_errors_ += number != expected;
  expected = number + 1;
  ++received_;
}

void turn(const std::vector<Device*>& devices, int timeout_ms) {
  static std::vector<pollfd> descriptors;
  descriptors.clear();
  for (const Device* device : devices)
    descriptors.push_back(
        {device->fd(), static_cast<short>(device->has_output() ? POLLIN | POLLOUT : POLLIN), 0});
  if (poll(descriptors.data(), descriptors.size(), timeout_ms) <= 0) return;
  for (size_t i = 0; i < devices.size(); ++i) {
    if ((descriptors[i].revents & POLLOUT) != 0) (void)devices[i]->flush();
    if ((descriptors[i].revents & ~POLLOUT) != 0) devices[i]->read();
  }
}

}  // namespace pipit::load
