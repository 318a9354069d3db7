#include "server/parts/jetstream/import/encrypted_files.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <string_view>

#include "jetstream/archive/highway_hash.h"
#include "pipit_config.h"
#include "protocol/sha256.h"
#include "transport/tls/tls_crypto.h"
#if PIPIT_NKEYS
#include <sodium.h>
#endif

namespace pipit {
namespace {

constexpr size_t kKeyBytes = 32, kTagBytes = 16, kHashBytes = 8;
constexpr size_t kAesNonce = net::kAesBlockSize, kChachaNonce = 24;

// One of the ciphers of nats-server, told apart by their nonces.
struct StoreCipher {
  net::Key256 key;
  bool aes;

  size_t nonce_bytes() const { return aes ? kAesNonce : kChachaNonce; }

  std::optional<std::string> open(std::string_view nonce, std::string_view sealed) const {
    if (sealed.size() < kTagBytes) return {};
    if (aes) return net::aes256_gcm_decrypt(key, nonce, sealed);
#if PIPIT_NKEYS
    std::string text(sealed.size() - kTagBytes, '\0');
    const auto bytes = [](auto* from) { return reinterpret_cast<const unsigned char*>(from); };
    if (crypto_aead_xchacha20poly1305_ietf_decrypt(
            reinterpret_cast<unsigned char*>(text.data()), nullptr, nullptr, bytes(sealed.data()),
            sealed.size(), nullptr, 0, bytes(nonce.data()), key.data()) == 0)
      return text;
#endif
    return {};
  }
  // Most files begin with their nonce.
  std::optional<std::string> open(std::string_view file) const {
    if (file.size() < nonce_bytes()) return {};
    return open(file.substr(0, nonce_bytes()), file.substr(nonce_bytes()));
  }
  bool apply_stream(std::string_view nonce, std::string& text) const {
    if (aes) return net::aes256_ctr(key, nonce, text);
#if PIPIT_NKEYS
    auto* const bytes = reinterpret_cast<unsigned char*>(text.data());
    return crypto_stream_xchacha20_xor(bytes, bytes, text.size(),
                                       reinterpret_cast<const unsigned char*>(nonce.data()),
                                       key.data()) == 0;
#else
    return false;
#endif
  }
};

// A key file: a nonce and the encrypted key of the files beside it.
struct FileKey {
  StoreCipher cipher;
  std::string nonce;
};

std::optional<FileKey> open_key(std::string_view file, const std::vector<std::string>& secrets,
                                const std::string& whose) {
  const bool aes = file.size() == kAesNonce + kKeyBytes + kTagBytes;
  for (const std::string& secret : secrets) {
    const std::optional<net::Key256> derived = net::hmac_sha256(secret, whose);
    if (!derived) continue;
    const StoreCipher outer{*derived, aes};
    const auto key = outer.open(file);
    if (!key || key->size() != kKeyBytes) continue;
    FileKey found{{{}, aes}, std::string(file.substr(0, outer.nonce_bytes()))};
    std::copy(key->begin(), key->end(), found.cipher.key.begin());
    return found;
  }
  return {};
}

// The path of the key of a file, and the name that it is sealed with.
struct KeyPlace {
  std::string file, name;
};

KeyPlace key_of(const std::string& name, const std::string& stream) {
  constexpr std::string_view kBlocks = "msgs/", kConsumers = "obs/";
  const size_t end = name.rfind('.');
  if (name.starts_with(kBlocks) && (name.ends_with(".blk") || name.ends_with(".idx")))
    return {name.substr(0, end) + ".key",
            stream + ':' + name.substr(kBlocks.size(), end - kBlocks.size())};
  if (!name.starts_with(kConsumers)) return {"meta.key", stream};
  const std::string folder = name.substr(0, name.find('/', kConsumers.size()));
  return {folder + "/meta.key", stream + '.' + folder.substr(kConsumers.size())};
}

}  // namespace

Result<std::string> EncryptedFiles::read(const std::string& name) {
  auto content = files_.read(name);
  const bool sealed = name.ends_with(".inf") || name.ends_with(".dat") || name.ends_with(".blk") ||
                      name.ends_with(".idx") || name == "msgs/index.db";
  if (!content || !sealed) return content;
  std::string& file = content.value();
  const KeyPlace place = key_of(name, stream_);
  const auto key_file = files_.read(place.file);
  // A file without a key file was written before encryption was enabled.
  if (!key_file) return key_file.error().sys_errno == ENOENT ? content : key_file;
  if (const std::string error = net::crypto_library_error(); !error.empty())
    return Error{Errc::not_built, 0, "import", "it is encrypted, and " + error};
  const auto key = open_key(key_file.value(), secrets_, account_ + place.name);
  if (!key) return Error{Errc::denied, 0, "import", "none of the given keys decrypts it"};
  if (name.ends_with(".blk")) {
    if (key->cipher.apply_stream(key->nonce, file)) return content;
    return Error{Errc::denied, 0, "import", name + " cannot be decrypted"};
  }
  std::optional<std::string> text;
  if (name.ends_with(".idx")) {
    text = key->cipher.open(key->nonce, file);
  } else if (name.ends_with(".db")) {
    // The trailing hash covers the encrypted bytes.
    text = key->cipher.open(
        std::string_view(file).substr(0, file.size() - std::min(file.size(), kHashBytes)));
    js::archive::HighwayHash hash(proto::sha256(stream_));
    if (text) hash.add(*text);
    const uint64_t sum = hash.finish();
    for (size_t i = 0; text && i < kHashBytes; ++i)
      *text += static_cast<char>(sum >> (8 * i) & 0xffU);
  } else {
    text = key->cipher.open(file);
  }
  // If decryption fails, the file is damaged or predates encryption. Its parser detects which.
  if (text) file = std::move(*text);
  return content;
}

}  // namespace pipit
