// Costs that might grow with the data. Each run fills the server to `plan.count` keys, consumers, topics or
// filters, and then measures the server's CPU time for a fixed number of further operations.
#include <algorithm>
#include <chrono>
#include <functional>
#include <string>
#include <thread>
#include <vector>

#include "bench/load_api.h"
#include "bench/load_device.h"
#include "bench/load_meter.h"
#include "bench/load_publisher.h"
#include "bench/load_run.h"

namespace pipit::load {
namespace {

// Waits for a few seconds at most until the server has finished what the last step has left to do.
void let_settle(int pid) {
  constexpr uint64_t kBusyNs = 2'000'000;
  for (int look = 0; look < 30; ++look) {
    const uint64_t before = take_sample(pid).server_cpu_ns;
    std::this_thread::sleep_for(std::chrono::milliseconds(100));
    if (take_sample(pid).server_cpu_ns < before + kBusyNs) return;
  }
}

// Reports the server's CPU time for one of the `operations` that `work` makes, in microseconds.
void report_cost(Report& report, std::string_view name, int pid, uint32_t operations,
                 const std::function<void()>& work) {
  let_settle(pid);
  const Sample from = take_sample(pid);
  work();
  report.set(name, static_cast<double>(take_sample(pid).server_cpu_ns - from.server_cpu_ns) / 1e3 /
                       operations);
}

class GrowthClient : public ApiPeer {
 public:
  using ApiPeer::ApiPeer;

  // Sends `count` requests, some hundreds at a time. Each answer has to contain `expected`.
  void ask(uint32_t count, const std::function<std::string(uint32_t)>& subject_of,
           std::string_view body, std::string_view expected) {
    constexpr uint32_t kOpen = 256;
    const std::string reply = std::string(kInbox) + "answer";
    expected_ = expected;
    answers_ = 0;
    uint64_t moved_ns = now_ns();
    for (uint32_t sent = 0; answers_ < count;) {
      for (; sent < count && sent < answers_ + kOpen; ++sent)
        say(publish_line(subject_of(sent), reply, body.size()).append(body).append("\r\n"));
      const uint32_t before = answers_;
      loop_.turn(100);
      if (answers_ != before) moved_ns = now_ns();
      if (now_ns() - moved_ns > kStallNs) fail("the stream does not answer");
    }
  }

 private:
  void on_inbox(std::string_view, std::string_view, std::string_view payload) override {
    if (payload.find(expected_) == payload.npos || payload.find("\"error\"") != payload.npos)
      fail("an unexpected answer: " + std::string(payload.substr(0, 200)));
    ++answers_;
  }

  std::string_view expected_;
  uint32_t answers_ = 0;
};

void read_until(Device& device, const std::function<bool()>& is_done) {
  const uint64_t end_ns = now_ns() + 4 * kStallNs;
  while (!is_done()) {
    turn({&device}, 100);
    if (now_ns() > end_ns) fail("the server does not send what an MQTT client waits for");
  }
}

}  // namespace

bool run_bucket(const Plan& plan, const Target& target, Report& report) {
  constexpr std::string_view kValue = "a value of 20 bytes.";
  constexpr uint64_t kPrime = 611'953;  // as a stride, it visits keys far from each other
  const uint32_t operations = std::clamp(plan.count / 10, 1u, 20'000u);
  Loop loop;
  GrowthClient client(loop, target, plan);
  client.api("STREAM.CREATE.KV_LOAD",
             R"({"name":"KV_LOAD","subjects":["$KV.LOAD.>"],"allow_direct":true,)"
             R"("discard":"new","max_msgs_per_subject":1})");
  const auto key = [](uint64_t number) { return "$KV.LOAD.device." + std::to_string(number); };
  const auto put = [&](uint32_t first, uint32_t count) {
    client.ask(count, [&](uint32_t i) { return key(first + i); }, kValue, "\"seq\"");
  };
  put(0, plan.count);
  report_cost(report, "put_us", target.pid, operations, [&] { put(plan.count, operations); });
  const auto get_of = [&](uint32_t i) {
    return "$JS.API.DIRECT.GET.KV_LOAD." + key(i * kPrime % plan.count);
  };
  report_cost(report, "get_us", target.pid, operations,
              [&] { client.ask(operations, get_of, "", kValue); });
  report.set("resident_bytes_peak", static_cast<double>(resident_bytes_peak(target.pid)));
  return true;
}

bool run_work_queue(const Plan& plan, const Target& target, Report& report) {
  constexpr uint32_t kMore = 100;
  Loop loop;
  GrowthClient client(loop, target, plan);
  client.api(
      "STREAM.CREATE.JOBS",
      R"({"name":"JOBS","subjects":["jobs.>"],"retention":"workqueue","max_consumers":1000000})");
  uint32_t consumers = 0;
  const auto create = [&](uint32_t count) {
    for (; count > 0; --count) {
      const std::string name = "worker" + std::to_string(consumers++);
      std::string body =
          R"({"stream_name":"JOBS","config":{"ack_policy":"explicit","durable_name":")";
      body.append(name).append(R"(","filter_subject":"jobs.)").append(name).append("\"}}");
      client.api("CONSUMER.DURABLE.CREATE.JOBS." + name, body);
    }
  };
  create(plan.count);
  report_cost(report, "create_us", target.pid, kMore, [&] { create(kMore); });
  return true;
}

bool run_mqtt_retained(const Plan& plan, const Target& target, Report& report) {
  constexpr uint32_t kTopicsOfDevice = 10, kAtOnce = 200;
  Device publisher(target.mqtt_port, "load-publisher", true);
  for (uint32_t i = 0; i < plan.count; ++i) {
    const uint32_t device = i / kTopicsOfDevice;
    publisher.publish("fleet/site" + std::to_string(device % 5) + "/dev" + std::to_string(device) +
                          "/v" + std::to_string(i % kTopicsOfDevice),
                      plan.payload_bytes, 1, 1, true);
    if ((i + 1) % kAtOnce == 0 || i + 1 == plan.count)
      read_until(publisher, [&] { return publisher.acknowledged() == publisher.sent(); });
  }
  const uint32_t devices = plan.count / kTopicsOfDevice, wanted = std::min(devices, 50u);
  std::vector<std::string> filters(wanted);
  for (uint32_t i = 0; i < wanted; ++i)
    filters[i] = "fleet/+/dev" + std::to_string(devices / wanted * i) + "/#";
  Device subscriber(target.mqtt_port, "load-subscriber", true);
  report_cost(report, "filter_us", target.pid, wanted, [&] {
    subscriber.subscribe(filters, 0);
    read_until(subscriber, [&] { return subscriber.received() == wanted * kTopicsOfDevice; });
  });
  return true;
}

bool run_mqtt_filters(const Plan& plan, const Target& target, Report& report) {
  constexpr uint32_t kMore = 50, kAtOnce = 200;
  const auto filter_of = [](uint32_t number) {
    return "home/device" + std::to_string(number) + "/state";
  };
  Device client(target.mqtt_port, "load-subscriber", false);
  for (uint32_t next = 0; next < plan.count;) {
    std::vector<std::string> filters;
    while (next < plan.count && filters.size() < kAtOnce) filters.push_back(filter_of(next++));
    client.subscribe(filters, plan.qos);
  }
  report_cost(report, "subscribe_us", target.pid, kMore, [&] {
    for (uint32_t i = 0; i < kMore; ++i) client.subscribe(filter_of(plan.count + i), plan.qos);
  });
  return true;
}

}  // namespace pipit::load
