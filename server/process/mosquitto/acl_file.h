// AclFile: an acl_file of Mosquitto, as permissions. They are for a server with mqtt.filter_subscriptions.
//
// Where permissions cannot express a line, they allow less than the line does, and there is a warning.
#pragma once
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "pipit/options.h"
#include "server/process/mosquitto/source_files.h"

namespace pipit::mosquitto {

class AclFile {
 public:
  // `ids_are_names`: %c stands for the name of the user.
  // `whole_levels`: %u and %c stand for something only if they are a whole level, as in the plugin of Mosquitto 2.1.
  AclFile(const std::string& path, bool ids_are_names, bool whole_levels, SourceFiles& files);

  struct Rule {
    std::string place, topic;
    bool reads = false, writes = false;  // neither: it denies both
  };
  struct Section {
    std::string place;  // of its first `user` line
    std::vector<Rule> rules;
  };
  // Keyed by user name, which is empty for anonymous clients.
  const std::map<std::string, Section, std::less<>>& sections() const { return sections_; }

  // `user` is empty for anonymous clients.
  Permissions permissions_of(std::string_view user) const;
  // The permissions of users that the file does not list.
  Permissions default_permissions() const;

 private:
  Permissions with_patterns(const Permissions& own, std::string_view user) const;
  void take_rule(const SourceLine& line, std::string_view text, std::vector<Rule>& rules);
  std::vector<std::string> subjects_of(const Rule& rule, std::string topic, bool is_pattern) const;
  void add_pattern(const Rule& rule, std::string_view user, const Permissions& own,
                   Permissions& all) const;

  SourceFiles& files_;
  std::map<std::string, Section, std::less<>> sections_;
  std::vector<Rule> patterns_;
};

}  // namespace pipit::mosquitto
