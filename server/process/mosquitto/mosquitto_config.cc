#include "server/process/mosquitto/mosquitto_config.h"

#include <algorithm>
#include <charconv>
#include <filesystem>
#include <string_view>
#include <system_error>
#include <tuple>
#include <utility>

#include "protocol/ascii.h"
#include "protocol/quote.h"
#include "server/files/file_path.h"
#include "server/files/read_file.h"

namespace pipit::mosquitto {
namespace {

// Options that are not carried over, and restrict nobody's rights. A name that ends in '*' is a prefix.
struct LeftOut {
  std::string_view keys, why;
};
constexpr LeftOut kLeftOut[] = {
    {"connection address addresses topic bridge_* cleansession idle_timeout keepalive_interval "
     "local_* notification* "
     "remote_* restart_timeout round_robin start_type threshold try_private clientid username "
     "password",
     "Pipit opens no bridges. Let the other broker open it, or use leafnodes"},
    {"log_* connection_messages websockets_log_level", "Pipit logs to stderr, or to its log_file"},
    {"user pid_file", "that is up to the service that starts Pipit"},
    {"autosave_* persistence_file", "Pipit has its own store, and writes it at once"},
    {"max_connections", "Pipit has one max_connections for all listeners"},
    {"ciphers* dhparamfile", "Pipit has its own cipher_suites"},
    {"capath", "Pipit reads authorities from one ca_file"},
    {"auth_opt_* plugin_opt_* auth_plugin_deny_special_chars", "Pipit has no plugins"},
    {"psk_file", "Pipit has no pre-shared keys"},
    {"allow_duplicate_messages allow_zero_length_clientid auto_id_prefix check_retain_source "
     "http_dir "
     "max_inflight_bytes max_keepalive max_qos max_queued_bytes max_topic_alias* memory_limit "
     "queue_qos0_messages "
     "retain_available retry_interval set_tcp_nodelay store_clean_interval sys_interval "
     "upgrade_outgoing_qos "
     "websockets_headers_size",
     "Pipit has no such setting"},
};
constexpr std::string_view kObstacles =
    "bind_interface crlfile mount_point psk_hint socket_domain tls_engine* tls_keyform";
constexpr std::string_view kPlugins = "auth_plugin plugin plugin_load plugin_use global_plugin";
constexpr std::string_view kAlsoIpv6 =
    "in Pipit 0.0.0.0 includes IPv6. To exclude it, name an address";
constexpr int64_t kMaxMqttPayload = (1 << 28) - 1;

bool is_one_of(std::string_view key, std::string_view keys) {
  for (std::string_view one; !keys.empty();) {
    std::tie(one, keys) = split_word(keys);
    if (one.ends_with('*') ? key.starts_with(one.substr(0, one.size() - 1)) : key == one)
      return true;
  }
  return false;
}

// Whether a line is written as in a configuration of nats-server: `key: value`, `key = value` or `key {`.
bool has_separator(std::string_view line) {
  const auto [key, value] = split_word(line);
  return key.find_first_of(":={") != key.npos || key.starts_with("//") ||
         is_one_of(split_word(value).first, ": = {*");
}

class MosquittoReader {
 public:
  explicit MosquittoReader(SourceFiles& files) : files_(files) {}

  void read(const std::string& path, bool is_main) {
    for (const SourceLine& line : files_.read(path)) {
      if (files_.has_failed()) return;
      line_ = &line;
      std::tie(key_, value_) = split_word(line.text);
      word_ = split_word(value_).first;
      if (key_ != "include_dir")
        take_option();
      else if (is_main)
        include();
      else
        warn("Mosquitto reads it only in the main file");
    }
  }

  MosquittoConfig finish(const std::string& path) {
    if (!opens_default_ && config_.listeners.empty()) {
      default_.place = path;
      default_.host = "127.0.0.1";
      for (Security* const security : {&default_.security, &global_})
        if (!security->allow_anonymous) security->allow_anonymous = security->password_file.empty();
      opens_default_ = true;
    }
    if (opens_default_) {
      config_.listeners.insert(config_.listeners.begin(), default_);
    } else {
      for (const std::string& place : default_lines_)
        files_.warn(place, "left out: it stands before the first listener");
    }
    for (Listener& listener : config_.listeners) {
      if (!per_listener_) listener.security = global_;
      listener.security.is_unknown |= is_all_unknown_;
    }
    return std::move(config_);
  }

 private:
  void warn(std::string_view why) {
    files_.warn(line_->place, (std::string(key_) + " is left out: ").append(why));
  }
  void refuse(std::string_view expected) {
    files_.fail(line_->place, (std::string(key_) + " needs ").append(expected));
  }

