// An MQTT 3.1.1 client of the generator, and the loop that all of them share. One thread.
//
// Payloads begin with a number of eight bytes, which rises by one for each message of a topic. The topic's last
// character is a digit, which shows to which topic a message belongs.
#pragma once
#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace pipit::load {

class Device {
 public:
  // Connects and waits for CONNACK. `clean`: the session ends with the connection.
  Device(uint16_t port, std::string_view client_id, bool clean);
  ~Device();
  Device(const Device&) = delete;

  // Waits for SUBACK.
  void subscribe(std::span<const std::string> filters, uint8_t qos);
  void subscribe(std::string_view filter, uint8_t qos);
  // Queues `count` messages with the next numbers; flush() sends them.
  void publish(std::string_view topic, size_t payload_bytes, uint8_t qos, uint32_t count,
               bool retain = false);
  // Sends what the socket takes. False: something is left.
  bool flush();
  // Reads and answers what has arrived.
  void read();

  int fd() const { return fd_; }
  bool has_output() const { return sent_ < out_.size(); }
  uint64_t sent() const { return sent_messages_; }
  uint64_t acknowledged() const { return acknowledged_; }
  uint64_t received() const { return received_; }
  uint64_t order_errors() const { return order_errors_; }

 private:
  void wait_for(uint8_t type);
  size_t take_packets(std::string_view bytes);
  void on_message(uint8_t first, std::string_view body);

  int fd_ = -1;
  std::string out_, rest_;
  size_t sent_ = 0;        // of out_
  uint8_t last_type_ = 0;  // of the latest packet that is no message
  uint16_t packet_id_ = 0;
  uint64_t sent_messages_ = 0, acknowledged_ = 0, received_ = 0, order_errors_ = 0;
  std::array<uint64_t, 10> numbers_{}, expected_{};  // by the topic's last digit
};

// Waits until one of the devices can read or, if it has output, write; then they do. At most `timeout_ms`.
void turn(const std::vector<Device*>& devices, int timeout_ms);

}  // namespace pipit::load
