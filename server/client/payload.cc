#include "pipit/payload.h"

#include <cstddef>
#include <string>
#include <utility>
#include <vector>

namespace pipit {
namespace {

template <class Container>
Payload adopt_container(Container* bytes) {
  return Payload::adopt(
      bytes->data(), bytes->size(), [](void* context) { delete static_cast<Container*>(context); },
      bytes);
}

}  // namespace

Payload Payload::from(std::string&& bytes) {
  return adopt_container(new std::string(std::move(bytes)));
}
Payload Payload::from(std::vector<std::byte>&& bytes) {
  return adopt_container(new std::vector<std::byte>(std::move(bytes)));
}
Payload Payload::from(std::vector<unsigned char>&& bytes) {
  return adopt_container(new std::vector<unsigned char>(std::move(bytes)));
}

}  // namespace pipit
