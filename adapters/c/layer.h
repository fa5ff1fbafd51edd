#ifndef HAWSER_ADAPTERS_C_LAYER_H_
#define HAWSER_ADAPTERS_C_LAYER_H_

// CLayer is a ConnectionLayer whose functions are those of a hawser_layer.

#include <cstddef>
#include <cstdint>
#include <memory>

#include "absl/types/span.h"
#include "adapters/c/hawser.h"
#include "transport/connection.h"

namespace hawser {

class CLayer final : public ConnectionLayer {
 public:
  // Returns null if `layer` is null or lacks a function. Its `close` has then run, if there is one.
  static std::shared_ptr<ConnectionLayer> Create(const hawser_layer* layer) {
    if (layer == nullptr || layer->close == nullptr) return nullptr;
    auto made = std::make_shared<CLayer>(*layer);
    return layer->read != nullptr && layer->write != nullptr ? made : nullptr;
  }

  explicit CLayer(const hawser_layer& layer) : layer_(layer) {}
  ~CLayer() override { layer_.close(layer_.context); }
  CLayer(const CLayer&) = delete;
  CLayer& operator=(const CLayer&) = delete;

  int64_t Read(char* bytes, size_t room) override {
    return layer_.read(layer_.context, bytes, room);
  }
  int64_t Write(absl::Span<const iovec> segments) override {
    return layer_.write(layer_.context, segments.data(), segments.size());
  }

 private:
  const hawser_layer layer_;
};

}  // namespace hawser

#endif  // HAWSER_ADAPTERS_C_LAYER_H_
