// The part monitor: the monitoring port, health, and the system account.
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "server/address/host_port.h"
#include "server/parts/monitor/hang_watch.h"
#include "server/parts/monitor/health.h"
#include "server/parts/monitor/monitor_http.h"
#include "server/parts/monitor/overview.h"
#include "server/parts/monitor/page_access.h"
#include "server/parts/monitor/standby_port.h"
#include "server/parts/monitor/status_sources.h"
#include "server/parts/monitor/system/system_account.h"
#include "server/server_part.h"

namespace pipit {
namespace {

class MonitorPart final : public ServerPart {
 public:
  explicit MonitorPart(PartContext& context)
      : context_(context), status_{context.broker, context.listeners} {
    context.is_healthy = &is_healthy;
    context.broker.hangs = &hangs_;
    status_.standby_port = &standby_port_;
    context.broker.watchdog_step = [this]() -> int64_t {
      const Hangs hangs = hangs_.look();
      if (!hangs.first_reactor_waits_for_disk) return kNsPerSecond;
      return standby_port_.answer_one(hangs) ? 0 : 50 * kNsPerMs;
    };
    status_.lost_remotes = asking(&LinkReports::lost);
    status_.unconnected_remotes = asking(&LinkReports::unconnected);
    status_.outboxes = asking(&LinkReports::outboxes);
  }

  Result<void> start(StartStep step) override {
    const Options& options = context_.broker.options;
    const bool has_port = options.monitor_port() != 0;
    if (step == StartStep::before_reactors && has_port) {
      PIPIT_TRY(with_place_of_address(
          http_->bind(bound_host(options.monitor_host()), options.monitor_port()), options,
          options.monitor_host(), options.monitor_port()));
      context_.monitor_port = http_->port();
    }
    if (step == StartStep::services) {
      status_.mqtt = context_.sessions;
      system_.emplace(status_);
      if (has_port || options.log) overview_ = std::make_unique<Overview>(status_);
      status_.overview = overview_.get();
    }
    if (step == StartStep::before_threads && has_port)
      return http_->start(first().loop(), [this](std::unique_ptr<net::ByteStream> stream) {
        first().serve_page(std::move(stream), page_rules_);
      });
    if (step == StartStep::ready && overview_ != nullptr)
      first().reactor().mailbox().post([this] { overview_->start(); });
    return {};
  }

  void stop(StopStep step) override {
    if (step == StopStep::lame_duck) system_->tell_end("LAMEDUCK");
    if (step == StopStep::ports) http_->close();
    if (step == StopStep::services) {
      if (overview_ != nullptr) overview_->stop();
      system_->tell_end("SHUTDOWN");
    }
    if (step == StopStep::destroy) {
      overview_.reset();
      system_.reset();
      http_.reset();
    }
  }

  void finish_reload(const Settings&, const Done& done) override {
    system_->take_settings();
    done();
  }
  void on_accounts_changed() override {
    first().reactor().mailbox().post([this] { system_->take_settings(); });
  }
  void on_accounts_removed(const std::vector<Account*>& removed) override {
    first().reactor().mailbox().post([this, removed] { system_->drop_accounts(removed); });
  }

 private:
  ReactorLoop& first() const { return *context_.loops[0]; }
  template <class List>
  std::function<List()> asking(List (LinkReports::*list)()) {
    return [this, list] { return context_.links == nullptr ? List() : (context_.links->*list)(); };
  }

  PartContext& context_;
  const net::WsHandshakeRules page_rules_ = page_handshake_rules(context_.broker.options);
  HangWatch hangs_{context_.broker};
  StandbyPort standby_port_{context_.broker};
  StatusSources status_;
  std::optional<MonitorHttp> http_{std::in_place, status_};
  std::optional<SystemAccount> system_;
  std::unique_ptr<Overview> overview_;  // null: there is no monitoring port and no log
};

constexpr PartType kMonitorPart{PartId::monitor, &make_part<MonitorPart>};

}  // namespace

const PartType* parts::monitor() noexcept { return &kMonitorPart; }

}  // namespace pipit
