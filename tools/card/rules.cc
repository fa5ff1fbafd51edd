#include "tools/card/rules.h"

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <map>
#include <mutex>
#include <random>

#include "tools/card/card.h"

namespace hawser::card {
namespace {

std::atomic<bool> is_strict{false};

[[gnu::constructor]] void ReadStrictnessOfEnvironment() {
  const char* const value = std::getenv("HAWSER_CARD_STRICT");
  is_strict = value != nullptr && std::strcmp(value, "1") == 0;
}

struct Region : ibv_mr {
  bool writable;
};

struct Regions {
  std::mutex mutex;
  uint32_t last_key = 0;
  std::map<uint32_t, Region> by_key;
};

// Threads can use the regions while the process exits.
Regions& AllRegions() {
  static Regions* const regions = new Regions;
  return *regions;
}

}  // namespace

void SetStrict(bool strict) { is_strict = strict; }

bool IsStrict() { return is_strict; }

void Require(bool holds, const char* violation) {
  if (holds || !IsStrict()) return;
  std::fprintf(stderr, "card: broken rule: %s\n", violation);
  std::abort();
}

uint32_t RandomBelow(uint32_t limit) {
  thread_local std::minstd_rand random(NowNs());
  return random() % limit;
}

ibv_mr* AddRegion(ibv_pd* domain, void* address, size_t bytes, bool writable) {
  Regions& regions = AllRegions();
  const std::lock_guard<std::mutex> lock(regions.mutex);
  const uint32_t key = ++regions.last_key;
  Region& region = regions.by_key[key];
  region = {{domain->context, domain, address, bytes, 0, key, key}, writable};
  return &region;
}

void RemoveRegion(uint32_t key) {
  Regions& regions = AllRegions();
  const std::lock_guard<std::mutex> lock(regions.mutex);
  regions.by_key.erase(key);
}

bool HasRegions(const ibv_pd* domain) {
  Regions& regions = AllRegions();
  const std::lock_guard<std::mutex> lock(regions.mutex);
  return std::any_of(regions.by_key.begin(), regions.by_key.end(),
                     [domain](const auto& entry) { return entry.second.pd == domain; });
}

void CheckKey(const ibv_pd* domain, const ibv_sge& segment, bool writes) {
  Regions& regions = AllRegions();
  const std::lock_guard<std::mutex> lock(regions.mutex);
  const auto found = regions.by_key.find(segment.lkey);
  if (found == regions.by_key.end()) return Require(false, "the key is not registered");
  const Region& region = found->second;
  const auto start = reinterpret_cast<uint64_t>(region.addr);
  Require(region.pd == domain && (region.writable || !writes) && segment.addr >= start &&
              segment.addr + segment.length <= start + region.length,
          "the key does not allow this access");
}

}  // namespace hawser::card