  bool boolean() {
    if (!is_one_of(word_, "true false 1 0")) refuse("true or false");
    return word_ == "true" || word_ == "1";
  }

  int64_t number(std::string_view text, int64_t most) {
    int64_t n = 0;
    const auto [end, status] = std::from_chars(text.data(), text.data() + text.size(), n);
    if (status == std::errc() && end == text.data() + text.size() && n >= 0 && n <= most) return n;
    refuse("a number from 0 to " + std::to_string(most));
    return 0;
  }

  std::string path() {
    if (value_.empty()) refuse("a path");
    return files_.locate(*line_, value_);
  }

  // The import does not read it, but the start does.
  std::string tls_file() {
    std::string file = path();
    if (std::error_code ignored; !std::filesystem::exists(system_path(file), ignored))
      files_.warn(line_->place, "Pipit will need " + proto::quoted(file) + ", which is not here");
    return file;
  }

  // Options before the first `listener` belong to the default listener.
  Listener& current() {
    if (!config_.listeners.empty()) return config_.listeners.back();
    default_lines_.push_back(line_->place);
    return default_;
  }

  Security& security() {
    has_security_ = true;
    return per_listener_ ? current().security : global_;
  }

  void include() {
    namespace fs = std::filesystem;
    // By their names without case, then with capitals first.
    std::vector<std::pair<std::string, std::string>> found;
    std::error_code error;
    const std::string folder = path();
    for (fs::directory_iterator at(system_path(folder), error);
         !error && at != fs::directory_iterator(); at.increment(error))
      if (const std::string file = at->path().string(); at->path().extension() == ".conf")
        found.emplace_back(proto::lowered(file), file);
    if (error)
      return files_.fail(line_->place,
                         "cannot read " + proto::quoted(folder) + ": " + error.message());
    std::ranges::sort(found);
    for (const auto& [order, file] : found) read(file, false);
  }

  void take_option() {
    const bool is_of_nats = has_separator(line_->text);
    if (!(key_ == "port" && is_of_nats) &&
        (take_listener() || take_tls() || take_security() || take_limit()))
      return;
    for (const LeftOut& row : kLeftOut)
      if (is_one_of(key_, row.keys)) return warn(row.why);
    files_.fail(line_->place,
                is_of_nats
                    ? "this is not how Mosquitto writes an option. A configuration of nats-server "
                      "needs no import: start Pipit with -c and that file"
                    : "the line begins with no option of Mosquitto 2.0; correct or remove it");
  }

  bool take_listener() {
    if (key_ == "listener") {
      Listener& added = config_.listeners.emplace_back();
      added.place = line_->place;
      added.port = number(word_, UINT16_MAX);
      added.host = split_word(split_word(value_).second).first;
      if (added.host.starts_with('#')) added.host.clear();
      if (added.host == "0.0.0.0") files_.warn(added.place, kAlsoIpv6);
      if (added.port == 0 && added.host.empty()) refuse("a port, or 0 and the path of a socket");
    } else if (key_ == "port" || key_ == "bind_address") {
      opens_default_ = true;
      default_.place = line_->place;
      if (key_ == "port") default_.port = number(word_, UINT16_MAX);
      if (key_ == "bind_address") default_.host = word_;
      if (word_ == "0.0.0.0") files_.warn(line_->place, kAlsoIpv6);
      if (word_.empty() || default_.port == 0) refuse("an address, or a port above 0");
    } else if (key_ == "protocol") {
      if (!is_one_of(word_, "mqtt websockets")) refuse("mqtt or websockets");
      current().websockets = word_ == "websockets";
    } else if (key_ == "socket_domain" && word_ == "ipv4") {
      warn(kAlsoIpv6);
    } else if (is_one_of(key_, kObstacles)) {
      if (key_ == "tls_keyform" && word_ == "pem") return true;
      current().obstacle = key_;
      warn("Pipit has no such setting");
    } else {
      return false;
    }
    return true;
  }

  bool take_tls() {
    if (key_ == "certfile") {
      current().cert_file = tls_file();
    } else if (key_ == "keyfile") {
      current().key_file = tls_file();
    } else if (key_ == "cafile") {
      current().ca_file = tls_file();
    } else if (key_ == "require_certificate") {
      current().require_certificate = boolean();
    } else if (key_ == "use_identity_as_username") {
      current().identity_as_username = boolean();
    } else if (key_ == "use_subject_as_username") {
      current().subject_as_username = boolean();
    } else if (key_ == "tls_version" && is_one_of(word_, "tlsv1.2 tlsv1.3")) {
      current().min_tls_version = word_.substr(word_.find('1'));
    } else if (key_ == "tls_version") {
      warn("Pipit has TLS 1.2 and 1.3");
    } else {
      return false;
    }
    return true;
  }

