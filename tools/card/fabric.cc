#include "tools/card/fabric.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "tools/card/card.h"

namespace hawser::card {
namespace {

constexpr char kVariable[] = "HAWSER_CARD";

std::atomic<Fabric*> joined{nullptr};

// Removes a directory when the process that has created it exits. Its children leave it alone.
class TemporaryDirectory {
 public:
  explicit TemporaryDirectory(std::string path) : path_(std::move(path)) {}
  ~TemporaryDirectory() {
    std::error_code ignored;
    if (getpid() == creator_) std::filesystem::remove_all(path_, ignored);
  }

 private:
  const std::string path_;
  const pid_t creator_ = getpid();
};

bool MakeDirectory(const std::string& path) {
  return mkdir(path.c_str(), 0700) == 0 || errno == EEXIST;
}

[[gnu::constructor]] void JoinFabricOfEnvironment() {
  const char* const directory = std::getenv(kVariable);
  if (directory == nullptr || Fabric::Join(directory)) return;
  std::perror("cannot use the directory in HAWSER_CARD");
  _exit(1);
}

}  // namespace

Fabric* Fabric::Get() { return joined.load(std::memory_order_acquire); }

bool Fabric::Join(const char* directory) {
  auto fabric = std::make_unique<Fabric>();
  fabric->directory_ = Descriptor(open(directory, O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!fabric->directory_.valid()) return false;
  const std::string devices = fabric->DevicesPath();
  if (!MakeDirectory(devices) || !MakeDirectory(devices + "/" + kDeviceName)) return false;
  Descriptor file(open(fabric->PathOf("switches").c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!file.valid() || ftruncate(file.get(), sizeof(Switches)) != 0) return false;
  if (!fabric->switches_.Map(std::move(file))) return false;
  joined.store(fabric.release(), std::memory_order_release);
  return true;
}

std::string Fabric::PathOf(const std::string& name) const {
  return "/proc/self/fd/" + std::to_string(directory_.get()) + "/" + name;
}

bool PlugIn() {
  if (Fabric::Get() != nullptr) return true;
  const char* const parent = std::getenv("TMPDIR");
  std::string path = std::string(parent == nullptr ? "/tmp" : parent) + "/hawser_card_";
  path.append(6, 'X');
  if (mkdtemp(path.data()) == nullptr) return false;
  static const TemporaryDirectory directory(path);
  return setenv(kVariable, path.c_str(), /*replace=*/1) == 0 && Fabric::Join(path.c_str());
}

const char* LibraryPath() {
  Dl_info library = {};
  dladdr(&joined, &library);
  return library.dli_fname;
}

void SetDelay(uint32_t ns) { Fabric::Get()->switches().delay_ns = ns; }

void SetCut(bool cut) { SetFault(cut ? Fault::kCut : Fault::kNone); }

void SetFault(Fault fault) { Fabric::Get()->switches().fault = fault; }

}  // namespace hawser::card
