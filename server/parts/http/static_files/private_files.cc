#include "server/parts/http/static_files/private_files.h"

#include "server/config/config_bans.h"
#include "server/config/config_origins.h"
#include "transport/tls/tls_pem.h"

namespace pipit::static_files {

std::vector<std::string> private_files(const Options& options, const std::string& store_folder) {
  std::vector<std::string> paths = {options.config_file, options.operators.resolver.dir,
                                    options.operators.resolver.key_file};
  if (options.origins != nullptr)
    paths.insert(paths.end(), options.origins->files.begin(), options.origins->files.end());
  const auto add_keys = [&paths](const auto& tls) {
    for (const TlsCertificate& each : tls.certificates) paths.push_back(each.key_file);
  };
  for (const TlsOptions* tls :
       {&options.tls, &options.websocket.tls, &options.mqtt.tls, &options.leafnodes.tls})
    add_keys(*tls);
  for (const ListenerOptions& listener : options.listeners) add_keys(listener.tls);
  for (const LeafRemote& remote : options.leafnodes.remotes) {
    paths.insert(paths.end(), {remote.credentials, remote.tls.key_file});
    add_keys(remote.tls);
  }
  for (const OpenIdProvider& provider : options.authorization.openid)
    paths.push_back(provider.keys_file);
  if (const std::string bans = bans_file_of(options); !bans.empty())
    paths.insert(paths.end(), {bans, bans + ".new"});
  // Not `store_dir` itself, which may be the folder of the site, too.
  if (!store_folder.empty()) paths.insert(paths.end(), {store_folder, store_folder + "/pipit"});
  std::erase(paths, "");
  std::erase_if(paths, net::is_pem_text);
  return paths;
}

}  // namespace pipit::static_files