  bool take_security() {
    if (key_ == "per_listener_settings") {
      per_listener_ = boolean();
      if (per_listener_ && has_security_) refuse("to stand before all options about logins");
    } else if (key_ == "allow_anonymous") {
      security().allow_anonymous = boolean();
    } else if (key_ == "password_file" || key_ == "acl_file") {
      std::string& file = key_ == "acl_file" ? security().acl_file : security().password_file;
      if (!file.empty()) refuse("to be given only once");
      file = path();
    } else if (is_one_of(key_, kPlugins) || key_ == "clientid_prefixes") {
      const bool is_global = key_ == "global_plugin" || key_ == "clientid_prefixes";
      (is_global ? is_all_unknown_ : security().is_unknown) = true;
      warn("Pipit cannot tell whom it lets in, so it lets in nobody there");
    } else if (key_ == "use_username_as_clientid") {
      if (!boolean()) return true;
      config_.username_as_client_id = current().username_as_client_id = true;
      warn("clients choose their ids. In the ACL file, %c becomes the name of the user");
    } else {
      return false;
    }
    return true;
  }

  bool take_limit() {
    if (key_ == "persistence") {
      config_.persistence = boolean();
    } else if (key_ == "persistence_location") {
      config_.persistence_location = value_;
    } else if (key_ == "message_size_limit" || key_ == "max_packet_size") {
      const int64_t size = std::min(number(word_, UINT32_MAX), kMaxMqttPayload);
      if (size != 0 && (config_.max_payload == 0 || size < config_.max_payload))
        config_.max_payload = size;
    } else if (key_ == "max_queued_messages" || key_ == "max_inflight_messages") {
      const bool is_queue = key_ == "max_queued_messages";
      const int64_t count = number(word_, is_queue ? INT32_MAX : UINT16_MAX);
      (is_queue ? config_.max_queued_messages : config_.max_inflight_messages) = count;
      if (count == 0) warn("Pipit always has a limit");
    } else if (key_ == "persistent_client_expiration") {
      take_expiry();
    } else {
      return false;
    }
    return true;
  }

  void take_expiry() {
    constexpr std::string_view kUnits = "hdwmy";
    constexpr int64_t kHours[] = {1, 24, 168, 720, 8760}, kCenturyH = 876000;
    const size_t unit = word_.empty() ? kUnits.npos : kUnits.find(word_.back());
    if (unit == kUnits.npos) return refuse("a number with h, d, w, m or y");
    config_.session_expiry_h =
        std::min(number(word_.substr(0, word_.size() - 1), INT32_MAX) * kHours[unit], kCenturyH);
  }

  SourceFiles& files_;
  MosquittoConfig config_;
  Listener default_;
  Security global_;
  std::vector<std::string> default_lines_;  // the places of its options
  bool opens_default_ = false, per_listener_ = false, has_security_ = false,
       is_all_unknown_ = false;
  // The line at hand. `word_` is the first word of its value.
  const SourceLine* line_ = nullptr;
  std::string_view key_, value_, word_;
};

}  // namespace

MosquittoConfig read_mosquitto_config(const std::string& path, SourceFiles& files) {
  MosquittoReader reader(files);
  reader.read(path, true);
  return reader.finish(path);
}

bool is_mosquitto_config(const std::string& path) {
  constexpr std::string_view kUsual =
      "listener bind_address allow_anonymous password_file acl_file per_listener_settings "
      "persistence persistence_location log_dest log_type include_dir";
  constexpr size_t kMaxBytes = size_t{1} << 20;
  // A pipe cannot be read again.
  if (std::error_code ignored; !std::filesystem::is_regular_file(system_path(path), ignored))
    return false;
  const Result<std::string> file = read_text(path, kMaxBytes);
  std::string_view rest = file.ok() ? std::string_view(file.value()) : "";
  bool has_usual = false;
  while (!rest.empty()) {
    const size_t end = std::min(rest.find('\n'), rest.size() - 1) + 1;
    const std::string_view line = proto::trimmed(rest.substr(0, end));
    rest.remove_prefix(end);
    if (line.starts_with('#')) continue;
    if (has_separator(line)) return false;
    has_usual |= is_one_of(split_word(line).first, kUsual);
  }
  return has_usual;
}

}  // namespace pipit::mosquitto
